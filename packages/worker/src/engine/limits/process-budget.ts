/** Divides a machine's processes between tasks and the node. Threads and zombies count too. */
import { PROCESS_RESERVE_MAX } from "../../limits.ts";

/** A small machine reserves only this share. */
const RESERVE_SHARE = 1 / 8;
/** Tasks keep this share, however many processes other programs take. */
const TASKS_SHARE_MIN = 1 / 8;
/** What one task may take by default. The rest is for its neighbours and its successor. */
const TASK_SHARE = 2 / 3;

/** A limit that tasks share with other programs. */
export interface ProcessCeiling {
  readonly setting: string;
  readonly max: number;
  readonly used: number;
}

export interface ProcessBudget {
  /** The one with the least room. */
  readonly ceiling: ProcessCeiling;
  readonly usedByTasks: number;
  readonly allTasksMax: number;
  /** For a task without a limit of its own. */
  readonly taskMax: number;
}

/** Undefined if no ceiling is known. */
export function planProcessBudget(
  ceilings: readonly ProcessCeiling[],
  usedByTasks: number,
): ProcessBudget | undefined {
  const [ceiling] = ceilings.toSorted((a, b) => countSpareProcesses(a) - countSpareProcesses(b));
  if (ceiling === undefined) return undefined;

  const capacity = Math.min(...ceilings.map(({ max }) => max));
  const available = usedByTasks + countSpareProcesses(ceiling);
  return {
    ceiling,
    usedByTasks,
    allTasksMax: Math.max(available, Math.ceil(capacity * TASKS_SHARE_MIN)),
    taskMax: Math.ceil(capacity * TASK_SHARE),
  };
}

/** Negative once the reserve is in use. */
export function countSpareProcesses({ max, used }: ProcessCeiling): number {
  return max - used - Math.min(PROCESS_RESERVE_MAX, Math.ceil(max * RESERVE_SHARE));
}
