/** What the process engine keeps about a task: in memory, and on disk for the next agent. */

import type { TaskId } from "@skein/common/ids";
import type { Timer } from "@skein/common/io/clock";
import { normalizeSignal, type SignalName } from "@skein/common/model/signals";
import { hasContainerStarted, measureErrorOutput } from "./container/container-start.ts";
import type { RunSpec } from "./engine.ts";
import { buildUlimitCommands } from "./limits/ulimits.ts";
import type { PrepareTaskDeps } from "./prepare.ts";
import type { PreparedTask } from "./prepared-task.ts";
import type { TaskProcessTree } from "./process/process-tree.ts";
import type { SpawnRequest } from "./process/spawner.ts";
import type { ProcessIdentity } from "./process/stat.ts";
import { buildUserEnv } from "./process/user.ts";
import type { ProcessRecord } from "./task-files.ts";
import type { VolumeUser } from "./volumes/access.ts";

/** The wrapper exists and its record is being written. */
export interface StartingEngineTask {
  readonly kind: "starting";
  stopped: boolean;
}

export interface RunningEngineTask {
  readonly kind: "running";
  readonly tree: TaskProcessTree;
  readonly record: ProcessRecord;
  readonly stopSignal: SignalName;
  /** False until `crun` has created the container. */
  hasStarted: boolean;
  /** True if the spawner will not report this process's exit, so the engine polls for it. */
  adopted: boolean;
  stopped: boolean;
  /** A client has signalled it in order to restart it, so its exit counts as a stop. */
  isRestarted?: true;
  /** See `PreparedTask`. */
  isStuckAsRoot?: boolean | undefined;
  /** Why the engine killed it. */
  killReason?: string;
  ending: boolean;
  /** Stopped by `docker pause`. */
  paused: boolean;
  /** Set while the grace period of a stop is running. */
  graceTimer: Timer | undefined;
}

export type EngineTask = PreparedTask | StartingEngineTask | RunningEngineTask;

/** Builds the record that the next agent needs to adopt the process. */
export function buildProcessRecord(
  spec: PreparedTask["spec"],
  { pid, startTime, bootId }: ProcessIdentity,
  directory: string,
): ProcessRecord {
  const { name, stopSignal, stopGraceMs, terminal, image, imageHealth, containerUser } = spec;
  return {
    schema: 1,
    pid,
    startTime,
    bootId,
    name,
    stopSignal,
    stopGraceMs,
    ...(terminal && { terminal }),
    ...(image && { container: true, outputBytes: measureErrorOutput(directory, terminal) }),
    ...(containerUser && { containerUser }),
    ...(imageHealth && { imageHealth }),
    ...(spec.oomScoreAdj === undefined ? {} : { oomScoreAdj: spec.oomScoreAdj }),
  };
}

/** The details of a running process that are reported to the agent. */
export function toProcessInfo({ pid, imageHealth }: ProcessRecord) {
  return { pid, ...(imageHealth && { imageHealth }) };
}

export function createRunningTask(
  taskId: TaskId,
  record: ProcessRecord,
  { directory, adopted }: { readonly directory: string; readonly adopted: boolean },
): RunningEngineTask {
  const { pid, startTime, bootId, terminal, container } = record;
  return {
    kind: "running",
    tree: {
      taskId,
      identity: { pid, startTime, bootId },
      watched: true,
      ...(terminal && { terminal }),
      ...(container && { container: directory }),
    },
    record,
    stopSignal: normalizeSignal(record.stopSignal) ?? "SIGTERM",
    hasStarted: hasContainerStarted(directory, record),
    adopted,
    stopped: false,
    ending: false,
    paused: false,
    graceTimer: undefined,
  };
}

export function isAdoptedTask(process: EngineTask): process is RunningEngineTask {
  return process.kind === "running" && process.adopted && !process.ending;
}

export function buildSpawnRequest(
  { files, cgroups }: PrepareTaskDeps,
  prepared: PreparedTask,
): SpawnRequest {
  const { spec, program, user, rights, namespaces } = prepared;
  return {
    spec,
    root: files.root,
    hasCpuGroup: cgroups.kinds().includes("cpu"),
    isCpuLimited: spec.limitNanoCpus !== undefined,
    wrapper: {
      program: program.program,
      args: spec.argv.slice(1),
      directory: program.directory,
      env: { ...buildUserEnv(user), ...spec.env },
      prelude: buildUlimitCommands(spec),
      hasGroup: cgroups.tracksTasks,
      user,
      rights,
      entrance: namespaces?.nsenter,
    },
    // The spawner reopens this process's descriptors through /proc.
    inherits: (namespaces?.descriptors ?? []).map((fd) => `/proc/${process.pid}/fd/${fd}`),
  };
}

/** The task as a user of its named volumes. */
export function toVolumeUser({ name, mounts = [] }: Pick<RunSpec, "name" | "mounts">): VolumeUser {
  const volumes = mounts.flatMap((mount) =>
    mount.kind === "volume" && mount.name !== "" ? mount : [],
  );
  return { name, volumes };
}
