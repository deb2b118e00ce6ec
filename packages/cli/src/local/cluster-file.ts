/**
 * `cluster.json` describes a local cluster to other programs (docs/internals/api.md). It
 * is replaced atomically whenever a process starts or exits; `pids` lists only live processes.
 */
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { planeSchema } from "@skein/common/model/cluster";
import type { NodeConfig } from "@skein/common/model/node-config";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, decodeWith, text } from "@skein/common/schema";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import * as v from "valibot";
import { compareNames } from "../output/order.ts";
import { getClusterIndex } from "./layout.ts";
import { formatSystemError, getClusterSocketPath, getNodeDirectory } from "./paths.ts";

const SCHEMA = 1;

export const localClusterNodeSchema = v.object({
  name: text,
  role: v.picklist(["manager", "worker"]),
  id: text,
  pids: v.object({ manager: v.exactOptional(count), worker: v.exactOptional(count) }),
  address: text,
  port: count,
  api: text,
  log: text,
});
export type LocalClusterNode = Decoded<typeof localClusterNodeSchema>;

export const clusterFileSchema = v.object({
  schema: v.literal(SCHEMA),
  name: text,
  /** The index k of the loopback addresses 127.0.k.n. */
  index: count,
  clusterId: text,
  api: text,
  /** Defaults to loopback. */
  plane: v.exactOptional(planeSchema),
  launcher: v.exactOptional(
    v.object({
      pid: count,
      build: v.exactOptional(text),
      /** The value of `skein up --listen`. */
      listen: v.exactOptional(text),
    }),
  ),
  nodes: v.array(localClusterNodeSchema),
});
export type ClusterFile = Decoded<typeof clusterFileSchema>;

export interface ClusterFileError {
  readonly code: "not-found" | "unreadable" | "malformed" | "newer";
  readonly reason: string;
  /** The reason with its remedy. */
  readonly message: string;
}

export function clusterFilePath(stateDir: string): string {
  return join(stateDir, "cluster.json");
}

export function readClusterFile(stateDir: string): Result<ClusterFile, ClusterFileError> {
  const path = clusterFilePath(stateDir);
  try {
    const read = decodeClusterFile(path, readFileSync(path, "utf8"));
    return read.ok ? ok(withManagers(stateDir, read.value)) : read;
  } catch (error) {
    const code = Reflect.get(Object(error), "code");
    if (code === "ENOENT" || code === "ENOTDIR") {
      const reason = `there is no cluster in ${stateDir}`;
      return fail(createError("not-found", reason, "Run: skein up"));
    }
    const reason = `${path} cannot be read (${formatSystemError(error)})`;
    return fail(createError("unreadable", reason, "Run as its owner, or use another --state-dir."));
  }
}

/** Finds a node's manager process by its lock, whoever started it. */
export function findManagerPid(stateDir: string, name: string): number | undefined {
  return findLockHolder(join(getNodeDirectory(stateDir, name), "manager"));
}

/** A demoted manager becomes a worker at once. Its missing manager process is then no fault. */
export function withDemotion(stateDir: string, node: LocalClusterNode): LocalClusterNode {
  if (node.role === "worker" || node.pids.manager !== undefined) return node;
  const role = readNodeConfigFile(getNodeDirectory(stateDir, node.name))?.role ?? node.role;
  return { ...node, role };
}

/** Adds the changes of role since the file was written. A promoted worker only gets a pid. */
function withManagers(stateDir: string, file: ClusterFile): ClusterFile {
  const nodes = file.nodes.map((node) => {
    const manager = findManagerPid(stateDir, node.name);
    if (manager === undefined) return withDemotion(stateDir, node);
    return { ...node, pids: { ...node.pids, manager } };
  });
  return { ...file, nodes };
}

/** Never throws, whatever the content. */
export function decodeClusterFile(
  path: string,
  content: string,
): Result<ClusterFile, ClusterFileError> {
  let value: unknown;
  try {
    value = JSON.parse(content);
  } catch {
    return fail(malformed(`${path} is damaged (it is not JSON)`));
  }
  const schema: unknown = Reflect.get(Object(value), "schema");
  if (typeof schema === "number" && schema > SCHEMA) {
    const versions = `schema ${schema}, this one reads ${SCHEMA}`;
    const reason = `${path} was written by a newer Skein (${versions})`;
    return fail(createError("newer", reason, "Use the newer version."));
  }
  const decoded = decodeWith(clusterFileSchema, value);
  if (decoded.ok) return ok(decoded.value);
  return fail(malformed(`${path} is damaged (${decoded.error.reason})`));
}

function malformed(reason: string): ClusterFileError {
  return createError("malformed", reason, "Run skein up to rebuild it from the nodes' files.");
}

function createError(
  code: ClusterFileError["code"],
  reason: string,
  remedy: string,
): ClusterFileError {
  return { code, reason, message: `${reason}\n${remedy}` };
}

export function writeClusterFile(stateDir: string, file: ClusterFile): void {
  const path = clusterFilePath(stateDir);
  const temporary = `${path}.new-${process.pid}`;
  writeFileSync(temporary, `${JSON.stringify(file, null, 2)}\n`, { mode: 0o600, flush: true });
  renameSync(temporary, path);
}

/** Rebuilds the cluster file from the nodes' configs, with no pids. */
export function buildClusterFile(
  stateDir: string,
  sockets: string,
  configs: readonly NodeConfig[],
): ClusterFile {
  const [first] = configs;
  const { plane = "loopback" } = first ?? {};
  return {
    schema: SCHEMA,
    name: first?.clusterName ?? "",
    index: first === undefined ? 0 : getClusterIndex(first),
    clusterId: first?.clusterId ?? "",
    api: `unix://${getClusterSocketPath(sockets)}`,
    ...(plane === "loopback" ? {} : { plane }),
    nodes: configs.map((config) => ({
      name: config.name,
      role: config.role,
      id: config.nodeId,
      pids: {},
      address: config.address,
      port: config.role === "manager" ? config.managerPort : config.controlPort,
      api: `unix://${config.apiSocket}`,
      log: join(getNodeDirectory(stateDir, config.name), "log"),
    })),
  };
}

/** Extracts the socket path from a `unix://` URL. */
export function toSocketPath(api: string): string {
  return api.replace(/^unix:\/\//, "");
}

/** Sorts managers before workers, then by name in natural order. */
export function compareByRoleAndName(
  a: { readonly name: string; readonly role: string },
  b: { readonly name: string; readonly role: string },
): number {
  return a.role.localeCompare(b.role, "en") || compareNames(a.name, b.name);
}
