/** Why the log or a snapshot cannot be used. `message` is written for operators. */
import type { DiskError } from "@skein/common/io/disk";

export interface StorageError {
  readonly code: /** The directory is empty and there is no configuration to begin with. */
    | "no-log"
    /** Something that was acknowledged is damaged or missing. */
    | "corrupt"
    | "wrong-cluster"
    | "wrong-raft-id"
    /** The file has a format version that this release cannot read. */
    | "version"
    | "no-space"
    | "io"
    /** There is no snapshot yet: the log reaches back to the beginning. */
    | "no-snapshot"
    | "closed";
  readonly message: string;
}

export function toStorageError(what: string, error: DiskError): StorageError {
  const code = error.code === "no-space" ? "no-space" : "io";
  return { code, message: `Cannot ${what}: ${error.message}` };
}

/** The remedy depends on whether there are other managers, so member-log.ts adds it. */
export function corruptLogError(file: string, reason: string): StorageError {
  const effect = "acknowledged entries may be missing, so this manager must not vote";
  return { code: "corrupt", message: `Cannot open the Raft log at ${file}: ${reason}; ${effect}` };
}
