/** What a node must check about a task's volumes before it starts the task. */
import type { NodeId } from "@skein/common/ids";
import type { Task } from "@skein/common/model/task";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { ClusterView } from "../../store/view.ts";
import { listOwnCopies } from "../../store/volumes/copies.ts";
import { listTaskVolumes } from "../../store/volumes/mounts.ts";
import { isTaskPinned, needsExclusiveVolumes } from "../../store/volumes/policy.ts";
import { getUpdateConfig } from "../orchestrator/update-config.ts";

type VolumeRules = Pick<Assignment, "requiredVolumes" | "exclusiveVolumes">;

export function buildVolumeRules(view: ClusterView, task: Task, nodeId: NodeId): VolumeRules {
  const service = task.spec.process.mounts && view.services.get(task.serviceId);
  if (service === undefined) return {};
  // A move or a restore may have overtaken the placement. The node then lacks the slot's copy.
  const own = listOwnCopies(view, task);
  const findCopy = (name: string): VolumeCopy | undefined => {
    const local = view.volumes.get(volumeCopyKey(name, nodeId));
    return local && own.includes(local) ? local : (own.find((copy) => copy.name === name) ?? local);
  };
  const requiredVolumes = (isTaskPinned(view, task) ? listTaskVolumes(task) : [])
    .flatMap((name) => findCopy(name) ?? [])
    .filter(({ hasData, isRetired }) => hasData && !isRetired)
    .map(({ name, identity }) => (identity === undefined ? { name } : { name, identity }));
  const isExclusive =
    needsExclusiveVolumes(service.spec) && getUpdateConfig(service).order === "stop-first";
  return {
    ...(requiredVolumes.length > 0 && { requiredVolumes }),
    ...(isExclusive && { exclusiveVolumes: true }),
  };
}
