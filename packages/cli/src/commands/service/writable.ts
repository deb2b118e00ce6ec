/** Decides whether the tasks of `skein run DIRECTORY` get a writable copy of their bundle. */
import { lstatSync } from "node:fs";
import { join } from "node:path";
import { BUNDLE_PACKAGE_PATH } from "@skein/common/bundle/packages";
import { encodeFileName } from "@skein/common/system/fs/file-names";
import { WRITABLE_BYTES_MAX, WRITABLE_ENTRIES_MAX } from "../../stack/project-paths/limits.ts";
import { listPaths } from "../../stack/project-paths/scan.ts";
import type { RunAddition } from "./run-line.ts";

export interface WritableFlags {
  readonly readOnly?: boolean;
  readonly containerLabel?: readonly string[];
}

const OPTION = ["--container-label", "skein.writable=true"];

/** `isRequired`: the project cannot start without a copy, so its size does not count. */
export function planWritableCopy(
  directory: string,
  { readOnly, containerLabel = [] }: WritableFlags,
  isRequired: boolean,
): RunAddition {
  const hasUserDecided =
    readOnly || containerLabel.some((label) => label.startsWith("skein.writable="));
  if (hasUserDecided) return { options: [], note: "" };

  if (isRequired || isSmall(directory)) {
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

function isSmall(directory: string): boolean {
  const { paths } = listPaths(directory, { isBundle: true });
  const copied = paths.filter((path) => !BUNDLE_PACKAGE_PATH.test(path));
  let bytes = 0;
  for (const path of copied) {
    try {
      bytes += lstatSync(encodeFileName(join(directory, path))).size;
    } catch {
      // Packing reports a file that cannot be read.
    }
  }
  return copied.length <= WRITABLE_ENTRIES_MAX && bytes <= WRITABLE_BYTES_MAX;
}
