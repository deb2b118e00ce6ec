/** What readers of the store see: immutable rows, lists sorted by id, a few indexes. */

import type {
  BundleId,
  ConfigId,
  LogIndex,
  NetworkId,
  NodeId,
  SecretId,
  ServiceId,
  StackId,
  TaskId,
} from "@skein/common/ids";
import type { Bundle } from "@skein/common/model/bundle";
import type { Cluster } from "@skein/common/model/cluster";
import type { Config } from "@skein/common/model/config";
import type { Image } from "@skein/common/model/image";
import type { OverlayNetwork } from "@skein/common/model/network";
import type { Node } from "@skein/common/model/node";
import type { Secret } from "@skein/common/model/secret";
import type { Service } from "@skein/common/model/service";
import type { Stack } from "@skein/common/model/stack";
import type { Slot, Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { StoreTime } from "@skein/common/time";

import type { IncrementalWork } from "./sort-in-steps.ts";

export interface TableView<Id extends string, Row> {
  get(id: Id): Row | undefined;
  /** Sorted by id. Returns the same array until the table changes, and never mutates it. */
  list(): readonly Row[];
  /** Like `list`, but in steps, so that the caller can do other work in between. */
  listInSteps(): IncrementalWork<readonly Row[]>;
  readonly size: number;
}

export interface ClusterView {
  /** Index of the last applied command. */
  readonly index: LogIndex;
  /** Time of the last applied command. */
  readonly time: StoreTime;
  readonly cluster: Cluster | undefined;
  readonly nodes: TableView<NodeId, Node>;
  readonly services: TableView<ServiceId, Service>;
  /** Keyed by `slotKey`. */
  readonly slots: TableView<string, Slot>;
  readonly tasks: TableView<TaskId, Task>;
  readonly configs: TableView<ConfigId, Config>;
  /** Includes removed networks until their addresses have cooled down. */
  readonly networks: TableView<NetworkId, OverlayNetwork>;
  readonly stacks: TableView<StackId, Stack>;
  readonly secrets: TableView<SecretId, Secret>;
  /** Keyed by bundle name. */
  readonly bundles: TableView<BundleId, Bundle>;
  /** Keyed by image digest. */
  readonly images: TableView<string, Image>;
  /** Keyed by `volumeCopyKey`. Empty before command version 9: see volumes/copies.ts. */
  readonly volumes: TableView<string, VolumeCopy>;
  /** Sorted by id. */
  copiesOfVolume(name: string): readonly VolumeCopy[];
  volumesOfNode(id: NodeId): readonly VolumeCopy[];
  /** Empty before command version 11. */
  readonly volumeSets: TableView<string, VolumeSet>;
  tasksOfService(id: ServiceId): readonly Task[];
  tasksOfNode(id: NodeId): readonly Task[];
  /** Sorted by slot number. */
  slotsOfService(id: ServiceId): readonly Slot[];
  /** Tasks in `new` or `pending`, sorted by id. */
  pendingTasks(): readonly Task[];
  serviceByName(name: string): Service | undefined;
  configByName(name: string): Config | undefined;
  secretByName(name: string): Secret | undefined;
  /** Does not find a removed network. */
  networkByName(name: string): OverlayNetwork | undefined;
  /** How many addresses of the cluster's pool tasks and services hold. */
  readonly addressesHeld: number;
  /** The network's addresses that are held, each with its holder. In no particular order. */
  networkAddresses(id: NetworkId): ReadonlyMap<string, string>;
}

export type TableName =
  | "cluster"
  | "node"
  | "service"
  | "slot"
  | "task"
  | "config"
  | "network"
  | "stack"
  | "secret"
  | "bundle"
  | "image"
  | "volume"
  | "volume-set";

/** One changed row. A watch delivers these in order and resumes from a log index. */
export interface RowChange {
  readonly index: LogIndex;
  readonly table: TableName;
  readonly id: string;
  readonly action: "create" | "update" | "remove";
  /** Wall time of the command. Absent for changes that come from restoring a snapshot. */
  readonly at?: number;
  /** The row before and after, of the table's type. A create lacks `before`, a remove `after`. */
  readonly before?: unknown;
  readonly after?: unknown;
}
