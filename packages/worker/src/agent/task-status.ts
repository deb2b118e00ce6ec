/** Builds the statuses that follow from a task's health and from its end. */
import type { MessageCode } from "@skein/common/model/message-codes";
import { MACHINE_LOST_SUFFIX, OOM_KILLED_SUFFIX, type TaskStatus } from "@skein/common/model/task";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";

export type StartError = Omit<
  Extract<EngineEvent, { readonly kind: "rejected" }>,
  "kind" | "taskId"
>;
export type Details = Partial<Omit<TaskStatus, "state" | "at">>;

/** The status of a running task that has become unhealthy with `error`, or healthy without one. */
export function withHealth(status: TaskStatus, error: string | undefined): TaskStatus {
  const { unhealthy: _flag, error: _error, ...rest } = status;
  if (error === undefined) return { ...rest, message: "healthy" };
  return { ...rest, message: "unhealthy", error, unhealthy: true };
}

export function describeRejection({ error, errorCode }: StartError): Details {
  return errorCode === undefined ? { error } : { error, errorCode };
}

interface EndContext {
  /** The task was asked to stop. */
  readonly stopped: boolean;
  /** The health check's error, if the task was unhealthy. */
  readonly unhealthy: string | undefined;
  readonly assignment: Assignment | undefined;
  /** The message of the task's last status. */
  readonly message: string;
}

export type ProcessEnd = Pick<AdoptedTask, "exitCode" | "outOfMemory" | "isLost"> & {
  readonly killReason?: string;
};

/** The final status of a task whose process has ended. */
export function buildFinalStatus(
  { exitCode = 137, outOfMemory, isLost, killReason }: ProcessEnd,
  { stopped, unhealthy, assignment, message }: EndContext,
): Omit<TaskStatus, "at"> {
  if (unhealthy !== undefined) {
    const status = { state: "failed", message: "unhealthy", error: unhealthy, exitCode } as const;
    return assignment?.reportsUnhealthy ? { ...status, unhealthy: true } : status;
  }
  if (stopped) {
    const reason = killReason === undefined ? {} : { error: killReason };
    return { state: "shutdown", message: "shutdown", exitCode, ...reason };
  }
  if (exitCode === 0) return { state: "complete", message: "finished", exitCode };
  const killed = outOfMemory ? OOM_KILLED_SUFFIX : killReason;
  const cause = isLost ? MACHINE_LOST_SUFFIX : killed;
  const error = `task: non-zero exit (${exitCode})${cause === undefined ? "" : `: ${cause}`}`;
  const errorCode: MessageCode = "non-zero-exit";
  return {
    state: "failed",
    message,
    error,
    errorCode,
    exitCode,
    ...(isLost && { machineLost: true }),
    ...(outOfMemory && { outOfMemory }),
  };
}
