/**
 * A project snapshot is one version of a project that needs the machine of a local cluster. It
 * takes a bundle's place, but never enters the cluster: a spec only names it as its directory.
 */

export const PROJECT_SNAPSHOT_PREFIX = "skein-project-";

const SNAPSHOT_PATH = new RegExp(`^/.*?/${PROJECT_SNAPSHOT_PREFIX}[0-9a-f]{8}-\\d+-\\d+(?=/|$)`);

/** Returns the snapshot that `directory` is, or lies in as a member of a workspace. */
export function findProjectSnapshot(directory: string | undefined): string | undefined {
  return SNAPSHOT_PATH.exec(directory ?? "")?.[0];
}
