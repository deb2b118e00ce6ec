/**
 * Validates the spec of a singleton, a service that never runs two tasks at once. Also passes the
 * length of its lease on to its tasks as a label.
 */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { toStoredDuration } from "@skein/common/model/duration-label";
import { LEASE_MS_DEFAULT } from "../../leader/dispatcher/limits.ts";
import { readServiceMode } from "./service-mode.ts";
import type { EngineContainerSpec, EngineServiceSpec } from "./service-shape.ts";

export function validateSingleton(
  spec: EngineServiceSpec,
  what: string,
): Checked<never> | undefined {
  const { Labels: labels = {} } = spec;
  // The user would rely on a guarantee that is not in force.
  if ("skein.singleton.lease" in labels && !("skein.singleton" in labels)) {
    return badRequest(`${what}: with a lease, label skein.singleton must be true or false`);
  }
  const reason = wantsSingleton(spec) ? wouldOverlap(spec) : undefined;
  return reason === undefined ? undefined : badRequest(`${what}: ${reason}`);
}

/** Copies the lease's length into the task's labels, so changing it replaces the task. */
export function singletonLeaseLabels(spec: EngineServiceSpec): Pick<EngineContainerSpec, "Labels"> {
  if (!wantsSingleton(spec)) return {};
  const lease = toStoredDuration(spec.Labels?.["skein.singleton.lease"] ?? `${LEASE_MS_DEFAULT}ms`);
  return {
    Labels: { ...spec.TaskTemplate?.ContainerSpec?.Labels, "skein.singleton.lease": lease },
  };
}

function wantsSingleton({ Labels }: EngineServiceSpec): boolean {
  return Labels?.["skein.singleton"] === "true";
}

function wouldOverlap(spec: EngineServiceSpec): string | undefined {
  const mode = readServiceMode(spec);
  if (mode.kind !== "replicated" || mode.replicas > 1) {
    return "a singleton runs at most one task\nUse mode replicated with 0 or 1 replicas.";
  }
  const orders = [
    spec.Labels?.["skein.update.order"],
    spec.UpdateConfig?.Order,
    spec.RollbackConfig?.Order,
  ];
  const order = orders.find((name) => name === "start-first" || name === "blue-green");
  return order === undefined ? undefined : `order ${order} runs a singleton twice\nUse stop-first.`;
}
