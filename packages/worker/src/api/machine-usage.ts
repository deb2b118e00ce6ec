/** The optional parts of a machine's description: what it and its tasks use. */

import { existsSync } from "node:fs";
import { cpus, totalmem } from "node:os";
import { join } from "node:path";
import { containerName, isStandalone } from "@skein/common/api/container";
import { apiImageSchema } from "@skein/common/api/engine-responses";
import {
  type MachineInfo,
  type MachinePart,
  STATE_DIRECTORIES,
} from "@skein/common/api/machine-info";
import { STACK_LABEL } from "@skein/common/model/stack";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { ApiException } from "@skein/common/system/http/reply";
import * as v from "valibot";
import { locateWritableLayer } from "../engine/container/writable-layer.ts";
import { readAvailableMemoryBytes } from "./available-memory.ts";
import { isRunning, listEndedTasks, listLocalContainers } from "./containers/lookup.ts";
import { createMeasurer, withLayerSizes } from "./containers/size.ts";
import { sampleContainer } from "./containers/stats.ts";
import type { ContainerDeps } from "./deps.ts";
import { listUnnamedMounts } from "./unnamed-mounts.ts";
import { listVolumeHolders, reportChange } from "./volumes.ts";

type Part<Name extends MachinePart> = NonNullable<MachineInfo[Name]>;

export const MACHINE_PART_READERS: {
  readonly [Name in MachinePart]: (deps: ContainerDeps) => Promise<Part<Name>>;
} = {
  usage: readUsage,
  taskSizes: measureTasks,
  layers: measureLayers,
  volumes: measureVolumes,
  anonymousCopies: async (deps) => deps.anonymousCopies?.list() ?? [],
  data: measureData,
  images: listImages,
  disk: measureDisk,
};

async function readUsage(deps: ContainerDeps): Promise<Part<"usage">> {
  // Concurrent samples share one pass over /proc.
  const tasks = await Promise.all(
    listLocalContainers(deps)
      .filter(isRunning)
      .map(async (container) => {
        const { user, kernel, memoryBytes } = await sampleContainer(deps, container);
        return { id: container.taskId, cpuMs: (user + kernel) / 1e6, memoryBytes };
      }),
  );
  const times = cpus().map((cpu) => cpu.times);
  return {
    monotonicMs: performance.now(),
    cpus: times.length,
    cpuMs: times.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0),
    memoryBytes: totalmem(),
    memoryAvailableBytes: await readAvailableMemoryBytes(),
    tasks,
  };
}

/** A container's size is that of its writable layer, and a process's that of its directory. */
async function measureTasks(deps: ContainerDeps): Promise<Part<"taskSizes">> {
  const measure = createMeasurer(deps);
  const sizes = [];
  for (const { taskId } of listLocalContainers(deps).filter(isRunning)) {
    const directory = deps.engine.directory(taskId);
    const layer = locateWritableLayer(directory);
    sizes.push({ id: taskId, bytes: await measure(existsSync(layer) ? layer : directory) });
  }
  return sizes;
}

async function measureLayers(deps: ContainerDeps): Promise<Part<"layers">> {
  const tasks = listLocalContainers(deps).filter((row) => !isStandalone(row));
  const ended = new Set(listEndedTasks(deps).map(({ taskId }) => taskId));
  return (await withLayerSizes(deps, tasks)).map((task) => ({
    id: task.taskId,
    service: task.serviceName,
    hasEnded: ended.has(task.taskId),
    bytes: task.layerBytes,
  }));
}

async function measureVolumes(deps: ContainerDeps): Promise<Part<"volumes">> {
  const measure = createMeasurer(deps);
  const volumes = [];
  for (const { name, path, createdAt, createdAs, options, labels } of await deps.volumes.list()) {
    const users = listVolumeHolders(deps, name).map((container) =>
      isStandalone(container) ? containerName(container) : container.serviceName,
    );
    // The files of a volume with options are elsewhere, for example on an NFS server.
    const bytes = options === undefined ? await measure(path) : undefined;
    const stack = labels[STACK_LABEL] ?? "";
    volumes.push({ name, createdAt, createdAs, bytes, stack, usedBy: [...new Set(users)] });
  }
  return volumes;
}

/** Reports first, so that a backup that follows has the volumes that just got their first file. */
async function measureData(deps: ContainerDeps): Promise<Part<"data">> {
  await reportChange(deps);
  const measure = createMeasurer(deps);
  const sizes: Part<"data"> = await measureVolumes(deps);
  for (const { mount, path, hasData } of await listUnnamedMounts(deps)) {
    if (hasData) sizes.push({ name: mount.name, bytes: await measure(`${path}/`) });
  }
  return sizes;
}

async function listImages({ images }: ContainerDeps): Promise<Part<"images">> {
  const usage = await images.usage().catch((error: Error) => {
    throw new ApiException(503, "images-unavailable", error.message);
  });
  return v.parse(v.object({ Images: v.array(apiImageSchema) }), usage).Images;
}

async function measureDisk(deps: ContainerDeps): Promise<Part<"disk">> {
  const measure = createMeasurer(deps);
  const stateDir = join(deps.volumes.root, "..");
  // Unpacked images share a directory with the bundles. For root it is outside the state directory.
  const cache = resolveBundleDirectory(stateDir, deps.config.nodeId);
  const sizes: Part<"disk"> = {};
  for (const name of STATE_DIRECTORIES) {
    const path = name === "images" ? cache : join(stateDir, name);
    sizes[name] = existsSync(path) ? await measure(path) : 0;
  }
  return sizes;
}
