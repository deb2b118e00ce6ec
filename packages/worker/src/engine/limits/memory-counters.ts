/** Reads the memory controller of either cgroup version. Version 2's file is tried first. */
import { join } from "node:path";
import { AGENT_CGROUP, findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { listAncestorGroups, readCounter } from "./cgroup-files.ts";

export function countTaskKills(group: string): number {
  return readCounter(group, "memory.events", "oom_kill") ?? countLocalKills(group);
}

/** Kills in this process's own group, which has the proxy, the manager and builds. */
export function countNodeKills(proc: string): number {
  const self = join(proc, "self");
  const own = findCgroupDirectory("memory", self) ?? findCgroupDirectory("", self);
  return own === undefined ? 0 : countLocalKills(own) + countLocalKills(join(own, AGENT_CGROUP));
}

function countLocalKills(group: string): number {
  const read = (file: string): number | undefined => readCounter(group, file, "oom_kill");
  return read("memory.events.local") ?? read("memory.oom_control") ?? 0;
}

/** 0 with version 2 before Linux 5.19. */
export function readPeakBytes(group: string): number {
  return readCounter(group, "memory.peak") ?? readCounter(group, "memory.max_usage_in_bytes") ?? 0;
}

/** Version 1 does not say whose limit caused a kill, so there the peak decides. */
export function hasReachedLimit(group: string): boolean {
  const events = readCounter(group, "memory.events", "oom");
  return events === undefined ? readPeakBytes(group) >= readLimitBytes(group) : events > 0;
}

/** Leaves out cached files, which the kernel drops before it kills. */
export function readUsedBytes(group: string): number {
  const read = (key: string): number | undefined => readCounter(group, "memory.stat", key);
  return (read("anon") ?? read("total_rss") ?? 0) + (read("total_shmem") ?? read("shmem") ?? 0);
}

/** The use of all that compete with `group`: those below the same limit, or the whole machine. */
export function readTotalUsedBytes(group: string, proc: string): number {
  const read = (key: string): number => 1024 * (readCounter(proc, "meminfo", `${key}:`) ?? 0);
  const limited = listAncestorGroups(group).find((one) => readLimitBytes(one) < read("MemTotal"));
  return limited === undefined ? read("AnonPages") + read("Shmem") : readUsedBytes(limited);
}

function readLimitBytes(group: string): number {
  const limit = readCounter(group, "memory.max") ?? readCounter(group, "memory.limit_in_bytes");
  return limit ?? Infinity;
}
