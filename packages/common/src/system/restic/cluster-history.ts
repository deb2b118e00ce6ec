/**
 * The snapshots in the cluster repository. Each has a backup file without archives, and the
 * archives beside it, where restic stores each of them only once.
 */
import { createHash } from "node:crypto";
import { createReadStream, promises as fs } from "node:fs";
import { join } from "node:path";
import type { Result } from "../../result.ts";
import type { BackupHeader } from "../../wire/backup.ts";
import { encodeJsonHeader } from "../../wire/json-header.ts";
import { deriveBackupKey, openBackup, writeBackup } from "../backup/backup-file.ts";
import { createSealedFileKey, type SealedFileKey, StreamEncryptor } from "../crypto/sealed-file.ts";
import { requireRoom } from "../fs/disk-space.ts";
import { listResticSnapshots, readTags, requireRoomForSnapshot } from "./repository.ts";
import type { Restic } from "./restic.ts";

export const CLUSTER_FILES = { state: "cluster.bak", archives: "archives", index: "volumes.json" };

export interface ClusterSnapshot {
  readonly id: string;
  /** The `at` of the backup's header. */
  readonly takenAt: number;
  readonly clusterId: string;
  readonly clusterName: string;
  /** The IDs of the clusters that this one was restored from. */
  readonly restoredFrom: readonly string[];
}

/** The snapshots of all clusters that use the destination, newest first. */
export async function listClusterSnapshots(restic: Restic): Promise<readonly ClusterSnapshot[]> {
  return (await listResticSnapshots(restic)).flatMap((snapshot) =>
    readTags(snapshot, "cluster").map((clusterId) => ({
      id: snapshot.id,
      takenAt: snapshot.takenAt,
      clusterId,
      clusterName: readTags(snapshot, "name")[0] ?? "",
      restoredFrom: readTags(snapshot, "from"),
    })),
  );
}

/** A backup file without archives, and a directory with those that `head` lists. */
export interface ClusterDownload {
  readonly path: string;
  readonly key: SealedFileKey;
  readonly head: BackupHeader;
  readonly state: Uint8Array;
  readonly directory: string;
}

/**
 * An archive that is damaged is deleted, and named in `missingBundles`. It writes nothing to the
 * repository.
 */
export async function downloadClusterBackup(
  restic: Restic,
  wanted: { readonly snapshotId: string; readonly passphrase: string },
  onProgress: (bytes: number, total: number) => void,
): Promise<ClusterDownload> {
  const total = await requireRoomForSnapshot(restic, wanted.snapshotId);
  const target = await fs.mkdtemp(join(restic.directory, "cluster-"));
  await restic.run(["restore", wanted.snapshotId, "--no-lock", "--target", target], {
    onProgress: (bytes) => onProgress(Math.min(bytes, total), total),
  });

  const path = join(target, CLUSTER_FILES.state);
  const key = unwrap(await deriveBackupKey(path, async () => wanted.passphrase));
  const { head: bare, state } = unwrap(openBackup(path, key));

  const directory = join(target, CLUSTER_FILES.archives);
  const [archives, missing] = [[] as { digest: string; bytes: number }[], [] as string[]];
  for (const name of await fs.readdir(directory)) {
    const hash = createHash("sha256");
    for await (const chunk of createReadStream(join(directory, name))) hash.update(chunk);
    const { size: bytes } = await fs.stat(join(directory, name));
    if (hash.digest("hex") === name) archives.push({ digest: `sha256:${name}`, bytes });
    else {
      missing.push(`sha256:${name}`);
      await fs.rm(join(directory, name));
    }
  }
  missing.push(...(bare.missingBundles ?? []));
  const head = { ...bare, archives, ...(missing.length > 0 && { missingBundles: missing }) };
  return { path, key, head, state, directory };
}

/** Moves the archives into the backup file, and returns the file's new key. */
export async function joinClusterDownload(
  { path, head, state, directory }: ClusterDownload,
  passphrase: string,
): Promise<SealedFileKey> {
  const { archives = [] } = head;
  await requireRoom(directory, { bytes: Math.max(0, ...archives.map(({ bytes }) => bytes)) });
  const key = await createSealedFileKey(passphrase);
  async function* seal(): AsyncGenerator<Uint8Array> {
    const sealer = new StreamEncryptor(key);
    yield Buffer.concat([key.header, ...sealer.push(encodeJsonHeader(head))]);
    for (const { digest } of archives) {
      const file = join(directory, digest.replace("sha256:", ""));
      for await (const chunk of createReadStream(file)) yield Buffer.concat(sealer.push(chunk));
      await fs.rm(file);
    }
    yield Buffer.concat([...sealer.push(state), sealer.end()]);
  }
  unwrap(await writeBackup(path, key, seal()));
  return key;
}

function unwrap<T>(result: Result<T, string>): T {
  if (result.ok) return result.value;
  throw new Error(result.error);
}
