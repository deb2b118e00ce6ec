/**
 * The health check of a task or a standalone container, as in Docker: a command runs every
 * interval, and `retries` failures in a row make it unhealthy. Until its first success a task is
 * checked more often, and so is a standalone container during its start period. These extra checks
 * can make it healthy sooner, but their failures do not count.
 *
 * Invariants:
 *   C1. At most one check of a task is in progress.
 *   C2. At most one failure counts per interval, and none during the start period. A slow starter
 *       gets all the time that its service allows, however often it is checked.
 *   C3. An unhealthy task is still checked, and one success makes it healthy. Once it is asked
 *       to stop, it stays unhealthy.
 *   C4. While the task is paused, no check starts and the result of a running check is ignored, as
 *       in Docker.
 *   C5. A check that the node could not run changes neither the state nor the count of failures.
 */
import type { ContainerHealthReport } from "@skein/common/api/container-standalone";
import { formatWallTime } from "@skein/common/api/time";
import type { HealthCheck } from "@skein/common/model/service";
import { type Instant, later } from "@skein/common/time";
import type { HealthCheckLogEntry, HealthCheckResult } from "../engine/engine.ts";
import { HEALTH_START_INTERVAL_MS } from "../limits.ts";

/** Results of health checks that `docker inspect` shows. */
const HEALTH_LOG_ENTRIES_MAX = 5;

/** The default pause grows by this with each check, so that a quick starter is not kept waiting. */
const START_INTERVAL_STEP_MS = 100;

export type HealthState = "starting" | "healthy" | "unhealthy";

export class HealthMonitor {
  private readonly spec: HealthCheck;
  /** Failures count from this time on. Each counted failure sets it one interval ahead. */
  private countsFrom: Instant;
  /** Undefined: until the first success. */
  private readonly extraChecksUntil: Instant | undefined;
  private log: readonly HealthCheckLogEntry[] | undefined;
  private nextAt: Instant | undefined;
  private current: HealthState;
  private failures = 0;
  private startPauseMs = 0;
  private error = "";
  private isUnderWay = false;
  /** The task is paused, or asked to end: no check begins. */
  private rests = false;
  /** The check in flight began before a pause (C4). */
  private isStale = false;

  /** An `adopted` task ran before this agent started, and is assumed to be healthy. */
  constructor(check: HealthCheck, now: Instant, kind: "task" | "adopted" | "standalone") {
    this.spec = check;
    this.current = kind === "adopted" ? "healthy" : "starting";
    this.countsFrom = later(now, check.startPeriodMs + (kind === "task" ? check.intervalMs : 0));
    this.extraChecksUntil = kind === "standalone" ? this.countsFrom : undefined;
    this.nextAt = later(now, kind === "adopted" ? 0 : this.pauseMs(now));
  }

  get check(): HealthCheck {
    return this.spec;
  }

  get state(): HealthState {
    return this.current;
  }

  /** Describes the latest run of failures. */
  get reason(): string {
    return this.error;
  }

  get isChecking(): boolean {
    return this.isUnderWay;
  }

  /** The state as `docker inspect` shows it. */
  report(): ContainerHealthReport {
    const Log = (this.log ?? []).map(({ startedAt, endedAt, exitCode, output }) => ({
      Start: formatWallTime(startedAt),
      End: formatWallTime(endedAt),
      ExitCode: exitCode,
      Output: output,
    }));
    return { Status: this.current, FailingStreak: this.failures, Log };
  }

  wakeAt(): Instant | undefined {
    return this.nextAt;
  }

  /** True once when a check is due (C1). */
  takeDue(now: Instant): boolean {
    if (this.nextAt === undefined || now < this.nextAt) return false;
    this.nextAt = undefined;
    this.isUnderWay = true;
    return true;
  }

  checked(now: Instant, result: HealthCheckResult): void {
    this.isUnderWay = false;
    const isFinal = this.current === "unhealthy" && this.rests;
    if (!this.isStale && !isFinal) this.record(now, result);
    this.isStale = false;
    this.schedule(now);
  }

  /** Suspends the checks for `docker pause` (C4). */
  pause(): void {
    this.isStale = this.isUnderWay;
    this.stop();
  }

  resume(now: Instant): void {
    this.rests = false;
    if (!this.isUnderWay) this.schedule(now);
  }

  /** No further check: the task is asked to end. */
  stop(): void {
    this.rests = true;
    this.nextAt = undefined;
  }

  private record(now: Instant, result: HealthCheckResult): void {
    if (result.log) this.log = [...(this.log ?? []), result.log].slice(-HEALTH_LOG_ENTRIES_MAX);
    if (result.skipped) return; // C5
    if (result.healthy) {
      this.current = "healthy";
      this.failures = 0;
      return;
    }
    if (this.current === "starting" && now < this.countsFrom) return;
    this.failures += 1;
    this.countsFrom = later(now, this.spec.intervalMs);
    this.error = `unhealthy: ${this.failures} checks failed in a row: ${result.output}`;
    if (this.failures >= this.spec.retries) this.current = "unhealthy";
  }

  private schedule(now: Instant): void {
    this.nextAt = this.rests ? undefined : later(now, this.pauseMs(now));
  }

  private pauseMs(now: Instant): number {
    this.startPauseMs = Math.min(
      this.startPauseMs + START_INTERVAL_STEP_MS,
      HEALTH_START_INTERVAL_MS,
    );
    const { intervalMs, startIntervalMs = this.startPauseMs } = this.spec;
    const isEarly = this.extraChecksUntil === undefined || now < this.extraChecksUntil;
    return this.current === "starting" && isEarly
      ? Math.min(intervalMs, startIntervalMs)
      : intervalMs;
  }
}
