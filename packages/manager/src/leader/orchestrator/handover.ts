/**
 * A service that a deployment removes hands its port, its volume or its role as a singleton to a
 * successor, as in a rename. The two cannot run side by side.
 *
 * Invariants:
 *   D3. The removal is released together with the successor's change, and just before it.
 *   D4. A successor's task gets no node while a removed service's task has its role or its volume.
 */
import { isLastingAndWritable, isWritableBind, type Mount } from "@skein/common/model/mount";
import type { Service, ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { isJob } from "@skein/common/model/service-mode";
import { isSingleton } from "@skein/common/model/singleton";
import { STACK_LABEL } from "@skein/common/model/stack";
import { type Task, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { needsPortOf } from "../../store/ports.ts";
import type { ClusterView } from "../../store/view.ts";
import { isTaskLive } from "./slot-state.ts";

/** `current` is the service that is to get `next`, unless it is new. */
export function takesPlaceOf(
  view: ClusterView,
  removed: Service,
  next: ServiceSpec,
  current: Service | undefined,
): boolean {
  const { task: old } = removed.spec;
  const running = current?.held?.isStarted === false ? undefined : current?.spec.task;
  const gains = (has: (task: TaskSpec) => boolean): boolean =>
    has(next.task) && !(running && has(running));

  if (needsPortOf(view, next, removed)) return true;
  if (isSingleton(old) && gains(isSingleton)) return true;

  // A migration shares the volumes of the services that run meanwhile.
  if (isJob(next.mode) && removed.job === undefined) return false;
  return gains((task) => sharesMount(old, task, isStorage));
}

/** The held removals that wait for this service's held change. */
export function listPredecessors(view: ClusterView, service: Service): readonly Service[] {
  const { spec, rejection } = service.held ?? {};
  if (spec === undefined || rejection !== undefined) return [];
  return listStackServices(view, service).filter(
    (other) => isLeaving(other) && takesPlaceOf(view, other, spec, service),
  );
}

/** Why the task must wait for a removed service's task (D4), if it must. */
export function explainHandoverWait(view: ClusterView, task: Task): string | undefined {
  const service = view.services.get(task.serviceId);
  if (service === undefined) return undefined;

  // A singleton's task on a lost node ends with its lease.
  const isInTheWay = (old: Task): boolean =>
    (isSingleton(old.spec) && isSingleton(task.spec)) ||
    (isTaskLive(view, old) && sharesMount(old.spec, task.spec, isLastingAndWritable));
  const old = listStackServices(view, service)
    .filter(({ removed, version }) => removed === true && version <= service.specIndex)
    .flatMap(({ id }) => view.tasksOfService(id))
    .find((other) => !isTerminal(other.status.state) && isInTheWay(other));
  return old && `waiting for ${taskName(old)} of the removed service to stop`;
}

function listStackServices(view: ClusterView, { spec }: Service): readonly Service[] {
  const stack = spec.labels[STACK_LABEL];
  if (stack === undefined) return [];
  return view.services.list().filter((other) => other.spec.labels[STACK_LABEL] === stack);
}

function isLeaving({ held, removed }: Service): boolean {
  return held !== undefined && held.spec === undefined && removed !== true;
}

export function isStorage(mount: Mount): boolean {
  return mount.kind === "volume" ? mount.source !== "" : isWritableBind(mount);
}

export function sharesMount(a: TaskSpec, b: TaskSpec, counts: (mount: Mount) => boolean): boolean {
  const listSources = ({ process }: TaskSpec): readonly string[] =>
    (process.mounts ?? []).filter(counts).map(({ source }) => source);
  const taken = listSources(b);
  return listSources(a).some((source) => taken.includes(source));
}
