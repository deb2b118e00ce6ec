/** Tells a deployment's change to a service from the changes that users made by hand. */

import { withExactForceUpdate } from "@skein/common/api/force-update";
import { formatGoJson } from "@skein/common/api/go-json";
import { isWritableBind } from "@skein/common/model/mount";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getJobSchedule, isJob } from "@skein/common/model/service-mode";
import { isSingleton } from "@skein/common/model/singleton";
import { type DeploymentChange, STACK_LABEL, type Stack } from "@skein/common/model/stack";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { parseDependencies } from "../orchestrator/dependencies.ts";
import { isRollback } from "../orchestrator/update-config.ts";

export function findChangedService(
  view: ClusterView,
  stack: Stack,
  { name }: DeploymentChange,
): Service | undefined {
  const service = view.serviceByName(name);
  return service?.spec.labels[STACK_LABEL] === stack.name ? service : undefined;
}

/** True if the specs differ at most in scale. Clients that scale may reformat `engine`. */
export function isSameVersion(a: ServiceSpec | undefined, b: ServiceSpec): boolean {
  if (a?.mode.kind !== b.mode.kind) return false;
  const mode = a.mode.kind === "replicated" ? b.mode : a.mode;
  return isDeepEqual({ ...a, mode, engine: b.engine }, b);
}

/** True if a user has replaced the spec of the deployment that began at `index`. */
export function isEditedByHand(service: Service, change: DeploymentChange, index: number): boolean {
  const isAutomatic = isRollback(service) && service.updateStatus?.failedTask !== undefined;
  return service.specIndex > index && !isAutomatic && !isSameVersion(change.spec, service.spec);
}

/** The spec that the service would have without the change. Undefined if the change added it. */
export function findSpecBefore(
  service: Service,
  change: DeploymentChange,
): ServiceSpec | undefined {
  const { spec: current, history = [] } = service;

  // While the change was held, a user may have updated the spec that it then replaced.
  const specs = [service, ...history].filter(({ specIndex }) => specIndex >= change.index);
  const at = specs.findLastIndex(({ spec }) => isDeepEqual(spec, change.spec));
  const replaced = at < 0 || change.isInherited ? undefined : specs[at + 1]?.spec;
  const before = replaced ?? change.before;

  const isScaled =
    isSameVersion(change.spec, current) && !isDeepEqual(change.spec?.mode, current.mode);
  return before && isScaled ? withScaleOf(before, current) : before;
}

/** A scale by hand outlasts an automatic change of the version. */
export function withScaleOf(spec: ServiceSpec, scaled: ServiceSpec): ServiceSpec {
  if (isSingleton(spec.task)) return spec;
  const engine = Object(withExactForceUpdate(JSON.parse(spec.engine), spec.engine));
  const { Mode } = JSON.parse(scaled.engine);
  return { ...spec, mode: scaled.mode, engine: formatGoJson({ ...engine, Mode }) };
}

/** True if the two cannot run side by side, as when a service was renamed. */
export function sharesPortOrVolume(a: ServiceSpec, b: ServiceSpec): boolean {
  const listClaims = ({ task, ports }: ServiceSpec): readonly (string | number)[] => [
    ...ports.map(({ publishedPort }) => publishedPort),
    ...(task.process.mounts ?? [])
      .filter((mount) => mount.kind === "volume" || isWritableBind(mount))
      .map(({ source }) => source),
  ];
  const taken = new Set(listClaims(b).filter(Boolean));
  return listClaims(a).some((claim) => taken.has(claim));
}

/** True if the deployment removed one service, and gave its port or volume to the next. */
export function isReplacedBy({ spec, before }: DeploymentChange, next: DeploymentChange): boolean {
  return Boolean(!spec && before && next.spec && sharesPortOrVolume(before, next.spec));
}

/** True for a job that runs when a deployment changes it, as a migration does. */
export function runsOnce({ mode }: ServiceSpec): boolean {
  return isJob(mode) && getJobSchedule(mode) === undefined;
}

export function isScaledToZero({ mode }: ServiceSpec): boolean {
  return mode.kind === "replicated" && mode.replicas === 0;
}

export function isPublished({ ports }: Pick<ServiceSpec, "ports">): boolean {
  return ports.some(({ protocol }) => protocol === "tcp");
}

export function listDependencies({ labels }: ServiceSpec): readonly string[] {
  return parseDependencies(labels["skein.depends_on"]).map(({ name }) => name);
}
