/**
 * `node.json`: what a process needs to know of its node before it can talk to anyone. Written by
 * `skein up` (later by `swarm init` and `join`); the same file serves the manager and the worker
 * process.
 */

import * as v from "valibot";
import type { ClusterId, NodeId, RaftId } from "../ids.ts";
import { count, type Decoded, id, shortText, strings, text } from "../schema.ts";
import { planeSchema } from "./cluster.ts";
import { availabilitySchema, roleSchema } from "./node.ts";
import { portMapSchema } from "./port-map.ts";

export const raftMemberSchema = v.object({
  raftId: id<RaftId>(),
  nodeId: id<NodeId>(),
  /** "127.0.1.1:2377" */
  address: shortText,
});
export type RaftMember = Decoded<typeof raftMemberSchema>;

export const nodeConfigSchema = v.object({
  schema: v.literal(1),
  clusterId: id<ClusterId>(),
  clusterName: shortText,
  nodeId: id<NodeId>(),
  /** Host name shown to people: "manager-1". */
  name: shortText,
  /** The name is the machine's hostname, and changes with it. */
  followsHostname: v.exactOptional(v.boolean()),
  role: roleSchema,
  /** Availability the node requests when it first appears. */
  availability: availabilitySchema,
  /** Where others reach this node. */
  address: shortText,
  /** The DNS name from which `address` was resolved. Each start resolves it again. */
  addressName: v.exactOptional(shortText),
  /** The listen address, if it differs from `address`, as behind NAT. */
  listenAddress: v.exactOptional(shortText),
  /** The interface that has `address`, and its other addresses. Absent before 0.14.6. */
  device: v.exactOptional(v.object({ name: shortText, others: strings })),
  /** The cluster's setting as last received. It applies until the node reaches a manager. */
  publishAddresses: v.exactOptional(strings),
  managerPort: count,
  controlPort: count,
  dataPort: count,
  /** The port at the node's address that serves the API to clients with certificates, if any. */
  apiPort: v.exactOptional(count),
  /** Absolute path of the Engine API socket, within 100 bytes. */
  apiSocket: text,
  plane: planeSchema,
  taskPool: shortText,
  /** Managers to dial first: "127.0.1.1:2377". */
  managers: v.array(shortText),
  /** This node's Raft member, when it is a manager. */
  raftId: v.exactOptional(id<RaftId>()),
  /** The first configuration of the cluster; used only by a manager whose log is empty. */
  bootstrap: v.exactOptional(v.array(raftMemberSchema)),
  /** Where a task without a working directory starts; `service inspect` shows it. */
  defaultDirectory: v.exactOptional(text),
  /**
   * True in a local cluster. Its launcher binds the published ports on 127.0.0.1 and hands the
   * sockets to the nodes by IPC.
   */
  local: v.boolean(),
  /** Set if other machines can join the local cluster. Its nodes listen by it, and others dial. */
  portMap: v.exactOptional(portMapSchema),
});
export type NodeConfig = Decoded<typeof nodeConfigSchema>;

export function getListenHost(config: Pick<NodeConfig, "address" | "listenAddress">): string {
  return config.listenAddress ?? config.address;
}

/** What the node's certificate names. Clients of the API over TCP may use either. */
export function listCertifiedAddresses({
  address,
  addressName,
}: Pick<NodeConfig, "address" | "addressName">): string[] {
  return addressName === undefined ? [address] : [address, addressName];
}
