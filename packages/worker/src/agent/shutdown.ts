/**
 * Tracks the agent's shutdown, requested by a user or caused by the node's removal from the
 * cluster. It is complete when all tasks have ended (unless they are to be kept) and the leader has
 * stored their statuses or the wait for that has timed out.
 */
import { type Instant, later } from "@skein/common/time";
import type { MessageFromWorker } from "@skein/common/wire/dispatch-messages";

/** An agent that shuts down waits at most this long for the leader to store its last statuses. */
const LEAVE_REPORT_MS = 1000;

interface ShutdownOptions {
  readonly keepTasks: boolean;
  readonly backWithinMs: number;
  readonly machineStops?: boolean;
}

export class AgentShutdown {
  private manner: ShutdownOptions | undefined;
  /** The deadline for reporting the last statuses. Set once no task is left to wait for. */
  private reportUntil: Instant | undefined;

  hasBegun(): boolean {
    return this.manner !== undefined;
  }

  endsTasks(): boolean {
    return this.manner?.keepTasks === false;
  }

  machineStops(): boolean {
    return this.manner?.machineStops === true;
  }

  /** Returns false if a shutdown is already under way; its options then stay as they are. */
  begin(options: ShutdownOptions): boolean {
    if (this.manner !== undefined) return false;
    this.manner = options;
    return true;
  }

  /** The `leaving` message for the leader. Undefined until the shutdown begins. */
  announcement(): Extract<MessageFromWorker, { readonly kind: "leaving" }> | undefined {
    if (this.manner === undefined) return undefined;
    const { keepTasks: restarting, backWithinMs } = this.manner;
    return { kind: "leaving", restarting, backWithinMs };
  }

  wakeAt(): Instant | undefined {
    return this.reportUntil;
  }

  /** Whether the shutdown is complete. Called after each step of the agent. */
  isOver(
    now: Instant,
    progress: { readonly isIdle: boolean; readonly isReported: boolean },
  ): boolean {
    if (this.manner === undefined) return false;
    if (!this.manner.keepTasks && !progress.isIdle) return false;
    this.reportUntil ??= later(now, LEAVE_REPORT_MS);
    return progress.isReported || now >= this.reportUntil;
  }
}
