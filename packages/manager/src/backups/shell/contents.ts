/** A backup of this manager's replica, as an encrypted stream. */

import type { Cluster } from "@skein/common/model/cluster";
import { fail, ok, type Result } from "@skein/common/result";
import { type SealedFileKey, StreamEncryptor } from "@skein/common/system/crypto/sealed-file";
import { storeKeyToJson } from "@skein/common/system/crypto/store-key";
import { BACKUP_FORMAT, type BackupHeader } from "@skein/common/wire/backup";
import { encodeJsonHeader } from "@skein/common/wire/json-header";
import type { BundleBackend } from "../../bundles/bundle-store.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import type { CaServer } from "../../trust/ca-server.ts";
import { listBackupVolumes } from "../backup-volumes.ts";

export interface BackupSourceDeps {
  readonly view: ClusterView;
  readonly trust?: CaServer;
  readonly bundles?: Pick<BundleBackend, "archives" | "missing" | "read"> & Partial<BundleBackend>;
  wall(): number;
  snapshot(): Iterable<Uint8Array>;
}

export interface OpenedBackup {
  readonly head: BackupHeader;
  /** The file's bytes. A chunk may be empty: each is one bounded step of work. */
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** A backup must begin even if new images never stop arriving. */
const FETCH_ROUNDS_MAX = 10;

/**
 * Also fetches what the store gains meanwhile, as during a release. Open the backup right after it,
 * or a new image would count as one that no manager has.
 */
export async function fetchMissingArchives(bundles: {
  missing(): readonly { readonly digest: string }[];
  fetch(digest: string): Promise<unknown>;
}): Promise<void> {
  const tried = new Set<string>();
  for (let round = 0; round < FETCH_ROUNDS_MAX; round += 1) {
    const wanted = bundles.missing().filter(({ digest }) => !tried.has(digest));
    if (wanted.length === 0) return;
    for (const { digest } of wanted) {
      tried.add(digest);
      await bundles.fetch(digest);
    }
  }
}

/** Fixes the state to back up. The error completes "Cannot back up the cluster: ". */
export function openClusterBackup(
  deps: BackupSourceDeps,
  cluster: Cluster,
  key: SealedFileKey,
): Result<OpenedBackup, string> {
  const head = buildHead(deps, cluster);
  if (!head.ok) return head;
  // The backup's header and snapshot are consistent, because nothing is awaited between them.
  const parts = streamParts(deps, head.value, deps.snapshot());
  return ok({ head: head.value, chunks: encrypt(key, parts) });
}

/** The header includes the keys that the store holds only in encrypted form. */
function buildHead(deps: BackupSourceDeps, cluster: Cluster): Result<BackupHeader, string> {
  const keys = deps.trust?.keys(cluster);
  if (keys === undefined) return fail("this manager holds no keys");
  if (!keys.ok) return keys;
  const { id, plane, taskPool, clusterVersion } = cluster;
  const name = cluster.labels?.["skein.name"] || cluster.name;
  const { certificatePem, privateKeyPem } = keys.value.authority;
  const missing = deps.bundles?.missing().map((bundle) => bundle.name) ?? [];
  return ok({
    format: BACKUP_FORMAT,
    archives: [...(deps.bundles?.archives() ?? [])],
    ...(missing.length === 0 ? {} : { missingBundles: [...new Set(missing)] }),
    at: deps.wall(),
    index: deps.view.index,
    clusterVersion,
    cluster: { id, name, plane, taskPool },
    nodes: deps.view.nodes.list().map((node) => ({
      id: node.id,
      name: nodeName(node),
      role: node.spec.role,
      availability: node.spec.availability,
    })),
    services: deps.view.services.list().filter(({ removed }) => removed !== true).length,
    storeKey: storeKeyToJson(keys.value.storeKey),
    authority: { certificatePem, privateKeyPem },
    ...listBackupVolumes(deps.view, id),
  });
}

async function* streamParts(
  { bundles }: BackupSourceDeps,
  head: BackupHeader,
  state: Iterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const resume = bundles?.pauseEviction?.();
  try {
    yield encodeJsonHeader(head);
    for (const { digest } of head.archives ?? [])
      if (bundles !== undefined) yield* bundles.read(digest);
  } finally {
    resume?.();
  }
  yield* state;
}

async function* encrypt(
  key: SealedFileKey,
  parts: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const sealer = new StreamEncryptor(key);
  yield key.header;
  for await (const part of parts) yield Buffer.concat(sealer.push(part));
  yield sealer.end();
}
