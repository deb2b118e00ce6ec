/**
 * `stop-tasks.mjs STATE_DIR` stops the tasks and standalone containers that still run when the
 * machine shuts down, because no worker was there to do it. It does nothing while one runs.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { TaskId } from "@skein/common/ids";
import { lockDirectory } from "@skein/common/system/fs/lock-file";
import { readBootId } from "@skein/common/system/process/boot-id";
import { systemClock } from "@skein/common/system/system-clock";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";
import { createRunningTask } from "./engine-task.ts";
import { thawRecordedGroups } from "./limits/freezer.ts";
import { ProcessTrees } from "./process/process-tree.ts";
import { TaskFiles } from "./task-files.ts";

const [stateDir = ""] = process.argv.slice(2);
const trees = new ProcessTrees(readBootId(), systemClock());

if (lockDirectory(stateDir).ok) {
  thawRecordedGroups(join(stateDir, "volumes"));
  await Promise.all([stateDir, join(stateDir, "containers")].map(stopAll));
}

async function stopAll(owner: string): Promise<void> {
  const files = new TaskFiles(join(owner, TASKS_DIRECTORY));
  const tasks = await files.list().catch(() => []);
  // One failure must not cost the other tasks their grace period.
  await Promise.all(tasks.map((taskId) => stopTask(files, taskId).catch(console.error)));
}

async function stopTask(files: TaskFiles, taskId: TaskId): Promise<void> {
  const record = await files.readRecord(taskId);
  if (record === undefined) return;
  const directory = files.directory(taskId);
  const { tree, stopSignal } = createRunningTask(taskId, record, { directory, adopted: true });
  if (!trees.isAlive(tree)) return;
  // Without an exit code the task counts as lost with its machine. With 0 it would be complete.
  rmSync(join(directory, "status"), { force: true });
  const deadline = performance.now() + record.stopGraceMs;
  await trees.signal(tree, stopSignal);
  await trees.thaw(tree);
  await trees.ended(tree, () => performance.now() > deadline);
  await trees.destroy(tree);
}
