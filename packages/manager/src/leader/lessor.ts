/**
 * Grants the leases of singleton tasks, which must never run twice at once, and marks a task
 * `orphaned` when its lease has expired. Like the dispatcher, it lives for one term and stores no
 * times. docs/internals/orchestration.md explains why this is safe.
 *
 * Invariants:
 *   G1. A grant follows a linearizable read that began after the request arrived.
 *   G2. A task is orphaned only when a full `leaseWaitMs` has passed since its last grant and since
 *       this leader first saw it.
 *   G3. A task gets no grant once this leader has decided to orphan it.
 *   G4. A task gets no grant before its node's first report on it is stored. A node removal that
 *       overlooked the task is then earlier in the log than that report.
 */
import { taskId as asTaskId, type NodeId, type TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { getLeaseMs } from "@skein/common/model/singleton";
import { isTerminal } from "@skein/common/model/task-state";
import type { LeaseRequest, LeaseResponse } from "@skein/common/wire/dispatch-messages";
import { STOP_REPORT_MS_MAX } from "../limits.ts";
import type { ProposalCallback } from "../replication/proposals.ts";
import type { ReadCallback } from "../replication/reads.ts";
import type { Command } from "../store/command.ts";
import { resolveStopGraceMs } from "../store/task-version.ts";
import { isActiveTask } from "../store/task-writes.ts";
import type { ClusterView, RowChange } from "../store/view.ts";
import { DISPATCH_RETRY_MS } from "./dispatcher/limits.ts";

/** Leases stay safe if the leader's clock runs up to this many times as fast as a worker's. */
const LEASE_CLOCK_RATIO_MAX = 1.1;
/** Time that a node is given to kill a singleton task whose lease has expired. */
const LEASE_KILL_MS = 2000;

export interface LessorDeps {
  readonly view: ClusterView;
  readonly clock: Clock;
  linearize(done: ReadCallback): void;
  propose(command: Command, done: ProposalCallback): void;
}

interface Lease {
  readonly nodeId: NodeId;
  readonly leaseMs: number;
  timer: Timer;
  isRevoked: boolean;
  /** No renewals after this time, so a node that never stops the task cannot keep the lease. */
  stopBy?: number;
}

/** After this long on the leader's clock, a task whose lease was not renewed is dead. */
export function leaseWaitMs(leaseMs: number): number {
  return Math.round(leaseMs * LEASE_CLOCK_RATIO_MAX) + LEASE_KILL_MS;
}

export class Lessor {
  readonly #deps: LessorDeps;
  readonly #leases = new Map<TaskId, Lease>();
  #closed = false;

  constructor(deps: LessorDeps) {
    this.#deps = deps;
    for (const { id } of deps.view.tasks.list()) this.#track(id);
  }

  changed(changes: readonly RowChange[]): void {
    for (const { table, id } of changes) if (table === "task") this.#track(asTaskId(id));
  }

  request(nodeId: NodeId, request: LeaseRequest, respond: (message: LeaseResponse) => void): void {
    this.#deps.linearize((read) => {
      if (read.ok && !this.#closed) respond(this.#grant(nodeId, request)); // G1
    });
  }

  close(): void {
    this.#closed = true;
    for (const { timer } of this.#leases.values()) timer.cancel();
    this.#leases.clear();
  }

  #grant(nodeId: NodeId, { askedAt, tasks }: LeaseRequest): LeaseResponse {
    const { view } = this.#deps;
    const granted: { taskId: TaskId; leaseMs: number }[] = [];
    const revoked: TaskId[] = [];
    for (const taskId of tasks) {
      this.#track(taskId);
      const lease = this.#leases.get(taskId);
      if (lease?.nodeId !== nodeId || lease.isRevoked) {
        revoked.push(taskId); // G3
        continue;
      }
      if (view.tasks.get(taskId)?.status.state === "assigned") continue; // G4
      if (this.#deps.clock.now() > (lease.stopBy ?? Number.POSITIVE_INFINITY)) continue;
      lease.timer.cancel();
      lease.timer = this.#revokeAfter(taskId, leaseWaitMs(lease.leaseMs)); // G2
      granted.push({ taskId, leaseMs: lease.leaseMs });
    }
    return { kind: "leased", askedAt, index: view.index, granted, revoked };
  }

  /** Keeps a lease for exactly the singletons that have a node and have not ended. */
  #track(taskId: TaskId): void {
    const task = this.#deps.view.tasks.get(taskId);
    if (task?.nodeId === undefined || isTerminal(task.status.state)) {
      this.#leases.get(taskId)?.timer.cancel();
      this.#leases.delete(taskId);
      return;
    }
    const leaseMs = getLeaseMs(task.spec);
    if (leaseMs === undefined) return;
    const lease: Lease = this.#leases.get(taskId) ?? {
      nodeId: task.nodeId,
      leaseMs,
      timer: this.#revokeAfter(taskId, leaseWaitMs(leaseMs)), // G2
      isRevoked: false,
    };
    this.#leases.set(taskId, lease);
    if (isActiveTask(task)) return;
    const graceMs = resolveStopGraceMs(this.#deps.view, task);
    lease.stopBy ??= this.#deps.clock.now() + graceMs + STOP_REPORT_MS_MAX;
  }

  #revokeAfter(taskId: TaskId, waitMs: number): Timer {
    return this.#deps.clock.after(waitMs, () => {
      const lease = this.#leases.get(taskId);
      if (lease === undefined) return;
      lease.isRevoked = true;
      const items = [{ taskId, state: "orphaned", message: "its lease expired" } as const];
      this.#deps.propose({ kind: "end-tasks", items }, () => {
        if (this.#leases.has(taskId)) lease.timer = this.#revokeAfter(taskId, DISPATCH_RETRY_MS);
      });
    });
  }
}
