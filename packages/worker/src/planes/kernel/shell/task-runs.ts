/** The tasks of a plane that have a namespace and have not ended, for gossip. */
import { randomUUID } from "node:crypto";
import type { TaskId } from "@skein/common/ids";
import type { TaskRun } from "../../../dataplane/protocol.ts";
import { ipv6Networks, listTaskAddresses, type TaskNetworkConfig } from "../plan.ts";

type Task = Omit<TaskNetworkConfig, "draining">;

export class TaskRuns {
  listener: (runs: readonly TaskRun[]) => void = () => undefined;
  readonly #runs = new Map<TaskId, TaskRun>();
  readonly #pids = new Map<TaskId, number>();

  adopt(running: ReadonlySet<TaskId>): void {
    for (const taskId of running) this.#runs.set(taskId, { taskId, run: newRun(), addresses: [] });
    this.#report();
  }

  begin(task: Task): void {
    const { taskId } = task;
    this.#runs.set(taskId, { taskId, run: newRun(), addresses: listAddresses(task) });
    this.#report();
  }

  /** The agent has announced the task. For an adopted one, that reveals its addresses. */
  describe(task: Task, pid: number): void {
    const known = this.#runs.get(task.taskId);
    if (known === undefined) return;
    this.#pids.set(task.taskId, pid);
    if (known.addresses.length > 0) return;
    this.#runs.set(task.taskId, { ...known, addresses: listAddresses(task) });
    this.#report();
  }

  end(taskId: TaskId): void {
    this.#pids.delete(taskId);
    if (this.#runs.delete(taskId)) this.#report();
  }

  getPid(taskId: TaskId): number | undefined {
    return this.#pids.get(taskId);
  }

  #report(): void {
    this.listener([...this.#runs.values()]);
  }
}

/** Random, because a counter or a clock may repeat after a reboot. */
function newRun(): string {
  return randomUUID().slice(0, 8);
}

function listAddresses(task: Task): readonly string[] {
  return [...listTaskAddresses(task), ...ipv6Networks(task).map(({ address }) => address)];
}
