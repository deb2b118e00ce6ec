/** Builds one run of a task's health check, with the task's environment, directory and user. */

import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { HealthCheckSpec } from "../engine/engine.ts";
import { buildRunSpec } from "./run-spec.ts";
import type { TaskDefaults } from "./task-defaults.ts";

export function hasResourceLimit(spec: Assignment["spec"]): boolean {
  return (spec.limitNanoCpus ?? spec.limitMemoryBytes ?? spec.limitPids) !== undefined;
}

export function buildHealthCheckSpec(
  assignment: Assignment | undefined,
  defaults: TaskDefaults,
  check = assignment?.spec.process.health,
): HealthCheckSpec | undefined {
  if (assignment === undefined || check === undefined) return undefined;
  const built = buildRunSpec(assignment, defaults);
  if (!built.ok) return undefined; // The task runs, so this has succeeded before.
  const { taskId, env, directory, user, rights, ulimits } = built.value;
  const { test: argv, timeoutMs } = check;
  return {
    taskId,
    argv,
    env,
    timeoutMs,
    ...(directory && { directory }),
    ...(user && { user }),
    ...(rights && { rights }),
    ...(ulimits && { ulimits }),
    ...(hasResourceLimit(assignment.spec) && { isLimited: true }),
  };
}
