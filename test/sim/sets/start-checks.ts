/**
 * What must not start during a restore. ledger.ts checks the data of every other start.
 *
 * What must hold:
 * - No task starts on an empty directory while a volume of that name, which no node has, is being
 *   restored. That includes a global service's task, on any node.
 * - No scheduled run starts while a restore fetches a volume of the job's stack.
 */
import { assert } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import { STACK_LABEL } from "@skein/common/model/stack";
import type { Task } from "@skein/common/model/task";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { labelTask } from "../volumes/history.ts";
import { namesVolume } from "../volumes/specs.ts";
import type { State } from "./recent-states.ts";
import { type Directory, isPerNode } from "./set-disk.ts";
import type { SetWorld } from "./set-world.ts";

export class StartChecks {
  /** By the ID of its restore: the names of volumes whose only copy is off site. */
  readonly awaited = new Map<string, readonly string[]>();
  readonly #sim: SetWorld;
  /** The scheduled runs that got their node during a fetch, and whether that was a surplus one. */
  readonly #early = new Map<TaskId, { readonly isSurplus: boolean }>();
  readonly #starts = new Map<TaskId, number>();

  constructor(sim: SetWorld) {
    this.#sim = sim;
  }

  taskChanged(before: Task | undefined, task: Task): void {
    if (before?.nodeId !== undefined || task.nodeId === undefined) return;
    const { recent } = this.#sim;
    if (!recent.findThroughout((state) => listFetched(state, task)[0])) return;
    const needed = recent.findThroughout((state) => findNeeded(state, task));
    this.#early.set(task.id, { isSurplus: needed === undefined });
  }

  taskBegan(id: TaskId, directories: readonly Directory[]): void {
    const { history } = this.#sim;
    this.#starts.set(id, (this.#starts.get(id) ?? 0) + 1);
    const task = history.placements.get(id)?.task;
    if (task === undefined) return;

    this.#checkRun(task);
    for (const { name, machine, writes, isWritten } of directories) {
      const subject = `${labelTask(task)} starts empty on ${machine}`;
      assert(writes.length > 0 || !this.#isAwaited(name), `${subject}, while ${name} is restored`);
      if (task.pinnedTo === undefined) continue;
      this.#sim.count("starts of global tasks");
      if (writes.length > 0 && !isWritten)
        this.#sim.count("global tasks that start on restored data");
    }
  }

  /** Its node has started it again without a leader. */
  isRestarted(id: TaskId): boolean {
    return (this.#starts.get(id) ?? 0) > 1;
  }

  #checkRun(task: Task): void {
    const { recent, excuses } = this.#sim;
    const fetched = recent.findNow((state) => listFetched(state, task)[0]);
    if (fetched === undefined) return;
    const early = this.#early.get(task.id);
    const isSurplus = early?.isSurplus || !recent.findNow((state) => findNeeded(state, task));
    excuses.require(
      { kind: "a run starts during a fetch", wasPlaced: early === undefined, isSurplus },
      `the scheduled ${labelTask(task)} starts while ${fetched.volumes} is fetched`,
    );
  }

  /** After its switch, a restore has a node, and the ledger knows what a task must find there. */
  #isAwaited(name: string): boolean {
    return this.#sim.sets.some(({ operation }) => {
      if (operation === undefined || ["installing", "starting"].includes(operation.phase)) {
        return false;
      }
      return this.awaited.get(operation.id)?.includes(name);
    });
  }
}

function isCopying({ operation }: VolumeSet): boolean {
  return operation?.kind === "restore" && operation.phase === "copying";
}

function isSurplus({ operation, volumes: [name = ""] }: VolumeSet, sets: State["sets"]): boolean {
  const isOneBack = sets.some((other) => other.volumes.includes(name) && !isCopying(other));
  return isPerNode(name) && operation?.target === undefined && isOneBack;
}

/** The sets of the task's stack that a restore is fetching, if the task is a scheduled run. */
function listFetched({ services, sets }: State, { serviceId }: Task): readonly VolumeSet[] {
  const job = services.find(({ id }) => id === serviceId)?.spec;
  if (job?.mode.kind !== "replicated-job" || job.mode.schedule === undefined) return [];
  const stack = services.filter(({ spec }) => spec.labels[STACK_LABEL] === job.labels[STACK_LABEL]);
  const isMounted = (name: string): boolean => stack.some(({ spec }) => namesVolume(spec, name));
  return sets.filter((set) => isCopying(set) && set.volumes.some(isMounted));
}

function findNeeded(state: State, task: Task): VolumeSet | undefined {
  return listFetched(state, task).find((set) => !isSurplus(set, state.sets));
}
