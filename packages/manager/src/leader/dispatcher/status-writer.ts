/**
 * Stores the task statuses that workers report. One timer batches them for all nodes, and each
 * node's statuses go into a separate command.
 */
import type { TaskStatus } from "@skein/common/model/task";
import type { ValueRecorder } from "@skein/common/recording/draws";
import { earliest, type Instant } from "@skein/common/time";
import type { TaskReport } from "@skein/common/wire/dispatch-messages";
import type { ClusterView } from "../../store/view.ts";
import { type ConnectionTable, isInSession, type LiveConnection } from "./connection-table.ts";
import { DISPATCH_REPORTS_SESSION_MAX, DISPATCH_REPORTS_WAITING_MAX } from "./limits.ts";
import type { PendingProposals } from "./pending-proposals.ts";
import type { DispatcherContext } from "./protocol.ts";
import type { TaskStatusProposal } from "./status-queue.ts";
import { FlushThrottle } from "./throttle.ts";

/** Task statuses that arrive within this interval are stored with one command per node. */
const DISPATCH_REPORTS_MS = 20;
/**
 * Statuses wait while the dispatcher has this many commands in flight. A worker sends no more until
 * its batch is stored, so a busy leader gets fewer and newer statuses, and applies few at a time.
 */
const DISPATCH_PROPOSALS_MAX = 64;

export class TaskStatusWriter {
  private readonly view: ClusterView;
  private readonly roster: ConnectionTable;
  private readonly ledger: PendingProposals;
  private readonly noted: ValueRecorder;
  /** Ids of the connections with statuses waiting to be proposed. */
  private readonly waiting = new Set<number>();
  /** Statuses received since the last flush: an upper bound on the number queued. */
  private told = 0;
  private readonly pace = new FlushThrottle(DISPATCH_REPORTS_MS);
  private retryAt: Instant | undefined;

  constructor(
    view: ClusterView,
    roster: ConnectionTable,
    ledger: PendingProposals,
    noted: ValueRecorder,
  ) {
    this.view = view;
    this.roster = roster;
    this.ledger = ledger;
    this.noted = noted;
  }

  /**
   * Queues the statuses from a `hello`. Skips those that the store already has, or every join would
   * cause an extra write.
   */
  addFromHello(connection: LiveConnection, tasks: readonly TaskReport[]): void {
    const changed = tasks.filter(({ taskId, status }) => {
      const task = this.view.tasks.get(taskId);
      return task?.nodeId === connection.nodeId && !this.noted(isSameStatus(status, task.status));
    });
    connection.phase.reports.add(changed);
    this.told += changed.length;
    this.markWaiting(connection);
  }

  /** Queues statuses. Returns false if the session has more pending than a correct worker sends. */
  status(connection: LiveConnection, sequence: number, reports: readonly TaskReport[]): boolean {
    connection.phase.reports.add(reports, sequence);
    this.told += reports.length;
    this.markWaiting(connection);
    return connection.phase.reports.size() <= DISPATCH_REPORTS_SESSION_MAX;
  }

  /** Proposes the last statuses of a closed connection. They are stored but not acknowledged. */
  flushClosed(ctx: DispatcherContext, connection: LiveConnection): void {
    this.waiting.delete(connection.id);
    for (const { command } of connection.phase.reports.flush()) {
      if (command.items.length > 0) this.ledger.propose(ctx, command, { kind: "farewell" });
    }
  }

  /**
   * Handles a proposal's result. Returns false if the retries are used up and the session must end.
   */
  committed(
    ctx: DispatcherContext,
    connection: LiveConnection,
    result: { batch: number; ok: boolean },
  ): boolean {
    const { reports } = connection.phase;
    if (!result.ok) {
      const willRetry = reports.failed(ctx.now, result.batch);
      this.retryAt = earliest(this.retryAt, reports.retryAt());
      return willRetry;
    }
    this.stored(ctx, connection, result.batch);
    this.markWaiting(connection);
    return true;
  }

  flush(ctx: DispatcherContext): void {
    const isFull = this.told >= DISPATCH_REPORTS_WAITING_MAX;
    if (this.countProposable() > 0 && (isFull || this.pace.isDue(ctx.now))) {
      this.pace.flushed(ctx.now);
      this.told = 0;
      // Those that have waited longest go first.
      const ids = [...this.waiting].slice(0, this.countProposable()).sort((a, b) => a - b);
      for (const id of ids) this.waiting.delete(id);
      for (const connection of this.findLive(ids)) {
        this.propose(ctx, connection, connection.phase.reports.flush());
      }
    }
    if (this.retryAt !== undefined && this.retryAt <= ctx.now) this.retry(ctx);
  }

  wakeAt(): Instant | undefined {
    return earliest(this.countProposable() > 0 ? this.pace.dueAt() : undefined, this.retryAt);
  }

  private countProposable(): number {
    const room = DISPATCH_PROPOSALS_MAX - this.ledger.size;
    return Math.min(this.waiting.size, room);
  }

  private markWaiting(connection: LiveConnection): void {
    if (!connection.phase.reports.isBlocked()) this.waiting.add(connection.id);
  }

  private retry(ctx: DispatcherContext): void {
    this.retryAt = undefined;
    for (const connection of this.roster.live()) {
      const { reports } = connection.phase;
      this.propose(ctx, connection, reports.retries(ctx.now));
      this.retryAt = earliest(this.retryAt, reports.retryAt());
    }
  }

  private propose(
    ctx: DispatcherContext,
    connection: LiveConnection,
    proposals: readonly TaskStatusProposal[],
  ): void {
    for (const { batch, command } of proposals) {
      if (command.items.length === 0) this.stored(ctx, connection, batch);
      else this.ledger.propose(ctx, command, { kind: "report", connection: connection.id, batch });
    }
  }

  /** Acknowledges statuses to the worker once they and all earlier ones are committed (D6). */
  private stored(ctx: DispatcherContext, connection: LiveConnection, batch: number): void {
    for (const sequence of connection.phase.reports.stored(batch)) {
      const message = { kind: "status-stored", sequence } as const;
      ctx.emit({ kind: "send", connection: connection.id, message });
    }
  }

  private findLive(ids: readonly number[]): readonly LiveConnection[] {
    return ids.flatMap((id) => {
      const connection = this.roster.get(id);
      return connection !== undefined && isInSession(connection) ? [connection] : [];
    });
  }
}

/** Compares two statuses, ignoring their timestamps. */
function isSameStatus(reported: TaskStatus, stored: TaskStatus): boolean {
  return (
    reported.state === stored.state &&
    reported.message === stored.message &&
    reported.error === stored.error &&
    reported.output === stored.output &&
    reported.exitCode === stored.exitCode &&
    reported.pid === stored.pid &&
    reported.inRotation === stored.inRotation &&
    reported.unhealthy === stored.unhealthy &&
    reported.paused === stored.paused &&
    reported.listens?.join() === stored.listens?.join() &&
    reported.warning === stored.warning
  );
}
