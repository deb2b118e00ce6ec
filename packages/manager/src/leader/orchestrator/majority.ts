/**
 * Replicas that each write to their own volume may be the members of a database that needs most of
 * them, such as etcd.
 *
 * Invariant O26: an update does not take the majority from such a service, unless its `parallelism`
 * allows that many replicas to be down at once, or a user has ended this update's wait.
 */
import type { Service } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { ClusterView } from "../../store/view.ts";
import { listWritableSources } from "../../store/volumes/mounts.ts";
import { isPinnedToVolumes } from "../../store/volumes/policy.ts";
import { keepsReplicasTogether } from "../volumes/select-copies.ts";
import {
  earlierDeadline,
  isServingOrBusy,
  isTaskLive,
  isTaskWanted,
  listSlotStates,
  type SlotState,
} from "./slot-state.ts";
import { findStrandedSlots } from "./stranded.ts";
import { getUpdateConfig } from "./update-config.ts";

/** How long a task's last report is doubted after its node returns. It may have rebooted. */
export const MEMBER_REPORT_MS = 5000;
/** Fewer replicas lose their majority in every update. */
const MEMBERS_MIN = 3;

export interface MajorityMargin {
  readonly serving: ReadonlySet<SlotState>;
  readonly down: readonly SlotState[];
  /** How many of the serving tasks may be stopped. */
  readonly spare: number;
  /** When the report of a task on a node that has returned is believed again. */
  readonly again: StoreTime | undefined;
}

/** Undefined if the update has no majority to keep. Without `now`, every report is believed. */
export function findMajorityMargin(
  view: ClusterView,
  service: Service,
  now?: StoreTime,
): MajorityMargin | undefined {
  if (service.updateStatus?.ignoresMajority) return undefined;
  const { parallelism, order } = getUpdateConfig(service);
  if (order !== "stop-first" || parallelism === 0 || !hasMembers(view, service)) return undefined;

  const members = listSlotStates(view, service).filter(
    ({ slot, task }) => slot.generation > 1 || task?.runningSince !== undefined,
  );
  const serving = new Set(members.filter(({ task }) => task && isMemberUp(view, task)));
  const down = members.filter((state) => !serving.has(state));
  const surplus = serving.size - (Math.floor(members.length / 2) + 1);
  // Without a majority, the update may be the repair. It still waits for a task that it started.
  const isLost = surplus < 0 && !down.some((state) => isStarting(view, service, state));
  if (members.length < MEMBERS_MIN || isLost) return undefined;

  const doubts = [...serving]
    .flatMap(({ task }) => (task ? getTrustTime(view, task) : []))
    .filter((time) => now !== undefined && time > now);
  const spare = Math.max(surplus, parallelism - down.length) - doubts.length;
  const again = doubts.reduce<StoreTime | undefined>(earlierDeadline, undefined);
  return { serving, down, spare: Math.max(0, spare), again };
}

function hasMembers(view: ClusterView, { spec }: Service): boolean {
  if (spec.mode.kind !== "replicated" || !isPinnedToVolumes(spec)) return false;
  return listWritableSources(spec.task).length > 0 && !keepsReplicasTogether(view, spec);
}

function isMemberUp(view: ClusterView, task: Task): boolean {
  return isTaskWanted(task) && isServingOrBusy(task) && isTaskLive(view, task);
}

function isStarting(view: ClusterView, service: Service, { slot, task }: SlotState): boolean {
  if (task?.taskIndex !== service.taskIndex || isTerminal(task.status.state)) return false;
  return !findStrandedSlots(view, service).has(slot.slot);
}

/** From when the task's last report is believed. */
function getTrustTime(view: ClusterView, { nodeId, stateSince }: Task): StoreTime {
  const readySince = (nodeId && view.nodes.get(nodeId)?.status.since) || 0;
  return storeTime(stateSince < readySince ? readySince + MEMBER_REPORT_MS : 0);
}
