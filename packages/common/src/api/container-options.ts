/** Reads Docker's `Init`, `NoCopy` and changes to an image's `Healthcheck` for the agent. */
import { isContainerImage } from "../image/reference.ts";
import type { ContainerOptions, ProcessSpec } from "../model/service.ts";
import type { EngineHealthcheck } from "./container-health.ts";
import { readMountSettings } from "./container-mounts.ts";
import type { EngineMountSettings } from "./container-shape.ts";
import { toMilliseconds } from "./time.ts";

interface Options extends Pick<EngineMountSettings, "Mounts"> {
  readonly Image?: string | undefined;
  readonly Init?: boolean | undefined;
  readonly Healthcheck?: EngineHealthcheck | undefined;
}

/**
 * Returns no options for the image `host` and for bundles, so that their stored specs stay equal.
 */
export function readContainerOptions(spec: Options): Pick<ProcessSpec, "container"> {
  if (!isContainerImage(spec.Image ?? "")) return {};
  const Mounts = (spec.Mounts ?? []).filter(({ VolumeOptions }) => VolumeOptions?.NoCopy);
  const noCopy = readMountSettings({ Mounts }).mounts?.map(({ target }) => target);
  const health = healthChanges(spec.Healthcheck ?? {});
  const container: ContainerOptions = {
    ...(spec.Init && { init: true }),
    ...(noCopy && { noCopy }),
    ...(Object.keys(health).length > 0 && { health }),
  };
  return Object.keys(container).length === 0 ? {} : { container };
}

function healthChanges(check: EngineHealthcheck): NonNullable<ContainerOptions["health"]> {
  const { Test = [], Interval, Timeout, StartPeriod, StartInterval, Retries } = check;
  // "NONE" or a custom test turns the image's test off.
  if (Test.length > 0) return { test: [] };
  return {
    ...(Interval && { intervalMs: toMilliseconds(Interval) }),
    ...(Timeout && { timeoutMs: toMilliseconds(Timeout) }),
    ...(StartPeriod && { startPeriodMs: toMilliseconds(StartPeriod) }),
    ...(StartInterval && { startIntervalMs: toMilliseconds(StartInterval) }),
    ...(Retries && { retries: Retries }),
  };
}
