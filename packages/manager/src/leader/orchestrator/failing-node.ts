/** Tells a fault of one node from a fault of the program. */
import { nodeName } from "../../store/node-name.ts";
import { cacheByService } from "../../store/service-cache.ts";
import { isServing } from "./slot-state.ts";

/** The name of the only node on which the current version fails, if it serves on others. */
export const findFailingNode = cacheByService((view, { id, taskIndex }): string | undefined => {
  const tasks = view.tasksOfService(id).filter((task) => task.taskIndex === taskIndex);
  const failed = tasks.filter(({ status }) => ["failed", "rejected"].includes(status.state));
  const [nodeId, ...others] = new Set(failed.map((task) => task.nodeId));
  const node = nodeId && view.nodes.get(nodeId);
  if (!node || others.length > 0) return undefined;
  return tasks.some((task) => task.nodeId !== nodeId && isServing(task))
    ? nodeName(node)
    : undefined;
});
