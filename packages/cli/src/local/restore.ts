/**
 * Makes a local cluster from a backup: a new cluster id, new nodes with certificates from the old
 * CA, and for each manager the initial state that its log builds on (docs/internals/volumes.md). It
 * starts nothing. `skein up` does that.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { clusterId, logIndex } from "@skein/common/ids";
import { RESTORE_INDEX_AHEAD } from "@skein/common/limits";
import type { NodeConfig } from "@skein/common/model/node-config";
import { fail, ok, type Result } from "@skein/common/result";
import type { VerifiedBackupFile } from "@skein/common/system/backup/backup-file";
import { restoreBundleArchives } from "@skein/common/system/backup/restore-archives";
import { storeKeyFromJson } from "@skein/common/system/crypto/store-key";
import { writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { NoRoomError, requireRoom } from "@skein/common/system/fs/disk-space";
import { lockDirectory } from "@skein/common/system/fs/lock-file";
import { makeDirectoryPrivate } from "@skein/common/system/fs/state-directory";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { issueNodeCertificate } from "@skein/common/system/tls/certificates";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import {
  type BackupHeader,
  RESTORE_FILE,
  RESTORE_PLAN_FORMAT,
  type RestorePlan,
} from "@skein/common/wire/backup";
import { encodeJsonHeader } from "@skein/common/wire/json-header";
import { compareNames } from "../output/order.ts";
import { claimFreeAddresses } from "./address-claim.ts";
import { buildClusterFile, type ClusterFile, writeClusterFile } from "./cluster-file.ts";
import { writeNodeConfig } from "./create.ts";
import { buildNodeConfigs } from "./layout.ts";
import {
  claimSocketDirectory,
  getNodeDirectory,
  getSocketDirectory,
  makePrivateDirectory,
} from "./paths.ts";
import {
  checkUnrelatedFiles,
  describeStateDirectoryError,
  isClusterDirectory,
  listReservedClusterIndexes,
} from "./state-directory.ts";

export interface LocalRestoreOptions {
  readonly stateDir: string;
  readonly name: string;
  /** Where tasks without a working directory start. */
  readonly directory: string;
  /** Applies if the cluster is a rehearsal. */
  readonly allowsOutbound?: boolean;
}

/** The error completes "Cannot restore FILE: ". */
export async function restoreLocalCluster(
  backup: VerifiedBackupFile,
  options: LocalRestoreOptions,
): Promise<Result<ClusterFile, string>> {
  const { stateDir } = options;
  const elsewhere = "Use another --state-dir or --cluster.";
  if (isClusterDirectory(stateDir)) return fail(`there is a cluster in ${stateDir}\n${elsewhere}`);
  try {
    makePrivateDirectory(stateDir);
  } catch (error) {
    return fail(describeStateDirectoryError(stateDir, error));
  }
  const sockets = getSocketDirectory(stateDir);
  const problem =
    checkUnrelatedFiles(stateDir) ??
    makeDirectoryPrivate(stateDir) ??
    claimSocketDirectory(stateDir, sockets);
  if (problem !== undefined) return fail(problem);
  const lock = lockDirectory(stateDir);
  if (!lock.ok) return fail(describeStateDirectoryError(stateDir, lock.error.message));
  try {
    return await allocateAndWrite(backup, { ...options, sockets });
  } catch (error) {
    if (error instanceof NoRoomError) return fail(error.message);
    return fail(describeStateDirectoryError(stateDir, error));
  } finally {
    lock.value.release();
  }
}

async function allocateAndWrite(
  backup: VerifiedBackupFile,
  options: LocalRestoreOptions & { readonly sockets: string },
): Promise<Result<ClusterFile, string>> {
  const { stateDir, sockets, name, directory } = options;
  const { head } = backup;
  if (!POOL.test(head.cluster.taskPool)) {
    const pool = `its address pool is ${head.cluster.taskPool}`;
    return fail(
      `it is not a backup of a local cluster (${pool})\nRun: skein swarm init --from-backup`,
    );
  }
  const managers = head.nodes.filter(({ role }) => role === "manager").length;
  const workers = head.nodes.length - managers;
  if (managers === 0) return fail("it contains no manager");
  await requireRoom(stateDir, { bytes: managers * backup.bytes });
  const owner = `restore of pid ${process.pid}`;
  const found = await claimFreeAddresses(
    head.nodes.length,
    owner,
    listReservedClusterIndexes(stateDir),
  );
  if (!found.ok) return found;
  try {
    if (found.value.ports === "block")
      return fail("restore needs more than one loopback address\nRestore it on Linux.");
    const random = systemRandom();
    const configs = buildNodeConfigs({
      sockets,
      name,
      managers,
      workers,
      directory,
      index: found.value.index,
      ports: found.value.ports,
      plane: head.cluster.plane,
      clusterId: clusterId(random.id()),
      newId: () => random.id(),
    });
    return await write(backup, { ...options, configs });
  } finally {
    found.value.release();
  }
}

/** The pool of a local cluster: 10.(64+k).0.0/16. */
const POOL = /^10\.\d+\.0\.0\/16$/;

interface NewCluster extends LocalRestoreOptions {
  readonly sockets: string;
  readonly configs: readonly NodeConfig[];
}

async function write(
  backup: VerifiedBackupFile,
  cluster: NewCluster,
): Promise<Result<ClusterFile, string>> {
  const { stateDir, sockets, configs } = cluster;
  const { head, state } = backup;
  const storeKey = storeKeyFromJson(head.storeKey);
  if (!storeKey.ok) return fail(`its store key is damaged (${storeKey.error})`);
  const now = systemClock().wall();
  const plan: RestorePlan = {
    ...buildRestorePlan(head, configs, now),
    ...(cluster.allowsOutbound && { allowsOutbound: true }),
  };
  for (const config of configs) {
    const { nodeId, role, address, name } = config;
    const directory = getNodeDirectory(stateDir, name);
    const identity = join(directory, "identity");
    makePrivateDirectory(identity);
    const authority = { ...head.authority, clusterId: config.clusterId };
    const request = { nodeId, role, clusterId: config.clusterId, addresses: [address], now };
    writeNodeIdentity(identity, await issueNodeCertificate(authority, request));
    const { availability = config.availability } =
      plan.nodes.find((node) => node.nodeId === nodeId) ?? {};
    if (role === "manager") {
      writeStoreKey(identity, storeKey.value);
      const bytes = Buffer.concat([encodeJsonHeader(plan), state]);
      writeFileSync(join(directory, RESTORE_FILE), bytes, { mode: 0o600, flush: true });
    }
    writeNodeConfig(stateDir, { ...config, availability });
  }
  const managers = configs.filter(({ role }) => role === "manager");
  const directories = managers.map(({ name }) => getNodeDirectory(stateDir, name));
  const archives = restoreBundleArchives(backup, directories);
  if (!archives.ok) return archives;
  const file = buildClusterFile(stateDir, sockets, configs);
  writeClusterFile(stateDir, file);
  return ok(file);
}

/** Maps each old node to a new one: the same name, else the next of the same role. */
export function buildRestorePlan(
  head: BackupHeader,
  configs: readonly NodeConfig[],
  at: number,
): RestorePlan {
  const [first] = configs;
  const left = [...head.nodes].sort((a, b) => compareNames(a.name, b.name));
  const take = (fits: (node: BackupHeader["nodes"][number]) => boolean) => {
    const index = left.findIndex(fits);
    return index < 0 ? undefined : left.splice(index, 1)[0];
  };
  const byName = new Map(
    configs.map(({ name, role }) => [name, take((old) => old.name === name && old.role === role)]),
  );
  const nodes = configs.map((config): RestorePlan["nodes"][number] => {
    const { nodeId, name, role, address, raftId, managerPort } = config;
    const old = byName.get(name) ?? take((node) => node.role === role);
    return {
      nodeId,
      name,
      role,
      address,
      availability: old?.availability ?? config.availability,
      ...(old === undefined ? {} : { from: old.id }),
      ...(raftId === undefined ? {} : { member: { raftId, address: `${address}:${managerPort}` } }),
    };
  });
  return {
    format: RESTORE_PLAN_FORMAT,
    at,
    nodes,
    // A copy on the user's own machine must not write to the original's destination.
    ...(head.offsite && { isRehearsal: true }),
    index: logIndex(head.index + RESTORE_INDEX_AHEAD),
    cluster: {
      id: first?.clusterId ?? clusterId(""),
      name: first?.clusterName ?? "",
      taskPool: first?.taskPool ?? "",
    },
  };
}
