/**
 * Versioned namespaces, one per owner (scuttlebutt; chitchat). The owner gives each record a
 * sequence number. A member that has a namespace at sequence n has every write up to n.
 *
 * Invariants:
 *   N1. Only the owner assigns sequence numbers. No other member deletes, renews or creates a
 *       record. Readers hide a failed owner's data, but never change it.
 *   N2. A delta is applied only if its base is present. The receiver requests any gap.
 *   N3. A deletion is a record too, even for an unknown key, so a late write cannot revive the key.
 *   N4. After tombstones are dropped, a peer older than `floor` gets the whole namespace, and
 *       the floor with it.
 *   N5. A later epoch replaces the namespace as soon as its first delta arrives.
 *   N6. No owner can fill this member's memory: a delta that would exceed a namespace's limits is
 *       refused. A correct owner never writes such a delta.
 */
import { must } from "@skein/common/assert";
import { type RootHash, XorSetHash } from "@skein/common/hash";
import { compareIds, type NodeId } from "@skein/common/ids";
import {
  GOSSIP_DELTA_CHARACTERS_MAX,
  GOSSIP_KEYS_MAX,
  GOSSIP_NAMESPACE_CHARACTERS_MAX,
  GOSSIP_STORE_CHARACTERS_MAX,
} from "@skein/common/limits";
import type { Instant } from "@skein/common/time";
import type {
  GossipDelta,
  GossipRecord,
  GossipVersionRow,
} from "@skein/common/wire/gossip-messages";
import { LayeredMap } from "./layered-map.ts";
import { STORE_NAMESPACES } from "./protocol.ts";

/** How long a deletion is remembered. A peer that is further behind gets the whole namespace. */
export const GOSSIP_TOMBSTONE_MS = 15 * 60_000;

interface Namespace {
  epoch: number;
  seq: number;
  floor: number;
  /** The total length of all keys and values. */
  characters: number;
  /** NO_RECORDS until the first record, because most members of a large cluster publish little. */
  records: Map<string, GossipRecord>;
  /** When this member learned of each deletion. Tombstones expire by this time. */
  tombstones: Map<string, Instant> | undefined;
}

/** Shared by all empty namespaces. Never modified. */
const NO_RECORDS = new Map<string, GossipRecord>();

export type DeltaResult = "news" | "old" | "gap" | "full";

export class GossipNamespaces {
  private spaces = new LayeredMap<NodeId, Namespace>();
  private sum = new XorSetHash();

  /** Returns a copy-on-write copy. */
  share(): GossipNamespaces {
    const copy = new GossipNamespaces();
    copy.spaces = this.spaces.share();
    copy.sum = this.sum.copy();
    return copy;
  }

  version(owner: NodeId): GossipVersionRow {
    const space = this.spaces.get(owner);
    return [owner, space?.epoch ?? 0, space?.seq ?? 0];
  }

  /** Values by key, in order of key; tombstones are not shown. */
  values(owner: NodeId): readonly (readonly [string, string])[] {
    const values: [string, string][] = [];
    for (const { key, value } of this.getRecords(owner).values()) {
      if (value !== undefined) values.push([key, value]);
    }
    return values.toSorted(([a], [b]) => compareIds(a, b));
  }

  value(owner: NodeId, key: string): string | undefined {
    return this.getRecords(owner).get(key)?.value;
  }

  /** True if the key was deleted and its tombstone still exists. */
  isDeleted(owner: NodeId, key: string): boolean {
    return this.spaces.get(owner)?.tombstones?.has(key) === true;
  }

  /** Counts keys, including tombstones. */
  keyCount(owner: NodeId): number {
    return this.getRecords(owner).size;
  }

  /** Returns the total length of all keys and values. */
  characters(owner: NodeId): number {
    return this.spaces.get(owner)?.characters ?? 0;
  }

  owners(): readonly NodeId[] {
    return [...this.spaces.keys()].toSorted(compareIds);
  }

  applyDelta(now: Instant, delta: GossipDelta): DeltaResult {
    const known = this.spaces.get(delta.owner);
    const fresh = known === undefined || delta.epoch > known.epoch;
    if (!fresh && (delta.epoch < known.epoch || delta.to <= known.seq)) return "old";
    if (delta.base > (fresh ? 0 : known.seq)) return "gap"; // N2
    if (!fitsLimits(delta.base === 0 ? undefined : known, delta)) return "full"; // N6
    this.apply(now, delta, fresh || delta.base === 0);
    return "news";
  }

  /**
   * Applies the owner's own write under the next sequence number (N1). Returns the delta to
   * forward.
   */
  write(now: Instant, owner: NodeId, written: NamespaceWrites): GossipDelta {
    const { epoch, put } = written;
    const known = this.spaces.get(owner);
    const base = known?.epoch === epoch ? known.seq : 0;
    const seq = written.seq ?? base + 1;
    const records = put.map(([key, value]) =>
      value === undefined ? { key, seq } : { key, value, seq },
    );
    const delta = { owner, epoch, base, to: seq, records };
    this.apply(now, delta, base === 0);
    return delta;
  }

  /**
   * Returns the records that a peer at `epoch` and `seq` lacks, split into message-sized deltas.
   */
  since([owner, epoch, seq]: GossipVersionRow): readonly GossipDelta[] {
    const space = this.spaces.get(owner);
    if (space === undefined || epoch > space.epoch) return [];
    const same = epoch === space.epoch;
    if (same && seq >= space.seq) return [];
    const base = same && seq >= space.floor ? seq : 0; // N4
    const records = [...space.records.values()]
      .filter((record) => record.seq > base)
      .toSorted((a, b) => a.seq - b.seq || compareIds(a.key, b.key));
    const delta = { owner, epoch: space.epoch, base, to: space.seq, records };
    // After deletions were dropped, a whole namespace is sent as one delta. If it were split, the
    // later parts would look like increments.
    return base === 0 && space.floor > 0 ? [{ ...delta, floor: space.floor }] : splitDelta(delta);
  }

  drop(owner: NodeId): void {
    const space = this.spaces.get(owner);
    if (space !== undefined) this.toggle(owner, space);
    this.spaces.delete(owner);
  }

  /** Drops tombstones old enough to have reached every member (N4). */
  dropTombstones(now: Instant): void {
    for (const [owner, { tombstones }] of this.spaces.entries()) {
      const old = [...(tombstones ?? [])].filter(([, at]) => now - at >= GOSSIP_TOMBSTONE_MS);
      if (old.length === 0) continue;
      const space = this.writable(owner);
      for (const [key] of old) {
        space.floor = Math.max(space.floor, space.records.get(key)?.seq ?? 0);
        space.tombstones?.delete(key);
        space.records.delete(key);
        space.characters -= key.length;
      }
    }
  }

  root(): RootHash {
    return this.sum.toRoot();
  }

  private getRecords(owner: NodeId): ReadonlyMap<string, GossipRecord> {
    return this.spaces.get(owner)?.records ?? NO_RECORDS;
  }

  private apply(now: Instant, delta: GossipDelta, isComplete: boolean): void {
    const { owner, epoch } = delta;
    const known = this.spaces.get(owner);
    if (known !== undefined) this.toggle(owner, known);
    const space = known === undefined || isComplete ? emptyNamespace(epoch) : this.writable(owner);
    this.spaces.set(owner, space);
    for (const record of delta.records) put(space, now, record);
    space.seq = delta.to;
    if (isComplete) space.floor = Math.min(delta.floor ?? 0, delta.to); // N4
    this.toggle(owner, space);
  }

  /** Returns the owner's namespace for mutation, copying it first if it is shared. */
  private writable(owner: NodeId): Namespace {
    const space = must(this.spaces.get(owner), `namespace of ${owner}`);
    if (!this.spaces.isShared(owner)) return space;
    const records = space.records.size === 0 ? NO_RECORDS : new Map(space.records);
    const tombstones = space.tombstones && new Map(space.tombstones);
    const copy = { ...space, records, tombstones };
    this.spaces.set(owner, copy);
    return copy;
  }

  private toggle(owner: NodeId, { epoch, seq }: Namespace): void {
    if (seq > 0) this.sum.toggle(owner, [epoch, seq]);
  }
}

function emptyNamespace(epoch: number): Namespace {
  const seq = 0;
  const floor = 0;
  const characters = 0;
  return { epoch, seq, floor, characters, records: NO_RECORDS, tombstones: undefined };
}

function put(space: Namespace, now: Instant, record: GossipRecord): void {
  if (space.records.size === 0) space.records = new Map();
  const { key, value } = record;
  const known = space.records.get(key);
  if (known !== undefined && known.seq >= record.seq) return;
  const before = known === undefined ? 0 : recordSize(known);
  space.characters += recordSize(record) - before;
  space.records.set(key, record);
  if (value !== undefined) {
    space.tombstones?.delete(key);
    return;
  }
  space.tombstones ??= new Map();
  space.tombstones.set(key, now); // N3
}

function recordSize({ key, value }: GossipRecord): number {
  return key.length + (value?.length ?? 0);
}

/** True if the namespace stays within its limits after these records (N6). */
function fitsLimits(known: Namespace | undefined, { owner, records }: GossipDelta): boolean {
  const max = STORE_NAMESPACES.includes(owner)
    ? GOSSIP_STORE_CHARACTERS_MAX
    : GOSSIP_NAMESPACE_CHARACTERS_MAX;
  let keys = known?.records.size ?? 0;
  let characters = known?.characters ?? 0;
  for (const record of records) {
    const replaced = known?.records.get(record.key);
    if (replaced === undefined) keys += 1;
    characters += recordSize(record) - (replaced === undefined ? 0 : recordSize(replaced));
  }
  return keys <= GOSSIP_KEYS_MAX && characters <= max;
}

export interface NamespaceWrites {
  readonly epoch: number;
  /** Defaults to the next sequence number. The store's namespaces use the Raft index. */
  readonly seq?: number;
  readonly put: readonly (readonly [string, string | undefined])[];
}

/** Splits a delta by size. Records with the same sequence number stay together. */
function splitDelta({ owner, epoch, base, to, records }: GossipDelta): readonly GossipDelta[] {
  const deltas: GossipDelta[] = [];
  let part: GossipRecord[] = [];
  let from = base;
  let size = 0;
  for (const record of records) {
    const length = record.key.length + (record.value?.length ?? 0) + 32;
    const before = part.at(-1);
    const full = size + length > GOSSIP_DELTA_CHARACTERS_MAX;
    if (full && before !== undefined && before.seq < record.seq) {
      deltas.push({ owner, epoch, base: from, to: before.seq, records: part });
      from = before.seq;
      part = [];
      size = 0;
    }
    part.push(record);
    size += length;
  }
  deltas.push({ owner, epoch, base: from, to, records: part });
  return deltas;
}
