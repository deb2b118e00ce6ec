/**
 * Tells the agent whether a draining task still has open HTTP requests. Only the node that accepted
 * a request knows of it, and that node holds a stream to the task. So the monitor polls the links
 * that carry such streams (docs/internals/data-plane.md).
 *
 * Invariants:
 * N1. A link that has not answered counts as busy, but only for DRAIN_ANSWER_MS.
 * N2. An answer counts only while its link has a stream to the task, so a dead node's expires.
 * N3. No request counts unless another task of the service serves.
 * N4. A task's first result is always reported, because the agent may hold an earlier process's.
 */
import type { TaskId } from "@skein/common/ids";
import { type Instant, later } from "@skein/common/time";
import type { LocalTask, MessageFromDataPlane } from "./protocol.ts";

/** Several polls fit into the agent's drain delay. */
export const DRAIN_POLL_MS = 100;
/** A data plane that stalls for up to this long loses no request to a task's stop signal. */
export const DRAIN_ANSWER_MS = 2000;

export type DrainEffect =
  /** Ask the other end of a link how many requests it has open to the task. */
  | { readonly kind: "ask-requests"; readonly link: number; readonly taskId: TaskId }
  | { readonly kind: "post"; readonly message: MessageFromDataPlane };

/** A stream from another node to a task of this one. */
export interface RelayedStream {
  readonly link: number;
  readonly taskId: TaskId;
}

export interface DrainMonitorDeps {
  readonly streams: () => Iterable<RelayedStream>;
  /** The task's open requests that entered at this node. */
  readonly localRequests: (taskId: TaskId) => number;
  readonly isServedElsewhere: (task: LocalTask) => boolean;
}

type LinkState = "unanswered" | "busy" | "idle";

interface DrainingTask {
  readonly task: LocalTask;
  /** The links with a stream to the task, each with its last answer. */
  links: Map<number, LinkState>;
  readonly answersUntil: Instant;
  reported: boolean | undefined;
}

export class DrainMonitor {
  readonly #deps: DrainMonitorDeps;
  readonly #tasks = new Map<TaskId, DrainingTask>();
  #pollAt: Instant | undefined;

  constructor(deps: DrainMonitorDeps) {
    this.#deps = deps;
  }

  put(now: Instant, task: LocalTask): void {
    const { taskId } = task;
    if (!task.draining || task.targetPorts.length === 0) return this.remove(taskId);
    const answersUntil = later(now, DRAIN_ANSWER_MS);
    this.#tasks.set(taskId, { task, links: new Map(), answersUntil, reported: undefined });
    this.#pollAt = now;
  }

  remove(taskId: TaskId): void {
    this.#tasks.delete(taskId);
    if (this.#tasks.size === 0) this.#pollAt = undefined;
  }

  answered(link: number, taskId: TaskId, requests: number): readonly DrainEffect[] {
    const draining = this.#tasks.get(taskId);
    if (draining?.links.has(link) !== true) return [];
    draining.links.set(link, requests > 0 ? "busy" : "idle");
    return this.#report(draining);
  }

  wakeAt(): Instant | undefined {
    return this.#pollAt;
  }

  wake(now: Instant): readonly DrainEffect[] {
    if (this.#pollAt === undefined || now < this.#pollAt) return [];
    this.#pollAt = later(now, DRAIN_POLL_MS);
    const found = new Map<TaskId, Map<number, LinkState>>();
    for (const { link, taskId } of this.#deps.streams()) {
      const draining = this.#tasks.get(taskId);
      if (draining === undefined) continue;
      const known = draining.links.get(link) ?? "unanswered";
      const isOverdue = known === "unanswered" && now >= draining.answersUntil; // N1
      const links = found.get(taskId) ?? new Map<number, LinkState>();
      found.set(taskId, links.set(link, isOverdue ? "idle" : known));
    }
    const effects: DrainEffect[] = [];
    for (const [taskId, draining] of this.#tasks) {
      draining.links = found.get(taskId) ?? new Map(); // N2
      for (const link of draining.links.keys())
        effects.push({ kind: "ask-requests", link, taskId });
      effects.push(...this.#report(draining));
    }
    return effects;
  }

  #report(draining: DrainingTask): readonly DrainEffect[] {
    const { task, links } = draining;
    const { taskId } = task;
    const isOpenElsewhere = [...links.values()].some((state) => state !== "idle");
    const isOpen = isOpenElsewhere || this.#deps.localRequests(taskId) > 0;
    const awaitsRequests = isOpen && this.#deps.isServedElsewhere(task); // N3
    if (awaitsRequests === draining.reported) return [];
    draining.reported = awaitsRequests;
    return [{ kind: "post", message: { kind: "draining", taskId, awaitsRequests } }];
  }
}
