/**
 * Keeps a migration from starting just when a move or a drain stops a service that it needs. So a
 * migration that is retried or forced to run again cannot delay them for ever (J6).
 */
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task, taskName } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../store/view.ts";
import { getNeededServices } from "../orchestrator/migrations.ts";
import { isTaskLive, isTaskWanted } from "../orchestrator/slot-state.ts";
import { describeOperation, findMovingSet } from "../volumes/sets/holds.ts";
import { listSetServices } from "../volumes/sets/members.ts";

/** The reason to wait, as shown by `service ps`. Undefined if the job may start. */
export function explainMigrationStartWait(
  view: ClusterView,
  job: Service | undefined,
): string | undefined {
  const needed = job && getNeededServices(view).get(job);
  if (needed === undefined) return undefined;

  const moving = view.volumeSets
    .list()
    .filter(isMoveEnding)
    .find((set) => listSetServices(view, set).some((service) => needed.has(service)));
  if (moving !== undefined) return `waiting while ${describeOperation(moving)}`;

  const leaving = [...needed]
    .flatMap((service) => (service.job === undefined ? view.tasksOfService(service.id) : []))
    .find((other) => isLeavingDrainedNode(view, other));
  return leaving && `waiting for ${taskName(leaving)} to leave its drained node`;
}

/** The first round of copying may take hours, so a migration can still start during it. */
function isMoveEnding({ operation }: VolumeSet): boolean {
  if (operation?.kind !== "move") return false;

  const { phase, round } = operation;
  return phase !== "copying" || round?.isDone === true || (round?.number ?? 0) > 1;
}

function isLeavingDrainedNode(view: ClusterView, task: Task): boolean {
  const node = task.nodeId && view.nodes.get(task.nodeId);
  if (node?.spec.availability !== "drain") return false;
  if (!isTaskWanted(task) || !isTaskLive(view, task) || findMovingSet(view, task)) return false;

  // The old task of an update that is stuck may stay without a deadline.
  const slot = view.slots.get(slotKey(task.serviceId, task.slot));
  return slot?.taskId === task.id || slot?.servesUntil !== undefined;
}
