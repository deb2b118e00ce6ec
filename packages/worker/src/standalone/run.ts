import { promises as fs } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { containerId } from "@skein/common/api/container";
import type { StandaloneContainerInfo } from "@skein/common/api/container-standalone";
import type { NodeId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import { buildRunSpec } from "../agent/run-spec.ts";
import type { TaskDefaults } from "../agent/task-defaults.ts";
import type { BuildNetworkOpener } from "../builder/build-network.ts";
import type { RunSpec } from "../engine/engine.ts";
import type { Cgroups } from "../engine/limits/cgroup.ts";
import type { ProcessEngine } from "../engine/process-engine.ts";
import type { VolumeStore } from "../engine/volumes/store.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { buildLinkEnv, listLinkedHosts } from "./links.ts";
import type { StandaloneNetwork } from "./network.ts";
import type { BridgeNetworkStore } from "./network-store.ts";
import { TemporaryStartError } from "./overlays.ts";
import { shouldRestart } from "./restart-policy.ts";
import type { ContainerRecord } from "./store.ts";

export interface StandaloneOptions {
  /** An absolute path for standalone containers only. The engine keeps its files in `tasks`. */
  readonly directory: string;
  readonly engine: ProcessEngine;
  readonly cgroups: Cgroups;
  readonly volumes: VolumeStore;
  readonly images: NodeImageService;
  readonly networks: BridgeNetworkStore;
  readonly wiring: StandaloneNetwork;
  readonly openBuildNetwork: BuildNetworkOpener;
  readonly nodeId: NodeId;
  readonly nodeName: string;
  readonly defaults: TaskDefaults;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
}

export function buildContainerAssignment(
  { nodeId, nodeName }: StandaloneOptions,
  record: ContainerRecord,
): Assignment {
  const { taskId, name, task, tty, stdin, image, endpoints } = record;
  const process = {
    ...(image && {
      hostname: endpoints && !record.hostUts ? containerId(taskId).slice(0, 12) : hostname(),
    }),
    ...task.process,
    ...(tty && { tty }),
    ...(stdin && { stdin }),
  };
  return {
    taskId,
    serviceId: "",
    serviceName: name,
    slot: 0,
    spec: { ...task, process },
    ports: [],
    desired: "running",
    nodeId,
    nodeHostname: nodeName,
    nodeLabels: {},
  };
}

export function describeStandalone(record: ContainerRecord): StandaloneContainerInfo {
  const { createdAt, image, config = {}, endpoints, exposed = [], published = [] } = record;
  const networkMode = endpoints === undefined ? "host" : (endpoints[0]?.name ?? "none");
  const isUp = record.status.state === "running";
  return {
    createdAt,
    image,
    config,
    hostConfig: { NetworkMode: networkMode, AutoRemove: record.autoRemove, ...record.hostConfig },
    networkMode,
    endpoints: endpoints ?? [],
    exposed: isUp ? exposed : [],
    published: isUp ? published : [],
    restarts: record.restarts ?? 0,
    isRestarting: shouldRestart(record),
  };
}

/** Prepares the image, directory and network. Throws if the container cannot run. */
export async function prepareContainerRun(
  options: StandaloneOptions,
  record: ContainerRecord,
  all: readonly ContainerRecord[],
): Promise<RunSpec> {
  const spec = toRunSpec(options, record);
  const unmounted = await options.volumes.findMissingDisk(spec.mounts);
  if (unmounted !== undefined) throw new TemporaryStartError(unmounted);
  if (record.image !== undefined) await options.images.unpack(record.image.digest);
  await clearLastRun(options.engine.directory(record.taskId));
  const network = await options.wiring.attach(record);
  const hosts = [...(spec.hosts ?? []), ...listLinkedHosts(record, all)];
  const env = { ...buildLinkEnv(record, all), ...spec.env };
  return { ...spec, ...network, env, ...(hosts.length > 0 && { hosts }) };
}

/** Applies the record's limits to its running processes. Throws if the machine cannot. */
export async function applyContainerLimits(
  options: StandaloneOptions,
  record: ContainerRecord,
): Promise<void> {
  const { cgroups, engine } = options;
  const spec = toRunSpec(options, record);
  const unsupported = cgroups.checkSpec(spec);
  if (unsupported !== undefined) throw new Error(unsupported);
  for (const { pid } of await engine.members(record.taskId)) {
    await cgroups.enter(spec, pid).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ESRCH") throw error;
    });
  }
}

function toRunSpec(options: StandaloneOptions, record: ContainerRecord): RunSpec {
  const spec = buildRunSpec(buildContainerAssignment(options, record), options.defaults);
  if (!spec.ok) throw new Error(spec.error);
  // A standalone container cannot move to another node, and its stdin closes with its client's.
  const { nodeName: _only, keepsInput: _ends, ...rest } = spec.value;
  const { name, resources, image, hostUts } = record;
  const shared = image && hostUts && { rights: { ...rest.rights, hostUts } };
  return { ...rest, name, ...(resources && { resources }), ...shared };
}

/** Deletes the record of the last run's process. The engine clears the container's files. */
async function clearLastRun(directory: string): Promise<void> {
  for (const name of ["status", "task.json"]) await fs.rm(join(directory, name), { force: true });
}
