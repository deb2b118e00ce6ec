/**
 * A backend listens but publishes nothing, like an app behind the stack's own proxy. No ingress
 * waits for its ports or counts its requests, so a deployment notes where it listened before.
 */
import type { SiteBaseline } from "@skein/common/model/site";
import { UPDATE_ROTATION_MS_MAX } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";
import { isServingOrBusy, listSlotStates } from "../orchestrator/slot-state.ts";
import { getServingSince } from "../orchestrator/update-phase.ts";
import { isPublished } from "./changes.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";

type Backends = NonNullable<SiteBaseline["backends"]>;

/** `earlier` are those of a deployment that still runs, whose new tasks may not listen yet. */
export function listBackends(
  view: ClusterView,
  names: readonly string[],
  earlier: Backends = [],
): Backends {
  return names.flatMap((name) => {
    const service = view.serviceByName(name);
    if (service === undefined || service.job !== undefined || isPublished(service)) return [];

    const task = view.tasksOfService(service.id).find(({ status }) => status.listens?.length);
    const ports = task?.status.listens;
    return ports ? { service: name, ports } : earlier.filter((row) => row.service === name);
  });
}

/** Where the service listened before the deployment. Empty unless it is a backend. */
export function getBackendPorts(state: DeploymentState, row: ServiceProgress): readonly number[] {
  const { backends = [] } = state.deployment.baseline ?? {};
  return backends.find(({ service }) => service === row.change.name)?.ports ?? [];
}

/**
 * True while a backend's task runs but does not listen yet, as during a migration at its start. It
 * gets as long as a task with a published port. A restart after a crash does not count.
 */
export function isBooting(state: DeploymentState, row: ServiceProgress): boolean {
  if (getBackendPorts(state, row).length === 0) return false;

  const timeoutMs = row.service.spec.updateDeadlineMs ?? UPDATE_ROTATION_MS_MAX;
  return listSlotStates(state.view, row.service).some(({ slot, task }) => {
    if (task === undefined || slot.failures > 0 || !isServingOrBusy(task)) return false;
    return !task.status.listens?.length && state.now < getServingSince(task) + timeoutMs;
  });
}
