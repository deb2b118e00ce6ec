/**
 * An engine that runs singletons only under a lease from the leader
 * (docs/internals/orchestration.md).
 *
 * Invariants:
 *   H1. A lease counts from the moment it was requested, however late the response comes.
 *   H2. The watchdog has the deadline before the program runs: the engine emits `started`, or
 *       `spawned` for a container, while the process is still held back.
 *   H3. The agent gets no event about an adopted task before it has the list of those tasks.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { isSingleton } from "@skein/common/model/singleton";
import type { LeaseRequest, LeaseResponse } from "@skein/common/wire/dispatch-messages";
import type {
  AdoptedTask,
  EngineEvent,
  HealthCheckSpec,
  RunSpec,
  TaskEngine,
} from "../engine/engine.ts";
import type { TaskWatchdog } from "../engine/guard/watchdog.ts";
import type { Agent } from "./agent.ts";

/** A node renews its singletons' leases this often, so several tries fit in the shortest lease. */
const LEASE_RENEW_MS = 400;
/** A singleton that waits for its first lease requests it this often. */
const LEASE_REQUEST_MS = 100;

interface Deps {
  readonly engine: TaskEngine;
  readonly watchdog: TaskWatchdog;
  readonly clock: Clock;
}

interface Lease {
  deadline: number;
  hasProcess: boolean;
  /** The spec of a task that waits for its first grant. */
  unprepared?: RunSpec | undefined;
}

const LEASE_EXPIRED = "killed: no leader renewed its lease in time";

export class LeasedEngine implements TaskEngine {
  readonly #deps: Deps;
  readonly #agent: Pick<Agent, "task">;
  readonly #send: (request: LeaseRequest) => void;
  readonly #leases = new Map<TaskId, Lease>();
  #timer: Timer | undefined;
  /** Events that came during the adoption (H3): a few for each task. */
  #early: (() => void)[] | undefined;

  constructor(deps: Deps, agent: Pick<Agent, "task">, send: (request: LeaseRequest) => void) {
    this.#deps = deps;
    this.#agent = agent;
    this.#send = send;
  }

  onEvent(listener: (event: EngineEvent) => void): void {
    const { engine, watchdog } = this.#deps;
    const handle = (event: EngineEvent): void => {
      const { taskId } = event;
      const lease = this.#leases.get(taskId);
      if (lease === undefined) return listener(event);
      if (event.kind === "started" || event.kind === "spawned") {
        lease.hasProcess = true;
        watchdog.set(taskId, lease.deadline); // H2
      }
      if (event.kind === "rejected") this.#leases.delete(taskId);
      if (event.kind !== "exited") return listener(event);
      this.#leases.delete(taskId);
      if (watchdog.now() < lease.deadline || event.exitCode === 0) return listener(event);
      // The expired lease killed the program, so its replacement need not back off.
      listener({ kind: "warning", taskId, message: LEASE_EXPIRED });
      listener({ ...event, stopped: true });
    };
    engine.onEvent((event) => {
      if (this.#early === undefined) handle(event);
      else this.#early.push(() => handle(event));
    });
  }

  adopt(done: (found: readonly AdoptedTask[]) => void): void {
    const { engine, watchdog } = this.#deps;
    const early: (() => void)[] = [];
    this.#early = early;
    engine.adopt((found) => {
      for (const { taskId, state } of found) {
        const deadline = state === "running" ? watchdog.deadline(taskId) : undefined;
        if (deadline !== undefined) this.#leases.set(taskId, { deadline, hasProcess: true });
      }
      done(found);
      this.#early = undefined;
      for (const deliver of early) deliver();
      this.#renew();
    });
  }

  prepare(spec: RunSpec): void {
    const assigned = this.#agent.task(spec.taskId)?.assignment()?.spec;
    if (assigned === undefined || !isSingleton(assigned)) return this.#deps.engine.prepare(spec);
    this.#leases.set(spec.taskId, { deadline: 0, hasProcess: false, unprepared: spec });
    this.#renew();
  }

  start(taskId: TaskId): void {
    this.#deps.engine.start(taskId);
  }

  check(spec: HealthCheckSpec): void {
    this.#deps.engine.check(spec);
  }

  stop(taskId: TaskId, graceMs?: number): void {
    this.#deps.engine.stop(taskId, graceMs);
  }

  remove(taskId: TaskId): void {
    this.#leases.delete(taskId);
    this.#deps.engine.remove(taskId);
  }

  applyResponse({ askedAt, index, granted, revoked }: LeaseResponse): void {
    for (const taskId of revoked) this.#setDeadline(taskId, 0);
    for (const { taskId, leaseMs } of granted) {
      const lease = this.#leases.get(taskId);
      if (lease === undefined) continue;
      this.#setDeadline(taskId, Math.max(lease.deadline, askedAt + leaseMs)); // H1
      const spec = lease.unprepared;
      if (spec === undefined) continue;
      lease.unprepared = undefined;
      const env = { ...spec.env, SKEIN_FENCING_TOKEN: String(index) };
      this.#deps.engine.prepare({ ...spec, env });
    }
  }

  close(): void {
    this.#timer?.cancel();
  }

  #setDeadline(taskId: TaskId, deadline: number): void {
    const lease = this.#leases.get(taskId);
    if (lease === undefined) return;
    lease.deadline = deadline;
    if (lease.hasProcess) this.#deps.watchdog.set(taskId, deadline);
  }

  #renew(): void {
    const { clock, watchdog } = this.#deps;
    this.#timer?.cancel();
    for (const [taskId, { deadline, hasProcess }] of this.#leases) {
      // Setting the deadline again restarts the task's guard process if that was killed.
      if (hasProcess) watchdog.set(taskId, deadline);
      else if (this.#agent.task(taskId)?.isTerminal() !== false) this.#leases.delete(taskId);
    }
    if (this.#leases.size === 0) return;
    this.#send({ kind: "lease", askedAt: watchdog.now(), tasks: [...this.#leases.keys()] });
    const isWaiting = [...this.#leases.values()].some((lease) => lease.unprepared !== undefined);
    this.#timer = clock.after(isWaiting ? LEASE_REQUEST_MS : LEASE_RENEW_MS, () => this.#renew());
  }
}
