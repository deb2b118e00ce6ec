/**
 * Makes the parts of a node, each after those that it uses. A part reaches later ones through the
 * events and the status of context.ts. running-node.ts starts and stops them.
 */

import { MACHINE_FAULTS_MAX } from "@skein/common/model/machine-fault";
import { readDroppedMembers } from "@skein/common/system/config/dropped-members";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { countDeviceWrites } from "@skein/common/system/fs/file-system";
import { setDiskFailed } from "@skein/common/system/fs/slow-disk";
import { AuditTrail, readAuditLog } from "@skein/common/system/http/audit-trail";
import { inflateMessage } from "@skein/common/system/link/deflate";
import { createTlsNetwork } from "@skein/common/system/link/tls-network";
import { PatternThread } from "@skein/common/system/pattern-thread";
import { findBootId } from "@skein/common/system/process/boot-id";
import { systemRandom } from "@skein/common/system/system-random";
import { mergeMetricsTexts } from "@skein/common/system/telemetry/metrics";
import { exportNodeRecording, openRecording } from "@skein/common/system/telemetry/node-recording";
import type { TaskDefaults } from "../agent/task-defaults.ts";
import type { WorkerDeps } from "../agent/worker.ts";
import { Worker } from "../agent/worker.ts";
import { ContainerApi } from "../api/container-api.ts";
import { readMachineInfo } from "../api/machine.ts";
import { createApiTunnel } from "../api/tunnel.ts";
import { watchUnnamedMounts } from "../api/unnamed-mounts.ts";
import { VolumeChangeTracker } from "../api/volume-changes.ts";
import { withBundleFetching } from "../bundles/fetching-engine.ts";
import { connectToNetworkPlane } from "../planes/networked-engine.ts";
import type { OverlayAttachments } from "../standalone/overlays.ts";
import { StallReporter } from "../watchdog/stall-reports.ts";
import { NodeDiagnosis } from "./check-node.ts";
import { readWorkerOptions } from "./command-line.ts";
import { followConfinement } from "./confinement.ts";
import type { NodeContext } from "./context.ts";
import { describeNode } from "./describe-node.ts";
import type { ExitWatch } from "./exit-watch.ts";
import { NodeRoleReconciler } from "./follow-role.ts";
import { HostWatcher } from "./host-watcher.ts";
import { readIngressFile, writeIngressFile } from "./ingress-file.ts";
import { announcePorts, reportReplicas } from "./launcher-channel.ts";
import { checkPromotion } from "./manager-check.ts";
import { connectPeers, openPlanes } from "./networking.ts";
import { WorkerApiListener } from "./node-api.ts";
import { createOverlayAttachments, createStandaloneRuntime } from "./open-standalone.ts";
import { PathWatcher } from "./path-watcher.ts";
import { endRemovedManager } from "./removed-manager.ts";
import type { RunningNode } from "./running-node.ts";
import type { SocketHolder } from "./socket-holder.ts";
import { buildTaskDefaults, openContent, openTaskRuntime, retireVolumes } from "./task-runtime.ts";
import { listVolumeCapabilities, NodeVolumeJobs } from "./volume-jobs.ts";

/** What a node needs from the process that runs it. */
export interface WorkerProcess {
  readonly socketHolder: SocketHolder;
  readonly exits: ExitWatch;
  readonly leave: () => Promise<void>;
  /** Restarts the node at its new address. */
  readonly move: () => Promise<void>;
  /** Stops the node, because the machine at that address runs it. */
  readonly refuse: (usedAt: string) => void;
  readonly bug: (error: unknown) => void;
  readonly fatal: (reason: string) => never;
}

interface AllParts extends RunningNode {
  readonly overlays: OverlayAttachments | undefined;
  readonly defaults: TaskDefaults;
  readonly diagnosis: NodeDiagnosis;
  readonly description: Pick<WorkerDeps, "describe" | "restartsLocally">;
}

type Parts<Name extends keyof AllParts> = Pick<AllParts, Name>;

export async function assembleNode(
  context: NodeContext,
  host: WorkerProcess,
): Promise<RunningNode> {
  const { stateDir, config, identity, clock, log, metrics, events } = context;

  const stalls = new StallReporter({ clock, log, metrics });
  stalls.onChange(() => events.emit("described"));
  const network = createTlsNetwork({ identity, host: config.address, config, clock, log, metrics });
  await host.exits.report(network, config);
  const runtime = openTaskRuntime(context, stalls);
  const content = openContent(context, network);
  const recording = openRecording(stateDir, "worker", log);
  const planes = openPlanes(context, stalls, host.fatal);
  const peers = connectPeers(context, network, planes.dataPlane, host.refuse);
  const paths = new PathWatcher(context, planes, peers);
  const machine = watchHost(context, { runtime, planes, paths }, host);
  const overlays = createOverlayAttachments(context, planes.plane);
  const defaults = buildTaskDefaults(context, content.bundles.directory);
  const standalone = createStandaloneRuntime(
    { stateDir, config, metrics, base: runtime.base, images: content.images, overlays },
    defaults,
  );
  followConfinement(context, (message) => {
    planes.plane?.handle(message);
    planes.dataPlane.post(message);
    standalone.confine(message);
  });
  const diagnosis = new NodeDiagnosis({
    config,
    status: context.status,
    cgroups: runtime.cgroups,
    namespaces: runtime.base.namespaces,
    dataPlane: planes.dataPlane,
    paths,
    reach: peers.reach,
    stalls,
    standalone,
  });
  const jobs = new NodeVolumeJobs(runtime.base.volumes, context.status);
  const description = createDescription(context, { runtime, peers, machine }, diagnosis);

  const worker = createWorker(
    context,
    { runtime, content, planes, peers, machine, overlays, jobs, recording, defaults, description },
    host.fatal,
  );
  await standalone.open();
  const { api, tunnel, containers } = createApi(
    context,
    { runtime, content, planes, machine, worker, jobs, standalone, diagnosis, recording, defaults },
    host,
  );
  const manager = followRole(context, api, host);

  subscribe(context, { peers, paths, machine, worker, api, manager });

  const closers = [watchUnnamedMounts(containers.deps, (mounts) => machine.setMounts(mounts))];
  const running = { runtime, content, planes, peers, machine, standalone, jobs, worker, api };
  return { context, ...running, paths, tunnel, manager, recording, closers, exits: host.exits };
}

function subscribe(
  { stateDir, log, events, status }: NodeContext,
  parts: Parts<"peers" | "paths" | "machine" | "worker" | "api" | "manager">,
): void {
  const { peers, paths, machine, worker, api, manager } = parts;
  status.session = () => worker.info();
  events.on("described", () => worker.descriptionChanged());
  events.on("gossiped", () => paths.gossipChanged());
  events.on("attachment", (message) => worker.postToDataPlane(message));
  events.on("identity", (identity, isNewCertificate) => {
    api.setIdentity(identity);
    if (isNewCertificate) worker.reconnect();
    else worker.descriptionChanged();
    manager.follow(identity.role);
  });
  events.on("trusted", (notice) => {
    machine.setPublishAddresses(notice.publishAddresses);
    writeIngressFile(stateDir, notice.ingress, log);
    peers.access.setRemoved(notice.removed);
    api.onTrustNotice(notice);
    peers.renewer.onTrustNotice(notice);
  });
}

function watchHost(
  { stateDir, config, log, metrics, events }: NodeContext,
  { runtime, planes, paths }: Parts<"runtime" | "planes" | "paths">,
  { move, exits }: WorkerProcess,
): HostWatcher {
  const { disks } = runtime.base.volumes.inventory;
  return new HostWatcher({
    stateDir,
    config,
    log,
    metrics,
    changed: () => events.emit("described"),
    moved: move,
    explain: (reason) => exits.explain(reason),
    findFaults: () => [
      ...disks.faults(),
      ...runtime.anonymousCopies.faults(),
      ...runtime.endedLayers.faults(),
      ...runtime.shortages.faults(),
      ...planes.faults.list(planes.plane?.lastError),
      ...paths.faults(),
    ],
  });
}

/** Collects what the parts know of the node, for the leader. */
function createDescription(
  { config }: NodeContext,
  { runtime, peers, machine }: Parts<"runtime" | "peers" | "machine">,
  diagnosis: NodeDiagnosis,
): AllParts["description"] {
  const { base, cgroups, keptFiles } = runtime;
  const { reach, renewer, copies } = peers;
  const restartsLocally = keptFiles !== undefined;
  const faults = () => [...copies.faults(), ...machine.faults(), ...diagnosis.faults()];
  const capabilities = () => ({
    limits: cgroups.kinds(),
    namespaces: [...base.namespaces.kinds(), ...listVolumeCapabilities(cgroups)],
    faults: faults().slice(0, MACHINE_FAULTS_MAX),
  });
  return {
    restartsLocally,
    describe: () =>
      reach.describe({
        ...describeNode(config, capabilities(), restartsLocally),
        ...machine.describe(),
        tls: renewer.tls(),
      }),
  };
}

function createWorker(
  context: NodeContext,
  parts: Parts<
    | "runtime"
    | "content"
    | "planes"
    | "peers"
    | "machine"
    | "overlays"
    | "jobs"
    | "recording"
    | "defaults"
    | "description"
  >,
  fatal: WorkerProcess["fatal"],
): Worker {
  const { stateDir, config, clock, log, metrics, events, status } = context;
  const { runtime, content, planes, peers, machine, overlays, jobs, recording } = parts;
  const { base, watchdog, keptFiles } = runtime;
  const { network, reach, renewer, access } = peers;
  const engine = withBundleFetching(runtime.engine, content.fetcher, base.volumes, stateDir);
  // Without a session, a signer that is listed as a worker may have been promoted since.
  const isDenied = (node: string): boolean =>
    access.isRemoved(node) || (network.demoted.has(node) && status.session().connected);
  return new Worker({
    config,
    clock,
    log,
    metrics,
    recording,
    holdsSession: true,
    random: systemRandom(),
    bootId: findBootId(),
    disk: createFileDisk(stateDir),
    network: reach.network,
    inflate: inflateMessage,
    matcher: new PatternThread(clock),
    ...reportReplicas(connectToNetworkPlane({ ...planes, engine, attachments: overlays }, fatal)),
    ...(overlays && { attachments: overlays.client }),
    ...(keptFiles && { keptFiles }),
    watchdog,
    startsMax: base.startsMax(),
    taskDefaults: parts.defaults,
    volumeDisk: base.volumes.inventory,
    volumeJobs: jobs.host,
    endedForGood: (task) => void retireVolumes(runtime, task),
    ingress: readIngressFile(stateDir),
    ...parts.description,
    isSigned: (table) => renewer.isSigned(table, isDenied),
    membersListed: (members, isCached) => access.setMembers(members, isCached),
    gossipChanged: () => events.emit("gossiped"),
    managersListed: (addresses) => machine.setManagers(addresses),
    trusted: (notice) => events.emit("trusted", notice),
    listDroppedManagers: () => readDroppedMembers(stateDir),
    removed: () => endRemovedManager(context),
    published: announcePorts(planes.dataPlane),
    countDeviceWrites: () => countDeviceWrites(stateDir),
    writesChanged: setDiskFailed,
  });
}

type ApiParts = Parts<
  | "runtime"
  | "content"
  | "planes"
  | "machine"
  | "worker"
  | "jobs"
  | "standalone"
  | "diagnosis"
  | "recording"
  | "defaults"
>;

function createApi(context: NodeContext, parts: ApiParts, { leave, bug }: WorkerProcess) {
  const { stateDir, config, identity, clock, log, metrics } = context;
  const { runtime, content, planes, worker, standalone, diagnosis, recording, defaults } = parts;
  const metricsText = async (): Promise<string> => {
    worker.report();
    return mergeMetricsTexts([metrics.text(), await planes.dataPlane.metrics()]);
  };
  const containers = new ContainerApi({
    config,
    log,
    metrics,
    ...content,
    worker,
    standalone,
    defaults,
    engine: runtime.engine,
    volumes: runtime.base.volumes,
    anonymousCopies: runtime.anonymousCopies,
    volumeReporter: worker.volumeReporter,
    volumeChanges: new VolumeChangeTracker({ ...runtime.base, engine: runtime.engine, worker }),
    readStandby: parts.jobs.readStandby,
    machine: () =>
      readMachineInfo(config, runtime.cgroups, stateDir, {
        connected: worker.info().connected,
        diskLevel: parts.machine.diskLevel,
      }),
    checkMachine: () => diagnosis.check(worker.info().writeFault),
    recorded: (lastMs) => exportNodeRecording(stateDir, recording, lastMs),
    checkPromotion: (leader) => checkPromotion(stateDir, config, leader),
    audit: (lines) => readAuditLog(stateDir, lines),
    gossip: () => worker.gossip(),
    metricsText,
    bug,
  });
  const api = new WorkerApiListener({
    config,
    identity,
    clock,
    log,
    metrics,
    images: content.images,
    containers,
    audit: new AuditTrail({ stateDir, log }),
    info: () => worker.info(),
    leave: config.local ? undefined : leave,
    metricsText,
    bug,
  });
  return { api, containers, tunnel: createApiTunnel(containers, planes.dataPlane) };
}

function followRole(
  { stateDir, log, status }: NodeContext,
  api: WorkerApiListener,
  { socketHolder, leave }: WorkerProcess,
): NodeRoleReconciler {
  return new NodeRoleReconciler({
    stateDir,
    log,
    ...socketHolder.managerCallbacks(readWorkerOptions(stateDir).apiSocket, leave),
    serve: async (isWorker) => {
      if (!status.isEnding) await (isWorker ? api.serve() : api.close());
    },
    releaseTcpPort: () => api.closeTcp(),
  });
}
