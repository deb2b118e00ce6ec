/**
 * Queues the latest status of each task for the leader, in numbered batches. One batch is in flight
 * at a time. Changes made meanwhile form the next batch, which is sent without extra delay.
 *
 * Invariants:
 *   S1. A status leaves this outbox only when a leader has stored it, or a newer one replaced it.
 *   S2. At most one batch is in progress; a new session sends everything again under new numbers.
 */
import { compareIds, type TaskId } from "@skein/common/ids";
import type { TaskStatus } from "@skein/common/model/task";
import { passThroughValue, type ValueRecorder } from "@skein/common/recording/draws";
import { type Instant, later } from "@skein/common/time";
import { countEncodedBytes } from "@skein/common/wire/codec";
import type { TaskReport } from "@skein/common/wire/dispatch-messages";
import { STATUS_BATCH_BYTES } from "../limits.ts";

/** A leader that has not stored a status by then must respond to heartbeats, or is dropped. */
const STATUS_STORED_TIMEOUT_MS = 5000;
/** Task statuses in one message. Even with the longest texts they stay far below its size limit. */
const STATUS_BATCH_MAX = 500;

export interface StatusBatch {
  readonly sequence: number;
  readonly reports: readonly TaskReport[];
}

export class StatusOutbox {
  private readonly waiting = new Map<TaskId, TaskStatus>();
  private underWay: (StatusBatch & { readonly deadline: Instant | undefined }) | undefined;
  private sequence = 0;

  add(taskId: TaskId, status: TaskStatus): void {
    this.waiting.set(taskId, truncateStatus(status));
  }

  /** The next batch, if statuses are waiting and no batch is in flight (S2). */
  next(now: Instant, noted: ValueRecorder = passThroughValue): StatusBatch | undefined {
    if (this.underWay !== undefined || this.waiting.size === 0) return undefined;
    const ids = [...this.waiting.keys()].toSorted(compareIds).slice(0, STATUS_BATCH_MAX);
    const reports: TaskReport[] = [];
    let bytes = 0;
    for (const taskId of ids) {
      if (noted(bytes >= STATUS_BATCH_BYTES)) break;
      const status = this.waiting.get(taskId);
      if (status !== undefined) reports.push({ taskId, status });
      bytes += countEncodedBytes({ taskId, status });
      this.waiting.delete(taskId);
    }
    this.sequence += 1;
    const batch = { sequence: this.sequence, reports };
    this.underWay = { ...batch, deadline: later(now, STATUS_STORED_TIMEOUT_MS) };
    return batch;
  }

  /**
   * The leader has made the batch of this number durable. Numbers of other sessions are ignored.
   */
  stored(sequence: number): void {
    if (this.underWay?.sequence === sequence) this.underWay = undefined;
  }

  /** The session ended: queue the unacknowledged batch again (S1). */
  restart(): void {
    const batch = this.underWay;
    this.underWay = undefined;
    for (const { taskId, status } of batch?.reports ?? []) {
      if (!this.waiting.has(taskId)) this.waiting.set(taskId, status);
    }
  }

  /** Returns true, once, if the batch in flight is past its deadline. The batch stays in flight. */
  maybeOverdue(now: Instant): boolean {
    const batch = this.underWay;
    if (batch?.deadline === undefined || now < batch.deadline) return false;
    this.underWay = { ...batch, deadline: undefined };
    return true;
  }

  deadline(): Instant | undefined {
    return this.underWay?.deadline;
  }

  isEmpty(): boolean {
    return this.underWay === undefined && this.waiting.size === 0;
  }

  size(): number {
    return this.waiting.size + (this.underWay?.reports.length ?? 0);
  }
}

/** The limit of the `shortText` schema. A leader ends the session if a text is longer. */
const TEXT_LENGTH = 1024;

export function truncateStatus(status: TaskStatus): TaskStatus {
  const { message, error, warning } = status;
  return {
    ...status,
    message: truncate(message),
    ...(error === undefined ? {} : { error: truncate(error) }),
    ...(warning === undefined ? {} : { warning: truncate(warning) }),
  };
}

/** Cuts the middle: the reason usually comes last. */
function truncate(text: string): string {
  if (text.length <= TEXT_LENGTH) return text;
  const half = TEXT_LENGTH / 2 - 8;
  return `${text.slice(0, half)}…${text.slice(-half)}`;
}
