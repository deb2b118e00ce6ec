/**
 * Makes a service wait for other services before it first starts. Its tasks stay pending and name
 * the services they wait for. Once a task of the service has run, its tasks are replaced even while
 * a dependency is down. Later deployments wait in orchestrator/dependencies.ts.
 */
import type { Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import type { ClusterView } from "../../store/view.ts";
import {
  checkDependency,
  countRunningTasks,
  type Dependency,
  parseDependencies,
} from "../orchestrator/dependencies.ts";

/** The reason to wait, as shown by `service ps`. Undefined if the service may start. */
export function explainDependencyWait(
  view: ClusterView,
  service: Service | undefined,
): string | undefined {
  const label = service?.spec.labels["skein.depends_on"];
  const mayWait = service !== undefined && (label ?? service.held) !== undefined;
  if (!mayWait || hasStarted(view, service)) return undefined;
  if (service.held !== undefined) return "waiting for the service's held update";
  const reasons = parseDependencies(label)
    .filter((dependency) => !isEnoughForSchedule(view, service, dependency))
    .flatMap((dependency) => checkDependency(view, dependency, service.specIndex)?.text ?? []);
  return reasons.length === 0 ? undefined : `waiting for ${reasons.join(", ")}`;
}

/** A slot's failures outlast the rows of its tasks, which the history limit may have deleted. */
function hasStarted(view: ClusterView, { id, held }: Service): boolean {
  return (
    held?.isStarted === true ||
    view.tasksOfService(id).some(({ runningSince }) => runningSince !== undefined) ||
    view.slotsOfService(id).some(({ failures }) => failures > 0)
  );
}

/** Every run of a scheduled job is a first start. A backup must not wait for a stuck update. */
function isEnoughForSchedule(
  view: ClusterView,
  { spec }: Service,
  { name, condition }: Dependency,
): boolean {
  if (getJobSchedule(spec.mode) === undefined || condition !== "service_healthy") return false;
  const other = view.serviceByName(name);
  if (other === undefined) return false;
  const { mode } = other.spec;
  return (
    countRunningTasks(view, other) >= Math.max(1, mode.kind === "replicated" ? mode.replicas : 1)
  );
}
