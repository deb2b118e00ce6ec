/** The one row that describes the cluster itself. */

import * as v from "valibot";
import type { ClusterId } from "../ids.ts";
import { count, type Decoded, id, shortText, stringMap, strings } from "../schema.ts";
import { apiClientSchema } from "./client.ts";
import { evictionSchema, registrySettingsSchema } from "./image.ts";
import { HEARTBEAT_MS_DEFAULT } from "./limits.ts";
import { removedNodeSchema, trustSchema } from "./trust.ts";

/** The plane: how task addresses are implemented. All nodes of a cluster use the same one. */
export const planeSchema = v.picklist(["loopback", "rootless", "kernel"]);
export type PlaneName = Decoded<typeof planeSchema>;

/**
 * The data planes that a user can request. `auto` means `getIsolatedNetworkMode` if the machine
 * supports it.
 */
export const PLANE_CHOICES = ["loopback", "rootless", "kernel", "auto"] as const;
export type PlaneChoice = (typeof PLANE_CHOICES)[number];

/** The message for a machine that cannot join because it does not support the cluster's plane. */
export function formatNetworkModeError(plane: PlaneName, missing: string): string {
  return `the cluster uses the ${plane} plane, which this host does not support: ${missing}`;
}

/** Returns the data plane that gives tasks their own networks and is available to this user. */
export function getIsolatedNetworkMode(uid: number | undefined): PlaneName {
  return uid === 0 ? "kernel" : "rootless";
}

/** Swarm's tuning of Raft's snapshots. It is stored and shown. Managers decide by size instead. */
export const snapshotSettingsSchema = v.object({ interval: count, trailingEntries: count });
export type SnapshotSettings = Decoded<typeof snapshotSettingsSchema>;

export const SNAPSHOT_SETTINGS_DEFAULT: SnapshotSettings = {
  interval: 10_000,
  trailingEntries: 500,
};

export const clusterSchema = v.object({
  id: id<ClusterId>(),
  /** "default", "blue": the local cluster's name. Docker's own spec name is always "default". */
  name: shortText,
  version: count,
  createdAt: count,
  updatedAt: count,
  /** Newest command version every manager supports; nothing newer is proposed. */
  clusterVersion: count,
  plane: planeSchema,
  /** Task addresses come from here: "10.65.0.0/16". */
  taskPool: shortText,
  taskHistoryLimit: count,
  /** The interval between a worker's heartbeats. Absent until a user changes it. */
  heartbeatMs: v.exactOptional(count),
  /** Where published ports listen (publish-addresses.ts). Absent in an upgraded cluster. */
  publishAddresses: v.exactOptional(strings),
  /** The prefix length of the subnets that the cluster chooses. Absent: the default. */
  subnetBits: v.exactOptional(count),
  snapshots: v.exactOptional(snapshotSettingsSchema),
  /**
   * Raft index of the last write to a user-editable field. An update based on an older version is
   * refused.
   */
  specIndex: v.exactOptional(count),
  labels: v.exactOptional(stringMap),
  /**
   * The certificate authority and join tokens. Absent until the first leader creates them, and in a
   * cluster without its own authority.
   */
  trust: v.exactOptional(trustSchema),
  /** Removed nodes whose certificates have not expired, sorted by id. */
  removed: v.exactOptional(v.array(removedNodeSchema)),
  /** How managers reach the registries of images. */
  registries: v.exactOptional(registrySettingsSchema),
  /** The source of an eviction's event. */
  lastEviction: v.exactOptional(evictionSchema),
  /** Clients that may use the API over TCP, sorted by id. */
  clients: v.exactOptional(v.array(apiClientSchema)),
});
export type Cluster = Decoded<typeof clusterSchema>;

export function getHeartbeatMs(cluster: Cluster | undefined): number {
  return cluster?.heartbeatMs ?? HEARTBEAT_MS_DEFAULT;
}
