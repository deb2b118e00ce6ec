/** Tells a deployment's change to a service from the changes that users made by hand. */

import { withExactForceUpdate } from "@skein/common/api/force-update";
import { formatGoJson } from "@skein/common/api/go-json";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { getJobSchedule, isJob } from "@skein/common/model/service-mode";
import { isSingleton } from "@skein/common/model/singleton";
import {
  type Deployment,
  type DeploymentChange,
  isSupervised,
  STACK_LABEL,
  type Stack,
} from "@skein/common/model/stack";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { parseDependencies } from "../orchestrator/dependencies.ts";
import { isStorage, sharesMount } from "../orchestrator/handover.ts";
import { isRollback } from "../orchestrator/update-config.ts";
import { startsRollback } from "./stored.ts";

export function findChangedService(
  view: ClusterView,
  stack: Stack,
  { name }: DeploymentChange,
): Service | undefined {
  const service = view.serviceByName(name);
  return service?.spec.labels[STACK_LABEL] === stack.name ? service : undefined;
}

/** The service's part in its stack's last deployment, unless that has succeeded. */
export function findServiceChange(
  view: ClusterView,
  { spec }: Service,
): { readonly stack: Stack; readonly change: DeploymentChange } | undefined {
  const stack = view.stacks.list().find(({ name }) => name === spec.labels[STACK_LABEL]);
  const change = stack?.release?.changes.find(({ name }) => name === spec.name);
  return stack && change && { stack, change };
}

/** True if the previous spec is not the one from before a deployment that is still supervised. */
export function isPreviousUnproven(view: ClusterView, service: Service): boolean {
  const found = findServiceChange(view, service);
  if (!found || !startsRollback(found.change) || !isSupervised(found.stack)) return false;
  if (service.held !== undefined && !found.change.isInherited) return false;
  return !isDeepEqual(findSpecBefore(service, found.change), service.previousSpec);
}

/** True if the specs differ at most in scale. Clients that scale may reformat `engine`. */
export function isSameVersion(a: ServiceSpec | undefined, b: ServiceSpec): boolean {
  if (a?.mode.kind !== b.mode.kind) return false;
  const mode = a.mode.kind === "replicated" ? b.mode : a.mode;
  return isDeepEqual({ ...a, mode, engine: b.engine }, b);
}

/** True if a user has replaced the spec of the deployment that began at `index`, not joined it. */
export function isEditedByHand(service: Service, change: DeploymentChange, index: number): boolean {
  // A held change replaces whatever is in force.
  if (service.held !== undefined) return false;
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
  const replaced =
    at < 0 || change.isInherited || change.isJoined ? undefined : specs[at + 1]?.spec;
  const before = replaced ?? change.before;

  const isScaled =
    isSameVersion(change.spec, current) && !isDeepEqual(change.spec?.mode, current.mode);
  return before && isScaled ? withScaleOf(before, current) : before;
}

/** A scale by hand outlasts an automatic change of the version. */
export function withScaleOf(spec: ServiceSpec, scaled: ServiceSpec): ServiceSpec {
  if (isSingleton(spec.task) && !isScaledToZero(scaled)) return spec;
  const { Mode } = JSON.parse(scaled.engine);
  return { ...spec, mode: scaled.mode, engine: withEngineFields(spec, { Mode }) };
}

export function withEngineFields({ engine }: ServiceSpec, fields: object): string {
  return formatGoJson({ ...Object(withExactForceUpdate(JSON.parse(engine), engine)), ...fields });
}

/** True if the deployment removed one service, and gave its port or volume to the next. */
export function isReplacedBy({ spec, before }: DeploymentChange, next: DeploymentChange): boolean {
  if (spec !== undefined || before === undefined || next.spec === undefined) return false;
  const taken = next.spec.ports.map(({ publishedPort }) => publishedPort).filter(Boolean);
  return (
    before.ports.some(({ publishedPort }) => taken.includes(publishedPort)) ||
    sharesMount(before.task, next.spec.task, isStorage)
  );
}

/** The removal of the service whose place an added one takes. */
export function findPredecessor(
  { changes }: Deployment,
  change: DeploymentChange,
): DeploymentChange | undefined {
  return changes.find((other) => isReplacedBy(other, change));
}

/** True for a service that a deployment created, and that is held without ever having started. */
export function isCreatedHeld({ held }: Service, change: DeploymentChange): boolean {
  const isNew = change.before === undefined || change.isInherited;
  return isNew && held?.spec !== undefined && !held.isStarted;
}

/** True for a job that runs when a deployment changes it, as a migration does. */
export function runsOnce({ mode }: ServiceSpec): boolean {
  return isJob(mode) && getJobSchedule(mode) === undefined;
}

export function isScaledToZero({ mode }: ServiceSpec): boolean {
  return mode.kind === "replicated" && mode.replicas === 0;
}

/** True if a user has stopped a new version that the deployment had yet to judge. */
export function isStoppedOnTrial(
  service: Service,
  change: DeploymentChange,
  spec: ServiceSpec,
): boolean {
  const isJudged = startsRollback(change) || service.trial !== undefined;
  const wasRunning = change.spec !== undefined && !isScaledToZero(change.spec);
  return isJudged && wasRunning && service.held === undefined && isScaledToZero(spec);
}

export function isPublished({ ports }: Pick<ServiceSpec, "ports">): boolean {
  return ports.some(({ protocol }) => protocol === "tcp");
}

export function listDependencies({ labels }: ServiceSpec): readonly string[] {
  return parseDependencies(labels["skein.depends_on"]).map(({ name }) => name);
}
