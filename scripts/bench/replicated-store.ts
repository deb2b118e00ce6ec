/** What Skein, Swarm and etcd have in common for a client that writes. */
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

export interface ReplicatedStore {
  readonly name: string;
  /** The members' APIs, as for `runLoad`. */
  readonly targets: readonly string[];
  readonly write: WriteRequest;
  /** Returns one of the targets. */
  findLeader(): Promise<string>;
}

export function asReplicatedStore(cluster: LocalCluster): ReplicatedStore {
  const toTarget = (api: string): string => api.replace("unix://", "");
  return {
    name: "Skein",
    targets: cluster.managers().map(({ api }) => toTarget(api)),
    write: CONFIG_WRITE,
    findLeader: async () => toTarget((await cluster.leader()).api),
  };
}
