/** The times between a task's leaving the rotation and its stop signal (T4 and T6 in task.ts). */
import { earliest, type Instant, later } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { DRAIN_ANSWER_MS, DRAIN_POLL_MS } from "../dataplane/drain-monitor.ts";
import { listTargetPorts } from "./run-spec.ts";

/** From "draining" to the stop signal: nodes have taken the task out of rotation by then. */
const DRAIN_DELAY_MS = 500;

interface DrainPlan {
  readonly drainUntil: Instant;
  readonly requestsUntil: Instant;
  /** Undefined for a task without TCP ports, on which the data plane does not report. */
  readonly reportUntil: Instant | undefined;
}

export function planDrain(now: Instant, task: Assignment | undefined, timeoutMs = 0): DrainPlan {
  const isReported = task !== undefined && listTargetPorts(task).length > 0;
  return {
    drainUntil: later(now, DRAIN_DELAY_MS),
    requestsUntil: later(now, timeoutMs),
    reportUntil: isReported ? later(now, Math.min(timeoutMs, DRAIN_ANSWER_MS)) : undefined,
  };
}

/** When to look again for the data plane's first report. Undefined if that wait is over. */
export function findReportPollTime(now: Instant, until: Instant | undefined): Instant | undefined {
  if (until === undefined || now >= until) return undefined;
  return earliest(until, later(now, DRAIN_POLL_MS));
}
