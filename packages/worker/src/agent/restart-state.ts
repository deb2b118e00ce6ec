/**
 * One task's state for local restarts (local-restarts.ts), and what its restart policy makes of it.
 */
import { RESTART_STABLE_MS } from "@skein/common/limits";
import {
  getMaxAttempts,
  getRestartDelayMs,
  isNodeFailure,
} from "@skein/common/model/restart-backoff";
import { isSingleton } from "@skein/common/model/singleton";
import { LOCAL_RESTART_PREFIX, type TaskStatus } from "@skein/common/model/task";
import { isTerminal, TASK_STATES } from "@skein/common/model/task-state";
import { getRemainingMs, type Instant, later, type WallTime } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { RestartCause, RestartRecord } from "./task-record.ts";

/** Shortest pause after repeated failures, so that a restart delay of 0 cannot spin. */
const RESTART_PAUSE_MS_MIN = 100;

export interface RestartState {
  /** The part that is saved with the task's record. */
  saved: RestartRecord;
  /** `saved` has changed since the record was written. */
  isUnsaved: boolean;
  /** The end of the current run has been seen. */
  hasEnded: boolean;
  /** The previous agent had not started the task, and no leader has confirmed it since. */
  isUnconfirmed: boolean;
  /** The run had ended before this agent started, so the machine may have been off since. */
  endedEarlier?: true;
  /** Quick failures in a row, before the current run. */
  failures: number;
  runningSince?: Instant | undefined;
  /** When to ask the gate. Undefined if the task cannot start without a leader. */
  dueAt?: Instant | undefined;
  isAsked: boolean;
  /** Why the task waits. */
  reason?: string | undefined;
}

export function createRestartState(saved: RestartRecord = {}): RestartState {
  const flags = { isUnsaved: false, hasEnded: false, isUnconfirmed: false, isAsked: false };
  return { saved, failures: 0, ...flags };
}

export function updateRestartRecord(state: RestartState, change: RestartRecord): void {
  state.saved = { ...state.saved, ...change };
  state.isUnsaved = true;
}

export function clearRestartCause(state: RestartState): void {
  const { cause, ...rest } = state.saved;
  state.saved = rest;
  if (cause !== undefined) state.isUnsaved = true;
}

export interface EndedRun {
  readonly assignment: Assignment;
  readonly status: TaskStatus;
  readonly wall: WallTime;
}

/** Whether the restart policy asks for another run. A reboot is not the task's failure. */
export function wantsAnotherRun({ cause, attempts = [], hasRun }: RestartRecord, run: EndedRun) {
  const { spec, restartable } = run.assignment;
  const { condition = "any", windowMs = 0 } = spec.restart ?? {};
  if (cause === undefined || condition === "none") return false;
  if (cause !== "exit") return true;
  const onlyOnFailure = condition === "on-failure" || restartable === false;
  if (onlyOnFailure && run.status.state === "complete") return false;
  const attemptsMax = getMaxAttempts(spec);
  if (attemptsMax === 0 || !isAttempt(run.status, hasRun)) return true;
  // Wall time, because the attempts must still count after a restart of the agent.
  const recent = attempts.filter(
    (at) => windowMs === 0 || getRemainingMs(at, windowMs + 1, run.wall) > 0,
  );
  return recent.length < attemptsMax;
}

/** As on the leader, a failing check does not count once the task has passed one. */
function isAttempt(status: TaskStatus, hasRun: true | undefined): boolean {
  if (status.state === "shutdown" || isNodeFailure(status)) return false;
  return !(hasRun && status.unhealthy);
}

/** Why only a leader may start the task. Undefined if its node may. */
export function findLeaderOnlyReason(
  { spec, restartable, hasStandby }: Assignment,
  { saved, endedEarlier }: RestartState,
): string | undefined {
  // A crash under this agent is restarted: a machine that stayed up cannot be declared off.
  if (hasStandby && (saved.cause !== "exit" || endedEarlier)) {
    return "its standby may have been promoted on another node";
  }
  if (isSingleton(spec)) return "a singleton starts only under a leader's lease";
  if (restartable === false) return "only a leader starts a job's task";
  if (restartable === undefined) return "it was assigned by a release without local restarts";
  return undefined;
}

/** When the task may start again. Counts the failure. */
export function planNextRun(state: RestartState, { spec }: Assignment, now: Instant): Instant {
  if (state.saved.cause !== "exit") return now;
  const ranLong = now - (state.runningSince ?? now) >= RESTART_STABLE_MS;
  const before = ranLong ? 0 : state.failures;
  state.failures = before + 1;
  const delayMs = getRestartDelayMs(spec, before);
  return later(now, before === 0 ? delayMs : Math.max(delayMs, RESTART_PAUSE_MS_MIN));
}

/** The state for the run that follows `run`. */
export function beginNextRun({ saved, failures }: RestartState, run: EndedRun): RestartState {
  const { cause = "exit", count = 0, attempts = [], ...kept } = saved;
  const attemptsMax = getMaxAttempts(run.assignment.spec);
  const counts = attemptsMax > 0 && cause === "exit" && isAttempt(run.status, saved.hasRun);
  const next = createRestartState({
    ...kept,
    count: count + 1,
    attempts: counts ? [...attempts, run.wall].slice(-attemptsMax) : attempts,
    after: describeEnd(cause, run.status),
  });
  return { ...next, failures, isUnsaved: true };
}

/** Never quotes the task's error: a recording does not hide a status message. */
function describeEnd(cause: RestartCause, status: TaskStatus): string {
  if (cause !== "exit") return `its machine's ${cause}`;
  if (status.state === "shutdown") return "it was stopped on its node";
  if (status.message === "unhealthy") return "a failed health check";
  if (status.outOfMemory) return "it ran out of memory";
  return status.exitCode === undefined ? "a failed start" : `exit code ${status.exitCode}`;
}

/**
 * The status for the leader. A restarted task goes through the early states again, but the store
 * may have a later one and would ignore them, and would keep the task in rotation.
 */
export function toReportedStatus(saved: RestartRecord, status: TaskStatus): TaskStatus {
  const { count, after, hasRun } = saved;
  if (count === undefined) return status;
  // `rejected` would tell the leader that the task has never written to its volumes.
  if (status.state === "rejected") return { ...status, state: "failed" };
  if (isTerminal(status.state)) return status;
  const times = count === 1 ? "" : ` ${count} times, last`;
  const message = `${LOCAL_RESTART_PREFIX}${times} after ${after}`;
  const state = hasRun ? "running" : "starting";
  if (TASK_STATES[status.state] < TASK_STATES[state]) {
    return {
      state,
      at: status.at,
      message,
      restartedLocally: true,
      ...(hasRun && { inRotation: false }),
    };
  }
  return STEADY_MESSAGES.has(status.message)
    ? { ...status, message, restartedLocally: true }
    : status;
}

const STEADY_MESSAGES = new Set(["started", "healthy", "adopted"]);
