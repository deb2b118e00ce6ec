/**
 * Handles a full or stuck disk. The manager transfers leadership, rejects writes that free no
 * space while the disk is full, and resumes by itself when the disk recovers. Raft needs no special
 * handling, because a member acknowledges only what it has made durable.
 */
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Instant } from "@skein/common/time";
import { RAFT_TIMER_LATE_MS } from "@skein/raft/limits";
import type { RaftStatus } from "@skein/raft/status";
import type { RaftStorage, WalSpaceLevel } from "@skein/raft/wal/raft-storage";
import { PEER_REACHABLE_MS } from "../limits.ts";
import type { ReserveUse } from "./reserve.ts";
import type { WriteLatency } from "./write-latency.ts";

/** How often a full disk is retried and an unresponsive disk is checked. */
export const DISK_POLL_MS = 1000;
/** A log write that takes this long means the disk is stuck, so another manager should lead. */
export const DISK_STUCK_MS = 3000;
/** Pause between leadership transfers for disk problems, in case every manager's disk is full. */
export const DISK_TRANSFER_PAUSE_MS = 60_000;
/** How long after a removal its follow-ups may use the log's reserve. Tasks take time to stop. */
export const FOLLOW_UP_MS = 5 * 60_000;

export interface DiskHealthMonitorOptions {
  readonly storage: Pick<RaftStorage, "space" | "watchSpace" | "retrySpace">;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** True if this manager is the leader. */
  leads(): boolean;
  /** How long the fastest other voter takes for an append. */
  fastestPeerMs(): number;
  readonly slowness: Pick<WriteLatency, "record">;
  /** Transfers leadership to another manager, if there is one. */
  transferLeadership(): void;
  /** Reports whether the log is out of space: on each change, and on each check while it is. */
  notify?(isFull: boolean): void;
}

/** Gauge values for the space levels. */
const LEVELS: Readonly<Record<WalSpaceLevel, number>> = { enough: 0, short: 1, none: 2 };

/** Infinite if no other voter is in contact, or if this member does not lead. */
export function fastestPeerMs({ leading, configuration }: RaftStatus): number {
  const voters = (leading?.peers ?? []).filter(
    ({ id, contactAgeMs = Number.POSITIVE_INFINITY }) =>
      configuration.voters.includes(id) && contactAgeMs < PEER_REACHABLE_MS,
  );
  return Math.min(...voters.map(({ appendMs }) => appendMs));
}

export class DiskHealthMonitor {
  readonly #options: DiskHealthMonitorOptions;
  #timer: Timer | undefined;
  /** When the log write in progress began. */
  #since: Instant | undefined;
  #resignedAt: Instant | undefined;
  #followUpsUntil = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: DiskHealthMonitorOptions) {
    this.#options = options;
    options.storage.watchSpace((space) => this.#spaceChanged(space));
  }

  /** Returns the reason to refuse a write, or undefined if it is allowed. */
  admitWrite(use: ReserveUse): string | undefined {
    const { storage, clock } = this.#options;
    if (use === "removal") this.#followUpsUntil = clock.now() + FOLLOW_UP_MS;
    if (storage.space === "enough") return undefined;

    const mayUseReserve = use !== "none" && clock.now() < this.#followUpsUntil;
    if (storage.space === "short" && mayUseReserve) return undefined;
    return "the leader's disk is full, so nothing was written; free disk space on the leader";
  }

  writeBegan(): void {
    this.#since = this.#options.clock.now();
    this.#arm();
  }

  writeEnded(): void {
    if (this.#since !== undefined) this.#options.slowness.record(this.#since);
    this.#since = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #spaceChanged(space: WalSpaceLevel): void {
    const { log, metrics } = this.#options;
    metrics.gauge("skein_wal_space_level", LEVELS[space]);
    log.write(space === "enough" ? "info" : "error", "disk space level of the Raft log changed", {
      space,
    });
    this.#options.notify?.(space === "none");
    if (space !== "enough") this.#resign("its disk is full");
    this.#arm();
  }

  /** Starts the timer unless it is running. An idle, healthy disk needs no timer. */
  #arm(): void {
    if (this.#isClosed || this.#timer !== undefined) return;
    const { clock } = this.#options;
    const due = clock.now() + DISK_POLL_MS;
    this.#timer = clock.after(DISK_POLL_MS, () => {
      this.#timer = undefined;
      this.#poll(clock.now() - due);
    });
  }

  #poll(lateMs: number): void {
    const { storage, clock } = this.#options;
    // This process stalled, so the write may have finished unnoticed. Restart the measurement.
    if (lateMs > RAFT_TIMER_LATE_MS && this.#since !== undefined) this.#since = clock.now();
    const isFull = storage.space !== "enough";
    if (storage.space === "none") this.#options.notify?.(true);
    if (isFull) storage.retrySpace();
    const writeMs = clock.now() - (this.#since ?? clock.now());
    // If every disk is slow, a handover would cost an election and gain nothing.
    const isStuck = writeMs >= DISK_STUCK_MS && writeMs >= 2 * this.#options.fastestPeerMs();
    if (isFull || isStuck) this.#resign(isFull ? "its disk is full" : "its disk is stuck");
    if (isFull || this.#since !== undefined) this.#arm();
  }

  #resign(why: string): void {
    const { clock, log, leads, transferLeadership } = this.#options;
    if (!leads()) return;
    const now = clock.now();
    const last = this.#resignedAt;
    if (last !== undefined && now - last < DISK_TRANSFER_PAUSE_MS) return;
    this.#resignedAt = now;
    log.write("warn", "transferring leadership", { why });
    transferLeadership();
  }
}
