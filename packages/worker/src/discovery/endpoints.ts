/**
 * The keys that a node gossips about its own tasks and ports. `task/<id>` holds `[state,
 * phase]`, followed by the ports that the task was found listening on. `closed/<id>` lists the
 * target ports that it does not listen on. `port/<n>` and `port/<n>/udp` say that this node serves
 * that published port. On the loopback plane, `framed/<id>` says that the task is in this node's
 * inner network, and that frames reach it.
 *
 * Invariant W1. An ended task is gossiped as out of rotation while the newest table lists it. Its
 * key is deleted only after that, because other nodes serve a listed task that has no key.
 */
import type { TaskId } from "@skein/common/ids";
import { count, decodeJson } from "@skein/common/schema";
import * as v from "valibot";
import type {
  FramedReport,
  MessageFromDataPlane,
  MessageToDataPlane,
  PublishedPortId,
} from "../dataplane/protocol.ts";

/** Listening ports in `task/<id>`. Readers reject more, so the rest are in `more/<id>`. */
const TASK_KEY_PORTS_MAX = 64;
/** A state is gossiped as its index. */
const STATES = ["out", "in", "unhealthy", "busy"] as const;
/** So is a phase. */
const PHASES = ["running", "draining", "stopping"] as const;

export interface TaskEndpoint {
  readonly state: (typeof STATES)[number];
  readonly phase: (typeof PHASES)[number];
  /** Absent if the ports were not examined, because the task is on no overlay network. */
  readonly listens?: readonly number[];
  readonly closedPorts?: readonly number[];
}

export interface EndpointWrite {
  readonly key: string;
  /** If absent, the key is deleted. */
  readonly value?: string;
}

const ports = v.array(count);
const schema = v.union([v.strictTuple([count, count]), v.strictTuple([count, count, ports])]);

function taskKey(taskId: TaskId): string {
  return `task/${taskId}`;
}

function closedKey(taskId: TaskId): string {
  return `closed/${taskId}`;
}

function moreKey(taskId: TaskId): string {
  return `more/${taskId}`;
}

function framedKey(taskId: TaskId): string {
  return `framed/${taskId}`;
}

export function toFramedWrite({ taskId, isFramed }: FramedReport): EndpointWrite {
  return isFramed ? { key: framedKey(taskId), value: "1" } : { key: framedKey(taskId) };
}

/** `read` reads the keys of the task's node. */
export function isTaskFramed(read: (key: string) => string | undefined, taskId: TaskId): boolean {
  return read(framedKey(taskId)) !== undefined;
}

/** Decodes what a node gossips about a task. `read` reads that node's keys. */
export function decodeTaskEndpoint(
  read: (key: string) => string | undefined,
  taskId: TaskId,
): TaskEndpoint | undefined {
  const value = read(taskKey(taskId));
  const decoded = value === undefined ? undefined : decodeJson(schema, value);
  if (decoded === undefined) return undefined;
  const [state, phase, listens] = decoded;
  const [closedPorts, more = []] = [closedKey(taskId), moreKey(taskId)].map((key) => {
    const list = read(key);
    return list === undefined ? undefined : decodeJson(ports, list);
  });
  return {
    state: STATES[state] ?? "out",
    phase: PHASES[phase] ?? "running",
    ...(listens && { listens: [...listens, ...more] }),
    ...(closedPorts && { closedPorts }),
  };
}

const OUT: TaskEndpoint = { state: "out", phase: "running" };

/** Turns messages between the agent and the data plane into writes of this node's gossip keys. */
export class EndpointPublisher {
  readonly #tasks = new Map<TaskId, TaskEndpoint>();
  readonly #listens = new Map<TaskId, readonly number[]>();
  readonly #unhealthy = new Set<TaskId>();
  readonly #gone = new Set<TaskId>();
  /** Tasks without ports or networks. They get no key, because nothing connects to them. */
  readonly #unexposed = new Set<TaskId>();
  /** This node's tasks in the newest table. Undefined until a table is known. */
  #listed: ReadonlySet<TaskId> | undefined;

  /** Handles a message from the agent to the data plane. */
  onAgentMessage(message: MessageToDataPlane): readonly EndpointWrite[] {
    if (message.kind === "task-gone") return this.#ended(message.taskId);
    if (message.kind !== "task") return [];
    const { taskId, draining, stopping, targetPorts, networks } = message.task;
    this.#gone.delete(taskId);
    if (targetPorts.length === 0 && networks === undefined && !this.#tasks.has(taskId)) {
      this.#unexposed.add(taskId);
      return [];
    }
    if (message.task.unhealthy === true) this.#unhealthy.add(taskId);
    else this.#unhealthy.delete(taskId);
    // A task without ports has nothing to probe, so it is in rotation at once.
    const known =
      this.#tasks.get(taskId) ??
      (targetPorts.length === 0 ? ({ state: "in", phase: "running" } as const) : undefined);
    // No node routes to a task that was never in rotation, so there is nothing to withdraw.
    if (known === undefined) return [];
    if (draining) return this.#put(taskId, { ...known, phase: "draining" });
    // The task may have closed its ports while it drained, so the next probe decides.
    const endpoint = known.phase === "draining" ? OUT : known;
    return this.#put(taskId, { ...endpoint, phase: stopping ? "stopping" : "running" });
  }

  /** Handles a report from the data plane. */
  onDataPlaneReport(message: MessageFromDataPlane): readonly EndpointWrite[] {
    if (message.kind === "listening") return [portWrite(message, true)];
    if (message.kind === "unlistened") return [portWrite(message, false)];
    if (message.kind === "listens") return this.#listening(message.taskId, message.ports);
    if (message.kind !== "in-rotation" && message.kind !== "out-of-rotation") return [];
    const { taskId } = message;
    if (this.#unexposed.has(taskId)) return [];
    const phase = this.#tasks.get(taskId)?.phase ?? "running";
    const { closedPorts } = message;
    const state = message.kind === "in-rotation" ? "in" : message.busy ? "busy" : "out";
    return this.#put(taskId, { state, phase, ...(closedPorts && { closedPorts }) });
  }

  /** Takes this node's tasks in the newest table, and deletes the keys of ended ones not in it. */
  setListedTasks(tasks: ReadonlySet<TaskId>): readonly EndpointWrite[] {
    this.#listed = tasks;
    const forgotten = [...this.#gone].filter((taskId) => !tasks.has(taskId));
    return forgotten.flatMap((taskId) => this.#forget(taskId));
  }

  #ended(taskId: TaskId): readonly EndpointWrite[] {
    this.#unhealthy.delete(taskId);
    if (this.#unexposed.delete(taskId)) return [];
    const isListed = this.#listed?.has(taskId) ?? true;
    if (!isListed && !this.#tasks.has(taskId)) return this.#setListens(taskId, undefined);
    if (!isListed) return this.#forget(taskId);
    this.#gone.add(taskId); // W1
    return [...this.#setListens(taskId, undefined), ...this.#put(taskId, OUT)];
  }

  #listening(taskId: TaskId, found: readonly number[]): readonly EndpointWrite[] {
    const more = this.#setListens(taskId, found);
    const known = this.#tasks.get(taskId);
    return known === undefined ? more : [...more, ...this.#put(taskId, known)];
  }

  /** Returns the write of `more/<id>`, if that key changes. */
  #setListens(taskId: TaskId, found: readonly number[] | undefined): readonly EndpointWrite[] {
    const before = this.#listens.get(taskId)?.slice(TASK_KEY_PORTS_MAX) ?? [];
    const more = found?.slice(TASK_KEY_PORTS_MAX) ?? [];
    if (found === undefined) this.#listens.delete(taskId);
    else this.#listens.set(taskId, found);
    if (more.join() === before.join()) return [];
    const key = moreKey(taskId);
    return [more.length === 0 ? { key } : { key, value: JSON.stringify(more) }];
  }

  #forget(taskId: TaskId): readonly EndpointWrite[] {
    const closed = this.#closedWrites(taskId, undefined);
    this.#gone.delete(taskId);
    this.#tasks.delete(taskId);
    return [{ key: taskKey(taskId) }, ...closed, ...this.#setListens(taskId, undefined)];
  }

  #put(taskId: TaskId, endpoint: TaskEndpoint): readonly EndpointWrite[] {
    const closed = this.#closedWrites(taskId, endpoint.closedPorts);
    this.#tasks.set(taskId, endpoint);
    const isUnhealthy = endpoint.state === "in" && this.#unhealthy.has(taskId);
    const listens = this.#listens.get(taskId)?.slice(0, TASK_KEY_PORTS_MAX);
    const state = [
      STATES.indexOf(isUnhealthy ? "unhealthy" : endpoint.state),
      PHASES.indexOf(endpoint.phase),
    ];
    const value = JSON.stringify(listens === undefined ? state : [...state, listens]);
    return [...closed, { key: taskKey(taskId), value }];
  }

  #closedWrites(taskId: TaskId, closed: readonly number[] | undefined): readonly EndpointWrite[] {
    if (closed?.join() === this.#tasks.get(taskId)?.closedPorts?.join()) return [];
    const key = closedKey(taskId);
    return [closed === undefined ? { key } : { key, value: JSON.stringify(closed) }];
  }
}

function portWrite({ publishedPort, transport }: PublishedPortId, served: boolean): EndpointWrite {
  const key = transport === "udp" ? `port/${publishedPort}/udp` : `port/${publishedPort}`;
  return served ? { key, value: "1" } : { key };
}
