/**
 * One segment of the store's history. It keeps few objects alive, because the garbage collector
 * pays for each of them: commands share one buffer, and most old responses are released.
 *
 * Only the responses to repeated requests are kept, so a replay forgets one later than the real
 * store did. If its request is repeated again after that, the replay reports a difference.
 */
import { must } from "@skein/common/assert";
import type { LogIndex, Term } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import type { RaftEntry } from "@skein/raft/protocol";
import type { CachedResponse } from "../store/response-cache.ts";
import { type SnapshotRows, snapshotSlices } from "../store/snapshot.ts";
import type { RowChange } from "../store/view.ts";

/** Bytes of commands in one segment of the store's history. A manager keeps two in memory. */
export const HISTORY_BUFFER_BYTES_MAX = 8 * 1024 * 1024;

/** Changed rows in one segment of the store's history. */
const HISTORY_BUFFER_CHANGES_MAX = 25_000;

interface RecordedCommand {
  readonly index: LogIndex;
  readonly term: Term;
  readonly data: Uint8Array;
  readonly changes: readonly RowChange[];
}

export class StoreHistoryBuffer {
  readonly since: Instant;
  /** The rows before the first command. */
  readonly rows: SnapshotRows;
  readonly #repeated = new Set<CachedResponse>();
  /** The system gives memory only to the pages that are written. */
  readonly #data: Uint8Array;
  #wasRead = false;
  /** The last command, if it did not fit. */
  #overflow: Uint8Array | undefined;
  readonly #changes: RowChange[] = [];
  /** For each command: its index and term, and where its data and its changes end. */
  readonly #indexes: LogIndex[] = [];
  readonly #terms: Term[] = [];
  readonly #dataEnds: number[] = [];
  readonly #changeEnds: number[] = [];
  #bytes = 0;

  /** Takes over the buffer of a dropped segment, unless a save may still be reading it. */
  constructor(since: Instant, rows: SnapshotRows, dropped?: StoreHistoryBuffer) {
    const isFree = dropped !== undefined && !dropped.#wasRead;
    this.#data = isFree ? dropped.#data : new Uint8Array(HISTORY_BUFFER_BYTES_MAX);
    this.since = since;
    this.rows = rows;
  }

  /** A full segment takes no further command. */
  get isFull(): boolean {
    return (
      this.#bytes >= HISTORY_BUFFER_BYTES_MAX || this.#changes.length >= HISTORY_BUFFER_CHANGES_MAX
    );
  }

  add({ index, term, data }: RaftEntry, changes: readonly RowChange[]): void {
    if (this.#bytes + data.length > HISTORY_BUFFER_BYTES_MAX) this.#overflow = data;
    else this.#data.set(data, this.#bytes);
    this.#bytes += data.length;
    for (const change of changes) this.#changes.push(change);
    this.#indexes.push(index);
    this.#terms.push(term);
    this.#dataEnds.push(this.#bytes);
    this.#changeEnds.push(this.#changes.length);
  }

  /** A replay needs a response from before the segment only if its request was repeated. */
  repeated(response: CachedResponse): void {
    if (response.index <= this.rows.index) this.#repeated.add(response);
  }

  /** The state before the first command, as slices of a snapshot. */
  stateSlices(): Iterable<Uint8Array> {
    const responses = [...this.#repeated].sort((a, b) => a.index - b.index);
    return snapshotSlices(this.rows, responses);
  }

  commands(): RecordedCommand[] {
    this.#wasRead = true;
    return this.#indexes.map((index, at) => ({
      index,
      term: must(this.#terms[at], "a command's term"),
      data: this.#getData(at),
      changes: this.#changes.slice(this.#changeEnds[at - 1] ?? 0, this.#changeEnds[at]),
    }));
  }

  #getData(at: number): Uint8Array {
    if (this.#overflow !== undefined && at === this.#indexes.length - 1) return this.#overflow;
    return this.#data.subarray(this.#dataEnds[at - 1] ?? 0, this.#dataEnds[at]);
  }
}
