/** Lists a node's last assignments for `skein status`, while the node has no leader. */
import type { LeaderlessTask } from "@skein/common/api/machine-info";
import type { TaskId } from "@skein/common/ids";
import { taskName } from "@skein/common/model/task";
import type { Agent } from "./agent.ts";

/** Returns undefined during a session. `withdrawn` has the reasons that peers gave. */
export function listLeaderlessTasks(
  agent: Pick<Agent, "info" | "tasks" | "waitingTasks">,
  withdrawn: ReadonlyMap<TaskId, string>,
): readonly LeaderlessTask[] | undefined {
  if (agent.info().connected) return undefined;
  const waiting = new Map(agent.waitingTasks().map(({ taskId, reason }) => [taskId, reason]));
  return agent.tasks().flatMap((task): readonly LeaderlessTask[] => {
    const assignment = task.assignment();
    if (assignment === undefined) return [];
    const name = taskName(assignment);
    const reason = withdrawn.get(task.taskId) ?? waiting.get(task.taskId);
    if (reason !== undefined) {
      return [{ name, state: withdrawn.has(task.taskId) ? "withdrawn" : "waiting", reason }];
    }
    if (!task.isTerminal()) return [{ name, state: task.status().state }];
    if (task.desired() !== "running") return [];
    // Its restart is not due yet, or its restart policy allows none.
    const { error } = task.status();
    return [{ name, state: "ended", ...(error !== undefined && { reason: error }) }];
  });
}
