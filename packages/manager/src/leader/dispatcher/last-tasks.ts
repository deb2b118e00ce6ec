/**
 * A stop-first update leaves a service without a task while its last one stops. If that task
 * ignores its stop signal, this lasts for the whole grace period, although the program still works.
 * So its node may put it back into rotation (agent/final-serving.ts), and the routes list it again.
 *
 * Invariant D15: a task that must stop is listed only while an update replaces it, no other task
 * serves, its node reports that it ignores the signal, and the update exposes nothing new of it.
 */
import { readStoredDuration } from "@skein/common/model/duration-label";
import { parseIngressOptions } from "@skein/common/model/ingress-options";
import type { WarningCode } from "@skein/common/model/message-codes";
import type { Service } from "@skein/common/model/service";
import { isSingleton } from "@skein/common/model/singleton";
import type { Task } from "@skein/common/model/task";
import { isDeepEqual } from "../../store/compare.ts";
import { cacheByService } from "../../store/service-cache.ts";
import type { ClusterView } from "../../store/view.ts";
import { isServing, isTaskLive, isTaskWanted } from "../orchestrator/slot-state.ts";
import { getUpdateConfig, isUpdateRunning } from "../orchestrator/update-config.ts";
import { isServiceHeldBySet } from "../volumes/sets/holds.ts";

/** Whether the task's node may let it take requests if it ignores its stop signal. */
export function mayServeUntilKill(view: ClusterView, task: Task): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined || !isStoppedByUpdate(service, task)) return false;

  const isTurnedOff = readStoredDuration(service.spec.labels["skein.drain-timeout"]) === 0;
  // A singleton's lease is about to end, and a volume that moves should change no further.
  const mustRest = isSingleton(task.spec) || isServiceHeldBySet(view, service);
  if (isTurnedOff || mustRest || !hasSameAccess(service, task)) return false;

  // No other task can take the requests of a host-mode port.
  return task.ports.some(({ mode }) => mode === "host") || !hasServingTask(view, service);
}

/** Whether the routes list a task that must stop. */
export function isListedUntilKill(view: ClusterView, task: Task): boolean {
  if (!ignoresStopSignal(task) || !mayServeUntilKill(view, task)) return false;
  const service = view.services.get(task.serviceId);
  return service !== undefined && isTaskLive(view, task) && !hasServingTask(view, service);
}

export function ignoresStopSignal({ desired, status }: Task): boolean {
  const isReported = status.warningCode === ("ignores-stop" satisfies WarningCode);
  return isReported && desired === "shutdown" && status.state === "running";
}

/** The tasks of a removed slot have the desired state `remove`. */
function isStoppedByUpdate(service: Service, { desired, status, taskIndex }: Task): boolean {
  if (desired !== "shutdown" || status.state !== "running" || service.removed === true)
    return false;
  const isStopFirst = getUpdateConfig(service).order === "stop-first";
  return isStopFirst && isUpdateRunning(service) && taskIndex !== service.taskIndex;
}

/** The routes are those of the new version. The old one may rely on a password that they lack. */
function hasSameAccess({ spec, previousSpec = spec, ports }: Service, task: Task): boolean {
  return (
    isDeepEqual(task.ports, ports) &&
    isDeepEqual(task.spec.networks, spec.task.networks) &&
    isDeepEqual(previousSpec.domain, spec.domain) &&
    isDeepEqual(parseIngressOptions(previousSpec.labels), parseIngressOptions(spec.labels))
  );
}

const hasServingTask = cacheByService((view, { id }) =>
  view
    .tasksOfService(id)
    .some((task) => isTaskWanted(task) && isServing(task) && isTaskLive(view, task)),
);
