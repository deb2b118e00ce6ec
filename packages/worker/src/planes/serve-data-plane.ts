/** Runs a node's data plane with real adapters, in either a thread or a process. */
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Log } from "@skein/common/io/log";
import type { Network } from "@skein/common/io/network";
import type { NodeConfig } from "@skein/common/model/node-config";
import {
  getNodePortFile,
  getTaskPort,
  SHARED_LOOPBACK,
  usesSharedLoopback,
} from "@skein/common/model/shared-loopback";
import { withOwnAddress } from "@skein/common/relay/own-address";
import { RelayNetwork } from "@skein/common/relay/relay-network";
import { fail, ok, type Result } from "@skein/common/result";
import { readHostKey } from "@skein/common/system/config/own-machine";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { readUsableMemoryBytes } from "@skein/common/system/process/cgroups";
import { systemClock, watchEventLoopLag } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { createJsonLog } from "@skein/common/system/telemetry/json-log";
import { createMetrics } from "@skein/common/system/telemetry/metrics";
import { readNodeIdentity } from "@skein/common/system/tls/identity";
import { withDataPlaneAnswer } from "@skein/common/trust/identity-check";
import type { NodeMachine } from "@skein/common/wire/identity-messages";
import type { MessageFromDataPlane, MessageToDataPlaneHost } from "../dataplane/protocol.ts";
import { DATA_PLANE_METRIC_HELP, DataPlaneHost } from "../dataplane/shell/dataplane-host.ts";
import type { ListenAddress, TcpBackend } from "../dataplane/shell/sockets/conn.ts";
import { chooseTcpBackend } from "../dataplane/shell/sockets/raw-tcp.ts";
import { ACCESS_LOG_DIRECTORY } from "../logs/log-files.ts";
import { chooseBudgetBytes } from "../pools/buffer-allowance.ts";
import { PoolMonitor } from "../pools/pool-monitor.ts";
import { BufferBudget } from "../pools/shell/buffer-budget.ts";
import { createPlaneExtension } from "./create-extension.ts";
import { keepTicksFast } from "./keep-ticks-fast.ts";

keepTicksFast();

export interface ServeDataPlaneOptions {
  readonly config: NodeConfig;
  readonly identityDirectory: string;
  readonly post: (message: MessageFromDataPlane) => void;
  /** Exchanges an address for a socket that listens there already, if there is one. */
  readonly claim?: ((at: ListenAddress) => ListenAddress) | undefined;
  /** Called once everything is closed. */
  readonly ended: () => void;
}

export interface ServedDataPlane {
  /** Takes the agent's messages. */
  readonly handle: (message: MessageToDataPlaneHost) => void;
  retire(): void;
  readonly network: Pick<RelayNetwork, "listRelayed">;
}

export function serveDataPlane(options: ServeDataPlaneOptions): Result<ServedDataPlane, string> {
  const { config, identityDirectory, post, ended, claim = (at) => at } = options;
  const identity = readNodeIdentity(identityDirectory);
  if (!identity.ok) return fail(identity.error.reason);
  const log = createJsonLog({ node: config.name, role: "dataplane", level: "info" });
  const metrics = createMetrics({ labels: { process: "dataplane" }, help: DATA_PLANE_METRIC_HELP });
  const clock = systemClock();
  const lag = watchEventLoopLag(metrics);
  const shared = { log, metrics, clock, host: config.address };
  const network = createTlsNetwork({ identity: identity.value, ...shared, config, claim });
  const random = systemRandom();
  let reach: Extract<MessageToDataPlaneHost, { kind: "reach" }> | undefined;
  const relayNetwork = new RelayNetwork({
    network: withDataPlaneAnswer(reachOwnManager(network, config), describeMachine(config)),
    demoted: network.demoted,
    clock,
    random,
    self: config,
    host: config.address,
    managers: () => reach?.managers ?? config.managers,
    isUnreachable: () => reach?.isShut === true,
  });
  const backend = chooseTcpBackend();
  const tcp: TcpBackend = { ...backend, listen: (at, events) => backend.listen(claim(at), events) };
  const monitor = new PoolMonitor();
  const limit = chooseBudgetBytes(readUsableMemoryBytes());
  const buffers = new BufferBudget({ limit, clock, monitor });
  const deps = { config, network: relayNetwork, tcp, clock, log, metrics, monitor, buffers, post };
  const directory = dirname(identityDirectory);
  const extension = createPlaneExtension({ ...deps, random, claim, directory });
  const plane = new DataPlaneHost({
    ...deps,
    extension,
    // DNS and virtual addresses need more than one address, so they are disabled.
    ...(usesSharedLoopback(config) && { tcp: createOneAddressTcp(tcp, directory), extension: {} }),
    accessDirectory: join(directory, ACCESS_LOG_DIRECTORY),
    stateDirectory: directory,
    // The shared round-robin counter files lie next to a local cluster's node directories.
    ...(config.local && { roundRobinPath: join(dirname(directory), "turns-") }),
    ended: () => {
      lag.close();
      ended();
    },
  });
  const handle = (message: MessageToDataPlaneHost): void => {
    if (message.kind === "cut") network.setCut(message.addresses, message.deafTo);
    else if (message.kind === "slow") network.setDelay(message.linkMs);
    else if (message.kind === "port-map") network.setPortMap(message.portMap);
    else if (message.kind === "identity") renewIdentity(network, identityDirectory, log);
    else if (message.kind === "way") extension.connector?.enter(message.command);
    else if (message.kind === "placed") extension.configure?.(message);
    else if (message.kind === "overlay-options") extension.configure?.(message);
    else if (message.kind === "reach") reach = message;
    else if (message.kind === "call") answerCall(relayNetwork, message, post);
    else if (message.kind === "peers") setPeers(network, relayNetwork, message);
    else plane.handle(message);
    if (message.kind === "cut" || message.kind === "slow") extension.reloadFaults?.();
    if (message.kind === "cut") post({ kind: "cut-applied" });
  };
  return ok({ handle, retire: () => plane.retire(), network: relayNetwork });
}

function renewIdentity(network: TlsNetwork, directory: string, log: Log): void {
  const renewed = readNodeIdentity(directory);
  if (renewed.ok) network.setIdentity(renewed.value);
  else log.write("warn", "cannot load the renewed certificate", { reason: renewed.error.reason });
}

function describeMachine({ address, controlPort }: NodeConfig): NodeMachine {
  return { hostKey: readHostKey(), address: `${address}:${controlPort}` };
}

/** The data plane outlives a change of the node's role, so `config.role` may be out of date. */
function reachOwnManager(tls: TlsNetwork, config: NodeConfig): Network {
  return withOwnAddress(tls, { ...config, isManager: () => !tls.demoted.has(config.nodeId) });
}

function answerCall(
  network: RelayNetwork,
  { call, manager }: Extract<MessageToDataPlaneHost, { kind: "call" }>,
  post: ServeDataPlaneOptions["post"],
): void {
  const refused = network.acceptCall(call, manager);
  if (refused) post({ kind: "refused", manager, refusal: { call: call.call, refused } });
}

function setPeers(
  tls: TlsNetwork,
  network: RelayNetwork,
  { removed, demoted, addresses }: Extract<MessageToDataPlaneHost, { kind: "peers" }>,
): void {
  const byId = new Map(addresses);
  tls.setDenyList({ removed: new Set(removed), demoted: new Set(demoted) });
  tls.setDirectory({ network, addressOf: (node) => byId.get(node) });
}

/** The data plane's sockets where all nodes and tasks share 127.0.0.1. */
function createOneAddressTcp(tcp: TcpBackend, directory: string): TcpBackend {
  return {
    connect: (taskAddress, _port, done) =>
      tcp.connect(SHARED_LOOPBACK, getTaskPort(taskAddress), done),
    listen(at, events) {
      if ("fd" in at) return tcp.listen(at, events);
      const file = join(directory, getNodePortFile(at.port));
      if (existsSync(file))
        return tcp.listen({ ...at, port: Number(readFileSync(file, "utf8")) }, events);
      // The launcher binds a published port once, and hands that socket to every node.
      const immediate = setImmediate(() => events.listening());
      return { close: () => clearImmediate(immediate) };
    },
  };
}
