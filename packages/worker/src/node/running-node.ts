/** The parts of a running node, and the order in which they start and end. */

import { setTimeout as sleep } from "node:timers/promises";
import type { LinkAcceptor } from "@skein/common/io/network";
import { SHUTDOWN_TIMEOUT_MS } from "@skein/common/model/node-shutdown";
import { isMarkedRemoved } from "@skein/common/system/config/removal-mark";
import { flushBackgroundWrites } from "@skein/common/system/fs/background-writes";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import type { ProcessRecording } from "@skein/common/system/telemetry/node-recording";
import type { Worker } from "../agent/worker.ts";
import type { TaskNamespaces } from "../engine/mounts/namespaces.ts";
import { copyLocalImagesToCluster } from "../images/open-images.ts";
import type { StandaloneRuntime } from "../standalone/runtime.ts";
import { startCleanup } from "./cleanup.ts";
import { type NodeContext, WorkerStartError } from "./context.ts";
import type { ExitWatch } from "./exit-watch.ts";
import { watchExpiry } from "./expired-node.ts";
import type { NodeRoleReconciler } from "./follow-role.ts";
import type { HostWatcher } from "./host-watcher.ts";
import { announceReady } from "./launcher-channel.ts";
import { startAccessLogSweeper, startLogMaintenance } from "./log-jobs.ts";
import { waitUntilConnected } from "./membership.ts";
import type { Peers, Planes } from "./networking.ts";
import type { WorkerApiListener } from "./node-api.ts";
import type { PathWatcher } from "./path-watcher.ts";
import { watchRemoval } from "./removed-manager.ts";
import { removeStandaloneFiles } from "./standalone-engine.ts";
import { type Content, type TaskRuntime } from "./task-runtime.ts";
import type { NodeVolumeJobs } from "./volume-jobs.ts";
import type { PendingSwarmRequest } from "./wait-for-cluster.ts";
import { waitForVote } from "./wait-for-vote.ts";

/**
 * How long the leader is asked to wait for an agent that restarts with its tasks running. No leader
 * grants more.
 */
const RETURN_WITHIN_MS = 60_000;
/**
 * At a shutdown of the machine, the manager stops after this long even if tasks still do. The init
 * system may kill the worker before they end, and leadership must be handed over by then.
 */
const SHUTDOWN_HANDOVER_MS = 20_000;

/** A node that stops waits this long for its last writes. */
const FLUSH_MS_MAX = 5000;

export interface StopNodeOptions {
  readonly reason: string;
  /** The tasks run on for the next worker to adopt. */
  readonly keep: boolean;
  /** The machine shuts down. The node will need its images and its tasks at the next boot. */
  readonly machineStops?: boolean;
}

export interface RunningNode {
  readonly context: NodeContext;
  readonly runtime: TaskRuntime;
  readonly content: Content;
  readonly recording: ProcessRecording | undefined;
  readonly planes: Planes;
  readonly peers: Peers;
  readonly standalone: StandaloneRuntime;
  readonly jobs: NodeVolumeJobs;
  readonly worker: Worker;
  readonly tunnel: LinkAcceptor;
  readonly machine: HostWatcher;
  readonly paths: PathWatcher;
  readonly manager: NodeRoleReconciler;
  readonly api: WorkerApiListener;
  readonly exits: ExitWatch;
  /** Each stops a background job of the node. */
  readonly closers: (() => void)[];
}

/** `pending` is the request that made this machine a node. It is answered once the node runs. */
export async function startNode(
  node: RunningNode,
  pending: PendingSwarmRequest | undefined,
): Promise<void> {
  const { context, runtime, content, peers, worker, machine, manager, api, closers } = node;
  const { stateDir, config, log, status } = context;
  closers.push(watchChecks(context, runtime.base.namespaces), startVolumeJobs(node));
  closers.push(watchShortages(node));
  const managing = isMarkedRemoved(stateDir) ? undefined : manager.start(config);
  await startServing(node);
  node.paths.start(worker.pathDirectory);
  closers.push(() => node.paths.close());
  const failed = await managing;
  if (failed !== undefined && !status.isRemoved) throw new WorkerStartError(failed);
  const expiry = watchExpiry(context, peers.renewer, worker, machine);
  api.setExpiry(expiry);
  closers.push(expiry.close);
  if (config.role === "worker") await api.serve();
  closers.push(await watchRemoval(node));
  if (!config.local) machine.recordInterface();
  void node.exits.started().then(() => worker.openSession());
  closers.push(startLogMaintenance(context, peers.reach.network, worker));
  const accessLogs = startAccessLogSweeper(context, peers.reach.network, worker);
  closers.push(() => accessLogs.close());
  closers.push(startCleanup(context, content, runtime, { worker, accessLogs }));
  if (pending !== undefined) {
    if (!status.isRemoved) await waitUntilConnected(worker, stateDir);
    if (pending.isNew) await copyLocalImagesToCluster(stateDir, config, log);
    const joinsAsManager = pending.isNew && config.role === "manager" && !config.bootstrap;
    if (joinsAsManager) void waitForVote(config).then(pending.respond);
    else pending.respond(undefined);
  }
  log.write("info", "ready", { address: config.address });
  announceReady();
  peers.reach.start();
  machine.start(worker.cannotWrite);
}

export async function stopNode(
  node: RunningNode,
  { reason, keep, machineStops = false }: StopNodeOptions,
): Promise<void> {
  const { runtime, content, planes, peers, machine, worker, standalone, manager } = node;
  const { stateDir, config, log, status } = node.context;
  // A node that is ending already is a refused copy, which must not serve any longer.
  const delayMs = keep || status.isEnding ? 0 : worker.failHealthCheck();
  status.isEnding = true;
  log.write("info", "stopping", { reason, keepTasks: keep });
  if (delayMs > 0) await sleep(delayMs);
  peers.renewer.close();
  if (machineStops) await stopTasksForShutdown(node);
  else {
    if (!keep) await standalone.stopAll();
    await new Promise<void>((resolve) =>
      worker.leave({ keepTasks: keep, backWithinMs: keep ? RETURN_WITHIN_MS : 0 }, resolve),
    );
  }
  if (!keep) removeTaskSecrets(config.nodeId, { isEnd: true });
  if (!keep && !machineStops) {
    await content.bundles.clear();
    await removeStandaloneFiles(stateDir);
  }
  // The manager stops after the tasks: it may be the leader, which must hear how they ended.
  await manager.stop();
  peers.copies.close();
  for (const close of node.closers) close();
  await Promise.race([flushBackgroundWrites(), sleep(FLUSH_MS_MAX, undefined, { ref: false })]);
  machine.close();
  peers.reach.close();
  worker.close();
  await node.recording?.close();
  await standalone.close();
  await planes.plane?.close(keep);
  runtime.engine.close();
  runtime.anonymousCopies.close();
  peers.network.close("this worker is stopping");
  await Promise.allSettled([planes.dataPlane.close(keep)]);
}

/** Stops tasks and standalone containers at the same time, because the init system is waiting. */
async function stopTasksForShutdown({ worker, standalone, manager }: RunningNode): Promise<void> {
  const leave = { keepTasks: false, backWithinMs: 0, machineStops: true } as const;
  const left = new Promise<void>((resolve) => worker.leave(leave, resolve));
  const stopped = Promise.all([left, standalone.stopAll(true)]);
  const timeout = sleep(SHUTDOWN_TIMEOUT_MS);
  await Promise.race([stopped, sleep(SHUTDOWN_HANDOVER_MS)]);
  await manager.stop();
  await Promise.race([stopped, timeout]);
}

/** A server probes in the background at once. A local cluster waits for its first image. */
function watchChecks({ config, events }: NodeContext, { checks }: TaskNamespaces): () => void {
  const close = checks.watch(() => events.emit("described"));
  if (!config.local) void checks.checkContainers();
  return close;
}

function watchShortages({ runtime, worker, standalone }: RunningNode): () => void {
  runtime.shortages.start([
    {
      kind: "service",
      cgroups: runtime.cgroups,
      findName: (taskId) => worker.task(taskId)?.assignment()?.serviceName,
    },
    {
      kind: "container",
      cgroups: standalone.cgroups,
      findName: (taskId) => standalone.task(taskId)?.record.name,
    },
  ]);
  return () => runtime.shortages.close();
}

function startVolumeJobs(node: RunningNode): () => void {
  const { context, runtime, content, peers, worker, standalone, jobs } = node;
  const { entry, config, clock, log } = context;
  jobs.start({
    entry,
    config,
    clock,
    log,
    worker,
    standalone,
    engine: runtime.engine,
    cgroups: runtime.cgroups,
    volumes: runtime.base.volumes,
    images: content.images,
    bundles: content.bundles,
    network: peers.reach.network,
  });
  return () => jobs.close();
}

/** Starts the agent, and waits until it and the data plane listen. */
async function startServing({ worker, planes, content, peers, jobs, tunnel }: RunningNode) {
  const paths = {
    "/bundles": content.images.sendLayer,
    "/node": tunnel,
    "/identity": peers.copies.accept,
    "/standby": jobs.accept,
  };
  const served = new Promise<string | undefined>((resolve) => worker.start(resolve, paths));
  for (const error of await Promise.all([served, planes.dataPlane.ready])) {
    if (error !== undefined) throw new WorkerStartError(`Cannot start worker: ${error}`);
  }
}
