/** The parts of a running node, and the order in which they start and end. */

import { setTimeout as sleep } from "node:timers/promises";
import { SHUTDOWN_TIMEOUT_MS } from "@skein/common/model/node-shutdown";
import { removeTaskSecrets } from "@skein/common/system/fs/secret-directories";
import type { Worker } from "../agent/worker.ts";
import { startBundleSweeper } from "../bundles/sweep-bundles.ts";
import type { WorkerRelay } from "../discovery/worker-relay.ts";
import { copyLocalImagesToCluster } from "../images/open-images.ts";
import type { StandaloneRuntime } from "../standalone/runtime.ts";
import { type WorkerAdapters, WorkerStartError } from "./adapters.ts";
import type { CertificateRenewer } from "./certificate-renewer.ts";
import { watchExpiry } from "./expired-node.ts";
import type { NodeRoleReconciler } from "./follow-role.ts";
import type { HostWatcher } from "./host-watcher.ts";
import { announceReady } from "./launcher-channel.ts";
import { startLogMaintenance } from "./log-jobs.ts";
import { waitUntilConnected } from "./membership.ts";
import type { WorkerApiListener } from "./node-api.ts";
import { removeStandaloneFiles } from "./standalone-engine.ts";
import type { PendingSwarmRequest } from "./wait-for-cluster.ts";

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

export interface StopNodeOptions {
  readonly reason: string;
  /** The tasks run on for the next worker to adopt. */
  readonly keep: boolean;
  /** The machine shuts down. The node will need its images and its tasks at the next boot. */
  readonly machineStops?: boolean;
}

export interface RunningNode {
  readonly stateDir: string;
  readonly adapters: WorkerAdapters;
  readonly worker: Worker;
  readonly standalone: StandaloneRuntime;
  readonly renewer: CertificateRenewer;
  readonly reach: WorkerRelay;
  readonly machine: HostWatcher;
  readonly manager: NodeRoleReconciler;
  readonly api: WorkerApiListener;
  /** Each stops a background job of the node. */
  readonly closers: (() => void)[];
  isEnding: boolean;
}

/** `pending` is the request that made this machine a node. It is answered once the node runs. */
export async function startNode(
  node: RunningNode,
  pending: PendingSwarmRequest | undefined,
): Promise<void> {
  const { stateDir, adapters, worker, reach, machine, manager, api, closers } = node;
  const managing = manager.start(adapters.config);
  await startServing(worker, adapters);
  const failed = await managing;
  if (failed !== undefined) throw new WorkerStartError(failed);
  const expiry = watchExpiry(node);
  api.setExpiry(expiry);
  closers.push(expiry.close);
  if (adapters.config.role === "worker") await api.serve();
  closers.push(startLogMaintenance({ ...adapters, network: reach.network, stateDir }, worker));
  closers.push(startBundleSweeper(adapters.bundles, adapters.images, worker));
  if (pending !== undefined) {
    await waitUntilConnected(worker, stateDir);
    if (pending.isNew) await copyLocalImagesToCluster(stateDir, adapters.config, adapters.log);
    pending.respond(undefined);
  }
  adapters.log.write("info", "ready", { address: adapters.config.address });
  announceReady();
  reach.start();
  machine.start();
}

export async function stopNode(
  node: RunningNode,
  { reason, keep, machineStops = false }: StopNodeOptions,
): Promise<void> {
  const { stateDir, adapters, worker, standalone, renewer, reach, manager } = node;
  // A node that is ending already is a refused copy, which must not serve any longer.
  const delayMs = keep || node.isEnding ? 0 : worker.failHealthCheck();
  node.isEnding = true;
  adapters.log.write("info", "stopping", { reason, keepTasks: keep });
  if (delayMs > 0) await sleep(delayMs);
  renewer.close();
  if (machineStops) await stopTasksForShutdown(node);
  else {
    if (!keep) await standalone.stopAll();
    await new Promise<void>((resolve) =>
      worker.leave({ keepTasks: keep, backWithinMs: keep ? RETURN_WITHIN_MS : 0 }, resolve),
    );
  }
  if (!keep) removeTaskSecrets(adapters.config.nodeId, { isEnd: true });
  if (!keep && !machineStops) {
    await adapters.bundles.clear();
    await removeStandaloneFiles(stateDir);
  }
  // The manager stops after the tasks: it may be the leader, which must hear how they ended.
  await manager.stop();
  for (const close of node.closers) close();
  reach.close();
  worker.close();
  await adapters.recording?.close();
  await standalone.close();
  await adapters.plane?.close(keep);
  adapters.engine.close();
  adapters.network.close("this worker is stopping");
  await Promise.allSettled([adapters.dataPlane.close(keep)]);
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

/** Starts the agent, and waits until it and the data plane listen. */
async function startServing(worker: Worker, { dataPlane }: WorkerAdapters): Promise<void> {
  const served = new Promise<string | undefined>((resolve) => worker.start(resolve));
  for (const error of await Promise.all([served, dataPlane.ready])) {
    if (error !== undefined) throw new WorkerStartError(`Cannot start worker: ${error}`);
  }
}
