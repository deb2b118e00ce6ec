/**
 * Stands between the engine's `prepared` and the agent. The node makes these checks itself, because
 * only it knows its disk and its processes: the leader may have given a task up for lost.
 *
 * Invariants:
 *   G1. A task starts only if the copies that its assignment requires are on the disk.
 *   G2. A task with `exclusiveVolumes` starts only after its predecessors on them have ended.
 */
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Mount } from "@skein/common/model/mount";
import { taskName } from "@skein/common/model/task";
import { TASK_STATES } from "@skein/common/model/task-state";
import { maySucceed } from "@skein/common/model/volume";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { Agent } from "../agent/agent.ts";
import { expandTaskMounts } from "../agent/run-spec.ts";
import type { EngineEvent } from "../engine/engine.ts";
import type { VolumeDisk } from "./reporter.ts";

/** A predecessor that never had a process ends without an event from the engine. */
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
  #timer: Timer | undefined;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /**
   * G1. Returns false if it has rejected the task. It runs before the engine can create an empty
   * directory, and again before the start, which may come minutes later.
   */
  checkVolumes(taskId: TaskId): boolean {
    const { agent, disk, deliver, report } = this.#deps;
    const assignment = agent.task(taskId)?.assignment();
    if (disk === undefined || assignment?.spec.process.mounts === undefined) return true;
    const { requiredVolumes = [], nodeHostname } = assignment;
    // Each directory has its identity before a task can write to it.
    for (const { source } of listVolumeMounts(assignment)) disk.inspect(source);
    for (const { name, identity } of requiredVolumes) {
      const found = disk.inspect(name);
      if (found !== undefined && (identity === undefined || identity === found.identity)) continue;
      const cause = found === undefined ? "is missing" : "is not the directory that has its data";
      report();
      const error = `volume ${name} on ${nodeHostname} ${cause}`;
      deliver({ kind: "rejected", taskId, error, errorCode: "volume-unavailable" });
      return false;
    }
    return true;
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
    if (event.kind !== "prepared" || this.checkVolumes(event.taskId)) this.#deps.deliver(event);
  }

  #release(): void {
    for (const event of this.#held) {
      if (this.#findPredecessor(event.taskId) !== undefined) continue;
      this.#held.delete(event);
      this.#pass(event);
    }
    this.#timer?.cancel();
    if (this.#held.size === 0) return;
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

function listVolumeMounts(assignment: Assignment): readonly Mount[] {
  const expanded = expandTaskMounts(assignment);
  const mounts = (expanded.ok && expanded.value.spec.process.mounts) || [];
  return mounts.filter(({ kind, source }) => kind === "volume" && source !== "");
}

function listWritableVolumes(assignment: Assignment): readonly string[] {
  return listVolumeMounts(assignment).flatMap(({ source, readOnly }) => (readOnly ? [] : source));
}
