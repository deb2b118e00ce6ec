/**
 * Stands between the engine's `prepared` and the agent. The node makes these checks itself, because
 * only it knows its disk and its processes: the leader may have given a task up for lost.
 *
 * Invariants:
 *   G1. A task starts only if the copies that its assignment requires are on the disk.
 *   G2. A task with `exclusiveVolumes` starts only after its predecessors on them have ended.
 *   G3. No task is prepared or started on a locked volume, nor started on a directory that has
 *       replaced the one that it was prepared with.
 */

import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import { taskName } from "@skein/common/model/task";
import { TASK_STATES } from "@skein/common/model/task-state";
import { maySucceed, type RequiredVolume } from "@skein/common/model/volume";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { EngineEvent } from "../../engine/engine.ts";
import type { VolumeDisk } from "../../engine/volumes/disk.ts";
import type { Agent } from "../agent.ts";
import { listVolumeMounts, listWritableVolumes } from "../task-conflict.ts";

/** A lock, and a predecessor that never had a process, end without an event from the engine. */
const PREDECESSOR_POLL_MS = 100;

interface Deps {
  readonly agent: Pick<Agent, "task" | "tasks">;
  readonly clock: Clock;
  readonly disk: VolumeDisk | undefined;
  /** Tells the leader what is on the disk. */
  readonly report: () => void;
  readonly deliver: (event: EngineEvent) => void;
}

export class VolumeStartGuard {
  readonly #deps: Deps;
  readonly #held = new Set<EngineEvent>();
  /** The preparations that wait for a lock. */
  readonly #locked = new Map<TaskId, () => void>();
  /** The copies that each task was prepared with. */
  readonly #prepared = new WeakMap<object, readonly RequiredVolume[]>();
  #timer: Timer | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Calls `prepare` once no volume of the task is locked (G3), unless it rejects the task. */
  whenUsable(taskId: TaskId, prepare: () => void): void {
    const message = this.#findLock(this.#deps.agent.task(taskId)?.assignment());
    this.#locked.delete(taskId);
    if (message === undefined) return this.checkVolumes(taskId) ? prepare() : undefined;
    this.#locked.set(taskId, prepare);
    this.#deps.deliver({ kind: "fetching", taskId, message });
    return this.#release();
  }

  /**
   * G1, G3. Returns false if it has rejected the task. It runs before the engine can create an
   * empty directory, and again before the start, which may come minutes later.
   */
  checkVolumes(taskId: TaskId): boolean {
    const { agent, deliver, report } = this.#deps;
    const assignment = agent.task(taskId)?.assignment();
    const error = assignment && this.findMissingVolume(assignment);
    if (error === undefined) return true;
    report();
    deliver({ kind: "rejected", taskId, error, errorCode: "volume-unavailable" });
    return false;
  }

  /** Describes a copy that the task requires and the disk lacks, or one that is locked. */
  findMissingVolume(assignment: Assignment): string | undefined {
    const { disk } = this.#deps;
    if (disk === undefined || assignment.spec.process.mounts === undefined) return undefined;
    const { requiredVolumes = [], nodeHostname } = assignment;
    // Each directory has its identity before a task can write to it.
    this.listCopies(assignment);
    const task = this.#deps.agent.task(assignment.taskId);
    const prepared = (task?.isTerminal() === false && this.#prepared.get(task)) || [];
    for (const { name, identity } of [...requiredVolumes, ...prepared]) {
      const found = disk.inspect(name);
      if (found !== undefined && (identity === undefined || identity === found.identity)) continue;
      const cause = found === undefined ? "is missing" : "is not the directory that has its data";
      return `volume ${name} on ${nodeHostname} ${cause}`;
    }
    return this.#findLock(assignment);
  }

  #findLock(assignment: Assignment | undefined): string | undefined {
    if (assignment?.spec.process.mounts === undefined) return undefined;
    const { disk } = this.#deps;
    return listVolumeMounts(assignment).flatMap(({ source }) => disk?.findLock?.(source) ?? [])[0];
  }

  /** The copies on the disk that the task mounts. Empty if it has none. */
  listCopies(assignment: Assignment | undefined): { readonly volumes?: RequiredVolume[] } {
    const volumes = (assignment ? listVolumeMounts(assignment) : [])
      .flatMap(({ source }) => this.#deps.disk?.inspect(source) ?? [])
      .map(({ name, identity }) => (identity === undefined ? { name } : { name, identity }));
    return volumes.length === 0 ? {} : { volumes };
  }

  /** Passes an event of the engine on, or holds it back (G2). */
  handle(event: EngineEvent): void {
    const { kind, taskId } = event;
    const predecessor = kind === "prepared" ? this.#findPredecessor(taskId) : undefined;
    if (predecessor === undefined) this.#pass(event);
    else {
      this.#held.add(event);
      const message = `waiting for ${taskName(predecessor)} to stop using its volume`;
      this.#deps.deliver({ kind: "fetching", taskId, message });
    }
    if (kind === "exited" || predecessor !== undefined) this.#release();
  }

  close(): void {
    this.#timer?.cancel();
  }

  /** A task that fails here is rejected, and so does not count as a start. */
  #pass(event: EngineEvent): void {
    const { agent, deliver } = this.#deps;
    if (event.kind !== "prepared") return deliver(event);
    if (!this.checkVolumes(event.taskId)) return undefined;
    const task = agent.task(event.taskId);
    const copies = this.listCopies(task?.assignment());
    if (task && copies.volumes) this.#prepared.set(task, copies.volumes);
    return deliver({ ...event, ...copies });
  }

  #release(): void {
    for (const event of this.#held) {
      if (this.#findPredecessor(event.taskId) !== undefined) continue;
      this.#held.delete(event);
      this.#pass(event);
    }
    for (const [taskId, prepare] of this.#locked) {
      const task = this.#deps.agent.task(taskId);
      if (task === undefined || task.isTerminal()) this.#locked.delete(taskId);
      else if (this.#findLock(task.assignment()) === undefined) this.whenUsable(taskId, prepare);
    }
    this.#timer?.cancel();
    if (this.#held.size + this.#locked.size === 0) return;
    this.#timer = this.#deps.clock.after(PREDECESSOR_POLL_MS, () => this.#release());
  }

  #findPredecessor(taskId: TaskId): Assignment | undefined {
    const task = this.#deps.agent.task(taskId);
    const own = task?.assignment();
    if (own?.exclusiveVolumes !== true || task?.isTerminal() === true) return undefined;
    const names = listWritableVolumes(own);
    return this.#deps.agent
      .tasks()
      .filter((other) => other !== task && !other.isTerminal())
      .filter((other) => TASK_STATES[other.status().state] >= TASK_STATES.ready)
      .flatMap((other) => other.assignment() ?? [])
      .filter((other) => maySucceed(own, other))
      .find((other) => listWritableVolumes(other).some((name) => names.includes(name)));
  }
}
