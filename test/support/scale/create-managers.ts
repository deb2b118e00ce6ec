/** Writes the files of three managers with a larger address pool than `skein up` gives them. */
import { claimFreeAddresses } from "@skein/cli/local/address-claim";
import { createLocalCluster, readNodeConfig, writeNodeConfig } from "@skein/cli/local/create";
import { getSocketDirectory } from "@skein/cli/local/paths";
import { listReservedClusterIndexes } from "@skein/cli/local/state-directory";
import { type LocalCluster, REPOSITORY } from "../local-cluster.ts";

/** It overlaps the pools of other local clusters, but no task of a hosted node listens. */
const TASK_POOL = "10.64.0.0/13";
const MANAGERS = 3;

export async function createManagers({ stateDir, name }: LocalCluster): Promise<void> {
  const claim = await claimFreeAddresses(MANAGERS, name, listReservedClusterIndexes(stateDir));
  if (!claim.ok) throw new Error(claim.error);
  const { index, ports, release } = claim.value;
  const { nodes } = await createLocalCluster({
    stateDir,
    sockets: getSocketDirectory(stateDir),
    name,
    index,
    ports,
    managers: MANAGERS,
    workers: 0,
    plane: "loopback",
    directory: REPOSITORY,
  }).finally(release);
  for (const node of nodes) {
    const config = readNodeConfig(stateDir, node.name);
    if (!config.ok) throw new Error(config.error);
    writeNodeConfig(stateDir, { ...config.value, taskPool: TASK_POOL });
  }
}
