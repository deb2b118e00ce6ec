/** Converts Docker's `Healthcheck` into the check that the agent runs. */

import type { HealthCheck } from "../model/service.ts";
import { type Checked, invalidArgument } from "./api-error.ts";
import { type GoValue, goDuration, goList, goString, goStruct, int64 } from "./go-decode.ts";
import { toMilliseconds } from "./time.ts";

export const healthcheckShape = goStruct("HealthConfig", {
  Test: [goList(goString), "nonzero"],
  Interval: [goDuration, "nonzero"],
  Timeout: [goDuration, "nonzero"],
  StartPeriod: [goDuration, "nonzero"],
  StartInterval: [goDuration, "nonzero"],
  Retries: [int64, "nonzero"],
});
export type EngineHealthcheck = GoValue<typeof healthcheckShape>;

/** Docker's defaults. */
export const DEFAULT_HEALTH_INTERVAL_MS = 30_000;
const TIMEOUT_MS = 30_000;
const RETRIES = 3;
export const NANOSECONDS_PER_MS = 1_000_000;

/** Returns undefined if there is no check (`--no-healthcheck`, or an empty test). */
export function readHealthcheck(check: EngineHealthcheck | undefined): HealthCheck | undefined {
  const [kind, ...args] = check?.Test ?? [];
  if (check === undefined || kind === undefined || kind === "NONE") return undefined;
  const ms = (value: number | undefined, fallback: number): number =>
    value === undefined || value === 0 ? fallback : toMilliseconds(value);
  return {
    // If the first word is neither CMD nor CMD-SHELL, it is taken as the command.
    test:
      kind === "CMD-SHELL" ? ["/bin/sh", "-c", ...args] : kind === "CMD" ? args : [kind, ...args],
    intervalMs: ms(check.Interval, DEFAULT_HEALTH_INTERVAL_MS),
    timeoutMs: ms(check.Timeout, TIMEOUT_MS),
    startPeriodMs: ms(check.StartPeriod, 0),
    retries: check.Retries === undefined || check.Retries === 0 ? RETRIES : check.Retries,
    ...(check.StartInterval === undefined || check.StartInterval === 0
      ? {}
      : { startIntervalMs: toMilliseconds(check.StartInterval) }),
  };
}

/** Validates a health check, with dockerd's error messages. */
export function validateHealthcheck(
  check: EngineHealthcheck | undefined,
): Checked<never> | undefined {
  const [kind, command] = check?.Test ?? [];
  const times = [
    ["Interval", check?.Interval],
    ["Timeout", check?.Timeout],
    ["StartPeriod", check?.StartPeriod],
    ["StartInterval", check?.StartInterval],
  ] as const;
  for (const [name, value = 0] of times) {
    if (value === 0 || value >= NANOSECONDS_PER_MS) continue;
    return invalidArgument(`ContainerSpec: ${name} in Healthcheck cannot be less than 1ms`);
  }
  if ((check?.Retries ?? 0) < 0) {
    return invalidArgument("ContainerSpec: Retries in Healthcheck cannot be negative");
  }
  if (kind === undefined || kind === "NONE" || (command !== undefined && command !== "")) {
    return undefined;
  }
  if (kind !== "CMD" && kind !== "CMD-SHELL") {
    return invalidArgument(`ContainerSpec: Unknown type "${kind}" in Healthcheck (CMD, CMD-SHELL)`);
  }
  return invalidArgument("ContainerSpec: the Healthcheck has no command");
}
