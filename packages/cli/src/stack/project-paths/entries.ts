/** What a scan of a project path finds. */
import type { BundleEntry } from "@skein/common/bundle/archive-rules";

export interface PathEntry {
  /** Relative to the scanned path, which is itself the entry "". */
  readonly path: string;
  readonly kind: "file" | "directory" | "link" | "special" | "unreadable";
  readonly bytes: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly modifiedMs: number;
  readonly isKey: boolean;
  /** A link's target, a file's fingerprint, or the error code of an unreadable entry. */
  readonly detail: string;
  /** Changes whenever a file does. A file that has just been written has none. */
  readonly stamp?: string | undefined;
}

export type StampedEntry = BundleEntry & Pick<PathEntry, "stamp">;

export interface PathScan {
  /** In the order of a bundle's archive. Empty if the path does not exist. */
  readonly entries: readonly PathEntry[];
  /** The scan stopped, because the path has more than a volume may be filled with. */
  readonly isTruncated: boolean;
  /** It stopped at the number of entries, not at their bytes. */
  readonly hasTooManyEntries?: boolean;
  /** Python's virtual environments, which a bundle leaves out. */
  readonly environments?: readonly string[];
  /** The paths that git tracks. Undefined if git cannot tell. */
  readonly tracked?: ReadonlySet<string> | undefined;
}
