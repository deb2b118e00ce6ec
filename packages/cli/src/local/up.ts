/**
 * `skein up` creates or resumes a local cluster, or repairs one that is running. The process
 * that holds the state directory's lock is the only launcher. Others wait for it and attach.
 *
 * The nodes that start keep running, even without a leader, because every repair needs them.
 */

import { accessSync, constants, rmSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { fail, ok, type Result } from "@skein/common/result";
import { type DirectoryLock, lockDirectory } from "@skein/common/system/fs/lock-file";
import { makeDirectoryPrivate } from "@skein/common/system/fs/state-directory";
import { CLUSTER_READY_TIMEOUT_MS, LOCAL_NODES_MAX, READY_POLL_MS } from "../limits.ts";
import { type AddressClaim, claimFreeAddresses, reclaimAddresses } from "./address-claim.ts";
import { ADVERTISE_NONE, advertiseCluster } from "./advertise.ts";
import { changeCluster } from "./change.ts";
import { type ClusterFile, readClusterFile } from "./cluster-file.ts";
import {
  type ClusterChange,
  listenPrivately,
  sendLauncherRequest,
  serveLauncherSocket,
} from "./control.ts";
import { handleLauncherRequest } from "./control-handlers.ts";
import { createLocalCluster } from "./create.ts";
import { stopDashboard } from "./dashboard-process.ts";
import { stopLocalCluster } from "./down.ts";
import { Launcher } from "./launcher.ts";
import { checkNodeProgramsBuilt } from "./node-process.ts";
import {
  formatShortfall,
  getReadyTimeoutMs,
  type Shortfall,
  waitForNodesReady,
} from "./nodes-ready.ts";
import {
  claimSocketDirectory,
  getLauncherSocketPath,
  getSteeringSocketPath,
  makePrivateDirectory,
} from "./paths.ts";
import { chooseLocalNetworkMode } from "./planes.ts";
import { killTasks, listLiveClusterPids } from "./processes.ts";
import { superviseProjectSnapshots } from "./project-snapshots.ts";
import { endOrphanedNodes, repairCluster } from "./repair.ts";
import {
  checkDiskSpace,
  checkHostRequirements,
  readHostCapabilities,
  SHARED_LOOPBACK_WARNING,
} from "./requirements.ts";
import { reserveManagers } from "./reserve-managers.ts";
import {
  checkApiPort,
  checkClusterMatches,
  checkUnrelatedFiles,
  describeStateDirectoryError,
  findLocalCluster,
  type LocalClusterSpec,
  listReservedClusterIndexes,
  resolveSocketDirectory,
} from "./state-directory.ts";
import { unlockNodes } from "./unlock.ts";

export interface ClusterStartOptions
  extends LocalClusterSpec,
    Pick<ClusterChange, "advertise" | "listen"> {
  /** The name to use if a new cluster is created. */
  readonly newName: string;
  readonly restartAfterMs: number | undefined;
  /** Reports processes that exit unexpectedly, and repairs. */
  readonly warn: (line: string) => void;
  readonly progress: (ready: number, all: number) => void;
  /** Called as soon as there is something to stop, long before the cluster is ready. */
  readonly started: (handle: LocalClusterHandle) => void;
}

export interface LocalClusterHandle {
  readonly file: ClusterFile;
  /** Stops everything and keeps the state. Idempotent. */
  stop(reason: string): Promise<void>;
  /** Resolves when the cluster has been taken down, by this process or another. */
  readonly ended: Promise<void>;
}

export type ClusterStartResult =
  | { readonly kind: "started"; readonly handle: LocalClusterHandle; readonly shortfall: Shortfall }
  /** The cluster was already running, started by another process. */
  | { readonly kind: "attached"; readonly file: ClusterFile; readonly shortfall: Shortfall };

/** Starts the cluster in this process, or attaches to it. The error is a message for the user. */
export async function startLocalCluster(
  options: ClusterStartOptions,
): Promise<Result<ClusterStartResult, string>> {
  const { stateDir, sockets } = options;
  const problem =
    checkHostRequirements(readHostCapabilities()) ?? checkNodeProgramsBuilt() ?? checkSize(options);
  if (problem !== undefined) return fail(problem);
  try {
    makePrivateDirectory(stateDir);
    accessSync(stateDir, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    return fail(describeStateDirectoryError(stateDir, error));
  }
  const conflict =
    checkUnrelatedFiles(stateDir) ??
    makeDirectoryPrivate(stateDir) ??
    claimSocketDirectory(stateDir, sockets);
  if (conflict !== undefined) return fail(conflict);
  const held = await lockOrAttach(options);
  if (!held.ok) return held;
  if (held.value.kind === "attached") return ok(held.value);
  const { lock, orphaned } = held.value;
  const listen = options.listen ?? orphaned?.launcher?.listen;
  return startLocked({ ...options, listen }, lock, orphaned !== undefined);
}

type LockResult =
  | Extract<ClusterStartResult, { kind: "attached" }>
  /** `orphaned` is the cluster whose launcher died, and whose tasks still run. */
  | { readonly kind: "locked"; readonly lock: DirectoryLock; readonly orphaned?: ClusterFile };

async function lockOrAttach(options: ClusterStartOptions): Promise<Result<LockResult, string>> {
  const { stateDir } = options;
  const deadline = performance.now() + CLUSTER_READY_TIMEOUT_MS;
  for (;;) {
    const lock = lockDirectory(stateDir);
    if (lock.ok) {
      const known = readClusterFile(stateDir);
      if (!known.ok || listLiveClusterPids(stateDir, known.value).length === 0) {
        return ok({ kind: "locked", lock: lock.value });
      }
      return takeOver(options, known.value, lock.value);
    }
    if (lock.error.code !== "locked")
      return fail(describeStateDirectoryError(stateDir, lock.error.message));
    const path = getLauncherSocketPath(resolveSocketDirectory(stateDir));
    const response = await sendLauncherRequest(
      path,
      { do: "wait" },
      CLUSTER_READY_TIMEOUT_MS + 5000,
    );
    if (response?.ok === true) {
      const file = readClusterFile(stateDir);
      return file.ok ? attach(options, file.value) : fail(file.error.message);
    }
    // A launcher that is just starting has no socket yet; one that is stopping will free the lock.
    if (response !== undefined && !hasMessageCode(response, "cluster-stopping"))
      return fail(response.message);
    if (performance.now() > deadline)
      return fail(`${lock.error.message}, which does not respond\nStop that process.`);
    await sleep(READY_POLL_MS);
  }
}

/** Replaces the launcher of nodes that outlived theirs. */
async function takeOver(
  options: ClusterStartOptions,
  file: ClusterFile,
  lock: DirectoryLock,
): Promise<Result<LockResult, string>> {
  const { stateDir, warn } = options;
  // What would fail the start must be found while the nodes still serve.
  const found = findLocalCluster(options);
  const problem = found.ok ? unlockNodes(stateDir, file) : found.error;
  if (problem !== undefined) {
    lock.release();
    return fail(problem);
  }
  if (file.plane === undefined) {
    warn("The launcher was not running. Restarting the nodes; their tasks keep running.");
    await endOrphanedNodes(stateDir, file);
    return ok({ kind: "locked", lock, orphaned: file });
  }
  // On the other planes, data plane processes outlive the agents and hold the old sockets.
  warn("The launcher was not running. Restarting the nodes and their tasks.");
  lock.release();
  const stopped = await stopLocalCluster(stateDir, false);
  return stopped.ok ? lockOrAttach(options) : stopped;
}

async function attach(
  options: ClusterStartOptions,
  file: ClusterFile,
): Promise<Result<LockResult, string>> {
  const problem = checkClusterMatches(options, file) ?? checkApiPort(options, file);
  if (problem !== undefined) return fail(problem);
  const repaired = await repairCluster(options, file);
  if (!repaired.ok) return repaired;

  const now = readClusterFile(options.stateDir);
  if (!now.ok) return fail(now.error.message);
  return ok({ kind: "attached", file: now.value, shortfall: repaired.value });
}

async function startLocked(
  options: ClusterStartOptions,
  lock: DirectoryLock,
  keepsTasks: boolean,
): Promise<Result<ClusterStartResult, string>> {
  const prepared = await prepare(options);
  if (!prepared.ok) {
    lock.release();
    return prepared;
  }
  const { file, claim } = prepared.value;
  // Kill tasks whose agents died with an earlier launcher, since no node will adopt them.
  if (!keepsTasks) await killTasks(options.stateDir, file.nodes);
  const { stateDir, restartAfterMs, warn, progress } = options;
  const launcher = new Launcher({ stateDir, file, restartAfterMs, warn, progress });
  superviseProjectSnapshots(stateDir, file, warn);
  let settle: (failed: string | undefined) => void = () => undefined;
  const readiness = new Promise<string | undefined>((resolve) => {
    settle = resolve;
  });
  const handle = await createHandle({ options, launcher, claim, lock, readiness });
  // A cluster that is to be closed must not listen during its start either.
  if (options.advertise === ADVERTISE_NONE)
    await advertiseCluster(launcher, stateDir, ADVERTISE_NONE);
  options.started(handle);

  const started = await startNodes(launcher, options, prepared.value);
  settle(started.ok ? undefined : started.error);
  if (started.ok) return ok({ kind: "started", handle, shortfall: started.value });
  await handle.stop("the cluster did not become ready");
  return started;
}

/** Fails if an option cannot be applied, or the user stops the cluster meanwhile. */
async function startNodes(
  launcher: Launcher,
  options: ClusterStartOptions,
  { claim: { blocked = [] }, isResumed }: Prepared,
): Promise<Result<Shortfall, string>> {
  const { stateDir, warn, advertise, listen, managers, workers } = options;
  const nodes = launcher.file.nodes.filter(
    ({ name }) => !blocked.some(({ node }) => node === name),
  );
  for (const node of nodes) launcher.startNode(node);
  const failures = [...blocked, ...(await launcher.ready(nodes, getReadyTimeoutMs(nodes.length)))];

  // A new address may be what the cluster needs to get a leader.
  const opened = await changeCluster(launcher, stateDir, { advertise, listen });
  if (!opened.ok) return opened;

  const isStopping = (): boolean => launcher.stopping;
  const wait = { isResumed, failures, isStopping, warn };
  const shortfall = await waitForNodesReady({ stateDir, file: launcher.file }, wait);
  if (launcher.stopping) return fail("the cluster was stopped during startup");
  if (shortfall.error !== undefined) return ok(shortfall);

  if (!isResumed) {
    for (const warning of await reserveManagers(launcher.file)) warn(warning);
    // A new cluster is of use only as it was ordered.
    const isWhole = shortfall.failures.length === 0;
    return ok(isWhole ? shortfall : { ...shortfall, error: "not all nodes have started" });
  }

  const grown = await changeCluster(launcher, stateDir, { managers, workers, dropsRemoved: true });
  if (!grown.ok) return grown;
  for (const notice of grown.value) warn(notice);
  return ok(shortfall);
}

interface Prepared {
  readonly file: ClusterFile;
  readonly claim: AddressClaim;
  readonly isResumed: boolean;
}

async function prepare(options: ClusterStartOptions): Promise<Result<Prepared, string>> {
  const { stateDir, sockets, directory } = options;
  const found = findLocalCluster(options);
  if (!found.ok) return found;
  const name = found.value?.file.name ?? options.newName;
  const owner = `cluster ${name} of pid ${process.pid}, state in ${stateDir}`;
  if (found.value !== undefined) {
    const { file, nodes, notice } = found.value;
    if (notice !== undefined) options.warn(notice);
    const locked = unlockNodes(stateDir, file);
    if (locked !== undefined) return fail(locked);
    const claim = await reclaimAddresses({ index: file.index, nodes, owner });
    if (!claim.ok) return claim;

    // Another program's port on all addresses blocks every manager. Nothing would work then.
    const { blocked = [], release } = claim.value;
    const managers = nodes.filter(({ role }) => role === "manager");
    const free = managers.filter(({ name }) => !blocked.some(({ node }) => node === name));
    const error =
      managers.length > 0 && free.length === 0 && formatShortfall({ failures: blocked });
    if (!error) return ok({ file, claim: claim.value, isResumed: true });
    release();
    return fail(error);
  }
  const { managers, workers } = getSize(options);
  const noSpace = checkDiskSpace(stateDir, managers);
  if (noSpace !== undefined) return fail(noSpace);
  const chosen = chooseLocalNetworkMode(options.plane, options.warn);
  if (!chosen.ok) return chosen;
  const plane = chosen.value;
  const claim = await claimFreeAddresses(
    managers + workers,
    owner,
    listReservedClusterIndexes(stateDir),
  );
  if (!claim.ok) return claim;
  const { index, ports } = claim.value;
  if (ports === "block") {
    if (options.apiPort) {
      claim.value.release();
      return fail("all nodes share one loopback address on this host\nOmit --api-port.");
    }
    options.warn(SHARED_LOOPBACK_WARNING);
  }
  try {
    const size = { managers, workers };
    const { apiPort } = options;
    const cluster = { stateDir, sockets, name, index, ports, ...size, plane, directory, apiPort };
    return ok({ file: await createLocalCluster(cluster), claim: claim.value, isResumed: false });
  } catch (error) {
    claim.value.release();
    return fail(describeStateDirectoryError(stateDir, error));
  }
}

function getSize(options: Pick<ClusterStartOptions, "managers" | "workers">): {
  readonly managers: number;
  readonly workers: number;
} {
  return { managers: options.managers ?? 3, workers: options.workers ?? 3 };
}

function checkSize(options: ClusterStartOptions): string | undefined {
  const { managers, workers } = getSize(options);
  if (managers < 1)
    return "a cluster needs at least one manager\nUse --managers 1, or 3 for fault tolerance.";
  const sum = managers + workers;
  if (sum <= LOCAL_NODES_MAX) return undefined;
  return `${sum} nodes are too many: at most ${LOCAL_NODES_MAX} managers and workers together`;
}

interface HandleParts {
  readonly options: ClusterStartOptions;
  readonly launcher: Launcher;
  readonly claim: AddressClaim;
  readonly lock: DirectoryLock;
  readonly readiness: Promise<string | undefined>;
}

async function createHandle({
  options,
  launcher,
  claim,
  lock,
  readiness,
}: HandleParts): Promise<LocalClusterHandle> {
  let finish: () => void = () => undefined;
  const ended = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const path = getLauncherSocketPath(options.sockets);
  let stopping: Promise<void> | undefined;
  const stop = (reason: string): Promise<void> => {
    stopping ??= launcher.stop(reason).then(async () => {
      await stopDashboard(options.stateDir);
      claim.release();
      steering.close();
      server.close();
      rmSync(path, { force: true });
      lock.release();
      finish();
    });
    return stopping;
  };
  const steering = await listenPrivately(
    createServer((socket) => launcher.access.serveSteering(socket)),
    getSteeringSocketPath(options.sockets),
  );
  const server = await serveLauncherSocket(path, (request) =>
    handleLauncherRequest({ launcher, stop, readiness, stateDir: options.stateDir }, request),
  );
  return {
    get file() {
      return launcher.file;
    },
    stop,
    ended,
  };
}
