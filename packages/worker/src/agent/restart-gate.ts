/**
 * The host's side of local restarts (local-restarts.ts). It keeps the secrets and configs that
 * another run needs, and responds when the agent asks whether tasks may start without a leader.
 */
import type { TaskId } from "@skein/common/ids";
import type { TaskFile } from "@skein/common/model/secret";
import { isSingleton } from "@skein/common/model/singleton";
import type { Assignment, MessageFromWorker } from "@skein/common/wire/dispatch-messages";
import type { Agent } from "./agent.ts";
import type { TaskFileValue } from "./file-values.ts";
import type { AgentInput, GateInput, GateRequest } from "./protocol.ts";

export interface RestartRequest extends GateRequest {
  /** The task's secrets and configs that the node does not have. */
  readonly missingFiles: readonly TaskFile[];
}

export interface GateDecision {
  /** The other tasks may start. The agent asks about these again. */
  readonly refused: GateInput["refused"];
  /** Values of missing files. */
  readonly files?: GateInput["files"];
}

/** Decides from what the node can learn without a leader. Calls `done` once. */
export interface RestartGate {
  decide(requests: readonly RestartRequest[], done: (decision: GateDecision) => void): void;
}

/** Holds values beyond the agent's life: a config on disk, and a secret only in memory. */
export interface KeptFiles {
  has(id: string): boolean;
  read(id: string): TaskFileValue | undefined;
  write(file: Pick<TaskFile, "id" | "kind">, value: TaskFileValue): void;
  isEmpty(): boolean;
  keepOnly(ids: ReadonlySet<string>): void;
}

interface Deps {
  readonly agent: Pick<Agent, "tasks">;
  readonly gate: RestartGate | undefined;
  readonly files: KeptFiles | undefined;
  /** Says which of the task's volumes is not the one that has its data. */
  readonly checkVolumes: (assignment: Assignment) => string | undefined;
  readonly submit: (input: AgentInput) => void;
}

export class RestartHost {
  readonly #deps: Deps;
  #suspension: string | undefined;
  #hasEnded = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Refuses every task from now on. */
  suspend(reason: string): void {
    this.#suspension = reason;
  }

  /** Deletes all values, and keeps none from now on. */
  end(): void {
    this.#hasEnded = true;
    this.prune();
  }

  ask(asked: readonly GateRequest[]): void {
    const { gate, files: kept, checkVolumes, submit } = this.#deps;
    const values = new Map<string, TaskFileValue>();
    const listMissing = (assignment: Assignment): readonly TaskFile[] =>
      listFiles(assignment).filter(({ id }) => !values.has(id));
    for (const id of new Set(asked.flatMap((one) => listFiles(one.assignment).map(getId)))) {
      const value = kept?.read(id);
      if (value !== undefined) values.set(id, value);
    }
    const respond = ({ refused, files = [] }: GateDecision): void => {
      for (const { id, ...value } of files) values.set(id, value);
      this.keep(files);
      const admitted: TaskId[] = [];
      const reasons = new Map(refused.map(({ taskId, reason }) => [taskId, reason]));
      for (const { assignment } of asked) {
        const { taskId } = assignment;
        const [missing] = listMissing(assignment);
        const reason =
          this.#suspension ??
          reasons.get(taskId) ??
          checkVolumes(assignment) ??
          (missing && describeMissing(missing));
        if (reason === undefined) admitted.push(taskId);
        else reasons.set(taskId, reason);
      }
      submit({
        kind: "gate",
        admitted,
        refused: [...reasons].map(([taskId, reason]) => ({ taskId, reason })),
        files: [...values].map(([id, value]) => ({ id, ...value })),
      });
    };
    const requests = asked.map((one) => ({ ...one, missingFiles: listMissing(one.assignment) }));
    if (gate === undefined) respond({ refused: [] });
    else gate.decide(requests, respond);
  }

  /** Keeps those of the values that a restart would need. An update gives an id a new value. */
  keep(values: GateInput["files"]): void {
    const { files: kept } = this.#deps;
    for (const { id, data, isTemplate } of values) {
      if (kept === undefined || isSameData(kept.read(id)?.data, data)) continue;
      const file = this.#listRestartable()
        .flatMap(listFiles)
        .find((one) => one.id === id);
      if (file !== undefined) kept.write(file, { data, ...(isTemplate && { isTemplate }) });
    }
  }

  /** Deletes the values that no restart can need any more. */
  prune(): void {
    const { files: kept } = this.#deps;
    if (kept === undefined || kept.isEmpty()) return;
    kept.keepOnly(new Set(this.#listRestartable().flatMap(listFiles).map(getId)));
  }

  /** Makes a `hello` ask for the files of running tasks that are not kept, as after an upgrade. */
  addFileRequests(message: MessageFromWorker): MessageFromWorker {
    const { files: kept } = this.#deps;
    if (message.kind !== "hello" || kept === undefined) return message;
    const lacking = new Set(
      this.#listRestartable()
        .filter((assignment) => listFiles(assignment).some(({ id }) => !kept.has(id)))
        .map(({ taskId }) => taskId),
    );
    const tasks = message.tasks.map((report) =>
      lacking.has(report.taskId) ? { ...report, needsFiles: true as const } : report,
    );
    return { ...message, tasks };
  }

  #listRestartable(): readonly Assignment[] {
    if (this.#hasEnded) return [];
    return this.#deps.agent
      .tasks()
      .flatMap((task) => task.assignment() ?? [])
      .filter(({ desired }) => desired === "ready" || desired === "running")
      .filter(({ spec, restartable }) => restartable !== false && !isSingleton(spec));
  }
}

function listFiles({ spec }: Assignment): readonly TaskFile[] {
  return spec.process.files ?? [];
}

function isSameData(known: Uint8Array | undefined, data: Uint8Array): boolean {
  return known?.length === data.length && known.every((byte, at) => byte === data[at]);
}

function getId({ id }: TaskFile): string {
  return id;
}

function describeMissing({ kind, name }: TaskFile): string {
  const why = kind === "secret" ? ", because a node keeps secrets only in memory" : "";
  return `this node does not have the ${kind} ${name}${why}`;
}
