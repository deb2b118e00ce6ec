/**
 * `swarm init --from-backup`: this machine becomes the only manager of a new cluster that begins
 * with the state of a backup (docs/internals/volumes.md).
 */

import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { logIndex } from "@skein/common/ids";
import { RESTORE_INDEX_AHEAD } from "@skein/common/limits";
import type { NodeConfig } from "@skein/common/model/node-config";
import { listCertifiedAddresses } from "@skein/common/model/node-config";
import { getSecretAssociatedData } from "@skein/common/model/secret";
import { fail, type Result } from "@skein/common/result";
import { openBackup, type VerifiedBackupFile } from "@skein/common/system/backup/backup-file";
import {
  moveBundleArchives,
  restoreBundleArchives,
} from "@skein/common/system/backup/restore-archives";
import {
  type StoreKey,
  sealWithStoreKey,
  storeKeyFromJson,
} from "@skein/common/system/crypto/store-key";
import { writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { requireRoom } from "@skein/common/system/fs/disk-space";
import { systemClock } from "@skein/common/system/system-clock";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import type { BackupHeader, BackupSource, RestorePlan } from "@skein/common/wire/backup";
import { RESTORE_FILE, RESTORE_PLAN_FORMAT } from "@skein/common/wire/backup";
import { encodeJsonHeader } from "@skein/common/wire/json-header";

export function openBackupSource({
  path,
  header,
  key,
}: BackupSource): Result<VerifiedBackupFile, string> {
  // Reading a pipe could block the node.
  if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) {
    return fail(`${path} is not a file on the node's machine\nCopy it there.`);
  }
  return openBackup(path, {
    header: Buffer.from(header, "base64"),
    key: Buffer.from(key, "base64"),
  });
}

/** Writes the keys, the bundles and the state that the manager process begins with. */
export async function writeRestoredState(
  stateDir: string,
  config: NodeConfig,
  backup: VerifiedBackupFile,
  source: BackupSource,
): Promise<Result<void, string>> {
  const { head, state } = backup;
  const storeKey = storeKeyFromJson(head.storeKey);
  if (!storeKey.ok) return fail(`its store key is damaged (${storeKey.error})`);
  await requireRoom(stateDir, { bytes: backup.bytes });
  const { issueNodeCertificate } = await import("@skein/common/system/tls/certificates");
  const { nodeId, role, clusterId } = config;
  const now = systemClock().wall();
  const request = { nodeId, role, clusterId, addresses: listCertifiedAddresses(config), now };
  const identity = join(stateDir, "identity");
  writeNodeIdentity(
    identity,
    await issueNodeCertificate({ ...head.authority, clusterId }, request),
  );
  writeStoreKey(identity, storeKey.value);
  const plan: RestorePlan = {
    ...planRestore(config, head, now),
    ...(source.isRehearsal && { isRehearsal: true }),
    ...(source.allowsOutbound && { allowsOutbound: true }),
    ...planOffsite(source, head, storeKey.value),
  };
  const bytes = Buffer.concat([encodeJsonHeader(plan), state]);
  writeFileSync(join(stateDir, RESTORE_FILE), bytes, { mode: 0o600, flush: true });
  if (source.archives !== undefined) moveBundleArchives(source.archives, stateDir);
  return restoreBundleArchives(backup, [stateDir]);
}

/** The credentials in the backup may be outdated, and the bucket may be a copy at another URL. */
function planOffsite(
  { offsite }: BackupSource,
  head: BackupHeader,
  key: StoreKey,
): Pick<RestorePlan, "offsite"> {
  if (offsite === undefined || head.offsite === undefined) return {};
  const purpose = getSecretAssociatedData(head.offsite.secretId);
  const sealed = sealWithStoreKey(key, purpose, Buffer.from(offsite.destination, "base64"));
  const destination = { key: sealed.key, box: Buffer.from(sealed.box).toString("base64") };
  return { offsite: { destination, sets: offsite.sets } };
}

/** The other nodes are listed without an address, so that their labels can be kept. */
function planRestore(config: NodeConfig, head: BackupHeader, at: number): RestorePlan {
  const { nodeId, name, role, availability, address, raftId, managerPort, taskPool } = config;
  const previous = head.nodes.find((node) => node.name === name);
  const own = {
    nodeId,
    name,
    role,
    availability,
    address,
    ...(previous && { from: previous.id }),
    ...(raftId && { member: { raftId, address: `${address}:${managerPort}` } }),
  };
  const absent = head.nodes
    .filter((node) => node !== previous)
    .map(
      ({ id, ...node }) =>
        ({ ...node, nodeId: id, from: id, role: "worker", address: "" }) as const,
    );
  return {
    format: RESTORE_PLAN_FORMAT,
    at,
    index: logIndex(head.index + RESTORE_INDEX_AHEAD),
    cluster: { id: config.clusterId, name: config.clusterName, taskPool },
    nodes: [own, ...absent],
  };
}
