/**
 * The store's recent history: a state, the commands after it, and the rows that each one changed.
 *
 * Redacting a command costs a fifth of a write, and a state costs as much as a snapshot. So the
 * history is not in the ring. The recorder only references commands and rows, and the work is done
 * when somebody saves an incident. Every manager has the same history, and one that restarts has it
 * again from its snapshot and log.
 */
import { logIndex } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { StoreHistory } from "@skein/common/recording/incident";
import type { Redactor } from "@skein/common/recording/redact";
import { encode } from "@skein/common/wire/codec";
import type { RaftEntry } from "@skein/raft/protocol";
import { decodeEnvelope, decodeEnvelopeHeader, encodeEnvelope } from "../store/envelope.ts";
import { concatBytes, mapSnapshotSlice, type SnapshotPart } from "../store/snapshot.ts";
import type { Store } from "../store/store.ts";
import type { RowChange } from "../store/view.ts";
import { StoreHistoryBuffer } from "./history-buffer.ts";
import { RecordedRowsDigest } from "./rows-digest.ts";

/** Rows that are redacted and hashed before other work may run, while an incident is saved. */
const HISTORY_SLICE_ROWS = 200;

export interface StoreRecorderOptions {
  readonly clock: Clock;
  readonly redactor: Redactor;
  readonly retentionMs: number;
}

const NO_CHANGES: readonly RowChange[] = [];

type SavedHistory = Omit<StoreHistory, "version">;

export class StoreRecorder {
  readonly #options: StoreRecorderOptions;
  /** At most two, oldest first. */
  #buffers: readonly StoreHistoryBuffer[] = [];
  #changes: readonly RowChange[] = [];
  #store: Store | undefined;
  #timer: Timer | undefined;

  constructor(options: StoreRecorderOptions) {
    this.#options = options;
  }

  /** Starts over from the store's present state: at first, and after a snapshot replaced it. */
  restart(store: Store): void {
    if (this.#store === undefined) {
      store.onChange((changes) => (this.#changes = changes));
      store.requests.onRepeat((response) => {
        for (const buffer of this.#buffers) buffer.repeated(response);
      });
    }
    this.#store = store;
    this.#buffers = [];
    this.#changes = [];
    this.#rotate(store);
  }

  /** Call after the store has applied a command. */
  applied(entry: RaftEntry): void {
    const buffer = this.#buffers.at(-1);
    if (buffer === undefined || this.#store === undefined) return;
    buffer.add(entry, this.#changes);
    this.#changes = NO_CHANGES;
    // A restart applies a long past at once, which the timer does not notice.
    const isOld = this.#store.view.time - buffer.rows.time >= this.#options.retentionMs;
    if (buffer.isFull || isOld) this.#rotate(this.#store);
  }

  /** The redacted history of at least the last `lastMs`, as far as it is kept. */
  *save(lastMs: number): Generator<undefined, SavedHistory | undefined> {
    const { clock, redactor } = this.#options;
    const covering = this.#buffers.findLastIndex(({ since }) => since <= clock.now() - lastMs);
    const buffers = this.#buffers.slice(Math.max(0, covering));
    const [first] = buffers;
    if (first === undefined) return undefined;
    const commands = buffers.flatMap((buffer) => buffer.commands());
    const digest = new RecordedRowsDigest();
    const snapshot = yield* redactedState(first, redactor, digest);
    const entries: SavedHistory["entries"][number][] = [];
    let rows = 0;
    for (const { index, term, data: command, changes } of commands) {
      for (const change of changes) {
        digest.change(redactor.copy(change));
        rows += 1;
        if (rows % HISTORY_SLICE_ROWS === 0) yield;
      }
      const data = redactedCommand(command, redactor);
      entries.push({ index, term, data, digest: digest.hex() });
      if (entries.length % HISTORY_SLICE_ROWS === 0) yield;
    }
    return { index: logIndex(first.rows.index), snapshot, entries };
  }

  #rotate(store: Store): void {
    const { clock, retentionMs } = this.#options;
    const next = new StoreHistoryBuffer(clock.now(), store.captureRows(), this.#buffers.at(-2));
    this.#buffers = [...this.#buffers.slice(-1), next];
    this.#timer?.cancel();
    this.#timer = clock.after(retentionMs, () => this.#rotate(store));
  }
}

function* redactedState(
  buffer: StoreHistoryBuffer,
  redactor: Redactor,
  digest: RecordedRowsDigest,
): Generator<undefined, Uint8Array> {
  const redacted: Uint8Array[] = [];
  const hide = (part: SnapshotPart): SnapshotPart => {
    const hidden = redactor.copy(part);
    digest.include(hidden);
    return hidden;
  };
  for (const slice of buffer.stateSlices()) {
    if (slice.length > 0) redacted.push(mapSnapshotSlice(slice, hide));
    yield;
  }
  return concatBytes(redacted);
}

/** The store rejects a command that does not decode, and reads only its header. */
function redactedCommand(data: Uint8Array, redactor: Redactor): Uint8Array {
  const envelope = decodeEnvelope(data);
  if (envelope.ok) return encodeEnvelope(redactor.copy(envelope.value));
  const header = decodeEnvelopeHeader(data);
  return encode(header.ok ? header.value : {});
}
