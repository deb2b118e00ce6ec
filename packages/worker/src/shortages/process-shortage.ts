/** Decides whether a node is short of processes, and who holds them. */
import { countSpareProcesses, type ProcessBudget } from "../engine/limits/process-budget.ts";
import {
  findLargestUsage,
  formatConsumer,
  OTHER_PROGRAMS,
  type ShortageFault,
  suggestLimit,
  type Usage,
} from "./usage.ts";

/** A program whose forks fail hovers below its limit, so this share counts as all of it. */
const FULL_SHARE = 0.9;

export interface TaskProcesses extends Usage {
  readonly max: number;
}

/** If not, there is no need to count the processes of each task. */
export function mayLackProcesses(budget: ProcessBudget): boolean {
  return isMachineFull(budget) || budget.usedByTasks >= FULL_SHARE * budget.taskMax;
}

/** The text has no current count, because each change of it is a write to the store. */
export function findProcessShortage(
  budget: ProcessBudget,
  tasks: readonly TaskProcesses[],
): ShortageFault | undefined {
  const { ceiling, taskMax } = budget;
  const check = "processes-exhausted";

  if (isMachineFull(budget)) {
    const amount = tasks.reduce((rest, task) => rest - task.amount, ceiling.used);
    const others: Usage = { consumer: OTHER_PROGRAMS, amount };
    const { consumer } = findLargestUsage([...tasks, others]) ?? others;
    return {
      check,
      problem:
        `few of its ${ceiling.max} processes and threads are left. ` +
        `The largest user is ${formatConsumer(consumer)}`,
      remedy: `Raise ${ceiling.setting}, or ${suggestLimit(consumer, "processes")}`,
    };
  }

  const full = tasks.find(({ amount, max }) => amount >= FULL_SHARE * Math.max(max, taskMax));
  if (full === undefined) return undefined;
  return {
    check,
    problem:
      `${formatConsumer(full.consumer)} uses nearly all of the ${full.max} ` +
      "processes and threads that one task may have",
    remedy: `For zombies, add --init. Otherwise ${suggestLimit(full.consumer, "processes")}`,
  };
}

function isMachineFull({ ceiling }: ProcessBudget): boolean {
  return ceiling.used >= FULL_SHARE * (ceiling.used + countSpareProcesses(ceiling));
}
