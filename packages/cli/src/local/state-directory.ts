/**
 * Inspects a state directory, which holds a cluster, nothing yet, or unrelated files. A lost
 * `cluster.json` is rebuilt from the nodes' own files. Nothing else is guessed.
 */

import { existsSync, readdirSync, renameSync, rmdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import type { PlaneChoice } from "@skein/common/model/cluster";
import type { NodeConfig } from "@skein/common/model/node-config";
import { fail, ok, type Result } from "@skein/common/result";
import { resolveBundleDirectory } from "@skein/common/system/bundle/cache-directory";
import { purgeShelters } from "@skein/common/system/bundle/task-copy";
import { removeTree, resumeRemovals } from "@skein/common/system/fs/remove-tree";
import {
  buildClusterFile,
  type ClusterFile,
  clusterFilePath,
  compareByRoleAndName,
  readClusterFile,
  toSocketPath,
} from "./cluster-file.ts";
import { readAnyNodeConfig, readNodeConfig, readNodeConfigs, writeNodeConfig } from "./create.ts";
import {
  formatSystemError,
  getDefaultStateDirectory,
  getNodeDirectory,
  getNodeSocketPath,
  getSocketDirectory,
} from "./paths.ts";
import { listLiveClusterPids } from "./processes.ts";
import { getSnapshotDirectory } from "./project-snapshots.ts";

const RESTORE_NODE = "Restore it, or start a new cluster with skein up --cluster NAME.";
const NODE_DIRECTORY = /^(manager|worker)-\d{1,3}$/;
/** The files that a local cluster keeps beside its nodes' directories. All others are not ours. */
const CLUSTER_FILES = new RegExp(
  `^(${[
    "cluster\\.json(\\.new-\\d+|\\.damaged)?",
    "skein\\.sock(\\.new-\\d+)?",
    "launcher\\.(log|sock)",
    "steering\\.sock",
    "replica-addresses\\.json(\\.new)?",
    "dashboard\\.(log|json)",
    "dashboard-address\\.json",
    "lock(\\..+)?",
    "authority",
    "projects",
    "links",
    "dashboard-lock",
    "experiment",
    "turns-\\d+",
  ].join("|")})$`,
);

export interface LocalClusterSpec {
  readonly stateDir: string;
  readonly sockets: string;
  /** If undefined, any name is accepted. */
  readonly name: string | undefined;
  readonly managers: number | undefined;
  readonly workers: number | undefined;
  readonly plane?: PlaneChoice | undefined;
  /** Where tasks without a working directory start: the caller's directory. */
  readonly directory: string;
  /** The TCP port of the API on each node's address. 0 turns it off, and undefined keeps it. */
  readonly apiPort?: number | undefined;
}

export interface ExistingCluster {
  readonly file: ClusterFile;
  readonly nodes: readonly NodeConfig[];
  /** A notice of what had to be repaired. */
  readonly notice?: string;
}

/** Returns the cluster to resume, or undefined if there is none yet. The error is for the user. */
export function findLocalCluster(
  spec: LocalClusterSpec,
): Result<ExistingCluster | undefined, string> {
  const { stateDir } = spec;
  const known = readClusterFile(stateDir);
  if (known.ok) return resume(spec, known.value);
  if (known.error.code === "newer" || known.error.code === "unreadable") {
    return fail(known.error.message);
  }
  const nodes = listNodeDirectories(stateDir);
  // No node has ever run, so the creation was interrupted before `cluster.json` was written.
  if (!nodes.some((name) => existsSync(join(stateDir, name, "log")))) {
    if (known.error.code === "not-found") return ok(undefined);
    return fail(
      `${known.error.reason}, and there are no node files to rebuild it from\nMove it elsewhere.`,
    );
  }
  return rebuild(spec, nodes, known.error.reason);
}

/** Returns an error if the directory holds unrelated files and no cluster. */
export function checkUnrelatedFiles(stateDir: string): string | undefined {
  const known = readClusterFile(stateDir);
  if (known.ok || known.error.code === "newer") return undefined;
  const names = entries(stateDir).filter(
    (name) => !CLUSTER_FILES.test(name) && !NODE_DIRECTORY.test(name),
  );
  if (names.length === 0) return undefined;
  const shown = `${names.slice(0, 3).join(", ")}${names.length > 3 ? ", …" : ""}`;
  return `${stateDir} contains unrelated files (${shown})\nUse an empty directory.`;
}

/** Returns an error if the wanted name or network mode differs, or the wanted size is smaller. */
export function checkClusterMatches(
  spec: Omit<LocalClusterSpec, "sockets" | "directory">,
  file: Pick<ClusterFile, "name" | "nodes" | "plane">,
): string | undefined {
  if (spec.name !== undefined && spec.name !== file.name) {
    const owner = `${spec.stateDir} belongs to cluster ${file.name}, not ${spec.name}`;
    return `${owner}\nOmit --cluster.`;
  }
  const { plane = "loopback" } = file;
  if (spec.plane !== undefined && spec.plane !== "auto" && spec.plane !== plane) {
    return (
      `it uses the ${plane} plane\nResume it without --plane, ` +
      "or start a new cluster with another --cluster NAME."
    );
  }
  for (const role of ["manager", "worker"] as const) {
    const requested = role === "manager" ? spec.managers : spec.workers;
    const has = file.nodes.filter((node) => node.role === role).length;
    if (requested === undefined || requested >= has) continue;
    const plural = `${has} ${role}${has === 1 ? "" : "s"}`;
    return (
      `it has ${plural}, and cannot shrink to ${requested}\nResume it without --${role}s, ` +
      "or start a new cluster with another --cluster NAME."
    );
  }
  return undefined;
}

/** Lost nodes keep their entries (lost-nodes.ts). */
function resume(spec: LocalClusterSpec, known: ClusterFile): Result<ExistingCluster, string> {
  const { stateDir, sockets, directory } = spec;
  const found = readNodeConfigs(stateDir, known);
  if (found.length === 0) {
    const first = readNodeConfig(stateDir, known.nodes[0]?.name ?? "");
    return fail(`${first.ok ? "" : first.error}, and no other node is left\n${RESTORE_NODE}`);
  }
  const foreign = found.find(({ clusterId }) => clusterId !== known.clusterId);
  if (foreign !== undefined) {
    return fail(
      `${getNodeDirectory(stateDir, foreign.name)} belongs to another cluster ` +
        `(${foreign.clusterId}, not ${known.clusterId})\nUse another --state-dir.`,
    );
  }

  // The state directory or the socket directory may have moved since the last run.
  const configs = found.map((config) => ({
    ...withApiPort(config, spec.apiPort),
    apiSocket: getNodeSocketPath(sockets, config.name),
    defaultDirectory: directory,
  }));
  const built = buildClusterFile(stateDir, sockets, configs);
  const nodes = known.nodes.map(
    (node) => built.nodes.find(({ name }) => name === node.name) ?? { ...node, pids: {} },
  );
  const file = { ...built, nodes };
  const problem = checkClusterMatches(spec, file);
  if (problem !== undefined) return fail(problem);

  for (const config of configs) writeNodeConfig(stateDir, config);
  return ok({ file, nodes: configs });
}

function withApiPort(config: NodeConfig, requested: number | undefined): NodeConfig {
  if (requested === undefined) return config;
  const { apiPort: _old, ...rest } = config;
  return requested === 0 ? rest : { ...rest, apiPort: requested };
}

/** Returns an error if `--api-port` differs, since a running cluster cannot change its port. */
export function checkApiPort(
  { stateDir, apiPort }: Pick<LocalClusterSpec, "stateDir" | "apiPort">,
  file: Pick<ClusterFile, "nodes">,
): string | undefined {
  const config = readAnyNodeConfig(stateDir, file);
  if (apiPort === undefined || !config || (config.apiPort ?? 0) === apiPort) return undefined;
  return `it is already running without --api-port ${apiPort}\nRun skein down, then try again.`;
}

function rebuild(
  spec: LocalClusterSpec,
  names: readonly string[],
  why: string,
): Result<ExistingCluster, string> {
  const { stateDir } = spec;
  const remedy = "Restore cluster.json, or start a new cluster with skein up --cluster NAME.";
  const configs: NodeConfig[] = [];
  for (const name of names) {
    const config = readNodeConfig(stateDir, name);
    if (!config.ok) return fail(`${why}, and ${config.error}\n${RESTORE_NODE}`);
    configs.push(config.value);
  }
  configs.sort(compareByRoleAndName);
  const members = configs.flatMap((config) => config.bootstrap ?? []);
  const missing = members.find(
    // A replacement has the address of the manager that it replaced.
    ({ address }) => !configs.some((each) => address === `${each.address}:${each.managerPort}`),
  );
  if (missing !== undefined) {
    return fail(`${why}, and the directory of manager ${missing.address} is missing\n${remedy}`);
  }
  const found = resume(spec, buildClusterFile(stateDir, spec.sockets, configs));
  if (!found.ok) return found;
  const path = clusterFilePath(stateDir);
  if (existsSync(path)) renameSync(path, `${path}.damaged`);
  return ok({ ...found.value, notice: `${path} was rebuilt from the nodes' files.` });
}

/** The names of all node directories, also of nodes that have left `cluster.json`. */
export function listNodeDirectories(stateDir: string): readonly string[] {
  return entries(stateDir).filter((name) => NODE_DIRECTORY.test(name));
}

/** Returns the indexes k (127.0.k.n) of the clusters beside this one and in the default place. */
export function listReservedClusterIndexes(stateDir: string): ReadonlySet<number> {
  const usual = getDefaultStateDirectory("default");
  const parents = new Set([dirname(stateDir), ...(usual.ok ? [dirname(usual.value)] : [])]);
  const clusters = [...parents].flatMap((parent) =>
    entries(parent).map((name) => join(parent, name)),
  );
  return new Set(
    clusters.flatMap((directory) => {
      const file = readClusterFile(directory);
      return file.ok ? [file.value.index] : [];
    }),
  );
}

/** Returns the names of the clusters in the default place that have live processes. */
export function listRunningClusters(): readonly string[] {
  const parent = getDefaultStateDirectory("");
  if (!parent.ok) return [];
  return entries(parent.value).filter((name) => {
    const stateDir = join(parent.value, name);
    const file = readClusterFile(stateDir);
    return file.ok && listLiveClusterPids(stateDir, file.value).length > 0;
  });
}

/** The volumes that a purge deletes. */
export function listStoredVolumes(
  stateDir: string,
): readonly { readonly node: string; readonly name: string }[] {
  return listNodeDirectories(stateDir).flatMap((node) =>
    entries(join(stateDir, node, "volumes"))
      .filter((name) => !name.startsWith("."))
      .map((name) => ({ node, name })),
  );
}

/** Deletes what is ours and nothing else; returns what was left. */
export async function purgeStateDirectory(
  stateDir: string,
  sockets: string,
): Promise<readonly string[]> {
  for (const name of listNodeDirectories(stateDir)) {
    const config = readNodeConfig(stateDir, name);
    const directory = getNodeDirectory(stateDir, name);
    if (config.ok) {
      const cache = resolveBundleDirectory(directory, config.value.nodeId);
      const snapshots = getSnapshotDirectory(stateDir, config.value.clusterId);
      await Promise.allSettled([
        resumeRemovals(dirname(cache)),
        removeTree(cache),
        removeTree(snapshots),
      ]);
    }
    await removeTree(directory);
  }
  await purgeShelters(stateDir);
  await resumeRemovals(stateDir);
  for (const name of entries(stateDir)) {
    if (CLUSTER_FILES.test(name)) rmSync(join(stateDir, name), options);
  }
  if (sockets !== stateDir) rmSync(sockets, options);
  const left = entries(stateDir);
  if (left.length === 0) removeEmpty(stateDir);
  return left;
}

const options = { recursive: true, force: true } as const;

function removeEmpty(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // It may be a mount point, or in use as a working directory. Leaving it empty is enough.
  }
}

/** True if the directory holds a cluster, even a damaged one. */
export function isClusterDirectory(stateDir: string): boolean {
  const known = readClusterFile(stateDir);
  if (known.ok || known.error.code === "newer") return true;
  return listNodeDirectories(stateDir).some((name) => readNodeConfig(stateDir, name).ok);
}

/** Returns the socket directory. `cluster.json` wins, since the environment may have changed. */
export function resolveSocketDirectory(stateDir: string): string {
  const known = readClusterFile(stateDir);
  return known.ok ? dirname(toSocketPath(known.value.api)) : getSocketDirectory(stateDir);
}

function entries(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}

export function describeStateDirectoryError(stateDir: string, error: unknown): string {
  return `${stateDir} cannot be used (${formatSystemError(error)})\nUse another --state-dir.`;
}
