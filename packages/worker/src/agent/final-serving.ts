/**
 * A task that has ignored its stop signal may take requests again, until shortly before it is
 * killed. The leader allows this for the last task of a service (dispatcher/last-tasks.ts).
 *
 * Invariant T7: after its stop signal, a task takes requests only if the leader allows it and the
 * engine has seen that the signal had no effect. It does so once, and ends FINAL_DRAIN_MS early.
 * Its first 5xx ends it too, because a handler that ran once looks like no handler to the engine.
 */
import { type Instant, later } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { STOP_GRACE_DEFAULT_MS } from "../limits.ts";
import { type TaskWarning, toWarning } from "./task-warning.ts";

/** From the last new request to the kill: time for the open requests to finish. */
const FINAL_DRAIN_MS = 1000;
/** A task does not return for less than this. Clients wait that long for its successor. */
const FINAL_SERVING_MS_MIN = 1000;

export interface FinalServing {
  /** `ignored`: the engine has just reported that the signal had no effect. */
  readonly phase: "signalled" | "ignored" | "serving" | "over";
  readonly until: Instant;
}

/** The leader lists the task in the routes while its status has this warning. */
export const IGNORES_STOP_WARNING: TaskWarning = toWarning(
  "it ignores its stop signal, and serves until it is killed; handle the signal, or use an init",
  "ignores-stop",
);

/** Call it at the stop signal. */
export function planFinalServing(now: Instant, assignment: Assignment | undefined): FinalServing {
  const graceMs = assignment?.stopGraceMs ?? assignment?.spec.process.stopGraceMs;
  const servingMs = Math.max(0, (graceMs ?? STOP_GRACE_DEFAULT_MS) - FINAL_DRAIN_MS);
  return { phase: "signalled", until: later(now, servingMs) };
}

/** Returns the same object if the phase does not change. */
export function advanceFinalServing(
  now: Instant,
  state: FinalServing,
  isAllowed: boolean,
): FinalServing {
  const { phase, until } = state;
  if (phase === "ignored") {
    return { phase: isAllowed && until - now >= FINAL_SERVING_MS_MIN ? "serving" : "over", until };
  }
  return phase === "serving" && (!isAllowed || now >= until) ? { phase: "over", until } : state;
}
