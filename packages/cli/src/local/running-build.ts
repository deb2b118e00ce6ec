/** Tells whether a local cluster runs the same program as this command. */
import {
  findPackageRoot,
  readPackageDirectory,
} from "@skein/common/system/install/program-package";
import type { ClusterFile } from "./cluster-file.ts";

export function readOwnBuild(): string {
  try {
    return readPackageDirectory(findPackageRoot()).build;
  } catch {
    // A build may be replacing the files right now.
    return "unknown";
  }
}

/** Returns a notice if the builds differ. The `cluster.json` of an old launcher has none. */
export function checkRunningBuild(
  { launcher }: Pick<ClusterFile, "launcher">,
  own: string,
): string | undefined {
  if (launcher?.build === own) return undefined;
  const running = launcher?.build === undefined ? "an older build" : `build ${launcher.build}`;
  return `The cluster still runs ${running}, but this is build ${own}.`;
}
