/**
 * One manager's part in comparing the managers' states (store/digest-comparison.ts). Every manager
 * digests its store at the same log indexes, sends the digest to the others, and acts on the
 * result. A manager that differs from the majority stops, because its store cannot be trusted.
 */
import type { LogIndex, RaftId } from "@skein/common/ids";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { DigestComparison, type DigestMismatch } from "../store/digest-comparison.ts";
import type { Store } from "../store/store.ts";

/**
 * Log entries between two state digests that managers compare. A diverged replica is found within
 * this many entries, and digests add a few per cent to the cost of applying them.
 */
export const DIGEST_EVERY_ENTRIES = 256;
/** Changed rows hashed for the state digest in one turn of the event loop: 1 to 2 ms. */
const DIGEST_SLICE_ROWS = 200;
/** Characters hashed for the state digest in one turn: a task's spec can be a megabyte long. */
const DIGEST_SLICE_CHARACTERS = 512 * 1024;

export interface StateDigestCheckerOptions {
  readonly self: RaftId;
  readonly store: Store;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** Entries between digests, equal on all managers. Defaults to DIGEST_EVERY_ENTRIES. */
  readonly everyEntries?: number | undefined;
  voters(): readonly RaftId[];
  broadcast(index: LogIndex, digest: string): void;
  fatal(reason: string): void;
}

export class StateDigestChecker {
  readonly #options: StateDigestCheckerOptions;
  readonly #comparison: DigestComparison;
  readonly #everyEntries: number;
  #isWorking = false;

  constructor(options: StateDigestCheckerOptions) {
    this.#options = options;
    this.#comparison = new DigestComparison(options.self);
    this.#everyEntries = options.everyEntries ?? DIGEST_EVERY_ENTRIES;
  }

  /** Call after every entry of any kind, so all managers digest at the same indexes. */
  applied(index: LogIndex): void {
    if (index % this.#everyEntries !== 0) return;
    this.#options.store.checkpoint(index);
    if (!this.#isWorking) this.#work();
  }

  restored(): void {
    this.#comparison.forget();
  }

  receive(from: RaftId, message: { readonly index: LogIndex; readonly digest: string }): void {
    this.#act(this.#comparison.receive(from, message, this.#options.voters()));
  }

  /** Hashes in slices, because after a snapshot restore the whole state must be rehashed. */
  #work(): void {
    const { store, clock, metrics, broadcast, voters } = this.#options;
    const { finished, isWorking } = store.digestWork(DIGEST_SLICE_ROWS, DIGEST_SLICE_CHARACTERS);
    this.#isWorking = isWorking;
    if (isWorking) clock.after(0, () => this.#work());
    if (finished === undefined) return;
    const { index, digest } = finished;
    metrics.gauge("skein_state_digest_index", index);
    broadcast(index, digest);
    this.#act(this.#comparison.own(index, digest, voters()));
  }

  #act(mismatches: readonly DigestMismatch[]): void {
    const { log, metrics, fatal } = this.#options;
    for (const mismatch of mismatches) {
      const { kind, index, mine, theirs } = mismatch;
      if (kind === "differs") {
        metrics.count("skein_state_digest_mismatches_total");
        const { peer } = mismatch;
        log.write("error", "state digests of managers differ", { index, peer, mine, theirs });
      } else {
        fatal(
          `the state at log index ${index} differs from that of a majority of the managers ` +
            `(${mine}, not ${theirs}): its data cannot be trusted; ` +
            "stop the node, rename manager/raft in its state directory, and start it again",
        );
      }
    }
  }
}
