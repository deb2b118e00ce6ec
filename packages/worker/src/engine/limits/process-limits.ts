/** Reads what limits the processes of tasks, and applies process-budget.ts to their cgroups. */
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { listAncestorGroups, readCounter } from "./cgroup-files.ts";
import { type ProcessBudget, type ProcessCeiling, planProcessBudget } from "./process-budget.ts";

/** Linux does not reuse the ids below this one. */
const REUSED_PID_MIN = 300;

/** `folder` is the parent of the tasks' groups, and `self` this process's directory in /proc. */
export function applyProcessBudget(folder: string, self: string): ProcessBudget | undefined {
  const usedByTasks = readCounter(folder, "pids.current") ?? 0;
  const ceilings = [
    ...readKernelCeilings(dirname(self)),
    ...readUserCeilings(self, usedByTasks),
    ...listAncestorGroups(folder).map(readGroupCeiling),
  ].filter(({ max }) => Number.isFinite(max));

  const budget = planProcessBudget(ceilings, usedByTasks);
  if (budget !== undefined) tryLimitProcesses(folder, budget.allTasksMax);
  return budget;
}

export function tryLimitProcesses(group: string, max: number): void {
  try {
    writeFileSync(join(group, "pids.max"), String(max));
  } catch {
    // Nobody asked for this limit, so tasks run without it.
  }
}

function readKernelCeilings(proc: string): readonly ProcessCeiling[] {
  // The number of threads follows the slash in "0.20 0.18 0.12 1/80 11206".
  const used = readCounter(proc, "loadavg", ".*/") ?? 0;
  const read = (name: string): number => readCounter(proc, `sys/kernel/${name}`) ?? Infinity;
  return [
    { setting: "kernel.pid_max", max: read("pid_max") - REUSED_PID_MIN, used },
    { setting: "kernel.threads-max", max: read("threads-max"), used },
  ];
}

/** Linux does not show a user's count, so the reserve must cover the user's other programs. */
function readUserCeilings(self: string, used: number): readonly ProcessCeiling[] {
  if (readCounter(self, "status", "Uid:") === 0) return [];

  const max = readCounter(self, "limits", "Max processes") ?? Infinity;
  return [{ setting: "ulimit -u", max, used }];
}

function readGroupCeiling(group: string): ProcessCeiling {
  return {
    setting: join(group, "pids.max"),
    max: readCounter(group, "pids.max") ?? Infinity,
    used: readCounter(group, "pids.current") ?? 0,
  };
}
