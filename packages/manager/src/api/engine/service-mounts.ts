/** What happens to the mounts of a service's spec between the request and the store. */
import { type Checked, invalidArgument } from "@skein/common/api/api-error";
import type { EngineMount } from "@skein/common/api/container-shape";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import { compareApiVersions } from "@skein/common/api/match-route";
import {
  type BundleReference,
  formatBundleReference,
  parseBundleReference,
} from "@skein/common/bundle/reference";
import { tryParseJson } from "@skein/common/json";
import type { ServiceSpec } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { type EngineServiceSpec, serviceSpecShape } from "./service-shape.ts";

/** The fields of a mount that came late, each with the API version that added it. */
const LATER_FIELDS = [
  ["VolumeOptions", "Subpath", "1.45"],
  ["TmpfsOptions", "Options", "1.46"],
  ["ImageOptions", "Subpath", "1.48"],
] as const;

/**
 * A client updates a service by sending back what it read, and an old one drops the fields that it
 * does not know. A task would then see the whole volume in place of its subpath. So a mount with
 * the same type, source and target keeps them. Changes `body`, the parsed request.
 */
export function restoreMountFields(body: unknown, current: ServiceSpec, apiVersion: string): void {
  const lost = LATER_FIELDS.filter(([, , since]) => compareApiVersions(apiVersion, since) < 0);
  const sent: unknown = Object(body).TaskTemplate?.ContainerSpec?.Mounts;
  if (lost.length === 0 || !Array.isArray(sent)) return;
  const stored = decodeGoStruct(serviceSpecShape, tryParseJson(current.engine ?? ""));
  const known = stored.ok ? stored.value.value.TaskTemplate?.ContainerSpec?.Mounts : undefined;
  for (const mount of sent.map(Object)) {
    const before = known?.find((other) =>
      (["Type", "Source", "Target"] as const).every((key) => other[key] === mount[key]),
    );
    for (const [group, field] of lost) {
      const value: unknown = Object(before?.[group])[field];
      if (value !== undefined) mount[group] = { [field]: value, ...mount[group] };
    }
  }
}

/** Pins each mounted bundle to its current version, like the service's image. */
export function pinMountedBundles(
  engine: EngineServiceSpec,
  resolve: (reference: BundleReference) => Checked<BundleReference>,
): Checked<EngineServiceSpec> {
  const { TaskTemplate: task = {} } = engine;
  const sent = task.ContainerSpec?.Mounts ?? [];
  if (!sent.some(({ Type }) => Type === "image")) return ok(engine);
  const Mounts: EngineMount[] = [];
  for (const mount of sent) {
    if (mount.Type !== "image") {
      Mounts.push(mount);
      continue;
    }
    const named = parseBundleReference(mount.Source ?? "");
    if (named === undefined) return invalidArgument("a bundle's name must not be a template");
    const found = resolve(named);
    if (!found.ok) return found;
    Mounts.push({ ...mount, Source: formatBundleReference(found.value) });
  }
  const ContainerSpec = { ...task.ContainerSpec, Mounts };
  return ok({ ...engine, TaskTemplate: { ...task, ContainerSpec } });
}
