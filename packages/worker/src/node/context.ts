/** What all parts of a node share: its configuration, its telemetry and its events. */
import { EventEmitter } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "@skein/common/io/clock";
import { type NodeConfig, nodeConfigSchema } from "@skein/common/model/node-config";
import type { OwnAddresses } from "@skein/common/relay/own-address";
import { decodeWith } from "@skein/common/schema";
import { parseApiPortFlag, saveApiPort } from "@skein/common/system/config/api-port";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { systemClock, watchEventLoopLag } from "@skein/common/system/system-clock";
import { createJsonLog, type JsonLog } from "@skein/common/system/telemetry/json-log";
import { createMetrics, type MetricsRegistry } from "@skein/common/system/telemetry/metrics";
import { addProcessMetrics } from "@skein/common/system/telemetry/process-metrics";
import { type NodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import type { CaUpdate } from "@skein/common/wire/dispatch-messages";
import type { WorkerInfo } from "../agent/worker.ts";
import type { MessageToDataPlane } from "../dataplane/protocol.ts";

/** An error that ends the process with a one-line message for the user. */
export class WorkerStartError extends Error {
  override readonly name = "StartError";
}

/** How a part calls those that are made after it. The listeners are in assemble-node.ts. */
interface NodeEvents {
  /** The node's description has changed. */
  described: [];
  /** A member or a table in gossip has changed. */
  gossiped: [];
  /** The node has a new certificate or new roots. */
  identity: [identity: NodeIdentity, isNewCertificate: boolean];
  /** The leader has sent its notice about roles, roots and removed nodes. */
  trusted: [notice: CaUpdate];
  /** A standalone container has joined or left an overlay network. */
  attachment: [message: MessageToDataPlane];
}

export interface NodeStatus {
  /** The agent's session with the leader. There is none until the node is assembled. */
  session: () => Pick<WorkerInfo, "connected" | "managers">;
  isEnding: boolean;
  /** See confinement.ts. */
  isConfined?: boolean;
  /** True once a manager node knows of its removal, even if it could not store that. */
  isRemoved?: boolean;
}

export interface NodeContext {
  readonly stateDir: string;
  /** The URL of the worker's program. Its helper programs and preload are found relative to it. */
  readonly entry: string;
  readonly config: NodeConfig;
  readonly own: OwnAddresses;
  /** As it was at the start. */
  readonly identity: NodeIdentity;
  readonly clock: Clock;
  readonly log: JsonLog;
  readonly metrics: MetricsRegistry;
  readonly events: EventEmitter<NodeEvents>;
  readonly status: NodeStatus;
}

export function openNodeContext(stateDir: string, entry: string): NodeContext {
  applyApiPortFlag(stateDir);
  const config = readConfig(stateDir);
  const identity = readNodeIdentity(join(stateDir, "identity"));
  if (!identity.ok) throw new WorkerStartError(`Cannot start worker: ${identity.error.reason}`);
  const metrics = createMetrics({ labels: { process: "worker", node: config.name } });
  addProcessMetrics(metrics);
  watchEventLoopLag(metrics);
  return {
    stateDir,
    entry,
    config,
    // A promotion changes the role in `node.json` while the worker runs.
    own: { ...config, isManager: () => readNodeConfigFile(stateDir)?.role === "manager" },
    identity: identity.value,
    clock: systemClock(),
    log: createJsonLog({ node: config.name, role: "worker", level: "info" }),
    metrics,
    events: new EventEmitter(),
    status: { session: () => ({ connected: false, managers: [] }), isEnding: false },
  };
}

/** Rereads node.json each time, because a node's role can change while it runs. */
export function findManagerSocket(directory: string): string | undefined {
  const { role, apiSocket } = readConfig(directory);
  return role === "manager" ? apiSocket : undefined;
}

function applyApiPortFlag(directory: string): void {
  const apiPort = parseApiPortFlag(process.argv);
  if (!apiPort.ok) throw new WorkerStartError(`Cannot start worker: ${apiPort.error}`);
  if (apiPort.value !== undefined) saveApiPort(directory, apiPort.value);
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
