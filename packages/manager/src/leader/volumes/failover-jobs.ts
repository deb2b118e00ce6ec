/**
 * Moves the volumes of a failover job (`isFailoverJob`) to where it last succeeded.
 *
 * Invariant V7: another copy replaces the job's own only after a newer run has succeeded on it. So
 * no backup and no other command takes an empty or stale directory for the job's latest result.
 */
import type { ServiceSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import { isDeepEqual } from "../../store/compare.ts";
import type { ClusterView } from "../../store/view.ts";
import { isCopyInUse, isCopyWanted } from "../../store/volumes/copies.ts";
import { listVolumeSources } from "../../store/volumes/mounts.ts";
import { findOwnerSpec, isFailoverJob } from "../../store/volumes/policy.ts";
import { addSlots } from "../../store/volumes/writes.ts";
import type { SetCommand } from "./sets/rows.ts";

/** True for a failover job's own command, also under `service run`. Any other needs the data. */
export function isFailoverRun(view: ClusterView, task: Task): boolean {
  const spec = findOwnerSpec(view, task);
  if (spec === undefined || !isFailoverJob(view, spec)) return false;
  return (
    task.serviceName === spec.name || isDeepEqual(task.spec.process.args, spec.task.process.args)
  );
}

/** Makes the copies of a run elsewhere the job's own, or retires them if that run has failed. */
export function planJobCopies(view: ClusterView, spec: ServiceSpec): SetCommand | undefined {
  const names = listVolumeSources(spec.task);
  const isBusy = view.volumeSets
    .list()
    .some(({ operation, volumes }) => operation && volumes.some((name) => names.includes(name)));
  const slot = `${spec.name}.0`;
  const copies = names.flatMap((name) => view.copiesOfVolume(name)).filter(isCopyWanted);
  const own = copies.filter(({ slots }) => slots.includes(slot));
  if (isBusy || own.length === 0) return undefined;

  // V7. Every run on a copy, and every restore of it, writes its row.
  const since = Math.max(...own.map(({ updatedAt }) => updatedAt));
  const hasSucceeded = (task: Task): boolean =>
    task.status.state === "complete" &&
    task.createdAt >= since &&
    findOwnerSpec(view, task) === spec &&
    isFailoverRun(view, task);
  const others = copies.filter((copy) => !own.includes(copy));
  const nodeId = others.find((copy) => view.tasksOfNode(copy.nodeId).some(hasSucceeded))?.nodeId;

  const claimed = others.filter((copy) => copy.nodeId === nodeId);
  const retired = nodeId
    ? own.filter((copy) => copy.nodeId !== nodeId)
    : others.filter((copy) => copy.slots.length === 0 && !isCopyInUse(view, copy));
  const writes = [
    ...claimed.map((copy) => ({ id: copy.id, version: copy.version, row: addSlots(copy, [slot]) })),
    ...retired.map((copy) => planRetirement(view, copy)),
  ];
  return writes.length > 0 ? { kind: "write-volume-sets", sets: [], copies: writes } : undefined;
}

/** The row stays as long as there may be files. */
function planRetirement(view: ClusterView, copy: VolumeCopy): SetCommand["copies"][number] {
  const { id, version } = copy;
  if (copy.isMissing || view.nodes.get(copy.nodeId) === undefined) return { id, version };
  return { id, version, row: { ...copy, slots: [], isRetired: true } };
}
