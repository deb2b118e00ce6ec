/**
 * Validates the spec of a singleton, a service that never runs two tasks at once. Also passes the
 * length of its lease on to its tasks as a label.
 */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { parseDuration } from "@skein/common/duration";
import { toStoredDuration } from "@skein/common/model/duration-label";
import { LEASE_LABEL, SINGLETON_LABEL } from "@skein/common/model/singleton";
import { LEASE_MS_DEFAULT } from "../../leader/dispatcher/limits.ts";
import { readUpdateOrder } from "./service-labels.ts";
import { readServiceMode } from "./service-mode.ts";
import type { EngineContainerSpec, EngineServiceSpec } from "./service-shape.ts";

/** Shortest lease of a singleton. A shorter one would not outlast an ordinary election. */
export const LEASE_MS_MIN = 2000;
/** Longest lease of a singleton. A replacement task may have to wait this long. */
const LEASE_MS_MAX = 3_600_000;

export function validateSingleton(
  spec: EngineServiceSpec,
  what: string,
): Checked<never> | undefined {
  const reason = validateLabels(spec) ?? (wantsSingleton(spec) ? wouldOverlap(spec) : undefined);
  return reason === undefined ? undefined : badRequest(`${what}: ${reason}`);
}

/** Copies the lease's length into the task's labels, so changing it replaces the task. */
export function singletonLeaseLabels(spec: EngineServiceSpec): Pick<EngineContainerSpec, "Labels"> {
  if (!wantsSingleton(spec)) return {};
  const lease = toStoredDuration(spec.Labels?.[LEASE_LABEL] ?? `${LEASE_MS_DEFAULT}ms`);
  return { Labels: { ...spec.TaskTemplate?.ContainerSpec?.Labels, [LEASE_LABEL]: lease } };
}

function wantsSingleton({ Labels }: EngineServiceSpec): boolean {
  return Labels?.[SINGLETON_LABEL] === "true";
}

/**
 * Rejects wrong or misplaced singleton labels. Otherwise the user would rely on a guarantee (never
 * two tasks at once) that is not in force.
 */
function validateLabels({ Labels = {}, TaskTemplate }: EngineServiceSpec): string | undefined {
  const isOurs = (name: string): boolean => name.startsWith(SINGLETON_LABEL);
  const misplaced = Object.keys(TaskTemplate?.ContainerSpec?.Labels ?? {}).find(isOurs);
  if (misplaced !== undefined) {
    return `${misplaced} is a label of the service (--label, deploy.labels), not of its containers`;
  }
  const { [SINGLETON_LABEL]: enabled, [LEASE_LABEL]: lease, ...others } = Labels;
  const unknown = Object.keys(others).find(isOurs);
  if (unknown !== undefined) {
    return `unknown label ${unknown}: must be one of ${SINGLETON_LABEL}, ${LEASE_LABEL}`;
  }
  if (enabled === undefined && lease === undefined) return undefined;
  if (enabled !== "true" && enabled !== "false")
    return `label ${SINGLETON_LABEL} must be true or false`;
  const leaseMs = lease === undefined ? LEASE_MS_DEFAULT : (parseDuration(lease, "ms") ?? 0);
  if (leaseMs >= LEASE_MS_MIN && leaseMs <= LEASE_MS_MAX) return undefined;
  const range = `${LEASE_MS_MIN / 1000}s to ${LEASE_MS_MAX / 1000}s`;
  return `label ${LEASE_LABEL} must be a duration from ${range}, not ${lease}`;
}

function wouldOverlap(spec: EngineServiceSpec): string | undefined {
  const mode = readServiceMode(spec);
  if (mode.kind !== "replicated" || mode.replicas > 1) {
    return "a singleton runs at most one task\nUse mode replicated with 0 or 1 replicas.";
  }
  const orders = [
    readUpdateOrder(spec.Labels ?? {}),
    spec.UpdateConfig?.Order,
    spec.RollbackConfig?.Order,
  ];
  const order = orders.find((name) => name === "start-first" || name === "blue-green");
  return order === undefined ? undefined : `order ${order} runs a singleton twice\nUse stop-first.`;
}
