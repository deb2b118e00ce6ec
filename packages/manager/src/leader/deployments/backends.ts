/**
 * A backend listens but publishes nothing, like an app behind the stack's own proxy. No ingress
 * waits for its ports or counts its requests, so a deployment notes where it listened before.
 */
import type { SiteBaseline } from "@skein/common/model/site";
import type { Task } from "@skein/common/model/task";
import { UPDATE_ROTATION_MS_MAX } from "../../limits.ts";
import type { ClusterView } from "../../store/view.ts";
import { isServingOrBusy, listSlotStates } from "../orchestrator/slot-state.ts";
import { getServingSince } from "../orchestrator/update-phase.ts";
import { isPublished } from "./changes.ts";
import type { DeploymentState, ServiceProgress } from "./observe.ts";
import { getOldPorts, listensOnNewPort, listensOnOldPorts } from "./old-ports.ts";

/**
 * A port that the old version lacked is either a wrong one, or a new metrics port before a
 * migration. Nothing tells them apart, and the site is down in both cases.
 */
const NEW_PORT_WAIT_MS = 60_000;

type Backends = NonNullable<SiteBaseline["backends"]>;

/** `earlier` are those of a deployment that still runs, whose new tasks may not listen yet. */
export function listOldPorts(
  view: ClusterView,
  names: readonly string[],
  earlier: Backends = [],
): Backends {
  return names.flatMap((name) => {
    const service = view.serviceByName(name);
    if (service === undefined || service.job !== undefined) return [];

    const [ports] = view
      .tasksOfService(service.id)
      .flatMap(({ status: { listens } }) => (listens?.length ? [listens] : []))
      .toSorted((a, b) => b.length - a.length);
    return earlier.find((row) => row.service === name) ?? (ports ? { service: name, ports } : []);
  });
}

/** Where the service listened before the deployment. Empty unless it is a backend. */
export function getBackendPorts(
  state: DeploymentState,
  { change }: ServiceProgress,
): readonly number[] {
  if (change.before !== undefined && isPublished(change.before)) return [];
  return getOldPorts(state.deployment, change.name);
}

/**
 * A backend's tasks that run but lack one of its old ports, as during a migration at their start.
 * A restart after a crash does not count.
 */
export function listBootingTasks(state: DeploymentState, row: ServiceProgress): readonly Task[] {
  const ports = getBackendPorts(state, row);
  if (ports.length === 0) return [];

  const getWaitMs = (task: Task): number =>
    row.service.spec.updateDeadlineMs ??
    (listensOnNewPort(task, ports) ? NEW_PORT_WAIT_MS : UPDATE_ROTATION_MS_MAX);
  return listSlotStates(state.view, row.service)
    .flatMap(({ slot, task }) => (task !== undefined && slot.failures === 0 ? task : []))
    .filter((task) => isServingOrBusy(task) && !listensOnOldPorts(task, ports))
    .filter((task) => state.now < getServingSince(task) + getWaitMs(task));
}
