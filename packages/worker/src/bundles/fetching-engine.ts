/**
 * Wraps an engine so that a task's bundles and image are fetched, and its disks are mounted, before
 * the task is prepared.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "@skein/common/error-message";
import type { TaskId } from "@skein/common/ids";
import type { EngineEvent, RunSpec, TaskEngine } from "../engine/engine.ts";
import { withFullDiskCause } from "../engine/node-failure.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import type { NodeImageService } from "../images/node-images.ts";
import type { BundleCache } from "./bundle-cache.ts";

/** How often a task checks for the disk that it waits for. */
const DISK_POLL_MS = 500;

type Needed = NonNullable<RunSpec["bundle"]> & {
  readonly isImage?: boolean;
  readonly isProgram?: boolean;
};

function listNeeded({ bundle, image, mounts = [] }: RunSpec): readonly Needed[] {
  const mounted = mounts.flatMap((mount) => (mount.kind === "bind" && mount.bundle) || []);
  return [
    ...(bundle === undefined ? [] : [{ ...bundle, isImage: image !== undefined, isProgram: true }]),
    ...new Map(mounted.map((one) => [one.digest, one])).values(),
  ];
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
  { bundles: cache, images }: { readonly bundles: BundleCache; readonly images: NodeImageService },
  volumes: VolumeStore,
  stateDir: string,
): TaskEngine {
  let emit: (event: EngineEvent) => void = () => undefined;
  /** Tasks that wait for a fetch. A task that is removed meanwhile is not prepared. */
  const waiting = new Set<TaskId>();
  /** Resolves to the reason to reject the task, if there is one. */
  const fetchOne = async (taskId: TaskId, { name, digest, isImage, isProgram }: Needed) => {
    const what = `${isImage ? "image" : "bundle"} ${name}`;
    const message = `fetching ${what}`;
    const fetching = () =>
      setImmediate(() => waiting.has(taskId) && emit({ kind: "fetching", taskId, message }));
    const problem = isImage
      ? await images.unpack(digest, fetching).then(
          () => undefined,
          (error: Error) => error.message,
        )
      : await cache.open(digest, fetching, isProgram);
    return problem === undefined ? undefined : `${what} cannot be fetched: ${problem}`;
  };
  const prepare = async (spec: RunSpec): Promise<void> => {
    const { taskId } = spec;
    const needed = listNeeded(spec);
    if (needed.length === 0 && spec.mounts === undefined) return engine.prepare(spec);
    waiting.add(taskId);
    let error: string | undefined;
    for (const one of needed) error ??= await fetchOne(taskId, one);
    error ??= await awaitDisks(volumes, spec, waiting, emit);
    if (!waiting.delete(taskId)) return;
    if (error === undefined) return engine.prepare(spec);
    emit(withFullDiskCause(stateDir, { kind: "rejected", taskId, error }));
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
