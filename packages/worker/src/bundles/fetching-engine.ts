/**
 * Wraps an engine so that a task's bundles and image are fetched, and its disks are mounted, before
 * the task is prepared.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import type { TaskId } from "@skein/common/ids";
import { describeContent, type TaskContent } from "@skein/common/image/task-content";
import { NoRoomError } from "@skein/common/system/fs/disk-space";
import type { EngineEvent, RunSpec, TaskEngine } from "../engine/engine.ts";
import { withFullDiskCause } from "../engine/node-failure.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import type { ContentFetcher } from "./content-fetcher.ts";

/** How often a task checks for the disk that it waits for. */
const DISK_POLL_MS = 500;

function listNeeded({ bundle, image, mounts = [] }: RunSpec): readonly TaskContent[] {
  const mounted = mounts.flatMap((mount) => (mount.kind === "bind" && mount.bundle) || []);
  const needed = mounted.map((one): TaskContent => ({ kind: "mount", ...one }));
  return bundle ? [{ kind: image ? "image" : "program", ...bundle }, ...needed] : needed;
}

/** Reports each new reason to wait. Resolves to the reason to reject the task, if there is one. */
async function awaitDisks(
  volumes: VolumeStore,
  { taskId, mounts }: RunSpec,
  waiting: ReadonlySet<TaskId>,
  emit: (event: EngineEvent) => void,
): Promise<string | undefined> {
  try {
    for (let known = ""; ; await sleep(DISK_POLL_MS)) {
      const message = await volumes.findMissingDisk(mounts);
      if (message === undefined || !waiting.has(taskId)) return undefined;
      if (message !== known) emit({ kind: "fetching", taskId, message });
      known = message;
    }
  } catch (error) {
    return `cannot record its disk: ${errorMessage(error)}`;
  }
}

export function withBundleFetching(
  engine: TaskEngine,
  fetcher: ContentFetcher,
  volumes: VolumeStore,
  stateDir: string,
): TaskEngine {
  let emit: (event: EngineEvent) => void = () => undefined;
  /** Tasks that wait for a fetch. A task that is removed meanwhile is not prepared. */
  const waiting = new Set<TaskId>();
  /** Resolves to the reason to reject the task, if there is one. */
  const fetchOne = async ({ taskId, mayUseReserve }: RunSpec, content: TaskContent) => {
    const what = describeContent(content);
    const message = `fetching ${what}`;
    const fetching = () =>
      setImmediate(() => waiting.has(taskId) && emit({ kind: "fetching", taskId, message }));
    return fetcher.fetch(content, mayUseReserve ? "urgent" : "normal", fetching).catch((error) => ({
      error: `${what} cannot be fetched: ${errorMessage(error)}`,
      ...(error instanceof NoRoomError && { errorCode: "disk-full" as const }),
    }));
  };
  const prepare = async (spec: RunSpec): Promise<void> => {
    const { taskId } = spec;
    const needed = listNeeded(spec);
    if (needed.length === 0 && spec.mounts === undefined) return engine.prepare(spec);
    waiting.add(taskId);
    let failure: { readonly error: string } | undefined;
    for (const one of needed) failure ??= await fetchOne(spec, one);
    const error = failure?.error ?? (await awaitDisks(volumes, spec, waiting, emit));
    if (!waiting.delete(taskId)) return;
    if (error === undefined) return engine.prepare(spec);
    emit(withFullDiskCause(stateDir, { kind: "rejected", taskId, error, ...failure }));
  };
  return {
    onEvent: (listener) => {
      emit = listener;
      engine.onEvent(listener);
    },
    adopt: (done) => engine.adopt(done),
    prepare: (spec) => void prepare(spec),
    start: (taskId) => engine.start(taskId),
    check: (spec) => engine.check(spec),
    stop: (taskId, graceMs) => engine.stop(taskId, graceMs),
    remove: (taskId) => {
      waiting.delete(taskId);
      engine.remove(taskId);
    },
  };
}
