/**
 * A member is a replica with a volume. It cannot run beside its replacement, so an unhealthy one is
 * stopped first. The members of a database often fail their check together, and take turns.
 *
 * Invariant O27: an unhealthy member is not stopped while another is restarting. That lasts until
 * the other's successor is healthy, and at most a minute from its stop order and again from its
 * end. A member whose node is down is not restarting.
 */
import type { Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { isAhead, type StoreTime, storeTime } from "@skein/common/time";
import type { ControllerContext } from "../../store/decision.ts";
import { hasNamedVolume, listWritableSources } from "../../store/volumes/mounts.ts";
import { isTaskLive, isTaskWanted, isUnhealthy, type SlotState } from "./slot-state.ts";

/** The longest wait for a restarting member. Its successor may need the others to restart too. */
export const MEMBER_RESTART_MS = 60_000;

export type MemberTurn = { readonly task?: Task; readonly waitsUntil?: StoreTime };

export function isMember({ spec, iteration }: Task): boolean {
  return iteration === undefined && (hasNamedVolume(spec) || listWritableSources(spec).length > 0);
}

/** The unhealthy member to stop now. The oldest goes first, so that each gets its turn. */
export function findMemberTurn(
  context: ControllerContext,
  states: readonly SlotState[],
): MemberTurn {
  const { view, now } = context;
  const waitsUntil = Math.max(...states.map((state) => getRestartDeadline(context, state)));
  if (waitsUntil > now) return { waitsUntil: storeTime(waitsUntil) };

  const [task] = states
    .flatMap((state) => state.task ?? [])
    .filter((it) => isMember(it) && isUnhealthy(it) && isTaskWanted(it) && isTaskLive(view, it))
    .sort((a, b) => a.stateSince - b.stateSince);
  return task === undefined ? {} : { task };
}

/** The member that last ran in the slot, unless it or its successor is meant to keep running. */
export function findRestartingMember({ task, others }: SlotState): Task | undefined {
  if (task?.status.state === "running" && isTaskWanted(task)) return undefined;
  return others()
    .concat(task ?? [])
    .findLast((other) => other.runningSince !== undefined && isMember(other));
}

function getRestartDeadline({ view, now, wall }: ControllerContext, state: SlotState): number {
  const task = findRestartingMember(state);
  const node = task?.nodeId && view.nodes.get(task.nodeId);
  if (task === undefined || !node || node.status.state === "down") return 0;
  if (isTerminal(task.status.state)) return task.stateSince + MEMBER_RESTART_MS;
  // On a hung disk, a task never ends. Only the wall clock tells when it was ordered to stop.
  if (isAhead(task.updatedAt, wall)) return 0;
  return now - (wall - task.updatedAt) + MEMBER_RESTART_MS;
}
