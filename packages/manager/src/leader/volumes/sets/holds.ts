/**
 * What the other controllers need to know about sets: which tasks an operation holds, and which
 * ones a drain leaves running.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { StoreTime } from "@skein/common/time";
import type { ClusterView } from "../../../store/view.ts";
import { listTaskVolumes } from "../../../store/volumes/mounts.ts";
import { findDependentMigration } from "../../orchestrator/migrations.ts";
import { isSetLabeled } from "./coverage.ts";
import {
  doesTaskUseSet,
  findSetOfCopy,
  isCopyPresent,
  listSetServices,
  listSetTasks,
  listSlotTasks,
} from "./members.ts";
import { toShortText } from "./rows.ts";

/** Failed moves after which a drain stops the tasks, as it does without a standby. */
export const DRAIN_FAILURES_MAX = 3;

/** True from the moment that the tasks must stop until the new copy is installed. */
export function isSetLocked({ operation }: VolumeSet): boolean {
  return operation !== undefined && operation.phase !== "copying" && operation.phase !== "starting";
}

/** True until the switch of a restore, if the set has no copy before it. */
export function isSetFetched({ operation, owner }: VolumeSet): boolean {
  if (operation === undefined || ["installing", "starting"].includes(operation.phase)) return false;
  return operation.rebuild !== undefined || owner === undefined;
}

/** A set without a copy also holds its tasks while it is fetched, or they would start empty. */
export function isSetHolding(set: VolumeSet): boolean {
  return isSetLocked(set) || isSetFetched(set);
}

/**
 * True for a set that a restored cluster has no node for, if another copy is back and no replica
 * needs this one. That may last for ever, so it holds only the global tasks of new nodes.
 */
export function isSetSurplus(view: ClusterView, set: VolumeSet): boolean {
  if (set.operation?.target !== undefined) return false;
  const isBack = (name: string) =>
    view.copiesOfVolume(name).some((one) => isCopyPresent(view, one));
  return set.volumes.every(isBack) && listSlotTasks(view, set).every(({ pinnedTo }) => pinnedTo);
}

interface Summary {
  readonly holding: readonly VolumeSet[];
  readonly restoring: readonly VolumeSet[];
  readonly revision: string;
}

const summaries = new WeakMap<readonly VolumeSet[], Summary>();

function summarize(view: ClusterView): Summary {
  const sets = view.volumeSets.list();
  const known = summaries.get(sets);
  if (known !== undefined) return known;
  const revision = sets.map((set) => {
    const { id, epoch, volumes, slots, standby, operation, drainFailures } = set;
    const { phase, target } = operation ?? {};
    return [id, epoch, volumes, slots, standby?.id, phase, target?.id, drainFailures].join();
  });
  const summary = {
    holding: sets.filter(isSetHolding),
    restoring: sets.filter(({ operation }) => operation?.kind === "restore"),
    revision: revision.join(" "),
  };
  summaries.set(sets, summary);
  return summary;
}

/** Changes with everything that this file reads from the sets, but not with each snapshot. */
export function getHoldsRevision(view: ClusterView): string {
  return summarize(view).revision;
}

export function describeOperation({ volumes, operation }: VolumeSet): string {
  const verbs = { move: "moved to", promote: "switched to", restore: "restored on" } as const;
  const node = operation?.target?.nodeName;
  const what = operation && node !== undefined ? `${verbs[operation.kind]} ${node}` : "restored";
  return toShortText(`volume ${volumes.join(", ")} is being ${what}`);
}

export function describeSetHold(set: VolumeSet): string {
  return toShortText(`waiting while ${describeOperation(set)}`);
}

export function listRestoringSets(view: ClusterView): readonly VolumeSet[] {
  return summarize(view).restoring;
}

function listHoldingSets(view: ClusterView): readonly VolumeSet[] {
  return summarize(view).holding.filter((set) => !isSetSurplus(view, set));
}

/** Why a pending task gets no node yet. */
export function explainSetHold(view: ClusterView, task: Task): string | undefined {
  const set = listHoldingSets(view).find((one) => doesTaskUseSet(view, task, one));
  return set && describeSetHold(set);
}

export function isServiceHeldBySet(view: ClusterView, service: Service): boolean {
  return listHoldingSets(view).some((set) => listSetServices(view, set).includes(service));
}

/** The sets that the task mounts on its node. */
export function listTaskSets(view: ClusterView, task: Task): readonly VolumeSet[] {
  const { nodeId } = task;
  if (nodeId === undefined || view.volumeSets.size === 0) return [];
  return listTaskVolumes(task).flatMap((name) => findSetOfCopy(view, name, nodeId) ?? []);
}

/** True if another node may take the set over while its owner is down. */
export function mayChangeOwner({ standby, operation }: VolumeSet): boolean {
  return standby !== undefined || operation !== undefined;
}

/** True if a drain of the owner is to move the set. One service that asks to wait prevents it. */
export function isMovedByDrain(view: ClusterView, set: VolumeSet): boolean {
  const labels = listSetServices(view, set).map(({ spec }) => spec.labels);
  if ((set.drainFailures ?? 0) >= DRAIN_FAILURES_MAX) return false;
  if (labels.some((one) => one["skein.placement.drain"] === "wait")) return false;
  const hasStandby = set.standby !== undefined && isSetLabeled(view, set);
  // Without a standby the default is `wait`, because a reboot should not copy a whole volume.
  return hasStandby || labels.some((one) => one["skein.placement.drain"] === "move");
}

/** A running migration that needs one of the set's tasks. */
export function findSetMigration(
  view: ClusterView,
  set: VolumeSet,
  now: StoreTime,
): Service | undefined {
  return listSetTasks(view, set).flatMap(
    (task) => findDependentMigration(view, task, now) ?? [],
  )[0];
}

/** The set whose move, and not the drain itself, stops this task. */
export function findMovingSet(view: ClusterView, task: Task): VolumeSet | undefined {
  return listTaskSets(view, task).find(
    (set) => set.operation?.kind === "move" || isMovedByDrain(view, set),
  );
}
