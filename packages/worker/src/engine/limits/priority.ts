/**
 * Ranks tasks below the node's own processes when memory or CPU runs short. Any user may raise a
 * process's OOM score and lower its CPU priority, so this needs neither root nor systemd.
 */
import { readFileSync } from "node:fs";
import { constants, getPriority, setPriority } from "node:os";

/** A task's OOM score above its agent's. The kernel counts it as half of all memory in use. */
const TASK_OOM_SCORE_OFFSET = 500;
/** A task's nice value above its agent's, on a node without a CPU cgroup: about the same weight. */
const TASK_NICE_OFFSET = 6;
export const OOM_SCORE_FILE = "/proc/self/oom_score_adj";
const OOM_SCORE_MAX = 1000;

/** The score of a task without `--oom-score-adj`. It is 0, as in Docker, if the agent's allows. */
export function defaultOomScore(agent = ownOomScore()): number {
  return Math.min(OOM_SCORE_MAX, Math.max(0, agent + TASK_OOM_SCORE_OFFSET));
}

function ownOomScore(): number {
  try {
    return Number(readFileSync(OOM_SCORE_FILE, "latin1"));
  } catch {
    return 0; // No /proc.
  }
}

/** Shell commands that set the shell's OOM score where that is possible. */
export function buildOomScoreCommands(score: number | undefined): readonly string[] {
  return score === undefined ? [] : [`echo ${score} 2>/dev/null >${OOM_SCORE_FILE}`];
}

/** For a process that no control group ranks below the agent. Its children inherit the priority. */
export function lowerCpuPriority(pid: number): void {
  try {
    setPriority(pid, Math.min(constants.priority.PRIORITY_LOW, getPriority() + TASK_NICE_OFFSET));
  } catch {
    // The process has ended.
  }
}
