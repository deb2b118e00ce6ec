/** What Skein, Swarm and etcd have in common for a client that writes. */
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import type { LocalCluster } from "../../test/support/local-cluster.ts";

export const WRITE_VALUE = Buffer.alloc(340, "x").toString("base64");

export interface WriteRequest {
  readonly path: string;
  readonly body: (key: string) => string;
}

export const CONFIG_WRITE: WriteRequest = {
  path: "/configs/create",
  body: (Name) => JSON.stringify({ Name, Data: WRITE_VALUE }),
};

/** A member to kill. It was looked up beforehand, so that `kill` only sends signals. */
export interface KillableMember {
  readonly kill: () => void;
  readonly restart: () => Promise<unknown>;
}

export interface StoreLeader extends KillableMember {
  readonly target: string;
}

export interface WritableStore {
  readonly name: string;
  /** The members' APIs, as for `runLoad`. */
  readonly targets: readonly string[];
  readonly write: WriteRequest;
  findLeader(): Promise<{ readonly target: string }>;
}

export interface ReplicatedStore extends WritableStore {
  findLeader(): Promise<StoreLeader>;
}

export function asReplicatedStore(cluster: LocalCluster): ReplicatedStore {
  const toTarget = (api: string): string => api.replace("unix://", "");
  return {
    name: "Skein",
    targets: cluster.managers().map(({ api }) => toTarget(api)),
    write: CONFIG_WRITE,
    findLeader: async () => {
      const { name, api, pids } = await cluster.leader();
      const pid = must(pids.manager, "the leader's process");
      return {
        target: toTarget(api),
        kill: () => killProcess(pid, "SIGKILL"),
        restart: () => cluster.seesEnd(pid).then(() => cluster.skein("start", name)),
      };
    },
  };
}
