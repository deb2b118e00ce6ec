/** Measures the writable layers of containers. */
import { existsSync } from "node:fs";
import type { ContainerInfo } from "@skein/common/api/container";
import { locateWritableLayer } from "../../engine/container/writable-layer.ts";
import type { ContainerDeps } from "../deps.ts";

/** No further directory is measured after this time, because each is read in full. */
const MEASURE_MS_MAX = 10_000;

/** A host process has no layer, so its size is 0. */
export async function withLayerSizes<Row extends ContainerInfo>(
  deps: ContainerDeps,
  rows: readonly Row[],
): Promise<readonly Row[]> {
  const measure = createMeasurer(deps);
  const sized: Row[] = [];
  for (const row of rows) {
    const layer = locateWritableLayer(deps.engine.directory(row.taskId));
    sized.push({ ...row, layerBytes: existsSync(layer) ? await measure(layer) : 0 });
  }
  return sized;
}

export function createMeasurer({
  volumes,
}: ContainerDeps): (path: string) => Promise<number | undefined> {
  const deadline = performance.now() + MEASURE_MS_MAX;
  return async (path) => {
    const bytes = performance.now() < deadline ? await volumes.size(path) : -1;
    return bytes < 0 ? undefined : bytes;
  };
}
