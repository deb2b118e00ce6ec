/**
 * Some tasks depend on their node's address: their name server or gateway follows from it. When the
 * address changes they are stopped, so that the cluster replaces them. All other tasks run on.
 */

import type { NodeConfig } from "@skein/common/model/node-config";
import type { Worker } from "../agent/worker.ts";
import type { ProcessEngine } from "../engine/process-engine.ts";

/** Resolves when those tasks have ended. The engine kills any that outlast their grace period. */
export function stopAddressBoundTasks(
  config: NodeConfig,
  engine: ProcessEngine,
  worker: Worker,
): Promise<void> {
  // A task that started again now would get the old address.
  worker.suspendRestarts("the node's address is changing");
  const stranded = worker
    .tasks()
    .filter((task) => task.status().state === "running")
    .filter((task) => config.plane !== "loopback" || task.assignment()?.networks !== undefined);
  return new Promise((resolve) => {
    const check = (): void => {
      if (!stranded.every((task) => task.isTerminal())) return;
      watch.cancel();
      resolve();
    };
    const watch = worker.watchTasks(check);
    for (const { taskId } of stranded) engine.stop(taskId);
    check();
  });
}
