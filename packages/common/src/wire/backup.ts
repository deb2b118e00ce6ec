/**
 * The header of a backup, and the plan that a manager follows to start from a backup's state
 * (docs/internals/volumes.md).
 */

import * as v from "valibot";
import type { ClusterId, NodeId, RaftId, SecretId } from "../ids.ts";
import { planeSchema } from "../model/cluster.ts";
import { availabilitySchema, roleSchema } from "../model/node.ts";
import { count, type Decoded, id, indexNumber, shortText, strings, text } from "../schema.ts";

/**
 * The key that encrypts a backup, in base64. The client derives it, so no manager sees the
 * passphrase.
 */
export const backupRequestSchema = v.object({ header: shortText, key: shortText });

const mark = v.exactOptional(v.literal(true));

/** The off-site snapshot from which a restored cluster gets a set's data. */
const setRestoreSchema = v.object({
  setId: id<string>(),
  repository: shortText,
  snapshotId: shortText,
  epoch: count,
  volumes: v.array(shortText),
});
export type SetRestore = Decoded<typeof setRestoreSchema>;

/** How long the restore of volumes waits for the other servers, whose disks may have survived. */
export const REBUILD_WAIT_MS = 5 * 60_000;

/** `Backup` in `POST /swarm/init`: a file on the node's machine and the key to decrypt it. */
export const backupSourceSchema = v.object({
  path: text,
  ...backupRequestSchema.entries,
  /** A directory on the state disk with the archives, which the node moves into its store. */
  archives: v.exactOptional(text),
  isRehearsal: mark,
  allowsOutbound: mark,
  /** The file came from this destination. `destination` is the value of its secret, in base64. */
  offsite: v.exactOptional(v.object({ destination: v.string(), sets: v.array(setRestoreSchema) })),
});
export type BackupSource = Decoded<typeof backupSourceSchema>;

/** The digest is also used as a file name, so it is checked strictly. */
const archiveDigest = v.pipe(v.string(), v.regex(/^sha256:[0-9a-f]{64}$/));

export const BACKUP_FORMAT = 2;

export const backupHeaderSchema = v.object({
  /** In format 2, bundle archives come between this head and the state. */
  format: v.picklist([1, BACKUP_FORMAT]),
  /** Wall time of the backup. */
  at: count,
  /** Index of the last command in the state. */
  index: count,
  clusterVersion: count,
  cluster: v.object({
    id: id<ClusterId>(),
    name: shortText,
    plane: planeSchema,
    taskPool: shortText,
  }),
  /** Sorted by id. */
  nodes: v.array(
    v.object({
      id: id<NodeId>(),
      name: shortText,
      role: roleSchema,
      availability: availabilitySchema,
    }),
  ),
  services: count,
  /** The key that decrypts the sealed parts of the state. */
  storeKey: v.object({ id: shortText, key: shortText }),
  /** The authority that signs the certificates of nodes. */
  authority: v.object({ certificatePem: text, privateKeyPem: text }),
  /** The digests and lengths of the bundle archives that follow, in order. */
  archives: v.exactOptional(v.array(v.object({ digest: archiveDigest, bytes: count }))),
  /** Names of bundles whose archives were unavailable. */
  missingBundles: v.exactOptional(strings),
  /** Present if the cluster has a destination for off-site backups, whose secret this names. */
  offsite: v.exactOptional(
    v.object({
      secretId: id<SecretId>(),
      /** `repositories` may have the set's snapshots. The newest comes first. */
      sets: v.array(v.object({ id: id<string>(), repositories: strings })),
      /** The volumes and bind sources that hold data. */
      volumes: v.array(
        v.object({ name: shortText, nodeName: shortText, setId: v.exactOptional(id<string>()) }),
      ),
    }),
  ),
});
export type BackupHeader = Decoded<typeof backupHeaderSchema>;

export const RESTORE_PLAN_FORMAT = 1;

/** How a restored state is adapted to the new cluster. All its managers get the same plan. */
export const restorePlanSchema = v.object({
  format: v.literal(RESTORE_PLAN_FORMAT),
  /** Wall time of the restore. */
  at: count,
  /** The new log starts after this index. */
  index: indexNumber,
  cluster: v.object({ id: id<ClusterId>(), name: shortText, taskPool: shortText }),
  nodes: v.array(
    v.object({
      nodeId: id<NodeId>(),
      /** The old node whose labels and availability this node inherits. */
      from: v.exactOptional(id<NodeId>()),
      name: shortText,
      role: roleSchema,
      availability: availabilitySchema,
      /** Empty for a machine that has yet to join. Its row only preserves its labels. */
      address: shortText,
      /** A manager's member of the new Raft configuration. */
      member: v.exactOptional(v.object({ raftId: id<RaftId>(), address: shortText })),
    }),
  ),
  isRehearsal: mark,
  allowsOutbound: mark,
  /** The destination's new secret, sealed and in base64, and the sets to restore from there. */
  offsite: v.exactOptional(
    v.object({
      destination: v.object({ key: shortText, box: v.string() }),
      sets: v.array(setRestoreSchema),
    }),
  ),
});
export type RestorePlan = Decoded<typeof restorePlanSchema>;

/** The file in a manager's directory that holds a plan and then a state. Read once, at start. */
export const RESTORE_FILE = "restored-state";
