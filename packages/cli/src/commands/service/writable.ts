/** Measures a project's bundle, and decides whether its tasks get a writable copy. */
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { type BundleEntry, checkBundleEntries } from "@skein/common/bundle/archive-rules";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { encodeFileName, readLinkTarget } from "@skein/common/system/fs/file-names";
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "../../stack/project-paths/limits.ts";
import { listPaths } from "../../stack/project-paths/scan.ts";
import type { RunAddition } from "./run-line.ts";

export interface WritableFlags {
  readonly readOnly?: boolean;
  readonly containerLabel?: readonly string[];
}

const OPTION = ["--container-label", "skein.writable=true"];

/** `isWorthIt`: the project is small, or cannot do without a copy. */
export function planWritableCopy(
  { readOnly, containerLabel = [] }: WritableFlags,
  isWorthIt: () => boolean,
): RunAddition {
  const hasUserDecided =
    readOnly || containerLabel.some((label) => label.startsWith("skein.writable="));
  if (hasUserDecided) return { options: [], note: "" };

  if (isWorthIt()) {
    const note =
      "\nEach task writes to its own copy of the directory, which is deleted with the task. " +
      "To keep data, add -v NAME:/PATH.";
    return { options: OPTION, note };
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
  /** A copy for each task would not delay its start. */
  readonly isSmall: boolean;
  /** Its `.skeinignore` does not leave out `node_modules`. */
  readonly hasPackages: boolean;
}

export function measureBundle(directory: string): MeasuredBundle {
  const paths = listPaths(directory, { isBundle: true }).paths.slice(1);
  const entries = paths.flatMap((path) => readBundleEntry(directory, path) ?? []);

  const copied = entries.filter(({ path }) => !BUNDLE_PACKAGE_PATH.test(path));
  const bytes = copied.reduce((sum, entry) => sum + (entry.kind === "file" ? entry.bytes : 0), 0);
  return {
    isValid: checkBundleEntries(entries) === undefined,
    isSmall: copied.length < WRITABLE_ENTRIES_MAX && bytes <= WRITABLE_BYTES_MAX,
    hasPackages: paths.includes("node_modules"),
  };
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
