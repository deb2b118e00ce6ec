import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import type { NodeId } from "@skein/common/ids";
import type { Metrics } from "@skein/common/io/metrics";
import type { NodeConfig } from "@skein/common/model/node-config";
import { formatStandaloneOwnerId } from "@skein/common/system/fs/secret-directories";
import { getGatewayAddress } from "../agent/address.ts";
import type { TaskDefaults } from "../agent/task-defaults.ts";
import { Cgroups } from "../engine/limits/cgroup.ts";
import { SecretFiles } from "../engine/mounts/secrets.ts";
import { createProcessEngine } from "../engine/process-engine.ts";
import type { NodeImageService } from "../images/node-images.ts";
import { prepareContainer } from "../images/prepare-container.ts";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";
import { BRIDGES_DIRECTORY, BridgeNetworks } from "../planes/bridge/bridges.ts";
import { openBuildNetwork } from "../planes/bridge/build-network.ts";
import { OverlayPlane } from "../planes/bridge/overlay-plane.ts";
import type { NetworkPlane } from "../planes/plane.ts";
import { StandaloneNetwork } from "../standalone/network.ts";
import { BridgeNetworkStore } from "../standalone/network-store.ts";
import { OverlayAttachments } from "../standalone/overlays.ts";
import { StandaloneRuntime } from "../standalone/runtime.ts";
import { readNetworkOptions } from "./command-line.ts";
import type { NodeContext } from "./context.ts";
import type { EngineBase } from "./task-runtime.ts";

interface Deps {
  readonly stateDir: string;
  readonly base: EngineBase;
  readonly images: NodeImageService;
  readonly config: {
    readonly nodeId: NodeId;
    readonly name: string;
    readonly clusterId: string;
  } & Partial<Pick<NodeConfig, "plane" | "taskPool">>;
  readonly metrics: Metrics;
  readonly overlays?: OverlayAttachments | undefined;
}

/** Undefined if the node has no plane to attach containers to. */
export function createOverlayAttachments(
  { stateDir, config, clock, log, events }: NodeContext,
  plane: NetworkPlane | undefined,
): OverlayAttachments | undefined {
  if (plane === undefined) return undefined;
  const backend = new OverlayPlane(plane, getGatewayAddress(config.address));
  const path = join(stateDir, "attachments.json");
  return new OverlayAttachments({
    path,
    backend,
    clock,
    log,
    announce: (message) => events.emit("attachment", message),
  });
}

/**
 * Standalone containers get their own engine, because the agent ends every task in its engine that
 * the leader does not know. Their cgroups and secrets have their own names too, since an engine
 * removes leftover ones at startup.
 */
export function createStandaloneRuntime(
  { stateDir, config, metrics, base, images, overlays }: Deps,
  { plane: _ofTasks, preload: _unused, ...defaults }: TaskDefaults,
): StandaloneRuntime {
  const { clock, log, volumes, spawner } = base;
  const directory = join(stateDir, "containers");
  const name = formatStandaloneOwnerId(config.nodeId);
  const cgroups = new Cgroups(`skein-${name}`);
  const engine = createProcessEngine({
    ...base,
    directory: join(directory, TASKS_DIRECTORY),
    cgroups,
    prepareContainer,
    secrets: new SecretFiles({ node: name, disk: undefined }),
  });
  const networks = new BridgeNetworkStore(join(stateDir, "networks.json"), config.clusterId);
  const { skipsOutboundTimeout } = readNetworkOptions();
  // All of the worker's programs are in one directory.
  const entry = spawner.href;
  const bridges = new BridgeNetworks({
    id: standaloneNodeId(stateDir),
    directory: join(stateDir, BRIDGES_DIRECTORY),
    sibling: stateDir,
    entry,
    skipsOutboundTimeout,
    kernelPool: config.plane === "kernel" ? config.taskPool : undefined,
    log,
    metrics,
  });
  return new StandaloneRuntime({
    clock,
    log,
    metrics,
    volumes,
    images,
    directory,
    engine,
    cgroups,
    networks,
    defaults,
    wiring: new StandaloneNetwork(bridges, networks, overlays),
    openBuildNetwork: (options) => openBuildNetwork({ bridges, entry, log, metrics }, options),
    nodeId: config.nodeId,
    nodeName: config.name,
  });
}
