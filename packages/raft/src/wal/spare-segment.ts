/**
 * Prepares the next segment in the background: creates the file, fills it with zeros, and syncs
 * file and directory. Rotation then allocates nothing. Appending does not change the file size, so
 * the sync skips the file system's journal. A full disk is noticed early, off the critical path.
 *
 * States: none -> preparing -> ready -> taken (none). A failed preparation leaves no file behind.
 */
import { assert } from "@skein/common/assert";
import type { DiskCallback, DiskError, DiskFile } from "@skein/common/io/disk";
import { failDiskCall } from "@skein/common/io/disk";
import { formatWalSegmentName } from "./segment.ts";
import type { WalDirectory } from "./wal-directory.ts";

/** Zeros per synced write into a new segment, so a batch never waits for a whole segment. */
const WAL_ZERO_CHUNK_BYTES = 256 * 1024;
/** Batches to wait before retrying after a full disk refused the next log segment. */
const WAL_SPARE_RETRY_BATCHES = 64;

type SpareState =
  | { readonly kind: "none" }
  | { readonly kind: "preparing"; taker?: DiskCallback<DiskFile> }
  | { readonly kind: "ready"; readonly file: DiskFile };

export interface PreallocatedWalSegmentOptions {
  readonly files: WalDirectory;
  readonly segmentBytes: number;
  /** Called when a preparation fails and no `take` is waiting for it. */
  readonly failed: (error: DiskError) => void;
  /** Called when a preparation has ended, successfully or not. */
  readonly ended: () => void;
}

const zeros = new Uint8Array(WAL_ZERO_CHUNK_BYTES);

export class PreallocatedWalSegment {
  readonly #options: PreallocatedWalSegmentOptions;
  #state: SpareState = { kind: "none" };
  #callsUntilRetry = 0;
  #idle: (() => void) | undefined;
  #isOutOfSpace = false;

  constructor(options: PreallocatedWalSegmentOptions) {
    this.#options = options;
  }

  get ready(): boolean {
    return this.#state.kind === "ready";
  }

  /** True if the last preparation hit a full disk. */
  get isOutOfSpace(): boolean {
    return this.#isOutOfSpace;
  }

  /** Takes over the segment that an earlier process prepared. */
  adopt(sequence: number, done: DiskCallback): void {
    this.#options.files.open(formatWalSegmentName(sequence), "read-write-synced", (error, file) => {
      if (error === undefined) this.#state = { kind: "ready", file };
      done(error);
    });
  }

  /** Prepares the segment now, even if the last attempt failed recently. */
  retry(sequence: number): void {
    this.#callsUntilRetry = 0;
    this.prepare(sequence);
  }

  /**
   * Called after every batch. Starts preparing the segment, unless it is ready, is being prepared,
   * or failed recently.
   */
  prepare(sequence: number): void {
    if (this.#state.kind !== "none" || this.#idle !== undefined) return;
    this.#callsUntilRetry -= 1;
    if (this.#callsUntilRetry <= 0) this.#begin(sequence);
  }

  /** Hands over the prepared file. If the file is not ready, prepares it or waits for it. */
  take(sequence: number, done: DiskCallback<DiskFile>): void {
    if (this.#state.kind === "none") this.#begin(sequence);
    const state = this.#state;
    if (state.kind === "preparing") {
      assert(state.taker === undefined, () => `segment ${sequence} is taken twice`);
      state.taker = done;
    } else if (state.kind === "ready") {
      this.#state = { kind: "none" };
      done(undefined, state.file);
    }
  }

  /** Stops zero-filling early. The next opening of the log replaces a partly filled segment. */
  close(done: () => void): void {
    this.#idle = done;
    this.#settle();
  }

  #begin(sequence: number): void {
    this.#state = { kind: "preparing" };
    const name = formatWalSegmentName(sequence);
    this.#options.files.replace(name, "create-synced", (error, file) => {
      if (error !== undefined) return this.#end(error);
      this.#fill(file, 0, (failed) => {
        if (failed === undefined) this.#end(undefined, file);
        else this.#abandon(name, file, failed);
      });
    });
  }

  #fill(file: DiskFile, from: number, done: DiskCallback): void {
    if (this.#idle !== undefined) return this.#stop(file);
    const left = this.#options.segmentBytes - from;
    if (left <= 0) return this.#options.files.syncDirectory(done);
    const chunk = left < zeros.length ? zeros.subarray(0, left) : zeros;
    file.write(from, chunk, (error) => {
      if (error !== undefined) done(error);
      else this.#fill(file, from + chunk.length, done);
    });
  }

  #stop(file: DiskFile): void {
    file.close(() => {
      this.#state = { kind: "none" };
      this.#settle();
    });
  }

  /** Removes the partly filled file to free its space. */
  #abandon(name: string, file: DiskFile, error: DiskError): void {
    file.close(() => this.#options.files.remove(name, () => this.#end(error)));
  }

  #end(error: DiskError): void;
  #end(error: undefined, file: DiskFile): void;
  #end(error: DiskError | undefined, file?: DiskFile): void {
    const taker = this.#state.kind === "preparing" ? this.#state.taker : undefined;
    this.#state = { kind: "none" };
    this.#isOutOfSpace = error?.code === "no-space";
    if (error !== undefined) {
      this.#callsUntilRetry = WAL_SPARE_RETRY_BATCHES;
      if (taker === undefined) this.#options.failed(error);
      else failDiskCall(taker, error);
    } else if (file !== undefined) {
      if (taker === undefined) this.#state = { kind: "ready", file };
      else taker(undefined, file);
    }
    this.#options.ended();
    this.#settle();
  }

  #settle(): void {
    const idle = this.#idle;
    if (idle === undefined || this.#state.kind === "preparing") return;
    if (this.#state.kind === "none") return idle();
    const { file } = this.#state;
    this.#state = { kind: "none" };
    file.close(idle);
  }
}
