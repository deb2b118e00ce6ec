/** The real adapters a worker is composed of, made from its state directory. */

import { readFileSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type NodeConfig, nodeConfigSchema } from "@skein/common/model/node-config";
import { usesSharedLoopback } from "@skein/common/model/shared-loopback";
import { type OwnAddresses, toDialAddress } from "@skein/common/relay/own-address";
import { decodeWith } from "@skein/common/schema";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { parseApiPortFlag, saveApiPort } from "@skein/common/system/config/api-port";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { findServiceUidRange } from "@skein/common/system/process/service-uids";
import { systemClock, watchEventLoopLag } from "@skein/common/system/system-clock";
import { createJsonLog, type JsonLog } from "@skein/common/system/telemetry/json-log";
import { createMetrics, type MetricsRegistry } from "@skein/common/system/telemetry/metrics";
import type { ProcessRecording } from "@skein/common/system/telemetry/node-recording";
import { openRecording } from "@skein/common/system/telemetry/node-recording";
import { addProcessMetrics } from "@skein/common/system/telemetry/process-metrics";
import { type NodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import { getGatewayAddress } from "../agent/address.ts";
import type { TaskDefaults } from "../agent/task-defaults.ts";
import { ImageBuilder } from "../builder/builder.ts";
import { BundleCache } from "../bundles/bundle-cache.ts";
import { findOwnAddress } from "../dataplane/shell/listen-addresses.ts";
import { chooseDnsPort } from "../dns/shell/port.ts";
import { GuardProcessWatchdog } from "../engine/guard/guards.ts";
import { Cgroups } from "../engine/limits/cgroup.ts";
import { createDockerPathResolver } from "../engine/mounts/docker-paths.ts";
import { TaskNamespaces } from "../engine/mounts/namespaces.ts";
import { SecretFiles } from "../engine/mounts/secrets.ts";
import type { MountResolver } from "../engine/prepare.ts";
import { createProcessEngine, type ProcessEngine } from "../engine/process-engine.ts";
import { VolumeStore } from "../engine/volumes/store.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { openNodeImageService } from "../images/open-images.ts";
import { prepareContainer } from "../images/prepare-container.ts";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";
import { BRIDGES_DIRECTORY } from "../planes/bridge/bridges.ts";
import { type DataPlaneRunner, startDataPlane } from "../planes/data-plane-runner.ts";
import { openNetworkPlane } from "../planes/open-plane.ts";
import type { NetworkPlane } from "../planes/plane.ts";
import { StallReporter } from "../watchdog/stall-reports.ts";
import { readNetworkOptions } from "./command-line.ts";
import { KeptFileStore } from "./kept-files.ts";
import { createTaskStartLimit } from "./start-limit.ts";
import { resolveAccessibleDirectory, resolveAccessibleProgram } from "./task-access.ts";

/** An error that ends the process with a one-line message for the user. */
export class WorkerStartError extends Error {
  override readonly name = "StartError";
}

export interface WorkerAdapters {
  readonly config: NodeConfig;
  readonly own: OwnAddresses;
  readonly identity: NodeIdentity;
  readonly clock: ReturnType<typeof systemClock>;
  readonly log: JsonLog;
  readonly metrics: MetricsRegistry;
  readonly recording: ProcessRecording | undefined;
  readonly network: TlsNetwork;
  readonly engine: ProcessEngine;
  /** The program that starts the tasks of an engine (engine/process/spawner-main.ts). */
  readonly spawner: URL;
  readonly watchdog: GuardProcessWatchdog;
  /** How many programs may start at once: when the worker started, and now. */
  readonly startsMax: number;
  readonly startLimit: () => number;
  readonly cgroups: Cgroups;
  readonly namespaces: TaskNamespaces;
  readonly volumes: VolumeStore;
  /** Directories that are hidden from tasks with a mount namespace. */
  readonly hidden: () => readonly string[];
  readonly resolveMounts: MountResolver;
  readonly bundles: BundleCache;
  readonly images: NodeImageService;
  readonly builder: ImageBuilder;
  readonly restartsLocally: boolean;
  /** Absent without local restarts. */
  readonly keptFiles?: KeptFileStore;
  readonly dataPlane: DataPlaneRunner;
  readonly stalls: StallReporter;
  /** Defined only if tasks get their own network namespaces. */
  readonly plane: NetworkPlane | undefined;
}

/** The only environment variables that tasks inherit from the agent. */
const INHERITED_ENV = ["PATH", "HOME", "USER", "LANG"] as const;

export interface AdapterOptions {
  readonly directory: string;
  /** The URL of the worker's program. Its helper programs and preload are found relative to it. */
  readonly entry: string;
  /** Addresses of managers, as far as they are known. */
  readonly managers: () => readonly string[];
  readonly stop: (reason: string) => never;
}

export function createWorkerAdapters(options: AdapterOptions): WorkerAdapters {
  const { directory, entry } = options;
  applyApiPortFlag(directory);
  const config = readConfig(directory);
  const identity = readNodeIdentity(join(directory, "identity"));
  if (!identity.ok) throw new WorkerStartError(`Cannot start worker: ${identity.error.reason}`);
  const clock = systemClock();
  const metrics = createMetrics({ labels: { process: "worker", node: config.name } });
  const journal = createJsonLog({ node: config.name, role: "worker", level: "info" });
  addProcessMetrics(metrics);
  watchEventLoopLag(metrics);
  const cgroups = new Cgroups(`skein-${config.nodeId}`);
  const startLimit = createTaskStartLimit(directory, config.local);
  const namespaces = new TaskNamespaces(directory);
  const volumes = new VolumeStore(join(directory, "volumes"), () => clock.wall());
  const secrets = new SecretFiles({
    node: config.nodeId,
    disk: process.argv.includes("--allow-disk-secrets") ? directory : undefined,
  });
  const spawner = new URL("./spawner.mjs", entry);
  const hidden = (): readonly string[] => [
    ...listPrivatePaths(config, directory),
    ...secrets.listAllRoots(),
  ];
  const resolveMounts = createDockerPathResolver({ ...config, stateDir: directory, entry });
  const common = { clock, log: journal, metrics };
  const stalls = new StallReporter(common);
  const shared = { cgroups, namespaces, volumes, hidden, resolveMounts, spawner, stalls };
  const self = { identity: identity.value, host: config.address, config };
  const network = createTlsNetwork({ ...self, ...common });
  const own = followOwnAddresses(directory, config);
  const managers = () => options.managers().map((address) => toDialAddress(own, address));
  const bundleDir = resolveBundleDirectory(directory, config.nodeId);
  const bundles = new BundleCache({ directory: bundleDir, network, managers, ...common });
  const cluster = { network, managers, managerSocket: () => findManagerSocket(directory) };
  const imageDirectories = { stateDir: directory, cacheDirectory: bundleDir };
  const images = openNodeImageService({ ...imageDirectories, cluster, ...common });
  const tasksDirectory = join(directory, TASKS_DIRECTORY);
  return {
    ...{ config, own, identity: identity.value },
    ...common,
    recording: openRecording(directory, "worker", journal),
    ...{ network, bundles, images, ...openLocalRestarts(directory, secrets, journal) },
    builder: new ImageBuilder({ images, cgroups, stateDir: directory, entry, log: journal }),
    engine: createProcessEngine({
      directory: tasksDirectory,
      clock,
      log: journal,
      ...shared,
      secrets,
      prepareContainer,
      startsMax: startLimit,
    }),
    ...shared,
    watchdog: new GuardProcessWatchdog(tasksDirectory, new URL("./guard.mjs", entry), journal),
    startsMax: startLimit(),
    startLimit,
    ...openPlanes(options, { config, log: journal, metrics, stalls }),
  };
}

function openLocalRestarts(directory: string, secrets: SecretFiles, log: JsonLog) {
  const configDirectory = join(directory, "configs");
  // Even with --allow-disk-secrets, a secret is on the disk only while its task runs.
  const secretRoot = () => (dirname(secrets.root ?? "") === directory ? undefined : secrets.root);
  const keptFiles = new KeptFileStore({ configDirectory, secretRoot, log });
  if (!process.argv.includes("--no-local-restarts")) return { restartsLocally: true, keptFiles };
  keptFiles.keepOnly(new Set());
  return { restartsLocally: false };
}

/** A promotion changes the role in `node.json` while the worker runs. */
function followOwnAddresses(directory: string, config: NodeConfig): OwnAddresses {
  return { ...config, isManager: () => readNodeConfigFile(directory)?.role === "manager" };
}

function applyApiPortFlag(directory: string): void {
  const apiPort = parseApiPortFlag(process.argv);
  if (!apiPort.ok) throw new WorkerStartError(`Cannot start worker: ${apiPort.error}`);
  if (apiPort.value !== undefined) saveApiPort(directory, apiPort.value);
}

type PlaneParts = Pick<WorkerAdapters, "config" | "log" | "metrics" | "stalls">;

function openPlanes({ directory, entry, stop }: AdapterOptions, parts: PlaneParts) {
  const dataPlane = startDataPlane({
    entry,
    config: parts.config,
    stalls: parts.stalls,
    identityDirectory: join(directory, "identity"),
    onCrash: (reason) => stop(`Cannot continue: the data plane exited: ${reason}`),
    onRestart: (reason) => parts.log.write("error", "data plane exited, restarting it", { reason }),
  });
  const post = dataPlane.post.bind(dataPlane);
  const sibling = join(directory, BRIDGES_DIRECTORY);
  const { bypassesFirewall, ...overlay } = readNetworkOptions();
  post({ kind: "overlay-options", ...overlay });
  const plane = openNetworkPlane({ ...parts, directory, sibling, bypassesFirewall, post });
  return { dataPlane, plane };
}

/** The paths of keys, logs and sockets. In a local cluster they include the other nodes'. */
function listPrivatePaths({ local, apiSocket }: NodeConfig, directory: string): readonly string[] {
  return local ? [dirname(directory), dirname(dirname(apiSocket))] : [directory, apiSocket];
}

/** Rereads node.json each time, because a node's role can change while it runs. */
function findManagerSocket(directory: string): string | undefined {
  const { role, apiSocket } = readConfig(directory);
  return role === "manager" ? apiSocket : undefined;
}

function readConfig(directory: string): NodeConfig {
  const path = join(directory, "node.json");
  let content: unknown;
  try {
    content = JSON.parse(readFileSync(path, "utf8"));
  } catch (error) {
    throw new WorkerStartError(`Cannot start worker: ${path}: ${String(error)}`);
  }
  const config = decodeWith(nodeConfigSchema, content);
  if (config.ok) return config.value;
  throw new WorkerStartError(`Cannot start worker: ${path}: ${config.error.reason}`);
}

export function buildTaskDefaults(
  { config, bundles }: WorkerAdapters,
  entry: string,
): TaskDefaults {
  // This relative path is right both from `src/` and from the bundle's `dist/`.
  const preload = fileURLToPath(new URL("../preload/listen.cjs", entry));
  const { defaultDirectory, plane, address } = config;
  const gateway = getGatewayAddress(address);
  return {
    ...buildBaseTaskDefaults(bundles.directory, defaultDirectory),
    preload: resolveAccessibleProgram(preload, bundles.directory),
    plane,
    isLocal: config.local,
    hasOneAddress: usesSharedLoopback(config),
    // In its own network namespace a task can use port 53.
    dns: plane === "loopback" ? `${findOwnAddress(config)}:${chooseDnsPort()}` : `${gateway}:53`,
    gateway,
  };
}

/** The task defaults that do not depend on a cluster. */
export function buildBaseTaskDefaults(
  bundles: string,
  defaultDirectory: string | undefined,
): TaskDefaults {
  const env: Record<string, string> = {};
  // Python holds back output that goes to a file, which would leave the log empty.
  env["PYTHONUNBUFFERED"] = "1";
  for (const name of INHERITED_ENV) {
    const value = process.env[name];
    if (value !== undefined) env[name] = value;
  }
  const users = findServiceUidRange();
  return {
    env,
    hostname: hostname(),
    bundles,
    ...(defaultDirectory === undefined
      ? {}
      : { directory: resolveAccessibleDirectory(defaultDirectory) }),
    ...(users === undefined ? {} : { users, homes: join(bundles, "homes") }),
  };
}
