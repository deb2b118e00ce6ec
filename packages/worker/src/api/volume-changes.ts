/**
 * Tells whether a service's tasks have changed their volumes since some version. The cluster
 * deletes ended tasks, so the node remembers when each version first started on each mount.
 *
 * Invariants:
 *   C1. A start's time is after the preparation of its mounts, and before its program runs.
 *   C2. Every start of a version above the horizon is on record. The records are in memory only:
 *       after a power cut, a file may have new contents and its old ctime.
 */
import { statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { VolumeChangeState } from "@skein/common/api/volume-changes";
import { errorMessage } from "@skein/common/error-message";
import type { TaskId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { VOLUME_CHANGES_MS_MAX } from "@skein/common/limits";
import { isLastingAndWritable, type Mount } from "@skein/common/model/mount";
import { getVolumeStorage } from "@skein/common/model/volume-options";
import { hasTreeChanged } from "@skein/common/system/fs/tree-changes";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { expandTaskMounts } from "../agent/run-spec.ts";
import type { AgentTask } from "../agent/task.ts";
import type { Worker } from "../agent/worker.ts";
import { CONTAINER_PID_FILE, isContainerTask } from "../engine/container/container.ts";
import { CONTAINER_DIRECTORY } from "../engine/task-files.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import { FIRST_STARTS_MAX } from "../limits.ts";

/** The two clocks count whole milliseconds. */
const CLOCK_JITTER_MS = 2;

type TrackedTask = Pick<AgentTask, "taskId" | "assignment">;

export interface VolumeChangeDeps {
  readonly worker: Pick<Worker, "watchTasks" | "firstIndex"> & {
    tasks(): readonly TrackedTask[];
    task(taskId: TaskId): TrackedTask | undefined;
  };
  readonly engine: { directory(taskId: TaskId): string };
  readonly volumes: Pick<VolumeStore, "find">;
  readonly clock: Pick<Clock, "now" | "wall">;
  readonly log: Log;
}

interface FirstStart {
  readonly serviceId: string;
  readonly taskIndex: number;
  readonly mount: Mount;
  readonly ctimeNs: bigint;
}

export class VolumeChangeTracker {
  readonly #deps: VolumeChangeDeps;
  readonly #starts = new Map<string, FirstStart>();
  readonly #recorded = new WeakSet<TrackedTask>();
  /** The newest version whose records are lost or void (C2). */
  #horizon = 0;
  /** How far the wall clock was at least ahead of the monotonic one. */
  #clockOffsetMs = -Infinity;
  /** Searches run one at a time, so that a file system that hangs blocks only one thread. */
  #lastSearch: Promise<unknown> = Promise.resolve();

  constructor(deps: VolumeChangeDeps) {
    this.#deps = deps;
    deps.worker.watchTasks((taskId) => this.#observe(deps.worker.task(taskId)));
  }

  /** Covers the service's tasks with a `taskIndex` of at least `index`. Never rejects. */
  async check(serviceId: string, index: number): Promise<VolumeChangeState> {
    const { worker, log } = this.#deps;
    // A program runs before the engine reports its start.
    for (const task of worker.tasks()) this.#observe(task);
    this.#checkClock();
    if (index <= Math.max(this.#horizon, worker.firstIndex() ?? Infinity)) return "unknown";

    const starts = [...this.#starts.values()].filter(
      (start) => start.serviceId === serviceId && start.taskIndex >= index,
    );
    if (starts.length === 0) return "unused";

    const signal = AbortSignal.timeout(VOLUME_CHANGES_MS_MAX);
    const search = this.#lastSearch
      .then(() => this.#search(starts, signal))
      .catch((error: unknown) => {
        log.write("warn", "cannot check volumes", { serviceId, error: errorMessage(error) });
        return "unknown" as const;
      });
    this.#lastSearch = search;
    return Promise.race([search, sleep(VOLUME_CHANGES_MS_MAX, "unknown" as const, { ref: false })]);
  }

  async #search(starts: readonly FirstStart[], signal: AbortSignal): Promise<VolumeChangeState> {
    for (const { mount, ctimeNs } of starts) {
      signal.throwIfAborted();
      const path = await locateMount(this.#deps.volumes, mount);
      if (path !== undefined && (await hasTreeChanged(path, ctimeNs, signal))) return "changed";
    }
    return "untouched";
  }

  #observe(task: TrackedTask | undefined): void {
    const assignment = task?.assignment();
    if (task === undefined || assignment === undefined || this.#recorded.has(task)) return;
    const mounts = listLastingMounts(assignment);
    if (mounts.length === 0) return;

    const ctimeNs = readStartTime(this.#deps.engine.directory(task.taskId));
    if (ctimeNs !== undefined) {
      // A task from before 0.16.0 has no version on record. It cannot be newer than the store.
      const { serviceId, taskIndex = assignment.index ?? Infinity } = assignment;
      for (const mount of mounts) this.#record({ serviceId, taskIndex, mount, ctimeNs });
      this.#recorded.add(task);
    }
    this.#checkClock();
  }

  #record(start: FirstStart): void {
    const { serviceId, taskIndex, mount } = start;
    const key = JSON.stringify([serviceId, taskIndex, mount.source, mount.subpath]);
    const known = this.#starts.get(key);
    if (known === undefined || start.ctimeNs < known.ctimeNs) this.#starts.set(key, start);
    this.#dropOldest(FIRST_STARTS_MAX);
  }

  /** Once the clock has been set back, a write may look older than the start before it. */
  #checkClock(): void {
    const { clock } = this.#deps;
    // The process may be suspended between two readings.
    const [before, wall, after] = [clock.now(), clock.wall(), clock.now()];
    if (wall - before < this.#clockOffsetMs - CLOCK_JITTER_MS) this.#dropOldest(0);
    this.#clockOffsetMs = wall - after;
  }

  #dropOldest(keep: number): void {
    for (const [key, { taskIndex }] of this.#starts) {
      if (this.#starts.size <= keep) return;
      this.#starts.delete(key);
      this.#horizon = Math.max(this.#horizon, taskIndex); // C2
    }
  }
}

function listLastingMounts(assignment: Assignment): readonly Mount[] {
  const expanded = expandTaskMounts(assignment);
  return ((expanded.ok && expanded.value.spec.process.mounts) || []).filter(isLastingAndWritable);
}

/**
 * C1. A container's script fills its volumes, and then writes its pid. Undefined before the start.
 * A time that cannot be read is 0, so that every file counts as changed.
 */
function readStartTime(directory: string): bigint | undefined {
  const isContainer = isContainerTask(directory);
  const file = isContainer ? join(CONTAINER_DIRECTORY, CONTAINER_PID_FILE) : "task.json";
  try {
    return statSync(join(directory, file), { bigint: true, throwIfNoEntry: false })?.ctimeNs;
  } catch {
    return 0n;
  }
}

/** Undefined for a volume in memory. Throws if the files are not on the node now. */
async function locateMount(
  volumes: VolumeChangeDeps["volumes"],
  { kind, source, subpath = "" }: Mount,
): Promise<string | undefined> {
  if (kind === "bind") return source;

  const volume = await volumes.find(source);
  if (volume === undefined) throw new Error(`volume ${source} is missing`);
  const { path, options } = volume;
  if (options === undefined) return join(path, subpath);

  const storage = getVolumeStorage(options);
  if (storage === "memory") return undefined;
  if (storage === "bind") return join(options["device"] ?? "", subpath);
  throw new Error(`volume ${source} is mounted only while a task uses it`);
}
