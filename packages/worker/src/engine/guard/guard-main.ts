/**
 * The guard of one singleton: a process that kills the task when its lease runs out. It needs
 * nothing of the agent but the deadline, and ends with the task.
 *
 * Neither a scan of /proc nor the start of this process may lie on the way to the kill. With both,
 * a task's last write came 5.5 and 6.2 s after the deadline; without them, 0.10 and 0.14 s. Those
 * are two runs each on two cores, beside 30 busy loops and 600 idle processes, with a guard at
 * normal priority and a lease of 3 s, whose margin is 2.3 s. The task wrote every 50 ms from a
 * session of its own, and had no cgroup and no agent.
 */
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@skein/common/assert";
import { taskId } from "@skein/common/ids";
import { readBootId } from "@skein/common/system/process/boot-id";
import { killProcess } from "@skein/common/system/process/kill";
import type { ScannedProcess } from "@skein/common/system/process/task-marks";
import { systemClock } from "@skein/common/system/system-clock";
import { ProcessTrees } from "../process/process-tree.ts";
import { findTaskCgroup, killTaskQuickly } from "../process/quick-kill.ts";
import { signalProcess } from "../process/stat.ts";
import { readLeaseDeadline, readProcessIdentity, readUptimeMs } from "./lease-file.ts";

/** A singleton's guard process checks the lease this often: timers stop during a suspend. */
const LEASE_POLL_MS = 100;
/** While the lease is not renewed, the guard of a task without a cgroup scans this often. */
const LEASE_PROCESS_SCAN_MS = 800;

const [directory = "", first = "0"] = process.argv.slice(2);
const identity = must(readProcessIdentity(directory, "task.json"), "the task's record");
const tree = { taskId: taskId(basename(directory)), identity, watched: true };
const bootId = readBootId();
const trees = new ProcessTrees(bootId, systemClock());
const cgroup = findTaskCgroup(tree.taskId, identity);
/** The task's processes at the last search. Searching takes long on an overloaded machine. */
let known: readonly ScannedProcess[] = [];
let searchAt = readUptimeMs();

// A task must not run unguarded.
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"]) process.on(signal, end);
try {
  let deadline = Math.max(Number(first), readLeaseDeadline(directory) ?? 0);
  // The agent has stopped the wrapper, so that the program does not run before this line.
  if (readUptimeMs() < deadline && trees.isAlive(tree)) killProcess(identity.pid, "SIGCONT");
  // The wrapper may end before what it started.
  while (trees.isAlive(tree) || (await trees.members(tree)).length > 0) {
    const now = readUptimeMs();
    const newest = readLeaseDeadline(directory) ?? deadline;
    if (newest > deadline) searchAt = now + LEASE_PROCESS_SCAN_MS;
    deadline = newest;
    if (now >= deadline) break;
    if (cgroup === undefined && now >= searchAt) search().catch(end);
    await sleep(Math.min(LEASE_POLL_MS, deadline - now));
  }
} finally {
  await end();
}

/** Scans in the background while renewals are missing, so the kill need not wait for a scan. */
async function search(): Promise<void> {
  searchAt = Number.POSITIVE_INFINITY;
  known = await trees.members(tree);
  searchAt = readUptimeMs() + LEASE_PROCESS_SCAN_MS;
}

async function end(): Promise<void> {
  killTaskQuickly(identity, bootId, cgroup);
  for (const member of known) signalProcess(member, "SIGKILL");
  await trees.destroy(tree);
  process.exit();
}
