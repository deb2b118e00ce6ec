/**
 * Remembers the state that an agent and its data plane have exchanged. When either restarts, the
 * other replays that state to it once.
 *
 * Invariants:
 * R1. A new agent gets the data plane's reports on a task or port after it has announced that task
 *     or port, and before any newer report.
 * R2. Tasks that a new agent does not announce have ended. They are dropped after a timeout.
 */
import type { TaskId } from "@skein/common/ids";
import { toErrorPageDeliveryName } from "@skein/common/model/error-page";
import type { MessageFromDataPlane, MessageToDataPlaneHost, ServedTable } from "./protocol.ts";

/** Kept by the agent: the messages to replay to a restarted data plane. */
export class AgentMessageCache {
  /** The latest message per subject, oldest first. */
  readonly #last = new Map<string, MessageToDataPlaneHost>();

  record(message: MessageToDataPlaneHost): void {
    if (message.kind === "task-gone") return void this.#last.delete(`task ${message.taskId}`);
    if (message.kind === "task") this.#last.delete(`placed ${message.task.hostAddress}`);
    if (message.kind === "placed" && message.client === undefined) {
      return void this.#last.delete(`placed ${message.address}`);
    }
    if (message.kind === "routes") this.#forgetPages(message);
    const key = cacheKey(message);
    if (key === undefined) return;
    this.#last.delete(key);
    this.#last.set(key, message);
  }

  all(): readonly MessageToDataPlaneHost[] {
    return [...this.#last.values()];
  }

  /** Each edit of a stack's error page has a new name, so the earlier ones would pile up. */
  #forgetPages(table: ServedTable): void {
    const before = this.#last.get("routes");
    const used = new Set(listPages(table));
    for (const config of before?.kind === "routes" ? listPages(before) : []) {
      if (!used.has(config)) this.#last.delete(`certificate ${toErrorPageDeliveryName(config)}`);
    }
  }
}

function listPages({ routes }: ServedTable): readonly string[] {
  return routes.flatMap(({ ingress }) => ingress?.errorPage ?? []);
}

function cacheKey(message: MessageToDataPlaneHost): string | undefined {
  switch (message.kind) {
    case "task":
      return `task ${message.task.taskId}`;
    case "certificate":
      return `certificate ${message.name}`;
    case "placed":
      return `placed ${message.address}`;
    case "handed-port":
    case "handed-connection":
    case "withdraw":
    case "scrape":
    case "read-entries":
    case "probe-site":
    case "call":
    case "close":
    case "task-gone":
      return undefined; // One-off messages are not replayed.
    default:
      return message.kind;
  }
}

/** Kept by the data plane: the messages to replay to a restarted agent. */
export class DataPlaneReportCache {
  #startResult: MessageFromDataPlane | undefined;
  readonly #ports = new Map<string, MessageFromDataPlane>();
  readonly #faults = new Map<string, MessageFromDataPlane>();
  readonly #tasks = new Map<TaskId, Map<string, MessageFromDataPlane>>();
  /** Tasks that a previous agent announced and the current one has not yet. */
  #unannounced = new Set<TaskId>();
  #isNewTable = false;

  record(message: MessageFromDataPlane): void {
    // `unreachable` is reported again for each table.
    if (message.kind === "metrics" || message.kind === "unreachable") return;
    if (message.kind === "refused" || message.kind === "withdrawn") return;
    if (message.kind === "cut-applied" || message.kind === "site-answer") return;
    if (message.kind === "ready" || message.kind === "failed") {
      this.#startResult = message;
    } else if (message.kind === "fault") {
      this.#faults.set(message.name, message);
    } else if ("publishedPort" in message) {
      const port = `${message.publishedPort} ${message.transport ?? "tcp"}`;
      if (message.kind === "unlistened") this.#ports.delete(port);
      else this.#ports.set(port, message);
    } else {
      const key = message.kind === "out-of-rotation" ? "in-rotation" : message.kind;
      this.#tasks.get(message.taskId)?.set(key, message);
    }
  }

  /** Called when a new agent connects. Returns the messages to send it first. */
  begin(): readonly MessageFromDataPlane[] {
    this.#unannounced = new Set(this.#tasks.keys());
    this.#isNewTable = true;
    return this.#startResult === undefined ? [] : [this.#startResult];
  }

  /** Returns the messages to replay to the agent before `message` is handled (R1). */
  replayFor(message: MessageToDataPlaneHost): readonly MessageFromDataPlane[] {
    if (message.kind === "routes" && this.#isNewTable) {
      this.#isNewTable = false;
      return [...this.#ports.values(), ...this.#faults.values()];
    }
    if (message.kind === "task-gone") {
      this.#tasks.delete(message.taskId);
      this.#unannounced.delete(message.taskId);
    }
    if (message.kind !== "task") return [];
    const { taskId } = message.task;
    const known = this.#tasks.get(taskId);
    if (known === undefined) this.#tasks.set(taskId, new Map());
    return this.#unannounced.delete(taskId) ? [...(known?.values() ?? [])] : [];
  }

  /** The tasks that the new agent has not announced. Read after its timeout (R2). */
  unannounced(): readonly TaskId[] {
    return [...this.#unannounced];
  }
}
