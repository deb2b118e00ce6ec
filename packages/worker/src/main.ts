/**
 * `skein-worker` (options: node/command-line.ts) runs the node whose `node.json` lies in the
 * state directory. Without one it serves the Engine API until `swarm init` or `swarm join` makes
 * this machine a node. On real machines it starts the manager process beside it, too.
 *
 * How it ends:
 *   SIGTERM, or the launcher's `stop`     its tasks are drained and stopped first.
 *   the same with `--keep-tasks`          the tasks run on, and the next worker adopts them.
 *   SIGUSR2, or SIGTERM while systemd     its tasks are drained and stopped in any case, and what
 *   shuts down                            the node needs at the next boot is kept.
 *   kill -9, or a crash                   the tasks run on, and the next worker adopts them.
 *   the launcher dies                     nothing ends; the channel just closes.
 */

import { existsSync, mkdirSync, rmSync } from "node:fs";
import { resolve as absolute, join } from "node:path";
import { fileURLToPath } from "node:url";
import { errorMessage } from "@skein/common/error-message";
import type { Log } from "@skein/common/io/log";
import { SHUTDOWN_SIGNAL } from "@skein/common/model/node-shutdown";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { forgetUnlockKey, isNodeLocked } from "@skein/common/system/crypto/autolock";
import { useBallast } from "@skein/common/system/fs/ballast";
import { findLockHolder, lockDirectory } from "@skein/common/system/fs/lock-file";
import { resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { linkDockerSocket } from "@skein/common/system/install/docker-socket";
import { yieldToTasks } from "@skein/common/system/process/background";
import { hasSystemd, isSystemdShuttingDown } from "@skein/common/system/process/systemd";
import { removeResticSessions } from "@skein/common/system/restic/leftovers";
import { createJsonLog } from "@skein/common/system/telemetry/json-log";
import { openSocketDirectory } from "./node/api-group.ts";
import { assembleNode } from "./node/assemble-node.ts";
import { checkCommandLine, optionOrDefault, readWorkerOptions } from "./node/command-line.ts";
import { openNodeContext, WorkerStartError } from "./node/context.ts";
import { ExitWatch } from "./node/exit-watch.ts";
import { waitForAddress } from "./node/follow-address.ts";
import {
  announceReady,
  applyLauncherSettings,
  onLauncherMessages,
  removeReadyFile,
  sendToLauncher,
} from "./node/launcher-channel.ts";
import { isRefusedCopy, markRefusedCopy } from "./node/machine-record.ts";
import { removeClusterState } from "./node/membership.ts";
import { claimIdentity } from "./node/own-identity.ts";
import { explainRefusal } from "./node/refused-copy.ts";
import { type RunningNode, startNode, stopNode } from "./node/running-node.ts";
import { SocketHolder } from "./node/socket-holder.ts";
import { StandaloneEngine } from "./node/standalone-engine.ts";
import { repairStateDirectory } from "./node/state-repairs.ts";
import { stopAddressBoundTasks } from "./node/stranded-tasks.ts";
import type { PendingSwarmRequest, WaitForClusterOptions } from "./node/wait-for-cluster.ts";
import { waitForCluster } from "./node/wait-for-cluster.ts";
import {
  findOwnInstallation,
  readLastUpgrade,
  updateUnitsAfterTrial,
} from "./upgrade/begin-upgrade.ts";
import { findStartRefusal, maybeRefuseUpgrade } from "./upgrade/refusal.ts";

/** Answers a `leave` request. It is called once the next server listens. */
type PendingResponse = (() => void) | undefined;

const PROGRAM = fileURLToPath(import.meta.url);
/** `checkCommandLine` requires it. */
const stateDir = absolute(optionOrDefault("--state-dir", ""));
const identityDirectory = join(stateDir, "identity");
const keepTasks = process.argv.includes("--keep-tasks");
let log: ReturnType<typeof createJsonLog> | undefined;
const socketHolder = new SocketHolder();
let running: RunningNode | undefined;
/** Undefined until this process holds the state directory. */
let exits: ExitWatch | undefined;
/** Lets `main` go on after the node has left its cluster or moved. */
let onLeft: (answer: PendingResponse) => void = () => undefined;
let standalone: StandaloneEngine | undefined;
/** A shutdown that was requested while the node was leaving its cluster or moving. */
let deferredShutdown: (() => void) | undefined;
main().catch((error: unknown) => stop(errorMessage(error)));

async function main(): Promise<void> {
  await maybeRefuseUpgrade();
  checkCommandLine();
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  useBallast(stateDir);
  const lock = lockDirectory(stateDir);
  if (!lock.ok) throw new WorkerStartError(`Cannot start worker: ${lock.error.message}`);
  containBugs();
  const { name, apiSocket } = readWorkerOptions(stateDir);
  const startLog = createJsonLog({ node: name, role: "worker", level: "info" });
  // A failure is reported by the task or the build that waits for it.
  void repairStateDirectory(stateDir, startLog);
  yieldToTasks(stateDir);
  for (const name of [".", "build"]) void resumeRemovals(join(stateDir, name), startLog);
  void removeResticSessions(join(stateDir, "restic"), startLog);
  // A manager removes its own when it starts, but a locked one does not start.
  if (findLockHolder(join(stateDir, "manager")) === undefined)
    void removeResticSessions(join(stateDir, "manager/restic"), startLog);
  openSocketDirectory(apiSocket, stateDir, startLog);
  const watch = new ExitWatch(apiSocket);
  exits = watch;
  maintainInstallation(apiSocket, startLog);
  removeReadyFile();
  const refusal = findStartRefusal(startLog);
  if (refusal !== undefined) throw new WorkerStartError(`Cannot start worker: ${refusal}`);
  process.on("exit", removeReadyFile);
  listenToLauncher();
  let respond: PendingResponse;
  for (;;) {
    const pending = await waitForCluster(standaloneOptions(), respond);
    try {
      const formerAddress = readNodeConfigFile(stateDir)?.address;
      await waitForAddress({ stateDir, log }, (reason) => exits?.explain(reason));
      const usedAt = await claimIdentity({ stateDir, log, formerAddress, isNew: pending?.isNew });
      if (usedAt !== undefined) markRefusedCopy(stateDir, usedAt);
      respond =
        usedAt === undefined
          ? await runNode(pending, watch)
          : () => pending?.respond(explainRefusal(stateDir));
    } catch (error) {
      if (pending === undefined) throw error;
      if (pending.isNew) void removeClusterState(readWorkerOptions(stateDir));
      const reason = errorMessage(error);
      pending.respond(reason);
      // Exit instead of closing the sockets of a half-started node one by one.
      throw new WorkerStartError(
        pending.isNew ? `${reason}: the cluster's state was removed` : reason,
      );
    }
  }
}

function maintainInstallation(apiSocket: string, startLog: Log): void {
  const installation = findOwnInstallation();
  if (installation === undefined) return;
  // A version on trial is rolled back if it keeps exiting, and the leader waits for that.
  if (readLastUpgrade(installation)?.state === "trying") exits?.reset();
  updateUnitsAfterTrial(installation).catch((error: unknown) =>
    startLog.write("error", "cannot update the systemd units", { error: errorMessage(error) }),
  );
  try {
    // /run is empty after a boot.
    linkDockerSocket(apiSocket);
  } catch (error) {
    startLog.write("warn", "cannot link Docker's socket path", { error: errorMessage(error) });
  }
}

function standaloneOptions(): WaitForClusterOptions {
  const home = readWorkerOptions(stateDir);
  const journal = createJsonLog({ node: home.name, role: "worker", level: "info" });
  log = journal;
  standalone = new StandaloneEngine({ home, entry: import.meta.url, log: journal, bug: reportBug });
  return {
    engine: standalone,
    bug: reportBug,
    home,
    log: journal,
    announce: () => {
      exits?.reset();
      announceReady();
    },
    serves: (handler) => socketHolder.releaseTo(handler),
  };
}

/** Resolves when the node has left its cluster (with the pending answer) or has moved. */
async function runNode(
  pending: PendingSwarmRequest | undefined,
  watch: ExitWatch,
): Promise<PendingResponse> {
  const context = openNodeContext(stateDir, import.meta.url);
  log = context.log;
  // Users kill the nodes of a local cluster on purpose, and its launcher reports failed starts.
  if (context.config.local) watch.close();
  const whenLeft = new Promise<PendingResponse>((resolve) => {
    onLeft = resolve;
  });
  // A peer may refuse the node while it is still starting.
  const refuse = (usedAt: string): void => void started.then(() => refuseNode(usedAt), reportBug);
  running = await assembleNode(context, {
    socketHolder,
    exits: watch,
    leave: leaveCluster,
    move: moveNode,
    refuse,
    bug: reportBug,
    fatal: (reason) => stop(`Cannot continue: ${reason}`),
  });
  applyLauncherSettings(running);
  const started: Promise<void> = startNode(running, pending);
  await started;
  deferredShutdown?.();
  return whenLeft;
}

/** Resolves when this machine has left its cluster and its socket reports that. */
async function leaveCluster(): Promise<void> {
  const node = running;
  if (node === undefined || node.context.status.isEnding) return;
  await stopNode(node, { reason: "leaving the swarm", keep: false });
  const { anonymousCopies, engine } = node.runtime;
  for (const { taskId } of node.worker.tasks())
    await anonymousCopies.retire(engine.directory(taskId));
  await removeClusterState(readWorkerOptions(stateDir));
  running = undefined;
  await new Promise<void>((resolve) => onLeft(resolve));
  deferredShutdown?.();
  // The pending request is answered on the old server's connection.
  setTimeout(() => void node.api.close(), 100).unref();
}

/** Every socket is bound to the old address, so the node starts again within this process. */
async function moveNode(): Promise<void> {
  const node = running;
  if (node === undefined || node.context.status.isEnding) return;
  // A copy of a running machine's memory is noticed here.
  const [usedAt] = await Promise.all([
    claimIdentity({ stateDir, log, formerAddress: node.context.config.address }),
    stopAddressBoundTasks(node.context.config, node.runtime.engine, node.worker),
  ]);
  if (usedAt !== undefined) return refuseNode(usedAt);
  if (node.context.status.isEnding) return;
  await stopNode(node, { reason: "its address changed", keep: true });
  await node.api.close();
  running = undefined;
  onLeft(undefined);
}

/** Another machine runs this node. The cluster must not take this stop for that machine's. */
async function refuseNode(usedAt: string): Promise<void> {
  const node = running;
  if (node === undefined || node.context.status.isEnding) return;
  const reason = "another machine has this node's identity";
  node.context.status.isEnding = true;
  node.peers.network.close(reason);
  try {
    await node.manager.stop();
    await stopNode(node, { reason, keep: false });
    await node.api.close();
    markRefusedCopy(stateDir, usedAt);
  } catch (error) {
    stop(errorMessage(error));
  }
  running = undefined;
  onLeft(() => deferredShutdown?.());
}

/** Ends the process. A machine that is in no cluster ends at once. */
function shutDown(reason: string, keep: boolean, machineStops = false): void {
  const node = running;
  exits?.close();
  if (node === undefined) {
    const isStarting = existsSync(join(stateDir, "node.json")) && !isNodeLocked(identityDirectory);
    if (isStarting && !isRefusedCopy(stateDir)) process.exit(1);
    rmSync(readWorkerOptions(stateDir).apiSocket, { force: true });
    return void Promise.resolve(standalone?.close(keep, machineStops)).finally(() =>
      process.exit(0),
    );
  }
  deferredShutdown = () => shutDown(reason, keep, machineStops);
  if (node.context.status.isEnding) return;
  void stopNode(node, { reason, keep, machineStops }).then(async () => {
    await Promise.allSettled([node.api.close()]);
    if (!keep) forgetUnlockKey(identityDirectory);
    process.exit(0);
  });
}

function shutDownWithMachine(): void {
  shutDown("the machine shuts down", false, true);
}

async function onSigterm(): Promise<void> {
  if (hasSystemd() && (await isSystemdShuttingDown())) shutDownWithMachine();
  else shutDown("SIGTERM", keepTasks);
}

function listenToLauncher(): void {
  process.on(SHUTDOWN_SIGNAL, shutDownWithMachine);
  process.on("SIGTERM", () => void onSigterm());
  process.on("SIGINT", () => shutDown("SIGINT", keepTasks));
  onLauncherMessages({
    node: () => running,
    stop: (reason, keep) => shutDown(reason, keepTasks || keep),
  });
}

/** A bug in a handler must not end the agent, so it is logged and counted. */
function containBugs(): void {
  process.on("uncaughtException", reportBug);
  process.on("unhandledRejection", reportBug);
}

function reportBug(error: unknown): void {
  running?.context.metrics.count("skein_bugs_total");
  log?.write("error", "bug", { stack: error instanceof Error ? error.stack : String(error) });
}

function stop(reason: string): never {
  log?.write("error", "stopped", { reason, program: PROGRAM });
  exits?.explain(reason.replace(/^Cannot start worker: /, ""));
  process.stderr.write(`${reason}\n`);
  sendToLauncher({ kind: "failed", error: reason });
  process.exit(1);
}
