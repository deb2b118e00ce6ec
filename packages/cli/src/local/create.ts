/** Makes the files of a new local cluster: its CA, each node's identity and `node.json`. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { clusterId } from "@skein/common/ids";
import type { PlaneName } from "@skein/common/model/cluster";
import { type NodeConfig, nodeConfigSchema } from "@skein/common/model/node-config";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeWith } from "@skein/common/schema";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { generateStoreKey } from "@skein/common/system/crypto/store-key";
import { writeStoreKey } from "@skein/common/system/crypto/store-key-file";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import { systemClock } from "@skein/common/system/system-clock";
import { systemRandom } from "@skein/common/system/system-random";
import { writeCaBootstrap } from "@skein/common/system/tls/ca-seed";
import { writeNodeIdentity } from "@skein/common/system/tls/identity";
import { buildClusterFile, type ClusterFile, writeClusterFile } from "./cluster-file.ts";
import { buildNodeConfigs, type PortPlan } from "./layout.ts";
import { formatSystemError, getNodeDirectory, makePrivateDirectory } from "./paths.ts";

export interface LocalClusterOptions {
  readonly stateDir: string;
  readonly sockets: string;
  readonly name: string;
  readonly index: number;
  readonly ports: PortPlan;
  readonly managers: number;
  readonly workers: number;
  readonly plane: PlaneName;
  readonly directory: string;
  /** The TCP port of the API. If undefined or 0, the API is not served over TCP. */
  readonly apiPort?: number | undefined;
}

/** Writes `cluster.json` last. An interrupted creation lacks it, and so starts over next time. */
export async function createLocalCluster(options: LocalClusterOptions): Promise<ClusterFile> {
  // Imported lazily: only a new cluster needs this module, and it is half of the program's size.
  const { createRootCa: createAuthority, issueNodeCertificate } = await import(
    "@skein/common/system/tls/certificates"
  );
  const random = systemRandom();
  const now = systemClock().wall();
  const id = clusterId(random.id());
  const configs = buildNodeConfigs({ ...options, clusterId: id, newId: () => random.id() });
  const authority = await createAuthority({ clusterId: id, now });
  const storeKey = generateStoreKey();
  for (const config of configs) {
    const directory = getNodeDirectory(options.stateDir, config.name);
    makePrivateDirectory(join(directory, "identity"));
    const certificate = await issueNodeCertificate(authority, {
      nodeId: config.nodeId,
      role: config.role,
      clusterId: id,
      addresses: [config.address],
      now,
    });
    writeNodeIdentity(join(directory, "identity"), certificate);
    if (config.role === "manager") {
      writeStoreKey(join(directory, "identity"), storeKey);
      writeCaBootstrap(join(directory, "identity"), authority);
    }
    writeNodeConfig(options.stateDir, config);
  }
  const file = buildClusterFile(options.stateDir, options.sockets, configs);
  writeClusterFile(options.stateDir, file);
  return file;
}

export function nodeConfigPath(stateDir: string, node: string): string {
  return join(getNodeDirectory(stateDir, node), "node.json");
}

export function writeNodeConfig(stateDir: string, config: NodeConfig): void {
  replaceFile(nodeConfigPath(stateDir, config.name), `${JSON.stringify(config, null, 2)}\n`);
}

/** Leaves out the nodes that are lost (lost-nodes.ts). */
export function readNodeConfigs(
  stateDir: string,
  { nodes }: Pick<ClusterFile, "nodes">,
): readonly NodeConfig[] {
  return nodes.flatMap(({ name }) => readNodeConfigFile(getNodeDirectory(stateDir, name)) ?? []);
}

/** For the settings that all nodes share. Undefined if every node is lost. */
export function readAnyNodeConfig(
  stateDir: string,
  { nodes }: Pick<ClusterFile, "nodes">,
): NodeConfig | undefined {
  for (const { name } of nodes) {
    const config = readNodeConfig(stateDir, name);
    if (config.ok) return config.value;
  }
  return undefined;
}

export function readNodeConfig(stateDir: string, node: string): Result<NodeConfig, string> {
  const path = nodeConfigPath(stateDir, node);
  let content: string;
  try {
    content = readFileSync(path, "utf8");
  } catch (error) {
    return fail(`${path} cannot be read (${formatSystemError(error)})`);
  }
  try {
    const decoded = decodeWith(nodeConfigSchema, JSON.parse(content));
    return decoded.ok ? ok(decoded.value) : fail(`${path} is damaged (${decoded.error.reason})`);
  } catch {
    return fail(`${path} is damaged (it is not JSON)`);
  }
}
