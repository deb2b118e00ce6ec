/**
 * Computes the writes that make the tables equal to a snapshot. Every row is written, even if it
 * exists already, so a diverged replica is repaired. Watches see only the rows whose version
 * differs. A version is the log index of the write, so equal versions mean equal rows.
 */
import type { LogIndex } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import { type Slot, slotKey, type Task } from "@skein/common/model/task";
import { fail, ok, type Result } from "@skein/common/result";
import type { DecodeError } from "@skein/common/schema";
import { COMMAND_VERSION } from "./command-version.ts";
import type { CachedResponse } from "./response-cache.ts";
import { decodeSnapshot, type SnapshotPart } from "./snapshot.ts";
import type { ClusterView } from "./view.ts";
import type { RowWrite, TableWrite } from "./write.ts";

type PartOf<Name extends SnapshotPart["part"]> = Extract<SnapshotPart, { readonly part: Name }>;

export interface RestoredState {
  readonly head: PartOf<"head">;
  readonly requests: readonly CachedResponse[];
  readonly writes: readonly TableWrite[];
}

/** `index` is the last log entry that the snapshot covers, at or after its last command. */
export function planSnapshotRestore(
  index: LogIndex,
  bytes: Uint8Array,
  view: ClusterView,
): Result<RestoredState, DecodeError> {
  const decoded = decodeSnapshot(bytes);
  if (!decoded.ok) return decoded;
  const parts = decoded.value;
  const [head] = parts;
  if (head?.part !== "head") return malformed("the head is missing");
  if (head.index > index)
    return malformed(`state of index ${head.index} in a snapshot of ${index}`);
  const version = head.cluster?.clusterVersion ?? COMMAND_VERSION;
  if (version > COMMAND_VERSION) {
    return malformed(
      `it needs command version ${version}, this manager reads up to ${COMMAND_VERSION}`,
    );
  }
  const requests = parts.flatMap((part) => (part.part === "request" ? part.rows : []));
  return ok({ head, requests, writes: writesBetween(view, head, parts) });
}

/** False for a row that has the same version in the snapshot as in the tables. */
export function isRowChangedByRestore({ before, after }: TableWrite): boolean {
  return before?.version !== after?.version;
}

function malformed(reason: string) {
  return fail<DecodeError>({ code: "malformed", reason });
}

function writesBetween(
  view: ClusterView,
  head: PartOf<"head">,
  parts: readonly SnapshotPart[],
): readonly TableWrite[] {
  const nodes = parts.flatMap((part) => (part.part === "node" ? part.rows : []));
  const services = parts.flatMap((part) => (part.part === "service" ? part.rows : []));
  const slots = parts.flatMap((part) => (part.part === "slot" ? part.rows : []));
  const tasks = shareSpecs(parts.flatMap((part) => (part.part === "task" ? part.rows : [])));
  const secrets = parts.flatMap((part) => (part.part === "secret" ? part.rows : []));
  const networks = parts.flatMap((part) => (part.part === "network" ? part.rows : []));
  const configs = parts.flatMap((part) => (part.part === "config" ? part.rows : []));
  const stacks = parts.flatMap((part) => (part.part === "stack" ? part.rows : []));
  const bundles = parts.flatMap((part) => (part.part === "bundle" ? part.rows : []));
  const images = parts.flatMap((part) => (part.part === "image" ? part.rows : []));
  const volumes = parts.flatMap((part) => (part.part === "volume" ? part.rows : []));
  const sets = parts.flatMap((part) => (part.part === "volume-set" ? part.rows : []));
  return [
    ...clusterWrite(view.cluster, head.cluster),
    ...inTable("node", diff(view.nodes.list(), nodes, getId)),
    ...inTable("service", diff(view.services.list(), services, getId)),
    ...inTable("slot", diff(view.slots.list(), slots, getSlotKey)),
    ...inTable("task", diff(view.tasks.list(), tasks, getId)),
    ...inTable("config", diff(view.configs.list(), configs, getId)),
    ...inTable("secret", diff(view.secrets.list(), secrets, getId)),
    ...inTable("network", diff(view.networks.list(), networks, getId)),
    ...inTable("stack", diff(view.stacks.list(), stacks, getId)),
    ...inTable("bundle", diff(view.bundles.list(), bundles, getId)),
    ...inTable("image", diff(view.images.list(), images, getId)),
    ...inTable("volume", diff(view.volumes.list(), volumes, getId)),
    ...inTable("volume-set", diff(view.volumeSets.list(), sets, getId)),
  ];
}

/** A snapshot repeats a spec for every task. In memory, tasks with equal specs share one. */
function shareSpecs(tasks: readonly Task[]): readonly Task[] {
  const latest = new Map<string, { readonly spec: Task["spec"]; readonly text: string }>();
  return tasks.map((task) => {
    const version = `${task.serviceId} ${task.taskIndex}`;
    const known = latest.get(version);
    const text = JSON.stringify(task.spec);
    if (known?.text === text) return { ...task, spec: known.spec };
    latest.set(version, { spec: task.spec, text });
    return task;
  });
}

function inTable<Table extends string, Row>(table: Table, writes: readonly RowWrite<Row>[]) {
  return writes.map((write) => ({ table, ...write }));
}

function clusterWrite(
  before: Cluster | undefined,
  after: Cluster | undefined,
): readonly TableWrite[] {
  const id = after?.id ?? before?.id;
  return id === undefined ? [] : [{ table: "cluster", id, before, after }];
}

function getSlotKey({ serviceId, slot }: Slot): string {
  return slotKey(serviceId, slot);
}

function getId(row: { readonly id: string }): string {
  return row.id;
}

function diff<Row>(
  old: readonly Row[],
  rows: readonly Row[],
  keyOf: (row: Row) => string,
): readonly RowWrite<Row>[] {
  const before = new Map(old.map((row) => [keyOf(row), row]));
  const writes: RowWrite<Row>[] = [];
  for (const after of rows) {
    const id = keyOf(after);
    const row = before.get(id);
    before.delete(id);
    writes.push({ id, before: row, after });
  }
  // Remove the rows that the snapshot lacks. They are sorted, because the old list was.
  for (const [id, row] of before) writes.push({ id, before: row, after: undefined });
  return writes;
}
