/** A handler's write: a table and the row before and after. `commit` and watches use it. */

import type { LogIndex } from "@skein/common/ids";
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
import type { RowChange } from "./view.ts";

export interface RowWrite<Row> {
  readonly id: string;
  /** Undefined if the row is created. */
  readonly before: Row | undefined;
  /** Undefined if the row is deleted. */
  readonly after: Row | undefined;
}

export type TableWrite =
  | ({ readonly table: "cluster" } & RowWrite<Cluster>)
  | ({ readonly table: "node" } & RowWrite<Node>)
  | ({ readonly table: "service" } & RowWrite<Service>)
  | ({ readonly table: "slot" } & RowWrite<Slot>)
  | ({ readonly table: "task" } & RowWrite<Task>)
  | ({ readonly table: "config" } & RowWrite<Config>)
  | ({ readonly table: "network" } & RowWrite<OverlayNetwork>)
  | ({ readonly table: "stack" } & RowWrite<Stack>)
  | ({ readonly table: "secret" } & RowWrite<Secret>)
  | ({ readonly table: "volume" } & RowWrite<VolumeCopy>)
  | ({ readonly table: "volume-set" } & RowWrite<VolumeSet>)
  | ({ readonly table: "bundle" } & RowWrite<Bundle>)
  | ({ readonly table: "image" } & RowWrite<Image>);

export function toRowChange(index: LogIndex, write: TableWrite): RowChange {
  const { table, id, before, after } = write;
  if (before === undefined) return { index, table, id, action: "create", after };
  if (after === undefined) return { index, table, id, action: "remove", before };
  return { index, table, id, action: "update", before, after };
}
