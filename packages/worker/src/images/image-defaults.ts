/** The settings that a task inherits from its image: user, stop signal, health check, volumes. */

import { readHealthcheck, validateHealthcheck } from "@skein/common/api/container-health";
import type { ImageConfig } from "@skein/common/image/config";
import { normalizeMountPath } from "@skein/common/model/docker-paths";
import type { HealthCheck } from "@skein/common/model/service";
import { normalizeSignal } from "@skein/common/model/signals";
import type { RunImageSpec, RunSpec, TaskMount } from "../engine/engine.ts";

type Requested = Pick<RunSpec, "mounts" | "user" | "rights" | "env"> & {
  readonly image: RunImageSpec;
};
type Inherited = Partial<Pick<RunSpec, "stopSignal" | "imageHealth" | "mounts" | "containerUser">>;

export function inheritFromImage(
  { image, mounts = [], user, rights, env }: Requested,
  config: ImageConfig,
): Inherited {
  const stopSignal = normalizeSignal(config.config.StopSignal);
  const imageHealth = mergeHealthCheck(image, config);
  const hasHome = "HOME" in env || config.config.Env.some((line) => line.startsWith("HOME="));
  return {
    containerUser: { name: user ?? config.config.User, groups: rights?.groups ?? [], hasHome },
    ...(image.hasOwnSignal && stopSignal !== undefined && { stopSignal }),
    ...(imageHealth && { imageHealth }),
    mounts: [...mounts, ...listImageVolumes(config, mounts)],
  };
}

/** Why the image's stop signal cannot be used. Undefined if it can, or does not apply. */
export function checkImageStopSignal(
  { hasOwnSignal }: RunImageSpec,
  { config }: ImageConfig,
): string | undefined {
  const signal = hasOwnSignal ? config.StopSignal : "";
  if (signal === "" || normalizeSignal(signal) !== undefined) return undefined;
  return `the image's STOPSIGNAL ${signal} is not a signal; set --stop-signal`;
}

function mergeHealthCheck(
  { health }: RunImageSpec,
  { config }: ImageConfig,
): HealthCheck | undefined {
  const named = config.Healthcheck ?? undefined;
  const own = validateHealthcheck(named) === undefined ? readHealthcheck(named) : undefined;
  const check = own && { ...own, ...health };
  return check?.test.length === 0 ? undefined : check;
}

/** An anonymous volume for each path of `VOLUME` that the task does not mount itself. */
export function listImageVolumes(
  { config }: Pick<ImageConfig, "config">,
  mounts: readonly Pick<TaskMount, "target">[],
): readonly TaskMount[] {
  const targets = Object.keys(config.Volumes ?? {})
    .map(normalizeMountPath)
    .filter((path) => path !== "/" && !path.split("/").includes(".."));
  return [...new Set(targets)]
    .filter((target) => !mounts.some((mount) => mount.target === target))
    .map((target) => ({ kind: "volume", name: "", labels: {}, target }));
}
