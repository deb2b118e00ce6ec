/**
 * A machine outside a cluster is a container engine: it serves containers, images, networks,
 * volumes and events. When it enters a cluster, the node adopts the running containers.
 */

import { join } from "node:path";
import type { ApiError } from "@skein/common/api/api-error";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { noMetrics } from "@skein/common/io/metrics";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { setEvictor } from "@skein/common/system/fs/disk-space";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import { readAuditLog } from "@skein/common/system/http/audit-trail";
import { saveTasksCgroup } from "@skein/common/system/process/background";
import { systemClock } from "@skein/common/system/system-clock";
import { exportNodeRecording } from "@skein/common/system/telemetry/node-recording";
import { ContainerApi } from "../api/container-api.ts";
import type { ContainerDeps } from "../api/deps.ts";
import { ImageBuilder } from "../builder/builder.ts";
import { createDockerPathResolver } from "../engine/mounts/docker-paths.ts";
import { TaskNamespaces } from "../engine/mounts/namespaces.ts";
import { SecretFiles } from "../engine/mounts/secrets.ts";
import { VolumeStore } from "../engine/volumes/store.ts";
import { Evictor } from "../eviction/shell/evictor.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { openNodeImageService } from "../images/open-images.ts";
import type { StandaloneRuntime } from "../standalone/runtime.ts";
import type { WorkerProcessOptions } from "./membership.ts";
import { createStandaloneRuntime } from "./open-standalone.ts";
import { createTaskStartLimit } from "./start-limit.ts";
import { repairStateDirectory } from "./state-repairs.ts";
import { buildBaseTaskDefaults, type EngineBase } from "./task-runtime.ts";

export const NOT_IN_SWARM_ERROR: ApiError = {
  status: 503,
  code: "not-manager",
  message:
    'This node is not a swarm manager. Use "docker swarm init" or "docker swarm join" to connect ' +
    "this node to swarm and try again.",
};

const NO_TASKS: ContainerDeps["worker"] = {
  tasks: () => [],
  task: () => undefined,
  watchTasks: () => ({ cancel: () => undefined }),
  readLogs: () => ({ close: () => undefined }),
};

interface Options extends Pick<ContainerDeps, "log" | "bug"> {
  readonly home: WorkerProcessOptions;
  /** The URL of the worker's program. */
  readonly entry: string;
}

interface Parts {
  readonly standalone: StandaloneRuntime;
  readonly containers: ContainerApi;
  readonly images: NodeImageService;
  readonly stopEvicting: () => void;
}

export class StandaloneEngine {
  readonly #options: Options;
  #parts: Promise<Parts> | undefined;
  #isClosed = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** Opens the engine on first use, since most machines never need it. Undefined once closed. */
  async open(): Promise<Parts | undefined> {
    if (this.#isClosed) return undefined;
    this.#parts ??= openParts(this.#options);
    return this.#parts;
  }

  async counts(): Promise<{ readonly running: number; readonly stopped: number }> {
    const all = (await this.#parts)?.standalone.tasks() ?? [];
    const running = all.filter((container) => container.isRunning).length;
    return { running, stopped: all.length - running };
  }

  /** With `keep`, the containers keep running. With `machineStops`, their images stay. */
  async close(keep: boolean, machineStops = false): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const parts = await this.#parts;
    if (parts === undefined) return;
    parts.stopEvicting();
    if (!keep) await parts.standalone.stopAll(machineStops);
    await parts.standalone.close();
    if (!keep && !machineStops) await removeStandaloneFiles(this.#options.home.stateDir);
  }
}

/** Removes the engine's files outside the state directory. Its containers must have stopped. */
export async function removeStandaloneFiles(stateDir: string): Promise<void> {
  const id = standaloneNodeId(stateDir);
  removeTaskSecrets(id, { isEnd: true });
  // An image may still be unpacking there. What is left must not keep the node from ending.
  await removeTree(resolveBundleDirectory(stateDir, id)).catch(() => undefined);
}

async function openParts({ home, entry, log, bug }: Options): Promise<Parts> {
  const { stateDir, apiSocket, name } = home;
  const nodeId = standaloneNodeId(stateDir);
  const clock = systemClock();
  const bundleDir = resolveBundleDirectory(stateDir, nodeId);
  const secrets = new SecretFiles({ node: nodeId, disk: undefined });
  const config = { nodeId, name, clusterId: nodeId };
  const metrics = noMetrics;
  const base: EngineBase = {
    clock,
    log,
    namespaces: new TaskNamespaces(stateDir),
    volumes: new VolumeStore(join(stateDir, "volumes"), () => clock.wall()),
    hidden: () => [stateDir, apiSocket, ...secrets.listAllRoots()],
    resolveMounts: createDockerPathResolver({ apiSocket, stateDir, entry }),
    spawner: new URL("./spawner.mjs", entry),
    startsMax: createTaskStartLimit(stateDir, false),
  };
  const awaitRepairs = () => repairStateDirectory(stateDir, log);
  const images = openNodeImageService({
    stateDir,
    cacheDirectory: bundleDir,
    clock,
    log,
    awaitRepairs,
  });
  const defaults = buildBaseTaskDefaults(bundleDir, home.defaultDirectory);
  const standalone = createStandaloneRuntime({ stateDir, config, metrics, base, images }, defaults);
  await standalone.open();
  saveTasksCgroup(standalone.cgroups.cpuDirectory);
  const builder = new ImageBuilder({ images, stateDir, entry, log, awaitRepairs });
  const sources = [...images.listEvictionSources(() => []), ...builder.listEvictionSources()];
  const stopEvicting = setEvictor(new Evictor({ sources, clock, log }).evict);
  const containers = new ContainerApi({
    config,
    log,
    metrics,
    images,
    volumes: base.volumes,
    builder,
    worker: NO_TASKS,
    engine: standalone.engine,
    standalone,
    noOverlay: NOT_IN_SWARM_ERROR,
    gossip: () => ({}),
    recorded: (lastMs) => exportNodeRecording(stateDir, undefined, lastMs),
    audit: (lines) => readAuditLog(stateDir, lines),
    metricsText: () => Promise.resolve(""),
    defaults,
    bug,
  });
  return { standalone, containers, images, stopEvicting };
}
