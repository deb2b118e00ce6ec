/** Decides whether a task still needs its writable layer. */

import { isSingleton } from "@skein/common/model/singleton";
import type { TaskStatus } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { getRemainingMs } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";

/** A session that lasts this long after a task's end is not that of a lost leader. */
const LEADER_WAIT_MS = 10_000;

/** `undecided`: the task has just ended, and restarts in place only if its leader is lost. */
export type LayerUse = "needed" | "undecided" | "unneeded";

export function decideLayerUse(
  { desired, spec, restartable }: Assignment,
  status: Pick<TaskStatus, "state" | "at">,
  node: { readonly hasLeader: boolean; readonly wall: number },
): LayerUse {
  if (!isTerminal(status.state)) return "needed";

  const isWithdrawn = desired === "shutdown" || desired === "remove";
  const runsOnce = restartable === false || spec.restart?.condition === "none" || isSingleton(spec);
  if (isWithdrawn || runsOnce) return "unneeded";

  if (!node.hasLeader) return "needed";

  // A leader with a full disk cannot withdraw the task, but replaces it as soon as there is room.
  return getRemainingMs(status.at, LEADER_WAIT_MS, node.wall) > 0 ? "undecided" : "unneeded";
}
