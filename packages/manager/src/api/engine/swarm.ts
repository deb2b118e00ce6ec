/** The cluster in the Engine API's shape: the `Swarm` part of `/info`. */

import type { ApiInfo, ApiSwarm } from "@skein/common/api/engine-responses";
import { FIXED_SWARM_SPEC } from "@skein/common/api/swarm-spec";
import { formatWallTime, toNanoseconds } from "@skein/common/api/time";
import {
  type Cluster,
  getHeartbeatMs,
  SNAPSHOT_SETTINGS_DEFAULT,
} from "@skein/common/model/cluster";
import type { Node } from "@skein/common/model/node";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { NETWORK_PREFIX_BITS } from "../../store/limits.ts";

export interface SwarmInfoInput {
  readonly config: NodeConfig;
  readonly cluster: Cluster | undefined;
  /** The cluster's TLS info. `docker node ls` compares each node's TLS info with it. */
  readonly tls: object;
  readonly nodes: readonly Node[];
  /** Docker's "no leader" text while there is none, else "". */
  readonly error: string;
}

export function buildSwarmInfo(input: SwarmInfoInput): ApiInfo["Swarm"] {
  const { config, cluster, nodes } = input;
  const managers = nodes.filter((node) => node.manager !== undefined);
  return {
    NodeID: config.nodeId,
    NodeAddr: config.address,
    LocalNodeState: "active",
    ControlAvailable: true,
    Error: input.error,
    RemoteManagers: managers.map((node) => ({
      NodeID: node.id,
      Addr: toDialledAddress(config, node.manager?.address ?? ""),
    })),
    Nodes: nodes.length,
    Managers: managers.length,
    ...(cluster === undefined
      ? {}
      : { Cluster: { ...clusterToEngine(cluster), TLSInfo: input.tls } }),
  };
}

export function clusterToEngine(cluster: Cluster): ApiSwarm {
  const { trust, snapshots = SNAPSHOT_SETTINGS_DEFAULT } = cluster;
  return {
    ID: cluster.id,
    Version: { Index: cluster.version },
    CreatedAt: formatWallTime(cluster.createdAt),
    UpdatedAt: formatWallTime(cluster.updatedAt),
    // Docker's clients reject any name but "default". The real name is on /skein/v1/status.
    Spec: {
      Name: "default",
      Labels: cluster.labels ?? {},
      Orchestration: { TaskHistoryRetentionLimit: cluster.taskHistoryLimit },
      Raft: {
        ...FIXED_SWARM_SPEC.Raft,
        SnapshotInterval: snapshots.interval,
        LogEntriesForSlowFollowers: snapshots.trailingEntries,
      },
      Dispatcher: { HeartbeatPeriod: toNanoseconds(getHeartbeatMs(cluster)) },
      CAConfig:
        trust === undefined
          ? {}
          : {
              NodeCertExpiry: toNanoseconds(trust.certificateLifeMs),
              ForceRotate: trust.forceRotate,
            },
      TaskDefaults: {},
      EncryptionConfig: { AutoLockManagers: trust?.unlockKey !== undefined },
      ...(cluster.publishAddresses && { PublishAddresses: cluster.publishAddresses }),
    },
    TLSInfo: {},
    RootRotationInProgress: trust?.next !== undefined,
    DefaultAddrPool: [cluster.taskPool],
    SubnetSize: cluster.subnetBits ?? NETWORK_PREFIX_BITS,
    DataPathPort: 0,
  };
}
