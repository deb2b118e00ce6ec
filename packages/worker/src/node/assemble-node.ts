/** Makes the parts of a node and connects them. Nothing starts here: see running-node.ts. */

import { join } from "node:path";
import type { LinkAcceptor } from "@skein/common/io/network";
import { MACHINE_FAULTS_MAX } from "@skein/common/model/machine-fault";
import { toMappedAddress } from "@skein/common/model/port-map";
import { toDialAddress } from "@skein/common/relay/own-address";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { AuditTrail, readAuditLog } from "@skein/common/system/http/audit-trail";
import { inflateMessage } from "@skein/common/system/link/deflate";
import { findBootId } from "@skein/common/system/process/boot-id";
import { systemRandom } from "@skein/common/system/system-random";
import { mergeMetricsTexts } from "@skein/common/system/telemetry/metrics";
import { exportNodeRecording } from "@skein/common/system/telemetry/node-recording";
import { createWorker, type Worker, type WorkerDeps } from "../agent/worker.ts";
import { ContainerApi } from "../api/container-api.ts";
import { readMachineInfo } from "../api/machine.ts";
import { createApiTunnel } from "../api/tunnel.ts";
import { withBundleFetching } from "../bundles/fetching-engine.ts";
import { WorkerRelay } from "../discovery/worker-relay.ts";
import { connectToNetworkPlane } from "../planes/networked-engine.ts";
import type { OverlayAttachments } from "../standalone/overlays.ts";
import { buildTaskDefaults, type WorkerAdapters } from "./adapters.ts";
import { CertificateRenewer } from "./certificate-renewer.ts";
import { NodeDiagnosis } from "./check-node.ts";
import { readWorkerOptions } from "./command-line.ts";
import { describeNode } from "./describe-node.ts";
import { NodeRoleReconciler } from "./follow-role.ts";
import { HostWatcher } from "./host-watcher.ts";
import { IdentityWatch } from "./identity-watch.ts";
import { readIngressFile, writeIngressFile } from "./ingress-file.ts";
import { announcePorts } from "./launcher-channel.ts";
import { LimitFaults } from "./limit-faults.ts";
import { WorkerApiListener } from "./node-api.ts";
import { createOverlayAttachments, openStandaloneRuntime } from "./open-standalone.ts";
import { PeerAccess } from "./peer-access.ts";
import type { RunningNode } from "./running-node.ts";
import type { SocketHolder } from "./socket-holder.ts";
import { connectVolumeJobs, listVolumeCapabilities, type NodeVolumeJobs } from "./volume-jobs.ts";

/** What a node needs from the process that runs it. */
export interface WorkerProcess {
  readonly stateDir: string;
  /** The program's URL. Helper programs lie beside it. */
  readonly entry: string;
  readonly socketHolder: SocketHolder;
  /** Undefined until the node is assembled, and after it has left its cluster. */
  readonly node: () => RunningNode | undefined;
  readonly leave: () => Promise<void>;
  /** Restarts the node at its new address. */
  readonly move: () => Promise<void>;
  /** Stops the node, because the machine at that address runs it. */
  readonly refuse: (usedAt: string) => void;
  readonly bug: (error: unknown) => void;
  readonly stop: (reason: string) => never;
}

/** The adapters, and the parts that exist before the worker. */
interface WorkerParts extends WorkerAdapters {
  readonly reach: WorkerRelay;
  readonly copies: IdentityWatch;
  readonly machine: HostWatcher;
  readonly diagnosis: NodeDiagnosis;
  readonly overlays: OverlayAttachments | undefined;
  readonly jobs: NodeVolumeJobs;
}

export async function assembleNode(
  host: WorkerProcess,
  adapters: WorkerAdapters,
): Promise<RunningNode> {
  const { stateDir } = host;
  const renewer = createRenewer(host, adapters);
  const { reach, copies } = createReach(host, adapters);
  const tunnel = createApiTunnel();
  const machine = watchHost(host, adapters);
  // Without a leader, no manager may be there to dial this node.
  const isReachable = async () =>
    !worker.info().connected || new Promise<boolean>((done) => reach.check(done));
  const recordFaults = () => host.node()?.standalone.faults() ?? [];
  const diagnosis = new NodeDiagnosis(
    { ...adapters, recordFaults, reach, gossip: () => worker.gossip() },
    isReachable,
  );
  const overlays = createOverlayAttachments(adapters, stateDir, (message) =>
    worker.postToDataPlane(message),
  );
  const jobs = connectVolumeJobs(adapters, host.entry, host.node);
  const worker: Worker = buildWorker(
    host,
    { ...adapters, reach, copies, machine, overlays, diagnosis, jobs },
    renewer,
    tunnel.accept,
  );
  const defaults = buildTaskDefaults(adapters, host.entry);
  const standalone = await openStandaloneRuntime({ ...adapters, overlays }, stateDir, defaults);
  const containers = new ContainerApi({
    ...adapters,
    worker,
    standalone,
    volumeReporter: worker.volumeReporter,
    gossip: () => worker.gossip(),
    machine: () => readMachineInfo(adapters, stateDir, worker.info().connected),
    checkMachine: () => diagnosis.check(),
    recorded: (lastMs) => exportNodeRecording(stateDir, adapters.recording, lastMs),
    audit: (lines) => readAuditLog(stateDir, lines),
    metricsText: () => metricsText(adapters, worker),
    defaults,
    bug: host.bug,
  });
  tunnel.serve(containers);
  const manager = followRole(host, adapters);
  const api = new WorkerApiListener({
    adapters,
    containers,
    audit: new AuditTrail({ stateDir, log: adapters.log }),
    config: adapters.config,
    info: () => worker.info(),
    metricsText: () => metricsText(adapters, worker),
    leave: adapters.config.local ? undefined : host.leave,
    bug: host.bug,
  });
  const parts = { adapters, worker, standalone, renewer, reach, machine, manager, api };
  const closers = [() => copies.close(), () => machine.close(), watchChecks(host, adapters)];
  return { stateDir, ...parts, closers: [...closers, jobs.close], isEnding: false };
}

/** A server probes in the background at once. A local cluster waits for its first image. */
function watchChecks(host: WorkerProcess, adapters: WorkerAdapters): () => void {
  const { config, namespaces, stalls } = adapters;
  const changed = (): void => host.node()?.worker.identityChanged(false);
  stalls.onChange(changed);
  const close = namespaces.checks.watch(changed);
  if (!config.local) void namespaces.checks.checkContainers();
  return close;
}

function followRole(host: WorkerProcess, adapters: WorkerAdapters): NodeRoleReconciler {
  return new NodeRoleReconciler({
    stateDir: host.stateDir,
    log: adapters.log,
    ...host.socketHolder.managerCallbacks(readWorkerOptions(host.stateDir).apiSocket, host.leave),
    serve: (isWorker) => serveApi(host, isWorker),
    releaseTcpPort: () => host.node()?.api.closeTcp() ?? Promise.resolve(),
  });
}

function watchHost(host: WorkerProcess, adapters: WorkerAdapters): HostWatcher {
  const changed = (): void => host.node()?.worker.identityChanged(false);
  const cannotWrite = (): boolean => host.node()?.worker.cannotWrite() === true;
  const { stateDir } = host;
  return new HostWatcher({ ...adapters, stateDir, changed, cannotWrite, moved: host.move });
}

function knownManagers(host: WorkerProcess, { config }: WorkerAdapters): readonly string[] {
  const known = host.node()?.worker.info().managers ?? [];
  return known.length === 0 ? config.managers : known;
}

function createReach(host: WorkerProcess, adapters: WorkerAdapters) {
  const changed = (): void => host.node()?.worker.identityChanged(false);
  const copies: IdentityWatch = new IdentityWatch({
    ...{ ...adapters, stateDir: host.stateDir, changed, refused: host.refuse },
    dial: (target, receiver) => reach.network.dial(target, receiver),
    info: () => host.node()?.worker.info(),
  });
  const reach: WorkerRelay = new WorkerRelay({
    ...adapters,
    network: copies.network,
    demoted: adapters.network.demoted,
    random: systemRandom(),
    managers: () => knownManagers(host, adapters),
    changed,
  });
  return { reach, copies };
}

/** Renews the certificate and passes it to the parts that use it. */
function createRenewer(host: WorkerProcess, adapters: WorkerAdapters): CertificateRenewer {
  const { config, network, dataPlane } = adapters;
  const portMap = config.local ? undefined : config.portMap;
  return new CertificateRenewer({
    ...adapters,
    directory: join(host.stateDir, "identity"),
    address: config.address,
    random: systemRandom(),
    managers: () =>
      knownManagers(host, adapters).map(
        (at) => toMappedAddress(portMap, at) ?? toDialAddress(adapters.own, at),
      ),
    changed: (identity, isNewCertificate) => {
      network.setIdentity(identity);
      dataPlane.post({ kind: "identity" });
      host.node()?.api.setIdentity(identity);
      host.node()?.worker.identityChanged(isNewCertificate);
      host.node()?.manager.follow(identity.role);
    },
  });
}

/** The worker's callbacks that decide whom this node trusts. */
function connectTrust(
  host: WorkerProcess,
  adapters: WorkerParts,
  renewer: CertificateRenewer,
): Pick<WorkerDeps, "isSigned" | "membersListed" | "trusted"> {
  const { network, reach, machine } = adapters;
  const peers = new PeerAccess({ ...adapters, directory: join(host.stateDir, "identity") });
  adapters.copies.addressOf = peers.addressOf;
  network.setDirectory({ network: reach.network, addressOf: peers.addressOf });
  // Without a session, a signer that is listed as a worker may have been promoted since.
  const isDenied = (node: string): boolean =>
    peers.isRemoved(node) ||
    (network.demoted.has(node) && host.node()?.worker.info().connected === true);
  return {
    isSigned: (table) => renewer.isSigned(table, isDenied),
    membersListed: (members, isCached) => peers.setMembers(members, isCached),
    trusted: (notice) => {
      machine.setPublishAddresses(notice.publishAddresses);
      writeIngressFile(host.stateDir, notice.ingress, adapters.log);
      peers.setRemoved(notice.removed);
      host.node()?.api.onTrustNotice(notice);
      renewer.onTrustNotice(notice);
    },
  };
}

function buildWorker(
  host: WorkerProcess,
  adapters: WorkerParts,
  renewer: CertificateRenewer,
  tunnel: LinkAcceptor,
): Worker {
  const { config, reach, machine, overlays, cgroups, namespaces, diagnosis, copies } = adapters;
  const limits = new LimitFaults();
  const capabilities = () => ({
    limits: cgroups.kinds(),
    namespaces: [...namespaces.kinds(), ...listVolumeCapabilities(adapters)],
    faults: [...copies.faults(), ...diagnosis.faults(), ...limits.list()].slice(
      0,
      MACHINE_FAULTS_MAX,
    ),
  });
  const fatal = (reason: string): never => host.stop(`Cannot continue: ${reason}`);
  return createWorker({
    ...adapters,
    bootId: findBootId(),
    network: reach.network,
    ...(overlays && { attachments: overlays.client }),
    ...connectToNetworkPlane(
      {
        ...adapters,
        attachments: overlays,
        engine: withBundleFetching(
          adapters.engine,
          adapters.bundles,
          adapters.images,
          host.stateDir,
        ),
      },
      fatal,
    ),
    random: systemRandom(),
    disk: createFileDisk(host.stateDir),
    volumeDisk: adapters.volumes.inventory,
    volumeJobs: adapters.jobs.host,
    describe: () =>
      reach.describe({
        ...describeNode(config, capabilities(), adapters.restartsLocally),
        ...machine.describe(),
        tls: renewer.tls(),
      }),
    taskDefaults: buildTaskDefaults(adapters, host.entry),
    extraPaths: { "/node": tunnel, "/identity": copies.accept, "/standby": adapters.jobs.accept },
    fatal,
    managersListed: (addresses) => machine.setManagers(addresses),
    inflate: inflateMessage,
    ...connectTrust(host, adapters, renewer),
    limitReported: (report) => {
      if (limits.record(report)) host.node()?.worker.identityChanged(false);
    },
    ingress: readIngressFile(host.stateDir),
    published: announcePorts(adapters),
  });
}

async function metricsText(
  { metrics, dataPlane }: WorkerAdapters,
  worker: Worker,
): Promise<string> {
  worker.report();
  return mergeMetricsTexts([metrics.text(), await dataPlane.metrics()]);
}

/** This process serves the API socket only on a worker. Otherwise the manager process does. */
async function serveApi(host: WorkerProcess, isWorker: boolean): Promise<void> {
  const node = host.node();
  if (node === undefined || node.isEnding) return;
  return isWorker ? node.api.serve() : node.api.close();
}
