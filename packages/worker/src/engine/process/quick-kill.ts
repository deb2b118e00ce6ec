/**
 * Kills a task without a scan of /proc. A scan reads every process of the machine, which takes
 * seconds under overload. The work here grows only with the task.
 */
import { basename, join } from "node:path";
import type { TaskId } from "@skein/common/ids";
import { parsePids } from "@skein/common/proc-stat";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { killProcess, killProcessGroup } from "@skein/common/system/process/kill";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";
import { listChildPids } from "@skein/common/system/process/process-stat";
import { listFreezerGroups, thawGroup } from "../limits/freezer.ts";
import { isProcessAlive, type ProcessIdentity } from "./stat.ts";

/** Returns the directory of the task's own cgroup, if its wrapper is in one. */
export function findTaskCgroup(taskId: TaskId, wrapper: ProcessIdentity): string | undefined {
  try {
    return (["", "pids", "cpu", "memory"] as const)
      .map((kind) => findCgroupDirectory(kind, `/proc/${wrapper.pid}`))
      .find((directory) => directory !== undefined && basename(directory) === taskId);
  } catch {
    return undefined; // The wrapper has ended.
  }
}

/**
 * Kills the members of the task's cgroup, the wrapper's process group and its descendants. Without
 * a cgroup, that misses a daemon that has left both its group and its parent.
 */
export function killTaskQuickly(
  wrapper: ProcessIdentity,
  bootId: string,
  cgroup: string | undefined,
): void {
  const isAlive = isProcessAlive(wrapper, bootId);
  const groups = isAlive && cgroup ? listFreezerGroups(basename(cgroup), wrapper.pid) : [];
  // List them first: the children of a killed process get another parent.
  const pids = new Set(isAlive ? [wrapper.pid] : []);
  for (const pid of pids) for (const child of listChildPids(pid)) pids.add(child);
  const members = cgroup === undefined ? "" : readProcOrEmpty(join(cgroup, "cgroup.procs"));
  // A cgroup lists a process of another pid namespace as 0.
  for (const pid of parsePids(members)) if (pid > 1) pids.add(pid);
  if (isAlive) killProcessGroup(wrapper.pid, "SIGKILL");
  for (const pid of pids) killProcess(pid, "SIGKILL");
  // In version 1, a frozen process ends only after the thaw.
  for (const group of groups) thawGroup(group);
}
