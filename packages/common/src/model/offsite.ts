/** The settings of off-site backups, and the layout of their destination. */
import * as v from "valibot";
import { type Decoded, decodeJson, shortText } from "../schema.ts";
import { type RepositoryAccess, repositoryAccessSchema } from "./volume-job.ts";

/** A label of the cluster's spec: a cron schedule, or `off`. */
export const OFFSITE_SCHEDULE_LABEL = "skein.backup.offsite";
export const OFFSITE_SCHEDULE_DEFAULT = "0 * * * *";
/** A label of the cluster's spec. A new value makes every off-site backup due at once. */
export const OFFSITE_REQUEST_LABEL = "skein.backup.offsite-request";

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
}
