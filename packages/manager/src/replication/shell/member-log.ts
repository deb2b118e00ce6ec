/**
 * Opens a manager's log at startup. This determines the member's id, sets up a restored or forced
 * cluster, and handles a corrupt log.
 */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { findShortage } from "@skein/common/disk-policy";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import { EMPTY_LOG_MESSAGE } from "@skein/common/model/manager-count";
import type { NodeConfig } from "@skein/common/model/node-config";
import type { Result } from "@skein/common/result";
import { addDroppedMembers } from "@skein/common/system/config/dropped-members";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { createFileDisk } from "@skein/common/system/fs/file-disk";
import { syncDirectory } from "@skein/common/system/fs/replace-file";
import { forceNewCluster } from "@skein/raft/force-new-cluster";
import { type OpenedRaftStorage, openRaftStorage } from "@skein/raft/wal/open-storage";
import type { StorageError } from "@skein/raft/wal/storage-error";
import { listDroppedMembers } from "../suspects.ts";
import { loadRaftMember, type RaftMemberFile, replaceRaftMember } from "./member-file.ts";
import { loadRestoredSnapshot, removeRestoreFile } from "./restored-state.ts";

/** Ends the process with a one-line message for the user. */
export class ManagerStartError extends Error {
  override readonly name = "StartError";
}

export interface MemberLogOptions {
  readonly stateDir: string;
  readonly config: NodeConfig;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}

export interface OpenedMemberLog {
  readonly member: RaftMemberFile;
  readonly opened: OpenedRaftStorage;
}

/** The name of a marker file in the node's directory. */
export const FORCE_NEW_CLUSTER = "force-new-cluster";

/** A corrupt log is moved aside if other managers have its contents (see member-file.ts). */
export async function openMemberLog(options: MemberLogOptions): Promise<OpenedMemberLog> {
  const { stateDir, config, random } = options;
  const member = loadRaftMember(stateDir, config, random);
  const opened = await openLog(options, member);
  if (opened.ok) {
    const storage = await applyRestore(options, { member, opened: opened.value });
    return { member, opened: await forceIfRequested(options, member, storage) };
  }
  const { code, message } = opened.error;
  if (code !== "corrupt" || member.others.length === 0) {
    const isLost = code === "corrupt" || code === "no-log";
    const remedy = isLost ? `. No other manager has a copy. ${describeRestore(options)}` : "";
    throw new ManagerStartError(`Cannot start manager: ${message}${remedy}`);
  }
  options.log.write("error", "Raft log is corrupt, rejoining as a new member", { message });
  const again = replaceRaftMember(stateDir, config, random);
  const fresh = await openLog(options, again);
  if (!fresh.ok) throw new ManagerStartError(`Cannot start manager: ${fresh.error.message}`);
  return { member: again, opened: fresh.value };
}

/** The state directory stays: it also holds the volumes and the scheduled backups. */
function describeRestore({ stateDir, config }: MemberLogOptions): string {
  if (config.local) {
    return `Its volumes and backups remain in ${stateDir}. Run: skein restore --cluster NAME FILE`;
  }
  return (
    `Move manager, member.json and node.json out of ${stateDir}, start the node, ` +
    "and run: skein swarm init --from-backup FILE"
  );
}

/** On the first start of a restored cluster, saves the backup as the log's initial snapshot. */
async function applyRestore(
  options: MemberLogOptions,
  { member, opened }: OpenedMemberLog,
): Promise<OpenedRaftStorage> {
  const { stateDir, log } = options;
  const snapshot = loadRestoredSnapshot(stateDir, opened.recovered);
  if (!snapshot.ok) throw new ManagerStartError(`Cannot start manager: ${snapshot.error}`);
  if (snapshot.value === undefined) {
    removeRestoreFile(stateDir);
    return opened;
  }
  const { meta, state } = snapshot.value;
  const { storage } = opened;
  const error = await new Promise<string | undefined>((resolve) => {
    storage.saveSnapshot(meta, state, resolve);
  });
  if (error !== undefined) throw new ManagerStartError(`Cannot start manager: ${error}`);
  await new Promise<void>((resolve) => storage.close(resolve));
  const again = await openLog(options, member);
  if (!again.ok) throw new ManagerStartError(`Cannot start manager: ${again.error.message}`);
  removeRestoreFile(stateDir);
  log.write("info", "starting from a backup", { index: meta.index });
  return again.value;
}

/** If the user forced a new cluster, makes this member the only member and clears the marker. */
async function forceIfRequested(
  { stateDir, log }: MemberLogOptions,
  { raftId }: RaftMemberFile,
  opened: OpenedRaftStorage,
): Promise<OpenedRaftStorage> {
  const marker = join(stateDir, FORCE_NEW_CLUSTER);
  if (!existsSync(marker)) return opened;
  const { storage, recovered } = opened;
  if (recovered.snapshot.index === 0 && recovered.entries.length === 0) {
    rmSync(marker, { force: true });
    throw new ManagerStartError(EMPTY_LOG_MESSAGE);
  }
  const forced = forceNewCluster(recovered, raftId);
  const { hardState, entries, removed, keptTo } = forced;
  addDroppedMembers(stateDir, listDroppedMembers(forced));
  const error = await new Promise<string | undefined>((resolve) => {
    storage.persist([{ kind: "persist", hardState, entries }], resolve);
  });
  if (error !== undefined) throw new ManagerStartError(`Cannot force a new cluster: ${error}`);
  rmSync(marker, { force: true });
  syncDirectory(stateDir);
  log.write("warn", "forced a new cluster with only this manager", { removed, keptTo });
  return { ...opened, recovered: forced.recovered };
}

function openLog(
  { stateDir, config, clock, random, log, metrics }: MemberLogOptions,
  { raftId, bootstrap, others }: RaftMemberFile,
): Promise<Result<OpenedRaftStorage, StorageError>> {
  const options = {
    disk: createFileDisk(join(stateDir, "manager")),
    directory: "raft",
    clusterId: config.clusterId,
    raftId,
    isOnly: others.length === 0,
    isDiskFull: findShortage(measureDiskSpace(join(stateDir, "manager")), {}) !== undefined,
    random,
    log,
    metrics,
    clock,
    stopwatch: () => performance.now(),
    crc32: (bytes: Uint8Array, seed?: number) => crc32(bytes, seed),
  };
  return new Promise((resolve) => {
    openRaftStorage(bootstrap === undefined ? options : { ...options, bootstrap }, resolve);
  });
}
