/** Runs in the guest: limits a process as the engine does, and prints its cgroup's limits. */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { taskId } from "@skein/common/ids";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";
import type { RunSpec } from "@skein/worker/engine/engine";
import { Cgroups } from "@skein/worker/engine/limits/cgroup";

const limits = { limitNanoCpus: 5e8, limitMemoryBytes: 2 ** 25, limitPids: 9 };
const spec = { taskId: taskId(`t${process.pid}`), ...limits } as RunSpec;
const groups = new Cgroups("skein-probe");
console.log(groups.checkSpec(spec) ?? (await limit()));

async function limit(): Promise<string> {
  // The process outlives this program, as a task outlives its agent.
  const task = spawn("sleep", ["10"], { detached: true, stdio: "ignore" });
  task.unref();
  await groups.enter(spec, task.pid ?? -1);
  const folder = findCgroupDirectory("", `/proc/${task.pid}`);
  const files = ["cpu.max", "memory.max", "memory.swap.max", "pids.max"];
  return files.map((file) => readFileSync(`${folder}/${file}`, "utf8").trim()).join(" ");
}
