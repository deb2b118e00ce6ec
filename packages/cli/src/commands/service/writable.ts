/** Measures a project's bundle, and decides whether its tasks get a writable copy. */
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { type BundleEntry, checkBundleEntries } from "@skein/common/bundle/archive-rules";
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "@skein/common/bundle/limits";
import { isQuickToCopy } from "@skein/common/bundle/packages";
import { getContentBytes } from "@skein/common/system/bundle/tar-header";
import { encodeFileName, readLinkTarget } from "@skein/common/system/fs/file-names";
import { listPaths } from "../../stack/project-paths/scan.ts";
import type { RunAddition } from "./run-line.ts";

export interface WritableFlags {
  readonly readOnly?: boolean;
  readonly containerLabel?: readonly string[];
}

const OPTION = ["--container-label", "skein.writable=true"];

export function hasChosenAccess({ readOnly, containerLabel = [] }: WritableFlags): boolean {
  return readOnly || containerLabel.some((label) => label.startsWith("skein.writable="));
}

/** `isWorthIt`: the project is small, or cannot do without a copy. `advice` is on keeping data. */
export function planWritableCopy(
  flags: WritableFlags,
  isWorthIt: () => boolean,
  advice: string,
): RunAddition {
  if (hasChosenAccess(flags)) return { options: [], note: "" };

  if (isWorthIt()) {
    const note =
      "\nEach task writes to its own copy of the directory, which is deleted with the task.";
    return { options: OPTION, note: note + advice };
  }

  const note =
    `\nThe directory is read-only for tasks: it has over ${WRITABLE_BYTES_MAX / 2 ** 20} MiB or ` +
    `${WRITABLE_ENTRIES_MAX} files besides its packages. ` +
    `List some in .skeinignore, or add ${OPTION.join(" ")}.`;
  return { options: [], note };
}

export interface MeasuredBundle {
  /** It is within a bundle's limits, and no link leads out of it. */
  readonly isValid: boolean;
  /** Its `.skeinignore` does not leave out `node_modules`. */
  readonly hasPackages: boolean;
}

export function measureBundle(directory: string): MeasuredBundle {
  const paths = listPaths(directory, { isBundle: true }).paths.slice(1);
  const entries = paths.flatMap((path) => readBundleEntry(directory, path) ?? []);
  return {
    isValid: checkBundleEntries(entries) === undefined,
    hasPackages: paths.includes("node_modules"),
  };
}

/** Whether a copy for each task would not delay its start. It does not look into the packages. */
export function isSmallBundle(directory: string): boolean {
  const { paths } = listPaths(directory, { isBundle: true, skipsPackages: true });
  const entries = paths.slice(1).flatMap((path) => readBundleEntry(directory, path) ?? []);
  const bytes = entries.reduce((sum, entry) => sum + getContentBytes(entry), 0);
  return isQuickToCopy({ entries: entries.length, bytes });
}

function readBundleEntry(directory: string, path: string): BundleEntry | undefined {
  const absolute = join(directory, path);
  try {
    const stats = lstatSync(encodeFileName(absolute));
    if (stats.isSymbolicLink()) return { kind: "link", path, target: readLinkTarget(absolute) };
    if (stats.isDirectory()) return { kind: "directory", path };
    return { kind: "file", path, bytes: stats.size, isExecutable: false };
  } catch {
    // Packing reports a file that cannot be read.
    return undefined;
  }
}
