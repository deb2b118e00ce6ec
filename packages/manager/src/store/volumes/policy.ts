/** Whether a service stays with its volumes, and whether its tasks may overlap on them. */
import { readStoredDuration } from "@skein/common/model/duration-label";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec, UpdateConfig } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { VOLUME_WAIT_MS_DEFAULT } from "../limits.ts";
import type { ClusterView } from "../view.ts";
import {
  hasNamedVolume,
  listCapturedSources,
  listVolumeServices,
  listVolumeSources,
  listWritableSources,
} from "./mounts.ts";

/** True for a replicated service with named volumes. */
export function isStatefulService({ mode, task }: ServiceSpec): boolean {
  return mode.kind === "replicated" && hasNamedVolume(task);
}

/** A stateful service without the label was stored by the first release, which moved its tasks. */
function failsOver(spec: ServiceSpec): boolean {
  const placement = spec.labels["skein.placement.volumes"];
  return placement === undefined ? isStatefulService(spec) : placement !== "stay";
}

export function isPinnedToVolumes(spec: ServiceSpec): boolean {
  return hasNamedVolume(spec.task) && !failsOver(spec);
}

/**
 * True for a job of one task that may fail over, and has plain volumes of its own. They hold the
 * result of its last successful run (failover-jobs.ts).
 */
export function isFailoverJob(view: ClusterView, spec: ServiceSpec): boolean {
  const { mode, task } = spec;
  if (mode.kind !== "replicated-job" || mode.completions > 1 || !failsOver(spec)) return false;
  const isOwn = (name: string): boolean =>
    !name.includes("{{") &&
    listCapturedSources(spec).includes(name) &&
    listVolumeServices(view, name).every((user) => user.spec === spec || isOneOffJob(user.spec));
  return hasNamedVolume(task) && listVolumeSources(task).every(isOwn);
}

/** The spec of the service whose data the task uses. For `service run`, that is the original. */
export function findOwnerSpec(
  view: ClusterView,
  { serviceId }: Pick<Task, "serviceId">,
): ServiceSpec | undefined {
  const spec = view.services.get(serviceId)?.spec;
  if (spec === undefined || !isOneOffJob(spec)) return spec;
  return view.serviceByName(spec.labels["skein.one-off"] ?? "")?.spec ?? spec;
}

export function isTaskPinned(view: ClusterView, task: Pick<Task, "serviceId" | "spec">): boolean {
  const spec = hasNamedVolume(task.spec) ? findOwnerSpec(view, task) : undefined;
  return spec !== undefined && !failsOver(spec);
}

export function getDownNodeWaitMs(spec: ServiceSpec): number {
  const configured = readStoredDuration(spec.labels["skein.placement.wait"]);
  return configured ?? (isPinnedToVolumes(spec) ? VOLUME_WAIT_MS_DEFAULT : 0);
}

/** True if the service writes to a volume, and the user has not allowed its tasks to overlap. */
export function needsExclusiveVolumes(spec: ServiceSpec): boolean {
  if (spec.labels["skein.update.volumes"] === "shared") return false;
  return listWritableSources(spec.task).length > 0 && !failsOver(spec);
}

/** True for a stored spec only if it had its order before 0.9.0: see `withVolumePolicy`. */
export function overlapsOnVolumes(spec: ServiceSpec): boolean {
  return (overlaps(spec.update) || overlaps(spec.rollback)) && needsExclusiveVolumes(spec);
}

function overlaps(config: UpdateConfig | undefined): config is UpdateConfig {
  return config !== undefined && config.order !== "stop-first";
}

/**
 * Returns the spec to store: it stays with its volumes, and stops first if it writes to one. A
 * service that was stored with other behaviour keeps it. Clients do not see these changes, because
 * inspect returns `spec.engine`.
 */
export function withVolumePolicy(sent: ServiceSpec, before?: ServiceSpec): ServiceSpec {
  const spec = withPlacementLabel(sent, before);
  if (!overlapsOnVolumes(spec)) return spec;
  const kept = before !== undefined && overlapsOnVolumes(before) ? before : undefined;
  const stopFirst = (key: "update" | "rollback"): Partial<ServiceSpec> => {
    const config = spec[key];
    if (!overlaps(config) || overlaps(kept?.[key])) return {};
    return { [key]: { ...config, order: "stop-first" } };
  };
  return { ...spec, ...stopFirst("update"), ...stopFirst("rollback") };
}

function withPlacementLabel(spec: ServiceSpec, before: ServiceSpec | undefined): ServiceSpec {
  const lacksLabel = (other: ServiceSpec): boolean =>
    isStatefulService(other) && !("skein.placement.volumes" in other.labels);
  if (!lacksLabel(spec) || (before !== undefined && lacksLabel(before))) return spec;
  return { ...spec, labels: { ...spec.labels, "skein.placement.volumes": "stay" } };
}
