/**
 * `skein-manager --state-dir DIR`: reads `DIR/node.json` and `DIR/identity/`, builds a manager from
 * the real adapters, and serves. Readiness is logged and reported to the launcher, if any.
 */

import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { BugError } from "@skein/common/assert";
import { errorMessage } from "@skein/common/error-message";
import type { LinkAcceptor, RefusalCause } from "@skein/common/io/network";
import { type NodeConfig, nodeConfigSchema } from "@skein/common/model/node-config";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import type { ClusterTrust } from "@skein/common/model/trust";
import { withOwnAddress } from "@skein/common/relay/own-address";
import { RelayNetwork } from "@skein/common/relay/relay-network";
import { RelayServer } from "@skein/common/relay/relay-server";
import { decodeWith } from "@skein/common/schema";
import { parseApiPortFlag, saveApiPort } from "@skein/common/system/config/api-port";
import { readDroppedMembers } from "@skein/common/system/config/dropped-members";
import { addKnownManagers, readNodeConfigFile } from "@skein/common/system/config/node-file";
import {
  explainRemoval,
  isMarkedRemoved,
  markRemoved,
} from "@skein/common/system/config/removal-mark";
import {
  readStoreKeys,
  removeStoreKey,
  writeStoreKey,
} from "@skein/common/system/crypto/store-key-file";
import { tryWrite } from "@skein/common/system/fs/background-writes";
import { useBallast } from "@skein/common/system/fs/ballast";
import { setEvictor } from "@skein/common/system/fs/disk-space";
import { lockDirectory } from "@skein/common/system/fs/lock-file";
import { setFsyncDelay } from "@skein/common/system/fs/slow-disk";
import { AuditTrail } from "@skein/common/system/http/audit-trail";
import { setApiCaller } from "@skein/common/system/http/caller";
import { requestEviction } from "@skein/common/system/http/eviction-request";
import { deflateMessage } from "@skein/common/system/link/deflate";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import { caErrorResponse } from "@skein/common/system/link/link-listener";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { yieldToTasks } from "@skein/common/system/process/background";
import { IdleGarbageCollector } from "@skein/common/system/process/heap-sweeper";
import { systemClock, watchEventLoopLag } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { createJsonLog, type JsonLog } from "@skein/common/system/telemetry/json-log";
import { createMetrics, type MetricsRegistry } from "@skein/common/system/telemetry/metrics";
import { openRecording } from "@skein/common/system/telemetry/node-recording";
import { addProcessMetrics } from "@skein/common/system/telemetry/process-metrics";
import { readCaBootstrap, removeCaBootstrap } from "@skein/common/system/tls/ca-seed";
import { serveApiOverTls, type TlsApiListener } from "@skein/common/system/tls/client-listener";
import { type NodeIdentity, readNodeIdentity } from "@skein/common/system/tls/identity";
import { fromLauncherSchema, type InjectedDelays } from "@skein/common/wire/local-messages";
import { CertificateIssuer } from "./acme/shell/issuer.ts";
import { RaftObserver } from "./api/live/raft-watch.ts";
import { AlertNotifier } from "./api/shell/alerts/notifier.ts";
import type { ApiBackend } from "./api/shell/backend.ts";
import { pollDeployments } from "./api/shell/deployment-poller.ts";
import { createApiBackend } from "./api/shell/manager-backend.ts";
import { prefetchUpdates } from "./api/shell/prefetcher.ts";
import { type ApiServer, serveApi } from "./api/shell/server.ts";
import { OffsiteLoader } from "./backups/shell/offsite-loader.ts";
import { ScheduledBackups } from "./backups/shell/scheduled-backups.ts";
import { openBundleStore } from "./bundles/bundle-store.ts";
import { ClusterImageStore } from "./images/cluster-images.ts";
import { LogCopyStore } from "./log-copies/log-copies.ts";
import { Manager } from "./manager.ts";
import { StoreRecorder } from "./recording/store-recorder.ts";
import { DISK_POLL_MS } from "./replication/disk-watch.ts";
import { EXPULSION_MESSAGES } from "./replication/member-messages.ts";
import { listManagerAddresses } from "./replication/redirect.ts";
import {
  loadLogIncarnation,
  markMemberStarted,
  replaceRaftMember,
} from "./replication/shell/member-file.ts";
import {
  ManagerStartError,
  type OpenedMemberLog,
  openMemberLog,
} from "./replication/shell/member-log.ts";
import { requestFromWorker, restartAsNewCluster } from "./replication/shell/worker-request.ts";
import { ReadTracker, watchReads } from "./store/read-tracker.ts";
import { isSessionChange } from "./store/session-change.ts";
import { CaServer } from "./trust/ca-server.ts";
import { guardMachines } from "./trust/guard-machines.ts";
import { MemberCheck } from "./trust/member-check.ts";
import { listUnappliedTrusts } from "./trust/own-authority.ts";
import { followOwnIdentity } from "./trust/own-identity.ts";
import type { MemberKnowledge } from "./trust/peer-standing.ts";
import { TableSigner } from "./trust/table-signer.ts";

/** How long a graceful stop waits for the leader to transfer its leadership. */
const RESIGN_TIMEOUT_MS = 1000;

interface Adapters {
  readonly config: NodeConfig;
  readonly identity: NodeIdentity;
  readonly log: JsonLog;
  readonly metrics: MetricsRegistry;
  readonly tls: TlsNetwork;
  readonly check: MemberCheck;
  /** Wraps `tls` to reach workers that cannot be dialled directly. */
  readonly network: RelayNetwork;
  readonly acceptIdentity: LinkAcceptor;
  readonly signer: TableSigner;
  readonly relay: RelayServer;
  readonly clock: ReturnType<typeof systemClock>;
  readonly random: ReturnType<typeof systemRandom>;
}

const USAGE = `Usage: skein-manager --state-dir DIR

The manager process of a node. skein up or the node's worker process starts it.
To start a cluster, run skein up, or skein install and skein swarm init on a server.

  --state-dir DIR  The directory of a node that is a manager
  --api-port PORT  Also serve the API on this TCP port from now on, or 0 for none
`;

if (process.argv.includes("--help") || process.argv.includes("-h")) {
  process.stdout.write(USAGE);
  process.exit(0);
}
const stateDir = readOption("--state-dir");
let log: JsonLog | undefined;
main().catch((error: unknown) => stop(errorMessage(error)));

async function main(): Promise<void> {
  const adapters = createAdapters(stateDir);
  log = adapters.log;
  handleUncaughtErrors(adapters);
  const directory = join(stateDir, "manager");
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  useBallast(stateDir);
  const lock = lockDirectory(directory);
  if (!lock.ok) throw new ManagerStartError(lock.error.message);
  // A worker writes the mark or its role and then ends the lock's holder, so these follow the lock.
  if (isMarkedRemoved(stateDir)) stop(`Cannot start manager: ${explainRemoval(adapters.config)}`);
  if (readConfig(stateDir).role !== "manager") stop("Cannot start manager: this node is a worker");
  const opened = openRecording(stateDir, "manager", adapters.log);
  recording = opened && {
    ...opened,
    tape: new StoreRecorder({ ...opened, clock: adapters.clock }),
  };
  const manager = createManager(adapters, await openMemberLog({ ...adapters, stateDir }));
  running = manager;
  bundleStore = await openBundleStore(adapters, manager, join(directory, "bundles"));
  logCopies = await LogCopyStore.open({ ...adapters, view: manager.view }, join(directory, "logs"));
  manager.store.onChange((changes) => logCopies?.changed(changes));
  const images = new ClusterImageStore(manager, bundleStore, adapters.config.apiSocket);
  const backend = { ...openTrust(adapters, manager), bundles: bundleStore, images, logCopies };
  const alerts = new AlertNotifier({ ...adapters, backend, path: join(directory, "alerts.json") });
  yieldToTasks(stateDir);
  offsite = new OffsiteLoader(backend, directory);
  const path = adapters.config.apiSocket;
  const api = await serveApi({ backend: { ...backend, alerts, offsite }, path });
  if (!api.ok) throw new ManagerStartError(api.error.reason);
  apiServer = api.value;
  setEvictor((request) => requestEviction(path, "machines/self", request));
  clients = await serveApiOverTls(adapters.config, {
    ...adapters,
    clients: () => manager.view.cluster?.clients ?? [],
    wall: () => adapters.clock.wall(),
    accept: (stream) => api.value.accept(stream),
    audit: backend.audit,
  });
  await startManager(manager);
  pollDeployments(backend);
  prefetchUpdates(backend);
  new ScheduledBackups(backend, stateDir).start();
  watchReads(backend, (view) => offsite?.startIfPlanned(view));
  adapters.log.write("info", "ready", { address: adapters.config.address });
  process.send?.({ kind: "ready" });
  listenToLauncher(adapters, manager);
}

let apiServer: ApiServer | undefined;
let running: Manager | undefined;
let trustService: CaServer | undefined;
let unappliedTrusts: readonly ClusterTrust[] = [];
let issuer: CertificateIssuer | undefined;
let clients: TlsApiListener | undefined;
let offsite: OffsiteLoader | undefined;
let logCopies: LogCopyStore | undefined;
let recording: ApiBackend["recording"];
const raft = new RaftObserver(() => Date.now());
let bundleStore: Awaited<ReturnType<typeof openBundleStore>> | undefined;

function openTrust(adapters: Adapters, manager: Manager): ApiBackend {
  const { tls } = adapters;
  const directory = join(stateDir, "identity");
  const base = createApiBackend({ ...adapters, manager });
  const trustReads = new ReadTracker(base.view);
  const trust = new CaServer({
    ...adapters,
    backend: { ...base, view: trustReads.view },
    storeKeys: {
      read: () => readStoreKeys(directory),
      write: (key) => writeStoreKey(directory, key),
      drop: (id) => removeStoreKey(directory, id),
    },
    portMap: () => readNodeConfigFile(stateDir)?.portMap,
    seed: () => readCaBootstrap(directory),
    seeded: () => removeCaBootstrap(directory),
    lastLeader: () => manager.lastLeaderNode,
    denyListChanged: (standing) => tls.setDenyList(standing),
  });
  tls.setDirectory({
    network: adapters.network,
    addressOf: (id) => manager.view.nodes.get(id)?.description.controlAddress,
  });
  trustService = trust;
  issuer = new CertificateIssuer(base, trust.keyring, adapters.clock);
  manager.store.onChange((changes) => {
    if (trustReads.isAffectedBy(changes.filter((one) => !isSessionChange(one)))) trust.changed();
    if (changes.some(({ table }) => table === "cluster")) clients?.clientsChanged();
  });
  trust.changed();
  return {
    ...base,
    trust,
    identity: followIdentity(adapters, base, trust),
    raft,
    recording,
    leave: () => requestFromWorker("leave"),
    forceNewCluster: () => restartAsNewCluster(stateDir),
    audit: new AuditTrail({ stateDir, log: adapters.log }),
  };
}

function followIdentity(adapters: Adapters, backend: ApiBackend, trust: CaServer) {
  return followOwnIdentity({
    ...adapters,
    backend,
    trust,
    directory: join(stateDir, "identity"),
    unapplied: unappliedTrusts,
    hint: (addresses) => running?.search.hint(addresses),
    show: (next) => adapters.tls.setIdentity(next),
    changed: (next) => {
      adapters.signer.setIdentity(next);
      clients?.setIdentity(next);
    },
  });
}

function readMemberKnowledge(): MemberKnowledge | undefined {
  if (running === undefined) return undefined;
  const { view, ready: isLeader, lastLeaderNode: lastLeader } = running;
  const { configuration, leader } = running.status().raft;
  const isSplit = running.rivals.length > 0;
  return { view, configuration, isLeader, hasLeader: leader !== undefined, lastLeader, isSplit };
}

function createAdapters(directory: string): Adapters {
  if (!existsSync(join(directory, "node.json"))) {
    const remedy = "Run skein up, or skein install on a server. They start the manager.";
    throw new ManagerStartError(`Cannot start manager: ${directory} has no node.json\n${remedy}`);
  }
  const apiPort = parseApiPortFlag(process.argv);
  if (!apiPort.ok) throw new ManagerStartError(`Cannot start manager: ${apiPort.error}`);
  if (apiPort.value !== undefined) saveApiPort(directory, apiPort.value);
  const config = readConfig(directory);
  const identity = readNodeIdentity(join(directory, "identity"));
  if (!identity.ok) throw new ManagerStartError(`Cannot start manager: ${identity.error.reason}`);
  const clock = systemClock();
  const metrics = createMetrics({ labels: { process: "manager", node: config.name } });
  const logger = createJsonLog({ node: config.name, role: "manager", level: "info" });
  addProcessMetrics(metrics);
  watchEventLoopLag(metrics);
  const check = new MemberCheck(readMemberKnowledge, () => clock.now());
  const tls = createTlsNetwork({
    check,
    identity: identity.value,
    clock,
    log: logger,
    metrics,
    host: config.address,
    config,
    ca: (call) =>
      trustService?.serve(call) ??
      Promise.resolve(caErrorResponse(503, "unreachable", "this manager is starting: try again")),
  });
  const random = systemRandom();
  const { network: direct, accept: acceptIdentity } = guardMachines({
    ...{ stateDir: directory, config, clock, view: () => running?.view },
    network: withOwnAddress(tls, { ...config, isManager: () => true }),
    dial: (target, receiver) => network.dial(target, receiver),
  });
  const relayServer = new RelayServer({ network: direct, clock, metrics });
  const network: RelayNetwork = new RelayNetwork({
    network: direct,
    demoted: tls.demoted,
    clock,
    random,
    relayServer,
    self: config,
    host: config.address,
    managers: () =>
      running === undefined ? config.managers : listManagerAddresses(running.status()),
    isUnreachable: () => false,
  });
  const base = { config, identity: identity.value, log: logger, metrics, clock, random, check };
  const signer = new TableSigner(identity.value);
  return { ...base, tls, network, acceptIdentity, relay: relayServer, signer };
}

function readConfig(directory: string): NodeConfig {
  const path = join(directory, "node.json");
  const config = decodeWith(nodeConfigSchema, JSON.parse(readFileSync(path, "utf8")));
  if (config.ok) return config.value;
  throw new ManagerStartError(`Cannot start manager: ${path}: ${config.error.reason}`);
}

function createManager(adapters: Adapters, { member, opened }: OpenedMemberLog): Manager {
  const { log: logger, random } = adapters;
  const { raftId, replaced, others } = member;
  markMemberStarted(stateDir, raftId);
  if (replaced) logger.write("warn", "Raft log is missing, rejoining as a new member", { raftId });
  const { storage, recovered, state } = opened;
  unappliedTrusts = listUnappliedTrusts(recovered);
  const sweeper = new IdleGarbageCollector(adapters.clock);
  return new Manager({
    ...adapters,
    raftId,
    incarnation: loadLogIncarnation(stateDir, random),
    dropped: readDroppedMembers(stateDir),
    resolveAccess: (job, done) => offsite?.resolveAccess(job, done),
    signTables: adapters.signer.sign,
    deflate: deflateMessage,
    announceTo: () => readNodeConfigFile(stateDir)?.managers ?? others,
    expelled: (expulsion) => leave(adapters, expulsion),
    storage,
    recovered,
    state,
    fatal: (reason) => void stopWhenWritable(reason),
    recorder: recording?.recorder,
    tape: recording?.tape,
    onGarbage: (bytes) => sweeper.noteGarbage(bytes),
    createRaft: (options) => raft.create(options, recording?.recorder),
    soon: (what) => void setImmediate(what),
    roleChanged: (status) => {
      logger.setTerm(status.raft.term);
      trustService?.changed();
      issuer?.changed();
    },
    openSecret: (id, sealed) => {
      const unsealed = trustService?.keyring.unseal(getSecretAssociatedData(id), sealed);
      return unsealed?.ok === true ? unsealed.value : undefined;
    },
    extraPaths: {
      "/relay": adapters.relay.accept,
      "/identity": adapters.acceptIdentity,
      "/api": (peer) => {
        if (peer.role !== "manager") return "only managers forward API requests";
        const { stream, receiver } = createLinkDuplex();
        stream.on("error", () => undefined);
        setApiCaller(stream, { kind: "manager" });
        apiServer?.accept(stream);
        return receiver;
      },
      "/bundles": (peer, query) => bundleStore?.accept(peer, query) ?? "this manager is starting",
      "/log-copies": (peer, query) => logCopies?.accept(peer, query) ?? "this manager is starting",
      "/calls": (peer) => {
        if (peer.role !== "manager") return "only managers forward API requests";
        return apiServer?.calls() ?? "this manager does not serve yet";
      },
    },
  });
}

/** A removed node keeps its log and stays stopped. Any other starts again as a new Raft member. */
function leave({ config, random, log: logger }: Adapters, expulsion: RefusalCause): void {
  if (expulsion === "removed") markRemoved(stateDir, logger);
  else {
    // Only the log may know the manager that has expelled this one.
    addKnownManagers(stateDir, running ? listManagerAddresses(running.status()) : []);
    replaceRaftMember(stateDir, config, random);
    if (config.local && process.connected) process.send?.({ kind: "rejoin" });
  }
  logger.write("warn", "stopping", { reason: EXPULSION_MESSAGES[expulsion] });
  process.exit(expulsion === "disk-lost" ? 1 : 0);
}

function startManager(manager: Manager): Promise<void> {
  return new Promise((resolve, reject) => {
    manager.start((error) => {
      if (error === undefined) resolve();
      else reject(new ManagerStartError(`Cannot start manager: ${error}`));
    });
  });
}

function listenToLauncher(adapters: Adapters, manager: Manager): void {
  let ending = false;
  const end = (reason: string): void => {
    if (ending) return;
    ending = true;
    adapters.log.write("info", "stopping", { reason });
    const finish = (): void => {
      manager.close(() => {
        void Promise.allSettled([apiServer?.close(), clients?.close()]).then(() => process.exit(0));
      });
      adapters.tls.close("this manager is stopping");
      setTimeout(() => process.exit(0), RESIGN_TIMEOUT_MS).unref();
    };
    // A leader transfers leadership first, so the others need not wait for an election timeout.
    if (!manager.status().ready) finish();
    else {
      manager.resign();
      const since = performance.now();
      const poll = setInterval(() => {
        if (manager.status().ready && performance.now() - since < RESIGN_TIMEOUT_MS) return;
        clearInterval(poll);
        finish();
      }, 10);
    }
  };
  process.on("SIGTERM", () => end("SIGTERM"));
  process.on("SIGINT", () => end("SIGINT"));
  process.on("message", (raw) => {
    const message = decodeWith(fromLauncherSchema, raw);
    if (!message.ok) return;
    if (message.value.kind === "stop") end(message.value.reason);
    if (message.value.kind === "cut") {
      adapters.tls.setCut(message.value.addresses, message.value.deafTo);
    }
    if (message.value.kind === "port-map") adapters.tls.setPortMap(message.value.portMap);
    if (message.value.kind === "slow") setDelays(adapters, message.value);
  });
  // Keep running if the launcher exits. Its delays end, because nothing could end them later.
  process.on("disconnect", () => setDelays(adapters, { diskMs: 0, linkMs: 0 }));
}

function setDelays({ tls }: Adapters, { diskMs, linkMs }: InjectedDelays): void {
  setFsyncDelay(diskMs);
  tls.setDelay(linkMs);
}

/** A broken Raft, log or store invariant ends the process. Other bugs are logged and counted. */
function handleUncaughtErrors({ log: logger, metrics }: Adapters): void {
  const caught = (error: unknown): void => {
    metrics.count("skein_bugs_total");
    const stack = error instanceof Error ? error.stack : String(error);
    logger.write("error", "bug", { stack });
    if (error instanceof BugError) stop(error.message);
  };
  process.on("uncaughtException", caught);
  process.on("unhandledRejection", caught);
}

/** An only manager could not start again on a failed disk, and no other would report that. */
async function stopWhenWritable(reason: string): Promise<void> {
  const isAlone = running?.ready && running.status().raft.configuration.voters.length === 1;
  if (isAlone && /\b(EROFS|EIO)\b/.test(reason)) {
    log?.write("error", "waiting for the disk", { reason });
    while (await tryWrite(stateDir)) await sleep(DISK_POLL_MS);
  }
  stop(reason);
}

function stop(reason: string): never {
  log?.write("error", "stopped", { reason });
  process.stderr.write(`${reason}\n`);
  process.send?.({ kind: "failed", error: reason });
  process.exit(1);
}

function readOption(name: string): string {
  const value = process.argv[process.argv.indexOf(name) + 1];
  if (process.argv.includes(name) && value !== undefined) return value;
  process.stderr.write(`Cannot start manager: ${name} is missing\n\n${USAGE}`);
  process.exit(2);
}
