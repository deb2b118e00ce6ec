/**
 * A local node is lost if its `node.json` is gone or damaged, usually with its whole directory. It
 * is never started or recreated: it would have forgotten its votes, and its volumes would be empty.
 * It stays in `cluster.json` until the cluster has removed it, so its directory can be put back.
 */
import { existsSync } from "node:fs";
import { isMarkedRemoved } from "@skein/common/system/config/removal-mark";
import type { ClusterFile, LocalClusterNode } from "./cluster-file.ts";
import { readNodeConfig, readNodeConfigs } from "./create.ts";
import { getNodeDirectory } from "./paths.ts";

/** Says what is wrong with the node's files. Undefined if the node is not lost. */
export function explainLostNode(stateDir: string, name: string): string | undefined {
  const directory = getNodeDirectory(stateDir, name);
  if (!existsSync(directory)) return `its directory ${directory} is missing`;

  const config = readNodeConfig(stateDir, name);
  return config.ok ? undefined : config.error;
}

export function listLostNodes(
  stateDir: string,
  { nodes }: Pick<ClusterFile, "nodes">,
): readonly LocalClusterNode[] {
  return nodes.filter(({ name }) => explainLostNode(stateDir, name) !== undefined);
}

/** The names of the managers that can start on this machine. */
export function listIntactManagers(stateDir: string, file: ClusterFile): readonly string[] {
  return readNodeConfigs(stateDir, file)
    .filter(({ role }) => role === "manager")
    .map(({ name }) => name)
    .filter((name) => !isMarkedRemoved(getNodeDirectory(stateDir, name)));
}
