/**
 * Restart and update policies: Docker's nanoseconds and ratios <-> our milliseconds and
 * thousandths.
 */

import { toMilliseconds } from "@skein/common/api/time";
import { UPDATE_ORDERS } from "@skein/common/model/labels/table";
import type { TaskSpec, UpdateConfig } from "@skein/common/model/service";
import type { EngineRestartPolicy, EngineUpdateConfig } from "./service-shape.ts";

export type RestartPolicy = NonNullable<TaskSpec["restart"]>;

export function readRestartPolicy(policy: EngineRestartPolicy): RestartPolicy {
  const { Delay, MaxAttempts, Window } = policy;
  return {
    condition: parseEnumValue(RESTART_CONDITIONS, policy.Condition) ?? "any",
    ...(Delay === undefined ? {} : { delayMs: toMilliseconds(Delay) }),
    ...(MaxAttempts === undefined ? {} : { maxAttempts: MaxAttempts }),
    ...(Window === undefined ? {} : { windowMs: toMilliseconds(Window) }),
  };
}

export function readUpdateConfig(config: EngineUpdateConfig): UpdateConfig {
  return {
    parallelism: config.Parallelism ?? 0,
    delayMs: toMilliseconds(config.Delay ?? 0),
    failureAction: parseEnumValue(FAILURE_ACTIONS, config.FailureAction) ?? "pause",
    // Zero means unset on the wire. Swarm then monitors for 5 s.
    monitorMs: config.Monitor === undefined ? MONITOR_DEFAULT_MS : toMilliseconds(config.Monitor),
    maxFailureRatioMilli: Math.round((config.MaxFailureRatio ?? 0) * 1000),
    order: parseEnumValue(UPDATE_ORDERS, config.Order) ?? "stop-first",
  };
}

export const RESTART_CONDITIONS = ["none", "on-failure", "any"] as const;
export const FAILURE_ACTIONS = ["pause", "continue", "rollback"] as const;
export type UpdateOrder = (typeof UPDATE_ORDERS)[number];
/** Blue-green is not offered here: a service with blue-green updates always rolls back that way. */
export const ROLLBACK_ORDERS = ["stop-first", "start-first"] as const;
/** Swarm's default. */
const MONITOR_DEFAULT_MS = 5000;

export function parseEnumValue<T extends string>(
  known: readonly T[],
  value: string | undefined,
): T | undefined {
  return known.find((candidate) => candidate === value);
}
