/**
 * The replicated store: the state machine behind the log. One command per log entry; every replica
 * that applies the same entries holds the same state and gives the same answers. (Swarm's
 * MemoryStore, with the write as a command instead of a list of changed rows;
 * docs/internals/store.md.)
 *
 * Invariants:
 *   B1. Total: `apply` answers every decodable command with a result or a refusal
 *       (apply/handlers.ts).
 *   B2. Atomic: a refused command changes nothing but index and store time, and is remembered only
 *       with its request.
 *   B3. Deterministic: state and answers are a function of the entries alone.
 *   B4. Store time never goes back.
 *   B5. Which commands may be applied depends on the replicated `clusterVersion`, not on what this
 *       binary can decode. Otherwise an old and a new manager would answer an entry differently.
 */
import { assert } from "@skein/common/assert";
import type { LogIndex } from "@skein/common/ids";
import type { Result } from "@skein/common/result";
import { ok } from "@skein/common/result";
import type { DecodeError } from "@skein/common/schema";
import { storeTime } from "@skein/common/time";
import type { CaughtBug, CommandHandlers } from "./apply/handlers.ts";
import { dispatch, HANDLERS } from "./apply/handlers.ts";
import type { Accepted, Envelope, Refusal } from "./command.ts";
import { COMMAND_VERSION, versionOf } from "./command-version.ts";
import { digestOf } from "./digest.ts";
import type { Applied, Facts } from "./draft.ts";
import type { EnvelopeHeader } from "./envelope.ts";
import { decodeEnvelope, decodeHeader } from "./envelope.ts";
import { ChangeHistory } from "./history.ts";
import { bug, newerVersion } from "./refusal.ts";
import type { Answered, Requests } from "./requests.ts";
import { answeredOf, RequestLedger } from "./requests.ts";
import { isNews, readSnapshot } from "./restore.ts";
import type { FinishedDigest } from "./row-digest.ts";
import { RowDigest } from "./row-digest.ts";
import { runSequence } from "./sequence.ts";
import type { SnapshotRows } from "./snapshot.ts";
import { captureRows, concatBytes, snapshotSlices } from "./snapshot.ts";
import { Tables } from "./tables.ts";
import type { Change, ClusterView } from "./view.ts";
import { changeOf } from "./write.ts";

export interface Store {
  /** Always shows the state after the last command. Its rows and lists are immutable. */
  readonly view: ClusterView;
  readonly requests: Requests;
  /** How many handlers have thrown on this replica since it started, and the last error. */
  readonly bugs: { readonly count: number; readonly last?: CaughtBug };
  apply(index: LogIndex, envelope: Envelope): Result<Accepted, Refusal>;
  /** Like `apply`, but takes a log entry's bytes and refuses an entry that does not decode. */
  applyEntry(index: LogIndex, bytes: Uint8Array): Result<Accepted, Refusal>;
  /** Calls the listener after each change and restore. Returns a function that unsubscribes. */
  onChange(listener: (changes: readonly Change[]) => void): () => void;
  /** The changes after `index`. Undefined if it is too old: the caller must reread everything. */
  changesSince(index: LogIndex): readonly Change[] | undefined;
  /** All retained changes, oldest first, without a gap up to the present. */
  changes(): readonly Change[];
  snapshot(): Uint8Array;
  /** Returns the same bytes as `snapshot` in lazy slices, so other work can run in between. */
  snapshotSlices(): Iterable<Uint8Array>;
  /** The rows as they are now. Later commands do not change the result. */
  captureRows(): SnapshotRows;
  /** Replaces the state. `index` is the last entry that the snapshot covers. */
  restore(index: LogIndex, bytes: Uint8Array): Result<void, DecodeError>;
  digest(): string;
  /** Begins a digest of the state as it is now, after the entry `index` (row-digest.ts). */
  checkpoint(index: LogIndex): void;
  /** Does one slice of work on the pending digests. Sets `finished` if a digest was completed. */
  digestWork(rowsMax: number, charactersMax?: number): DigestWork;
}

export interface DigestWork {
  readonly finished: FinishedDigest | undefined;
  /** True if more work is pending. */
  readonly isWorking: boolean;
}

/** Creates an empty store. Only the test of a throwing handler overrides `handlers`. */
export function createStore(handlers: CommandHandlers = HANDLERS): Store {
  return new ReplicatedStore(handlers);
}

class ReplicatedStore implements Store {
  readonly #handlers: CommandHandlers;
  readonly #tables = new Tables();
  readonly #requests = new RequestLedger();
  readonly #history = new ChangeHistory();
  readonly #rowDigest = new RowDigest();
  readonly #listeners = new Set<(changes: readonly Change[]) => void>();
  #bugs: Store["bugs"] = { count: 0 };
  #isTelling = false;

  readonly view: ClusterView = this.#tables;
  readonly requests: Requests = this.#requests;

  constructor(handlers: CommandHandlers) {
    this.#handlers = handlers;
  }

  get bugs(): Store["bugs"] {
    return this.#bugs;
  }

  apply(index: LogIndex, envelope: Envelope): Result<Accepted, Refusal> {
    const facts = this.#begin(index, envelope);
    const { result, changes } = this.#answer(facts, envelope);
    this.#tables.advance(facts.index, facts.time);
    this.#tell(changes);
    return result;
  }

  applyEntry(index: LogIndex, bytes: Uint8Array): Result<Accepted, Refusal> {
    const envelope = decodeEnvelope(bytes);
    if (!envelope.ok) return this.#applyUnreadable(index, bytes);
    const result = this.apply(index, envelope.value);
    this.#history.weigh(index, bytes.length);
    return result;
  }

  onChange(listener: (changes: readonly Change[]) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  changesSince(index: LogIndex): readonly Change[] | undefined {
    return this.#history.since(index);
  }

  changes(): readonly Change[] {
    return this.#history.all();
  }

  snapshot(): Uint8Array {
    return concatBytes(this.snapshotSlices());
  }

  snapshotSlices(): Iterable<Uint8Array> {
    return snapshotSlices(this.#tables, this.#requests.list());
  }

  captureRows(): SnapshotRows {
    return captureRows(this.#tables);
  }

  restore(index: LogIndex, bytes: Uint8Array): Result<void, DecodeError> {
    const restored = readSnapshot(index, bytes, this.#tables);
    if (!restored.ok) return restored;
    const { head, requests, writes } = restored.value;
    for (const write of writes) this.#tables.commit(write);
    this.#tables.setAddressCursor(head.addressCursor);
    this.#tables.advance(head.index, storeTime(head.time));
    this.#requests.reset(requests);
    this.#rowDigest.reset();
    for (const { table, id, after } of writes) {
      this.#rowDigest.note({ table, id, before: undefined, after });
    }
    for (const one of this.#requests.list()) this.#noteAnswer(one, undefined);
    this.#history.reset(head.index);
    this.#tell(writes.filter(isNews).map((write) => changeOf(head.index, write)));
    return ok(undefined);
  }

  digest(): string {
    return digestOf(this.#tables, this.#requests.list());
  }

  checkpoint(index: LogIndex): void {
    const { time, addressCursor } = this.#tables;
    this.#rowDigest.checkpoint({ index, time, addressCursor });
  }

  digestWork(rowsMax: number, charactersMax?: number): DigestWork {
    const finished = this.#rowDigest.work(rowsMax, charactersMax);
    return { finished, isWorking: this.#rowDigest.isWorking };
  }

  /** Asserts that the index grows. Anything else is a caller's bug that would fork the replica. */
  #begin(index: LogIndex, header: EnvelopeHeader): Facts {
    assert(index > this.#tables.index, () => `apply of ${index} after ${this.#tables.index}`);
    assert(!this.#isTelling, () => `apply of ${index} from within a listener`);
    const time = storeTime(Math.max(this.#tables.time, header.time)); // B4
    return { index, time, wall: header.wall, commandVersion: header.version };
  }

  #answer(facts: Facts, { request, command }: Envelope): Answer {
    const newer = this.#refuseNewer(facts.commandVersion);
    if (newer !== undefined) return { result: newer, changes: [] };
    // The command is newer than the entry's version. Refuse it as a manager of that version would.
    if (versionOf(command) > facts.commandVersion) {
      return { result: unreadable(facts.index), changes: [] };
    }
    const known = request === undefined ? undefined : this.#requests.repeated(request, command);
    if (known !== undefined) return { result: known, changes: [] };
    const caught = (last: CaughtBug) => {
      this.#bugs = { count: this.#bugs.count + 1, last };
    };
    const run = { view: this.#tables, facts, handlers: this.#handlers, caught };
    const outcome =
      command.kind === "write-stack"
        ? runSequence(this.#tables, run, command)
        : dispatch(run, command);
    const changes = outcome.ok ? this.#commit(facts, outcome.value) : [];
    const result = outcome.ok ? ok(outcome.value.accepted) : outcome;
    // A "bug" refusal is not recorded, so the request can be retried on a later version.
    if (request !== undefined && (result.ok || result.error.code !== "bug")) {
      this.#record(answeredOf(request, command, { index: facts.index, result }));
    }
    return { result, changes };
  }

  /** Refuses a command version that the cluster does not support (B5). */
  #refuseNewer(version: number) {
    const supported = this.#tables.cluster?.clusterVersion ?? COMMAND_VERSION;
    assert(supported <= COMMAND_VERSION, () => `cluster version ${supported} > ${COMMAND_VERSION}`);
    return version >= 1 && version <= supported ? undefined : newerVersion(version, supported);
  }

  /** Refuses an undecodable entry. A newer version gets the same refusal as if it decoded (B5). */
  #applyUnreadable(index: LogIndex, bytes: Uint8Array): Result<Accepted, Refusal> {
    const header = decodeHeader(bytes);
    const facts = this.#begin(index, header.ok ? header.value : { version: 0, time: 0, wall: 0 });
    const newer = header.ok ? this.#refuseNewer(facts.commandVersion) : undefined;
    this.#tables.advance(facts.index, facts.time);
    return newer ?? unreadable(index);
  }

  #commit(facts: Facts, { writes, addressCursor }: Applied): readonly Change[] {
    for (const write of writes) {
      this.#tables.commit(write);
      this.#rowDigest.note(write);
    }
    this.#tables.setAddressCursor(addressCursor);
    // With a spread, Node.js 20 would make a hidden class for every change.
    const when = { at: facts.wall };
    const changes = writes.map((write) => Object.assign(changeOf(facts.index, write), when));
    this.#history.add(changes);
    return changes;
  }

  #record(answered: Answered): void {
    const forgotten = this.#requests.record(answered);
    this.#noteAnswer(answered, undefined);
    if (forgotten !== undefined) this.#noteAnswer(undefined, forgotten);
  }

  #noteAnswer(after: Answered | undefined, before: Answered | undefined): void {
    const id = (after ?? before)?.request ?? "";
    this.#rowDigest.note({ table: "request", id, before, after });
  }

  #tell(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    this.#isTelling = true;
    try {
      for (const listener of [...this.#listeners]) listener(changes);
    } finally {
      this.#isTelling = false;
    }
  }
}

function unreadable(index: LogIndex) {
  return bug("an entry that does not decode", index);
}

interface Answer {
  readonly result: Result<Accepted, Refusal>;
  readonly changes: readonly Change[];
}
