/**
 * Keeps work on tasks away from a disk that takes no writes. Running tasks are left alone.
 *
 * The node gives up each task that it has not started. If the slot's next task
 * comes here too, no other node can take it. That one waits for the disk, and so fails nothing.
 */
import type { TaskId } from "@skein/common/ids";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { EngineEvent } from "../engine/engine.ts";
import type { Agent } from "./agent.ts";
import type { AgentTask } from "./task.ts";

export class WriteGuard {
  readonly #agent: Pick<Agent, "task" | "tasks">;
  readonly #deliver: (event: EngineEvent) => void;
  /** The slots that have had a task given up since the disk last worked. */
  readonly #givenUp = new Set<string>();
  readonly #waiting: (() => void)[] = [];
  #error: string | undefined;

  constructor(agent: Pick<Agent, "task" | "tasks">, deliver: (event: EngineEvent) => void) {
    this.#agent = agent;
    this.#deliver = deliver;
  }

  setFault(fault: MachineFault | undefined): void {
    const isNew = this.#error === undefined;
    this.#error = fault?.problem.replace("its", "the node's");
    if (fault === undefined) {
      this.#givenUp.clear();
      for (const work of this.#waiting.splice(0)) work();
    } else if (isNew) {
      for (const task of this.#agent.tasks())
        if (["preparing", "ready"].includes(task.status().state)) this.#giveUp(task);
    }
  }

  whenWritable(work: () => void): void {
    if (this.#error === undefined) work();
    else this.#waiting.push(work);
  }

  /** Runs the engine's `prepare` or `start` for the task, now, later or never. */
  admit(taskId: TaskId, work: () => void): void {
    if (this.#error === undefined) return work();
    const task = this.#agent.task(taskId);
    if (task === undefined || task.isTerminal()) return;
    const mayWait = task.status().state === "preparing" && this.#givenUp.has(getSlotKey(task));
    if (!mayWait) return this.#giveUp(task);
    this.#deliver({ kind: "fetching", taskId, message: `waiting: ${this.#error}` });
    this.whenWritable(() => task.isTerminal() || work());
  }

  #giveUp(task: AgentTask): void {
    this.#givenUp.add(getSlotKey(task));
    const error = this.#error ?? "";
    this.#deliver({ kind: "rejected", taskId: task.taskId, error, errorCode: "disk-failed" });
  }
}

function getSlotKey(task: AgentTask): string {
  return `${task.assignment()?.serviceId}/${task.assignment()?.slot}`;
}
