/** Wraps an engine so that a task's bundle or image is fetched before the task is prepared. */
import type { TaskId } from "@skein/common/ids";
import type { EngineEvent, RunSpec, TaskEngine } from "../engine/engine.ts";
import { withFullDiskCause } from "../engine/node-failure.ts";
import type { NodeImageService } from "../images/node-images.ts";
import type { BundleCache } from "./bundle-cache.ts";

export function withBundleFetching(
  engine: TaskEngine,
  cache: BundleCache,
  images: NodeImageService,
  stateDir: string,
): TaskEngine {
  let emit: (event: EngineEvent) => void = () => undefined;
  /** Tasks that wait for a fetch. A task that is removed meanwhile is not prepared. */
  const waiting = new Set<TaskId>();
  const prepare = async (spec: RunSpec): Promise<void> => {
    const { bundle, taskId } = spec;
    if (bundle === undefined) return engine.prepare(spec);
    waiting.add(taskId);
    const isImage = spec.image !== undefined;
    const what = `${isImage ? "image" : "bundle"} ${bundle.name}`;
    const message = `fetching ${what}`;
    const fetching = () =>
      setImmediate(() => waiting.has(taskId) && emit({ kind: "fetching", taskId, message }));
    const problem = isImage
      ? await images.unpack(bundle.digest, fetching).then(
          () => undefined,
          (error: Error) => error.message,
        )
      : await cache.open(bundle.digest, fetching);
    if (!waiting.delete(taskId)) return;
    if (problem === undefined) return engine.prepare(spec);
    const error = `${what} cannot be fetched: ${problem}`;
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
