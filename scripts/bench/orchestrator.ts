/** What Skein and Swarm have in common for a benchmark: Docker's API, and workers to kill. */
import { killProcess } from "@skein/common/system/process/kill";
import { requestApi } from "../../test/support/api-client.ts";
import type { LocalCluster } from "../../test/support/local-cluster.ts";
import {
  asReplicatedStore,
  type KillableMember,
  type ReplicatedStore,
} from "./replicated-store.ts";

export interface Orchestrator extends ReplicatedStore {
  /** Killing it ends all of the node's processes, including its tasks. */
  findWorker(nodeId: string): KillableMember;
}

export function asOrchestrator(cluster: LocalCluster): Orchestrator {
  return {
    ...asReplicatedStore(cluster),
    findWorker: (nodeId) => {
      const node = cluster.node(nodeId);
      const pids = [node.pids.worker, ...cluster.taskPids(node)];
      return {
        kill: () => {
          for (const pid of pids) killProcess(pid, "SIGKILL");
        },
        restart: () => cluster.seesEnd(pids[0]).then(() => cluster.skein("start", node.name)),
      };
    },
  };
}

/** Returns the body of the response, or throws its error. */
export async function callDockerApi(socket: string, what: string, body?: object): Promise<unknown> {
  const response = await requestApi(socket, what, { body, timeoutMs: 60_000 });
  if (response.status >= 300) throw new Error(`${what}: ${response.status} ${response.message}`);
  return response.body;
}
