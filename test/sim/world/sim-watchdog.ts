/** Kills tasks whose lease has expired. It keeps running while the agent is paused or dead. */
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { TaskWatchdog } from "@skein/worker/engine/guard/watchdog";

export class SimWatchdog implements TaskWatchdog {
  readonly #clock: Clock;
  readonly #kill: (taskId: TaskId) => void;
  readonly #guards = new Map<TaskId, { readonly deadline: number; readonly timer: Timer }>();

  constructor(clock: Clock, kill: (taskId: TaskId) => void) {
    this.#clock = clock;
    this.#kill = kill;
  }

  now(): number {
    return this.#clock.now();
  }

  deadline(taskId: TaskId): number | undefined {
    return this.#guards.get(taskId)?.deadline;
  }

  set(taskId: TaskId, deadline: number): void {
    this.#guards.get(taskId)?.timer.cancel();
    if (deadline <= this.now()) return this.#kill(taskId);
    const timer = this.#clock.after(deadline - this.now(), () => this.#kill(taskId));
    this.#guards.set(taskId, { deadline, timer });
  }
}
