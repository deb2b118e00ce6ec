/** Where a local cluster keeps its project snapshots, what they are called, and when they go. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import {
  findProjectSnapshot,
  PROJECT_SNAPSHOT_PREFIX,
} from "@skein/common/bundle/project-snapshot";
import { errorMessage } from "@skein/common/error-message";
import { nodeId } from "@skein/common/ids";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { removeTree, resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { makeSearchableDirectory } from "@skein/common/system/fs/searchable-directory";
import { ApiClient } from "../api/client.ts";
import { tryCallRoute } from "../api/typed-call.ts";
import { type ClusterFile, toSocketPath } from "./cluster-file.ts";
import { isPidAlive } from "./processes.ts";

const PRUNE_INTERVAL_MS = 60_000;
/** A printed command names its snapshot, and the user may paste it after a failure. */
export const PROJECT_SNAPSHOT_GRACE_MS = 600_000;

/** As for bundles, root uses the machine's cache, which the users of tasks can reach. */
export function getSnapshotDirectory(stateDir: string, clusterId: string): string {
  const cache = resolveBundleDirectory(stateDir, nodeId(`projects-${clusterId}`));
  return dirname(cache) === stateDir ? join(stateDir, "projects") : cache;
}

/** Undefined if the cluster is another user's, or was started by a release without snapshots. */
export function findSnapshotDirectory(stateDir: string, file: ClusterFile): string | undefined {
  const directory = getSnapshotDirectory(stateDir, file.clusterId);
  const isOwn = existsSync(directory) && statSync(directory).uid === process.getuid?.();
  return isOwn ? directory : undefined;
}

/** A new path. Its name has the project, the time and the process that fills it. */
export function nameProjectSnapshot(directory: string, project: string): string {
  const key = createHash("sha256").update(project).digest("hex").slice(0, 8);
  return join(directory, `${PROJECT_SNAPSHOT_PREFIX}${key}-${Date.now()}-${process.pid}`);
}

export interface StoredSnapshot {
  readonly path: string;
  readonly project: string;
  readonly createdMs: number;
  readonly pid: number;
  /** The writable copy of a task links into it. */
  readonly hasCopies: boolean;
}

export function parseSnapshotPath(path: string): Omit<StoredSnapshot, "hasCopies"> {
  const [project = "", createdMs, pid] = basename(path).split("-").slice(-3);
  return { path, project, createdMs: Number(createdMs), pid: Number(pid) };
}

/** The oldest comes first. */
export function listProjectSnapshots(directory: string): readonly StoredSnapshot[] {
  const paths = readdirSync(directory).map((name) => join(directory, name));
  return paths
    .filter((path) => findProjectSnapshot(path) === path)
    .map((path) => ({
      ...parseSnapshotPath(path),
      hasCopies: paths.some((other) => other.startsWith(`${path}.`)),
    }))
    .sort((a, b) => a.createdMs - b.createdMs);
}

/** The snapshots that only a service's spec can still keep. */
export function listIdleSnapshots(
  all: readonly StoredSnapshot[],
  nowMs: number,
  isAlive: (pid: number) => boolean,
): readonly StoredSnapshot[] {
  return all.filter((snapshot) => {
    const { pid, createdMs, hasCopies } = snapshot;
    const isBeingBuilt = all.findLast((other) => other.pid === pid) === snapshot && isAlive(pid);
    return !hasCopies && !isBeingBuilt && nowMs - createdMs > PROJECT_SNAPSHOT_GRACE_MS;
  });
}

/** Creates the directory, and from then on deletes what no version of a service names. */
export function superviseProjectSnapshots(
  stateDir: string,
  file: ClusterFile,
  warn: (line: string) => void,
): void {
  const directory = getSnapshotDirectory(stateDir, file.clusterId);
  const api = new ApiClient([toSocketPath(file.api)]);
  const report = (error: unknown): void => warn(`${directory}: ${errorMessage(error)}`);
  const pruneLater = (): void => {
    const prune = () => pruneProjectSnapshots(directory, api).catch(report).then(pruneLater);
    setTimeout(prune, PRUNE_INTERVAL_MS).unref();
  };

  try {
    makeSearchableDirectory(directory);
    pruneLater();
  } catch (error) {
    report(error);
  }
}

export async function pruneProjectSnapshots(
  directory: string,
  api: ApiClient,
  nowMs: number = Date.now(),
): Promise<void> {
  await resumeRemovals(directory);
  // The services are read second, so they include what a command wrote just before it ended.
  const idle = listIdleSnapshots(listProjectSnapshots(directory), nowMs, isPidAlive);
  const versions = idle.length === 0 ? undefined : await fetchServiceVersions(api);
  if (versions === undefined) return;

  for (const { path } of idle) if (!versions.includes(basename(path))) await removeTree(path);
}

/** The services and their histories as one text. Undefined if the cluster does not answer. */
async function fetchServiceVersions(api: ApiClient): Promise<string | undefined> {
  const services = await tryCallRoute(api, "GET /services", {});
  if (!services.ok) return undefined;

  const histories: unknown[] = [];
  for (const { ID: id } of services.value) {
    const history = await tryCallRoute(api, "GET /skein/v1/history/{id}", { id });
    if (!history.ok) return undefined;
    histories.push(history.value);
  }
  return JSON.stringify([services.value, histories]);
}
