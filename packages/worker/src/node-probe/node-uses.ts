/** Reads from its directory what a node, also of the previous release, needs private APIs for. */
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { NODE_USES, type NodeUse } from "@skein/common/preflight/node-apis";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { findLockHolder } from "@skein/common/system/fs/lock-file";
import { PROXY_SOCKET } from "../engine/mounts/docker-paths.ts";
import { TASKS_DIRECTORY } from "../logs/log-files.ts";
import { BRIDGES_DIRECTORY } from "../planes/bridge/bridges.ts";
import { NetTools } from "../planes/kernel/shell/net-tools.ts";
import { findInnerNamespaces } from "../planes/rootless/inner-namespaces.ts";

export async function listNodeUses(stateDir: string): Promise<NodeUse[]> {
  // A stopped node serves nothing, so a start with any Node.js takes nothing away from it.
  const isRunning = findLockHolder(stateDir) !== undefined;
  const member = isRunning ? readNodeConfigFile(stateDir) : undefined;
  const networks = await Promise.all([stateDir, join(stateDir, BRIDGES_DIRECTORY)].map(hasTasks));
  const engines = [stateDir, join(stateDir, "containers")];
  const isUsed: Readonly<Record<NodeUse, boolean>> = {
    // Every node of a cluster serves the ports of all its services.
    "published-ports": member !== undefined,
    "inner-networks": member?.plane === "rootless" || networks.includes(true),
    "socket-mounts": isRunning && engines.some(hasSocketMount),
  };
  return NODE_USES.filter((use) => isUsed[use]);
}

/** An inner network outlives its last task. */
async function hasTasks(networkDirectory: string): Promise<boolean> {
  const inner = findInnerNamespaces(networkDirectory);
  return inner !== undefined && (await new NetTools(inner.access).listNamespaces()).length > 0;
}

function hasSocketMount(engineDirectory: string): boolean {
  const tasks = join(engineDirectory, TASKS_DIRECTORY);
  if (!existsSync(tasks)) return false;
  return readdirSync(tasks).some((task) => existsSync(join(tasks, task, PROXY_SOCKET)));
}
