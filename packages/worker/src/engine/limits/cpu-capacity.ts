/** How much CPU this process and its tasks may use, and how many starts that allows at a time. */
import { existsSync, readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";

/** Starts at a time for each CPU, over all nodes that share it. A node always gets one. */
const STARTS_PER_CPU_MAX = 4;

/** One for each CPU and at least two, but fewer if `nodes` share few CPUs. Never less than one. */
export function computeConcurrentStartsMax(nodes = 1, cpus = readCpuCapacity()): number {
  const share = Math.floor((STARTS_PER_CPU_MAX * cpus) / nodes);
  return Math.max(1, Math.min(share, Math.max(2, Math.ceil(cpus))));
}

/** In CPUs: the smallest quota of this process's cgroup and those above it. It may change. */
export function readCpuCapacity(proc = "/proc/self"): number {
  let cpus = availableParallelism();
  try {
    let group = findCgroupDirectory("cpu", proc) ?? findCgroupDirectory("", proc);
    for (; group !== undefined && existsSync(join(group, "cgroup.procs")); group = dirname(group)) {
      cpus = Math.min(cpus, readQuota(group));
    }
  } catch {
    // No cgroups, or a group above is not readable.
  }
  return cpus;
}

function readQuota(group: string): number {
  const files = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"].map((name) =>
    join(group, name),
  );
  const text = files.filter((path) => existsSync(path)).map((path) => readFileSync(path, "latin1"));
  // Without a quota, version 2 has "max" and version 1 has -1.
  const [quota = 0, period = 0] = text.join(" ").trim().split(/\s+/).map(Number);
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY;
}
