/** Turns the result of a health check into the event that the agent reports to the leader. */
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import { createTextMask, listRevealingTexts } from "@skein/common/mask-values";
import type { Result } from "@skein/common/result";
import type { EngineEvent, HealthCheckResult } from "./engine.ts";
import { skipHealthCheck } from "./health-check.ts";
import type { PrepareTaskDeps } from "./prepare.ts";
import { describeSystemError } from "./process/resolve.ts";

type Deps = Pick<PrepareTaskDeps, "files" | "secrets">;

export function buildCheckEvent(
  taskId: TaskId,
  ran: Result<HealthCheckResult, string>,
  deps: Deps,
  clock: Clock,
): EngineEvent {
  const event = { kind: "checked", taskId } as const;
  if (!ran.ok) return { ...event, ...skipHealthCheck(ran.error, clock) };
  // The output of a check that has passed is not reported.
  if (ran.value.healthy) return { ...event, ...ran.value };
  try {
    return { ...event, ...ran.value, output: maskOutput(ran.value.output, taskId, deps) };
  } catch (error) {
    return { ...event, ...skipHealthCheck(describeSystemError(error), clock) };
  }
}

/**
 * The leader masks the values that it knows. It knows neither a task's `.env`, nor a secret that
 * was removed while the task still runs.
 */
function maskOutput(output: string, taskId: TaskId, { files, secrets }: Deps): string {
  const values = [...Object.values(files.readDotenv(taskId)), ...secrets.listValues(taskId)];
  return createTextMask(values.flatMap(listRevealingTexts))(output);
}
