/** The settings of off-site backups, and the layout of their destination. */
import * as v from "valibot";
import { count, type Decoded, decodeJson, shortText } from "../schema.ts";
import {
  type RepositoryAccess,
  repositoryAccessSchema,
  volumeJobProgressSchema,
} from "./volume-job.ts";

export const OFFSITE_SCHEDULE_DEFAULT = "0 * * * *";

/** Holds the destination, its credentials and its passphrase, so that they change together. */
export const OFFSITE_SECRET = "skein.backup-destination";

/** The format of that secret, and of the files and tags at the destination. */
export const OFFSITE_FORMAT = 1;

const destinationSchema = v.object({
  ...repositoryAccessSchema.entries,
  /** restic's ID of the cluster repository. It tells apart directories of the same name. */
  repositoryId: v.exactOptional(shortText),
});
/** `url` is the root above all repositories, and `password` is the passphrase. */
export type Destination = Decoded<typeof destinationSchema>;

export function encodeDestination(destination: Destination): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ format: OFFSITE_FORMAT, ...destination }));
}

export function decodeDestination(bytes: Uint8Array): Destination | undefined {
  const stored = v.object({ format: v.literal(OFFSITE_FORMAT), ...destinationSchema.entries });
  const decoded = decodeJson(stored, new TextDecoder().decode(bytes));
  if (decoded === undefined) return undefined;
  const { format: _format, ...destination } = decoded;
  return destination;
}

/** Holds the state of every cluster that uses the destination. */
export const CLUSTER_REPOSITORY = "cluster";

export function getSetRepository(clusterId: string, setId: string): string {
  return `volumes/${clusterId}/${setId}`;
}

/** Access to a repository below the destination, by the passphrase. */
export function locateRepository(destination: Destination, path: string): RepositoryAccess {
  const { url, password, environment } = destination;
  return { url: `${url}/${path}`, password, environment };
}

/** A complete snapshot in a set's repository. */
export interface OffsiteSnapshot {
  readonly id: string;
  /** Wall time of the data, not of the upload. */
  readonly takenAt: number;
  readonly epoch: number;
  readonly bytes: number;
  /** Sorted. */
  readonly volumes: readonly string[];
  readonly tags?: readonly string[];
}

/** The body of `POST /skein/v1/backup/offsite`. What is absent stays, if the URL is the same. */
export const offsiteRequestSchema = v.object({
  /** The client repeats the request with the same ID until the destination has been checked. */
  id: shortText,
  url: v.string(),
  /** The text of the credentials file. */
  credentials: v.exactOptional(v.string()),
  passphrase: v.exactOptional(v.string()),
  /** Only checked. The client then sets the label. */
  schedule: v.exactOptional(shortText),
});
export type OffsiteRequest = Decoded<typeof offsiteRequestSchema>;

const offsiteItemSchema = v.object({
  /** `pending` while a backup is due or running. `waiting` if something else must happen first. */
  state: v.picklist(["ok", "pending", "waiting", "failed", "uncovered", "off"]),
  /** Wall time of the newest data that is off site. */
  takenAt: v.exactOptional(count),
  /** The cause, and a remedy on further lines. */
  reason: v.exactOptional(v.string()),
  progress: v.exactOptional(volumeJobProgressSchema),
});
export type OffsiteItem = Decoded<typeof offsiteItemSchema>;

const offsiteVolumeSchema = v.object({
  /** A bind mount's name is its path, and an anonymous volume's is "SERVICE:PATH". */
  name: v.string(),
  /** Empty for what only a service's spec names. */
  node: v.string(),
  nodeId: v.exactOptional(v.string()),
  ...offsiteItemSchema.entries,
  /** Absent if only its node can tell. */
  bytes: v.optional(count),
  /** Wall time of its standby's snapshot. */
  standbyAt: v.exactOptional(count),
});
export type OffsiteVolume = Decoded<typeof offsiteVolumeSchema>;

/** The response of `GET /skein/v1/backup/offsite`. */
export const offsiteResponseSchema = v.object({
  destination: v.nullable(v.string()),
  /** Null if off-site backups are off. */
  schedule: v.nullable(v.object({ cron: v.string(), nextAt: count })),
  cluster: offsiteItemSchema,
  /** The followers. Each must be able to take over the cluster's backups. */
  managers: v.array(v.object({ name: v.string(), ...offsiteItemSchema.entries })),
  volumes: v.array(offsiteVolumeSchema),
  /** `unset` until the first backup is set up. */
  coverage: v.picklist(["all", "labeled", "unset"]),
});
export type OffsiteResponse = Decoded<typeof offsiteResponseSchema>;
