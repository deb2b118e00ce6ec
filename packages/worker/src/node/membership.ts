/**
 * Makes this machine a node: `swarm init` creates a cluster, and `swarm join` joins one with a
 * token. Both write the identity first and `node.json` last. Until `node.json` exists the machine
 * is in no cluster, whatever else was written.
 */

import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import os from "node:os";
import { dirname, join } from "node:path";
import type { SwarmSettings } from "@skein/common/api/swarm-spec";
import { errorMessage } from "@skein/common/error-message";
import { describeHiddenRoute } from "@skein/common/hidden-routes";
import { MANAGER_PORT, withManagerPort } from "@skein/common/host-port";
import { clusterId, nodeId, raftId } from "@skein/common/ids";
import { ERROR_PAGE_DIRECTORY } from "@skein/common/model/error-page";
import { HEARTBEAT_MS_DEFAULT } from "@skein/common/model/limits";
import type { Availability } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { listCertifiedAddresses } from "@skein/common/model/node-config";
import { PUBLISH_ALL } from "@skein/common/model/publish-addresses";
import { fail, ok, type Result } from "@skein/common/result";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { forgetUnlockKey } from "@skein/common/system/crypto/autolock";
import { generateStoreKey, storeKeyFromJson } from "@skein/common/system/crypto/store-key";
import { writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { discardTree, removeTree, setAside } from "@skein/common/system/fs/remove-tree";
import { replaceFile, syncDirectory } from "@skein/common/system/fs/replace-file";
import { pollUntil } from "@skein/common/system/poll";
import { listHostRoutes } from "@skein/common/system/preflight/host-routes";
import { diagnoseJoinPath, explainCaError } from "@skein/common/system/preflight/join-path";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { RECORDING_DIRECTORY } from "@skein/common/system/telemetry/node-recording";
import {
  type CaClientError,
  fetchRootCertificate,
  type IssuedIdentity,
  requestJoinCertificate,
} from "@skein/common/system/tls/ca-client";
import { readCaBootstrap, writeCaBootstrap } from "@skein/common/system/tls/ca-seed";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import { base36 } from "@skein/common/trust/base36";
import { parseJoinToken } from "@skein/common/trust/join-token";
import { type BackupSource, RESTORE_FILE } from "@skein/common/wire/backup";
import type { Worker } from "../agent/worker.ts";
import { chooseNetworkMode, listUnsupportedNetworkModes } from "../planes/open-plane.ts";
import {
  detectAdvertiseAddress,
  findLocalAddressFor,
  type ResolvedAddress,
  resolveAddress,
} from "./advertise.ts";
import { checkCanListen, isForeignAddress } from "./can-listen.ts";
import { CONFINEMENT_FILE } from "./confinement.ts";
import { openBackupSource, writeRestoredState } from "./from-backup.ts";
import { INGRESS_FILE } from "./ingress-file.ts";
import { checkAddressPool, chooseDefaultPool } from "./init-settings.ts";
import { checkCandidate, describeWrongAddress } from "./manager-check.ts";
import { PRIVATE_ADDRESSES_FILE } from "./tunnel-paths.ts";

/** How long `swarm init` and `join` wait for the new node to be in touch with a leader. */
const JOIN_CONNECT_TIMEOUT_MS = 15_000;

/** The settings that a standalone worker was started with. */
export interface WorkerProcessOptions {
  readonly stateDir: string;
  readonly apiSocket: string;
  readonly name: string;
  readonly controlPort: number;
  readonly dataPort: number;
  readonly defaultDirectory: string;
  /** The plane for a cluster created here. A joining node takes the cluster's plane. */
  readonly plane: string;
}

/** What `init` and `join` have in common. */
export interface MembershipRequest {
  readonly listen: string;
  readonly advertise: string;
  readonly availability: Availability;
  /** The API's TCP port. With 0, the worker's `--api-port` applies, if it has one. */
  readonly apiPort: number;
  /** Takes a warning for the user. */
  readonly warn: (warning: string) => void;
}

export interface SwarmInitRequest extends MembershipRequest {
  /** The address pool of tasks, such as "10.65.0.0/16". Empty for the default. */
  readonly pool: string;
  readonly settings: SwarmSettings;
  readonly backup?: BackupSource | undefined;
}

export interface SwarmJoinRequest extends MembershipRequest {
  readonly remotes: readonly string[];
  readonly token: string;
}

export async function initCluster(
  options: WorkerProcessOptions,
  request: SwarmInitRequest,
): Promise<Result<NodeConfig, string>> {
  if (request.backup !== undefined) {
    const restored = await initFromBackup(options, request, request.backup).catch(
      (error: unknown) => fail(errorMessage(error)),
    );
    if (restored.ok) return restored;
    for (const name of ["identity", "manager", RESTORE_FILE]) {
      await removeTree(join(options.stateDir, name));
    }
    return fail(`Cannot restore the backup: ${restored.error}`);
  }
  const config = await buildFirstNodeConfig(options, request);
  if (!config.ok) return config;
  const { createRootCa: createAuthority, issueNodeCertificate } = await import(
    "@skein/common/system/tls/certificates"
  );
  const now = systemClock().wall();
  const authority = await createAuthority({ clusterId: config.value.clusterId, now });
  const identity = await issueNodeCertificate(authority, {
    nodeId: config.value.nodeId,
    role: "manager",
    clusterId: config.value.clusterId,
    addresses: listCertifiedAddresses(config.value),
    now,
    lifeMs: request.settings.certificateLifeMs,
  });
  const directory = clearIdentity(options);
  writeNodeIdentity(directory, identity);
  writeStoreKey(directory, generateStoreKey());
  const { publishAddresses = [PUBLISH_ALL] } = request.settings;
  writeCaBootstrap(directory, { ...authority, ...request.settings, publishAddresses });
  writeNodeConfig(options.stateDir, config.value);
  return config;
}

/** Plane, pool and settings are those of the backup. */
async function initFromBackup(
  options: WorkerProcessOptions,
  request: SwarmInitRequest,
  source: BackupSource,
): Promise<Result<NodeConfig, string>> {
  if (request.settings.autolock) return fail("it has its own settings\nOmit --autolock.");
  if (request.settings.heartbeatMs !== HEARTBEAT_MS_DEFAULT) {
    return fail("it has its own settings\nOmit --dispatcher-heartbeat.");
  }
  if (request.settings.publishAddresses !== undefined) {
    return fail("it has its own settings\nOmit --publish-addr.");
  }
  if (request.settings.subnetBits !== undefined) {
    return fail("it has its own settings\nOmit --default-addr-pool-mask-length.");
  }
  const backup = openBackupSource(source);
  if (!backup.ok) return backup;
  const { plane, taskPool } = backup.value.head.cluster;
  const config = await buildFirstNodeConfig({ ...options, plane }, { ...request, pool: taskPool });
  if (!config.ok) return config;
  clearIdentity(options);
  // A restore that was interrupted may have left parts of archives.
  await removeTree(join(options.stateDir, "manager"));
  const written = await writeRestoredState(options.stateDir, config.value, backup.value, source);
  if (!written.ok) return written;
  writeNodeConfig(options.stateDir, config.value);
  return config;
}

async function buildFirstNodeConfig(
  options: WorkerProcessOptions,
  request: SwarmInitRequest,
): Promise<Result<NodeConfig, string>> {
  const own = await chooseAddresses(options, request, detectAdvertiseAddress());
  if (!own.ok) return own;
  const plane = await chooseNetworkMode(options.plane);
  if (!plane.ok) return plane;
  const pool = checkAddressPool(
    request.pool || chooseDefaultPool(await listHostRoutes()),
    plane.value,
  );
  if (!pool.ok) return pool;
  await warnOfHiddenRoute(pool.value, request);
  const random = systemRandom();
  const id = clusterId(random.id());
  const node = nodeId(base36(randomBytes(32), 25));
  const member = raftId(random.id());
  const address = `${own.value.address}:${own.value.managerPort}`;
  const config: NodeConfig = {
    ...baseConfig(options, own.value),
    ...apiPortField(request),
    clusterId: id,
    clusterName: "default",
    nodeId: node,
    role: "manager",
    availability: request.availability,
    plane: plane.value,
    taskPool: pool.value,
    managers: [address],
    raftId: member,
    bootstrap: [{ raftId: member, nodeId: node, address }],
  };
  return ok(config);
}

export async function joinCluster(
  options: WorkerProcessOptions,
  request: SwarmJoinRequest,
): Promise<Result<NodeConfig, string>> {
  if (request.remotes.length === 0) return fail("at least 1 RemoteAddr is required to join");
  const token = parseJoinToken(request.token);
  if (!token.ok) return token;
  const failures: string[] = [];
  for (const remote of request.remotes.map(withManagerPort)) {
    const joined = await joinAt(options, request, remote, token.value.digest);
    if (joined.ok || !joined.error.isElsewhere) {
      return joined.ok ? joined : fail(joined.error.reason);
    }
    failures.push(joined.error.reason);
  }
  return fail([...new Set(failures)].join("; "));
}

async function joinAt(
  options: WorkerProcessOptions,
  request: SwarmJoinRequest,
  remote: string,
  digest: string,
) {
  const localAddress = await findLocalAddressFor(remote);
  if (localAddress === undefined) return joinError(await noManager(remote), true);
  const chosen = await chooseAddresses(options, request, ok(localAddress));
  if (!chosen.ok) return joinError(chosen.error);
  const root = await fetchRootCertificate(remote, digest);
  if (!root.ok) return caError(remote, root.error);

  const { token, availability } = request;
  const { address, listenAddress: listenHost, managerPort: port } = chosen.value;
  const candidate = { host: address, listenHost, port, token, tls: { ca: root.value } };
  const reached = await checkCandidate(candidate, remote);
  if (!reached.ok) return joinError(reached.error, true);
  const { host, warnings } = reached.value;
  if (host !== address && request.advertise !== "") {
    return joinError(describeWrongAddress(address, host, "Run the same line with"));
  }

  const own = { ...chosen.value, address: host };
  const addresses = listCertifiedAddresses(own);
  const lacks = await listUnsupportedNetworkModes();
  const what = { remote, token, name: options.name, availability, addresses, lacks };
  const certified = await requestJoinCertificate({ ...what, root: root.value });
  if (!certified.ok) return caError(remote, certified.error);
  const { issued } = certified.value;
  const config: NodeConfig = {
    ...baseConfig(options, own),
    ...apiPortField(request),
    clusterId: issued.clusterId,
    clusterName: issued.clusterName,
    nodeId: issued.nodeId,
    role: issued.role,
    availability,
    plane: issued.plane,
    taskPool: issued.taskPool,
    managers: [...new Set([...issued.managers, remote])],
    ...(issued.portMap && { portMap: issued.portMap }),
  };
  await warnOfHiddenRoute(issued.taskPool, request);
  writeIssuedIdentity(options, certified.value);
  writeNodeConfig(options.stateDir, config);

  if (issued.role === "manager") warnings.forEach(request.warn);
  if (host !== address) request.warn(`This machine is behind NAT, and advertises ${host}.`);
  if (issued.portMap !== undefined) request.warn(describeOpenPorts(host));
  return ok(config);
}

/** The user of a local cluster has seen its ports only on loopback so far. */
function describeOpenPorts(host: string): string {
  return (
    `Published ports are open to the network at ${host}, except those of services that cannot ` +
    "leave the machine of skein up. skein ls there shows the addresses of each port."
  );
}

async function warnOfHiddenRoute(pool: string, { warn }: MembershipRequest): Promise<void> {
  const warning = describeHiddenRoute("The address pool", pool, await listHostRoutes());
  if (warning) warn(`${warning} Only a new cluster can have another --default-addr-pool.`);
}

function writeIssuedIdentity(
  options: WorkerProcessOptions,
  { issued, identity }: IssuedIdentity,
): void {
  const directory = clearIdentity(options);
  writeNodeIdentity(directory, identity);
  const key = issued.storeKey === undefined ? undefined : storeKeyFromJson(issued.storeKey);
  if (key?.ok === true) writeStoreKey(directory, key.value);
}

async function noManager(remote: string): Promise<string> {
  const cause = await diagnoseJoinPath(remote);
  if (cause !== undefined) return `Cannot join at ${remote}: ${cause}`;
  return (
    `Cannot join at ${remote}: no response\n` +
    "Check that no firewall blocks that port. To see the address, run on a manager: " +
    "skein swarm join-token worker"
  );
}

async function caError(remote: string, error: CaClientError) {
  return joinError(await explainCaError(remote, error), error.code === "unreachable");
}

function joinError(reason: string, isElsewhere = false) {
  return fail({ reason, isElsewhere });
}

/** `member.json` must go too, or the next cluster's manager would think its log was lost. */
const CLUSTER_FILES = [
  "manager",
  "member.json",
  RESTORE_FILE,
  "gossip.json",
  INGRESS_FILE,
  CONFINEMENT_FILE,
  PRIVATE_ADDRESSES_FILE,
  RECORDING_DIRECTORY,
  "tasks",
  "tasks.db",
  "write-probe",
  "configs",
  ERROR_PAGE_DIRECTORY,
  "volumes/.locks",
];

/**
 * Deletes all state of the cluster that this machine leaves, including the output of tasks. The
 * keys are deleted and the rest is set aside before the call returns, so a caller need not wait.
 */
export function removeClusterState(options: WorkerProcessOptions): Promise<unknown> {
  const identity = join(options.stateDir, "identity");
  forgetUnlockKey(identity);
  const cache = removeCache(options).catch(() => undefined);
  rmSync(join(options.stateDir, "node.json"), { force: true });
  rmSync(identity, { recursive: true, force: true });

  const trash = CLUSTER_FILES.map((name) => setAside(join(options.stateDir, name)));
  syncDirectory(options.stateDir);
  return Promise.allSettled([cache, ...trash.map(discardTree)]);
}

/**
 * Root's cache is named by the node's id, so nothing finds it once `node.json` is gone. A locked
 * node has not cleared it, and a running one fails to while an image is unpacking. A cache in the
 * state directory stays: containers outside the cluster use it too.
 */
async function removeCache({ stateDir }: WorkerProcessOptions): Promise<void> {
  const config = readNodeConfigFile(stateDir);
  if (config === undefined) return;
  const cache = resolveBundleDirectory(stateDir, config.nodeId);
  if (dirname(cache) !== stateDir) await discardTree(cache);
}

export function writeNodeConfig(stateDir: string, config: NodeConfig): void {
  replaceFile(join(stateDir, "node.json"), `${JSON.stringify(config, null, 2)}\n`);
}

function baseConfig(options: WorkerProcessOptions, { listenAddress, ...own }: ChosenAddresses) {
  const { name, controlPort, dataPort, apiSocket, defaultDirectory } = options;
  return {
    schema: 1,
    name,
    ...own,
    ...(listenAddress !== own.address && { listenAddress }),
    controlPort,
    dataPort,
    apiSocket,
    defaultDirectory,
    local: false,
  } as const;
}

function apiPortField({ apiPort }: MembershipRequest): Pick<NodeConfig, "apiPort"> {
  return apiPort === 0 ? {} : { apiPort };
}

function clearIdentity(options: WorkerProcessOptions): string {
  const directory = join(options.stateDir, "identity");
  rmSync(join(options.stateDir, RESTORE_FILE), { force: true });
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return directory;
}

interface ChosenAddresses extends Pick<NodeConfig, "address" | "addressName" | "managerPort"> {
  readonly listenAddress: string;
}

/** Also checks the ports. A worker needs the manager port once it is promoted. */
async function chooseAddresses(
  { controlPort, dataPort }: WorkerProcessOptions,
  request: MembershipRequest,
  detected: Result<string, string>,
): Promise<Result<ChosenAddresses, string>> {
  const stated = request.advertise === "" ? detected : ok(request.advertise);
  const advertised = stated.ok ? await resolveAddress(stated.value, "advertise address") : stated;
  if (!advertised.ok) return advertised;
  const { host: address, port, name } = advertised.value;
  const listen = await chooseListenAddress(request.listen, address, detected);
  if (!listen.ok) return listen;

  const listenAddress = listen.value.host;
  const managerPort = port ?? listen.value.port ?? MANAGER_PORT;
  const free = await checkCanListen(listenAddress, [managerPort, controlPort, dataPort]);
  return free.ok
    ? ok({ address, listenAddress, managerPort, ...(name && { addressName: name }) })
    : free;
}

/**
 * A wildcard, as in Docker's default 0.0.0.0:2377, means the advertised address only. If that is
 * not an address of this machine, NAT is assumed, and the node listens on `detected`.
 */
async function chooseListenAddress(
  requested: string,
  advertised: string,
  detected: Result<string, string>,
): Promise<Result<ResolvedAddress, string>> {
  const listen = await resolveAddress(requested.replace(/^$|^\[::\]/, "0.0.0.0"), "listen address");
  if (!listen.ok || listen.value.host !== "0.0.0.0") return listen;
  const isTranslated = detected.ok && (await isForeignAddress(advertised));
  return ok({ host: isTranslated ? detected.value : advertised, port: listen.value.port });
}

export function hostName(): string {
  return os.hostname();
}

/**
 * Resolves when the worker is connected to a leader and a new cluster has stored its settings, or
 * after JOIN_CONNECT_TIMEOUT_MS.
 */
export async function waitUntilConnected(worker: Worker, stateDir: string): Promise<void> {
  const isReady = (): boolean =>
    worker.info().connected && readCaBootstrap(join(stateDir, "identity")) === undefined;
  await pollUntil(isReady, { timeoutMs: JOIN_CONNECT_TIMEOUT_MS, intervalMs: 10 });
}
