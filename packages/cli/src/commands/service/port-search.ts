/**
 * Decides from successive looks at a service's tasks which port its app serves.
 *
 * Only time tells a server that still starts from a program that never listens. A start uses the
 * CPU or the disk, so mostly idle time counts.
 */
import type { Listener, TaskListeners } from "./task-listeners.ts";

/** Idle time with only other ports open. Some programs open one for metrics before their own. */
const OTHER_PORT_IDLE_MS = 10_000;
/** Idle time without a port, until the app counts as a worker. It may wait for its database. */
const WORKER_IDLE_MS = 15_000;
/** Replaces it if the project's text looks like a server's. */
const SERVER_IDLE_MS = 60_000;
/** Replaces both if the service already runs without a port. Every update pays it. */
const PORTLESS_IDLE_MS = 2000;
/** The longest wait for a program that is never idle, unless a server has yet to listen. */
const BUSY_MS_MAX = 120_000;
/** The wait for `PORT` where listeners cannot be seen. */
const UNSEEN_MS_MAX = 30_000;
/** A task that uses less than this share of a CPU is idle. */
const IDLE_CPU_SHARE = 0.25;

export type PortFinding =
  | { readonly kind: "undecided" }
  | { readonly kind: "found"; readonly port: number }
  /** No port can be published, or more than one. */
  | { readonly kind: "none" | "several"; readonly listeners: readonly Listener[] };

export interface PortExpectation {
  /** The tasks' `PORT`. */
  readonly port: number;
  /** The project's text, or the user, names this port. */
  readonly isGuessed: boolean;
}

export interface PortSearchOptions extends PortExpectation {
  /** The port that is published now. */
  readonly target: number | undefined;
  /** The command's `--timeout`. */
  readonly timeoutMs?: number | undefined;
}

/** A port that the command chose, and may replace by the one that the app opens. */
export interface TentativePort extends PortExpectation {
  /** A Dockerfile's base image may set `PORT`, which the service must not override. */
  readonly maySetVariable: boolean;
}

/** A time in which the same task had the same ports. */
interface Period {
  readonly key: string;
  readonly since: number;
  readonly lookedAt: number;
  readonly cpuMs: number;
  readonly idleMs: number;
}

export class PortSearch {
  readonly #options: PortSearchOptions;
  /** The previous version had these ports besides its published one, as for metrics. */
  readonly #sidePorts = new Set<number>();
  #period: Period | undefined;

  constructor(options: PortSearchOptions) {
    this.#options = options;
  }

  /** Call it at every look. `isLast`: the cluster has stopped waiting for the task. */
  check(now: number, tasks: readonly TaskListeners[], isLast = false): PortFinding {
    for (const { isCurrent, listeners = [] } of tasks) {
      const others = listeners.filter(({ port }) => port !== this.#options.target);
      const hasServed = !isCurrent && others.length < listeners.length;
      if (hasServed) for (const { port } of others) this.#sidePorts.add(port);
    }

    const task = selectTask(tasks);
    if (task === undefined) return { kind: "undecided" };
    const finding = this.conclude(tasks);
    if (isLast && finding.kind === "found") return finding;

    const key = [task.id, ...this.#listCandidates(task)].join();
    this.#period = extendPeriod(this.#period, { key, now, task });
    return this.#isSettled(finding, task, this.#period) ? finding : { kind: "undecided" };
  }

  /** Decides without waiting. */
  conclude(tasks: readonly TaskListeners[]): PortFinding {
    const task = selectTask(tasks);
    const listeners = task?.listeners ?? [];
    const { port: expected, target } = this.#options;
    // The user may have named a port of the ephemeral range.
    const named = [expected, target].find((wanted) =>
      listeners.some(({ port, kind }) => port === wanted && kind !== "private"),
    );
    if (named !== undefined) return { kind: "found", port: named };

    const [port, other] = task === undefined ? [] : this.#listCandidates(task);
    if (port === undefined) return { kind: "none", listeners };
    return other === undefined ? { kind: "found", port } : { kind: "several", listeners };
  }

  #listCandidates({ listeners = [] }: TaskListeners): readonly number[] {
    const ports = listeners.filter(({ kind }) => kind === "server").map(({ port }) => port);
    return [...new Set(ports)]
      .filter((port) => !this.#sidePorts.has(port))
      .toSorted((a, b) => a - b);
  }

  #isSettled(finding: PortFinding, task: TaskListeners, period: Period): boolean {
    const { port, isGuessed, target, timeoutMs } = this.#options;
    const { idleMs } = period;
    const waitedMs = period.lookedAt - period.since;
    // The other half of the timeout is for the restart.
    const busyMsMax = Math.min(BUSY_MS_MAX, (timeoutMs || Number.POSITIVE_INFINITY) / 2);

    if (finding.kind === "found" && finding.port === port) return true;
    if (target === undefined) return task.listeners === undefined || idleMs >= PORTLESS_IDLE_MS;
    if (task.listeners === undefined)
      return !isGuessed && waitedMs >= Math.min(UNSEEN_MS_MAX, busyMsMax);

    const hasOtherPorts =
      finding.kind !== "none" || task.listeners.some(({ kind }) => kind === "private");
    if (hasOtherPorts) return idleMs >= OTHER_PORT_IDLE_MS || waitedMs >= busyMsMax;
    if (isGuessed) return idleMs >= SERVER_IDLE_MS;
    return idleMs >= WORKER_IDLE_MS || waitedMs >= busyMsMax;
  }
}

/** Replicas run the same program, so one that can be seen stands for all. */
function selectTask(tasks: readonly TaskListeners[]): TaskListeners | undefined {
  const current = tasks.filter(({ isCurrent }) => isCurrent);
  const count = ({ listeners }: TaskListeners): number => listeners?.length ?? -1;
  return current.toSorted((a, b) => count(b) - count(a) || (a.id < b.id ? -1 : 1))[0];
}

function extendPeriod(
  last: Period | undefined,
  { key, now, task }: { readonly key: string; readonly now: number; readonly task: TaskListeners },
): Period {
  const { cpuMs, isRunnable } = task;
  if (last?.key !== key) return { key, since: now, lookedAt: now, cpuMs, idleMs: 0 };

  const passedMs = now - last.lookedAt;
  const isIdle = !isRunnable && cpuMs - last.cpuMs < passedMs * IDLE_CPU_SHARE;
  return { ...last, lookedAt: now, cpuMs, idleMs: last.idleMs + (isIdle ? passedMs : 0) };
}
