/**
 * The tasks that wait for a restore although they mount no copy that it replaces.
 *
 * Invariants:
 *   V5. No global task creates a volume while a restored cluster lacks a node's copy of that name,
 *       or while a set without a copy fetches one. The empty directory would take the data's place.
 *   V6. No scheduled run starts while a volume of its stack is being restored.
 */
import type { Service } from "@skein/common/model/service";
import { getJobSchedule } from "@skein/common/model/service-mode";
import { STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../store/view.ts";
import { listPinningData } from "../../store/volumes/binds.ts";
import { isCopyAwaited, listOwnCopies } from "../../store/volumes/copies.ts";
import { listTaskVolumes, listVolumeServices } from "../../store/volumes/mounts.ts";
import { describeSetHold, isSetFetched, isSetSurplus, listRestoringSets } from "./sets/holds.ts";
import { toShortText } from "./sets/rows.ts";

/** Why a pending task gets no node yet. */
export function explainRestoreWait(view: ClusterView, task: Task): string | undefined {
  const set = findFetchedNamesake(view, task) ?? findStackRestore(view, task);
  if (set !== undefined) return describeSetHold(set);

  const [copy] = listAwaitedCopies(view, task);
  if (copy === undefined) return undefined;
  const what = `volume ${copy.name} of the old node ${copy.nodeName}`;
  return toShortText(`waiting until ${what} is restored or forgotten (see skein status)`);
}

/** The volumes that a global task would create on its node. */
function listNewVolumes(view: ClusterView, task: Task): readonly string[] {
  if (task.pinnedTo === undefined || task.nodeId !== undefined) return [];
  const own = listOwnCopies(view, task);
  return listTaskVolumes(task).filter((name) => !own.some((copy) => copy.name === name));
}

/** V5. Until the switch, a failure may send the set to any node. */
function findFetchedNamesake(view: ClusterView, task: Task): VolumeSet | undefined {
  const names = listNewVolumes(view, task);
  return listRestoringSets(view).find(
    (set) => isSetFetched(set) && set.volumes.some((name) => names.includes(name)),
  );
}

/** V5. The copies of the old cluster's nodes, one of which may belong on the task's node. */
export function listAwaitedCopies(view: ClusterView, task: Task): readonly VolumeCopy[] {
  return listNewVolumes(view, task)
    .filter((name) => listPinningData(view, task).includes(name))
    .flatMap((name) => view.copiesOfVolume(name))
    .filter((copy) => isCopyAwaited(view, copy));
}

/** V6. The run would use up its retries. Services without a stack count as one stack. */
function findStackRestore(view: ClusterView, { serviceId }: Task): VolumeSet | undefined {
  const job = view.services.get(serviceId)?.spec;
  if (job === undefined || getJobSchedule(job.mode) === undefined) return undefined;
  const isInStack = ({ spec }: Service): boolean =>
    spec.labels[STACK_LABEL] === job.labels[STACK_LABEL];
  return listRestoringSets(view)
    .filter((set) => !isSetSurplus(view, set))
    .find(({ volumes }) => volumes.some((name) => listVolumeServices(view, name).some(isInStack)));
}
