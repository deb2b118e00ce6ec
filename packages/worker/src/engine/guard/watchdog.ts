/** Kills a task at a deadline, even if the agent is frozen or dead by then. */
import type { TaskId } from "@skein/common/ids";

export interface TaskWatchdog {
  /** Whole milliseconds on a clock that all processes of the machine share. */
  now(): number;
  /** The current deadline, even if a previous agent set it. */
  deadline(taskId: TaskId): number | undefined;
  /**
   * Sets the deadline of a task that has a process. The task is killed before this returns if the
   * deadline has passed or cannot be enforced.
   */
  set(taskId: TaskId, deadline: number): void;
}
