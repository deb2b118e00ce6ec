/**
 * A table that is replicated to every node. A node gets the full table when it connects, and
 * increments after that. All nodes share one version number, so each increment is built once. An
 * update that is too long for one message continues in the next, under the same version.
 *
 * Invariant D5: a worker that applied every message has exactly `listRows(view)` as of the last
 * flush, and those rows are at least as new as the index that it was sent.
 */
import { compareIds } from "@skein/common/ids";
import { countEncodedBytes } from "@skein/common/wire/codec";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { trackReads } from "../../store/read-tracker.ts";
import type { ClusterView, TableName } from "../../store/view.ts";
import { DISPATCH_BATCH_BYTES } from "./limits.ts";

export interface TableUpdate<Id, Row> {
  /** True: replaces all rows. False: an increment on version `base`. */
  readonly complete: boolean;
  readonly base: number;
  readonly version: number;
  readonly put: Row[];
  readonly remove: Id[];
  /** The rows are at least as new as this index of the store. */
  readonly index: number;
  /** The update continues in the next message. */
  readonly more?: true;
}

export interface TableSource<Id, Row> {
  /** All rows, sorted by id. */
  listRows(view: ClusterView): readonly Row[];
  /** Returns undefined if the table has no such row. */
  findRow(view: ClusterView, id: Id): Row | undefined;
  getId(row: Row): Id;
  /** The ids of all rows that may change when `id` is marked. Absent: only that one. */
  listAffectedIds?(id: Id): readonly Id[];
  message(update: TableUpdate<Id, Row>): MessageToWorker;
}

export class BroadcastTable<Id extends string, Row extends object> {
  private readonly kind: TableSource<Id, Row>;
  private readonly rows = new Map<Id, Row>();
  private readonly dirty = new Set<Id>();
  /** The tables of the store that rows were built from. A saved incident may lack it. */
  private tablesRead: Set<TableName> | undefined;
  /** One of those tables has changed, so any row may have. */
  private isAllDirty = false;
  private current = 1;
  /** All changes up to this index of the store have been seen. */
  private index: number;
  private flushedIndex: number;
  /** Caches the full table's messages until a row changes. */
  private cached: readonly MessageToWorker[] | undefined;

  constructor(kind: TableSource<Id, Row>, view: ClusterView) {
    this.kind = kind;
    this.index = view.index;
    this.flushedIndex = view.index;
    for (const row of kind.listRows(this.track(view))) this.rows.set(kind.getId(row), row);
  }

  complete(): readonly MessageToWorker[] {
    this.cached ??= this.buildComplete();
    return this.cached;
  }

  reached(index: number): void {
    this.index = Math.max(this.index, index);
  }

  mark(id: Id): void {
    this.dirty.add(id);
  }

  /** For a change whose effect on single rows the caller does not know. */
  markReaders(table: TableName): void {
    if (this.tablesRead?.has(table)) this.isAllDirty = true;
  }

  isDirty(): boolean {
    return this.isAllDirty || this.dirty.size > 0;
  }

  version(): number {
    return this.current;
  }

  /** Returns the increment to send to all workers, or no messages if nothing changed. */
  flush(view: ClusterView): readonly MessageToWorker[] {
    const put: Row[] = [];
    const remove: Id[] = [];
    for (const [id, row] of this.buildDirtyRows(this.track(view))) {
      if (row === undefined) {
        if (this.rows.delete(id)) remove.push(id);
      } else if (JSON.stringify(this.rows.get(id)) !== JSON.stringify(row)) {
        this.rows.set(id, row);
        put.push(row);
      }
    }
    this.dirty.clear();
    this.isAllDirty = false;
    this.flushedIndex = this.index;
    if (put.length === 0 && remove.length === 0) return [];
    this.cached = undefined;
    this.current += 1;
    return this.messages(false, { put, remove });
  }

  private track(view: ClusterView): ClusterView {
    this.tablesRead ??= new Set();
    return trackReads(view, this.tablesRead);
  }

  /** Sorted by id. A row that no longer exists is undefined. */
  private buildDirtyRows(view: ClusterView): readonly (readonly [Id, Row | undefined])[] {
    const { kind } = this;
    if (!this.isAllDirty) {
      const ids = [...this.dirty].flatMap((id) => kind.listAffectedIds?.(id) ?? [id]);
      return ids.sort(compareIds).map((id) => [id, kind.findRow(view, id)]);
    }
    const rows = new Map(kind.listRows(view).map((row) => [kind.getId(row), row]));
    const ids = new Set([...this.rows.keys(), ...rows.keys()]);
    return [...ids].sort(compareIds).map((id) => [id, rows.get(id)]);
  }

  private buildComplete(): readonly MessageToWorker[] {
    const { getId } = this.kind;
    const put = [...this.rows.values()].sort((a, b) => compareIds(getId(a), getId(b)));
    return this.messages(true, { put, remove: [] });
  }

  private messages(
    complete: boolean,
    { put, remove }: { readonly put: readonly Row[]; readonly remove: Id[] },
  ): readonly MessageToWorker[] {
    const version = this.current;
    const parts = splitRows(put);
    return parts.map((part, at) => {
      const isFirst = at === 0;
      return this.kind.message({
        complete: complete && isFirst,
        base: isFirst ? version - 1 : version,
        version,
        put: part,
        remove: isFirst ? remove : [],
        index: this.flushedIndex,
        ...(at < parts.length - 1 && { more: true }),
      });
    });
  }
}

/** Each new session may need a new complete table, most of whose rows were measured before. */
const encodedLengths = new WeakMap<object, number>();

/** Splits rows into message-sized parts, at least one. An oversized row gets its own part. */
function splitRows<Row extends object>(rows: readonly Row[]): readonly Row[][] {
  let part: Row[] = [];
  const parts = [part];
  let bytes = 0;
  for (const row of rows) {
    const length = encodedLengths.get(row) ?? countEncodedBytes(row);
    encodedLengths.set(row, length);
    if (part.length > 0 && bytes + length > DISPATCH_BATCH_BYTES) {
      part = [];
      parts.push(part);
      bytes = 0;
    }
    part.push(row);
    bytes += length;
  }
  return parts;
}
