/**
 * Appends batches to the current segment. Each batch is one synced write and writes never overlap,
 * so a batch on disk proves that the previous batch is durable. When a segment is full, the log
 * moves to the spare segment. A segment's header and first batch are one write.
 *
 * If a batch hits a full disk, the caller appends the same batch again. The retry overwrites the
 * failed attempt at the same offset, so a segment never holds remains of a batch that is stored in
 * another segment. Rewriting dirties all the batch's pages again, so the next sync can be trusted.
 */
import { assert, must } from "@skein/common/assert";
import type { Clock } from "@skein/common/io/clock";
import type { DiskError, DiskFile } from "@skein/common/io/disk";
import type { Metrics } from "@skein/common/io/metrics";
import type { Random } from "@skein/common/io/random";
import { RAFT_ENTRY_BYTES_MAX } from "../limits.ts";
import { WalBatchEncoder, walBatchBytes } from "./batch.ts";
import { alignUp, FILE_HEADER_BYTES, SECTOR_BYTES } from "./layout.ts";
import type { LogPosition, WalRecord } from "./record.ts";
import { encodeSegmentHeader, formatWalSegmentName } from "./segment.ts";
import { PreallocatedWalSegment } from "./spare-segment.ts";
import type { WalDirectory } from "./wal-directory.ts";

/**
 * Most writes are rejected when there is no next log segment and the current one has less than
 * this left. Terms, votes, configurations and the commands that free space must still fit, also
 * after the largest entry.
 */
const WAL_RESERVE_BYTES = RAFT_ENTRY_BYTES_MAX + 1024 * 1024;

export interface SegmentLogOptions {
  readonly files: WalDirectory;
  readonly segmentBytes: number;
  readonly random: Random;
  readonly clock: Clock;
  /** A clock with fractional milliseconds, for timing writes. Defaults to `clock`. */
  readonly stopwatch?: () => number;
  readonly metrics: Metrics;
  /** Called when the next segment could not be prepared in the background. */
  readonly spareFailed: (error: DiskError) => void;
  /** Called when preparing the next segment has ended, successfully or not. */
  readonly spareEnded: () => void;
}

export interface WalBatch {
  readonly records: readonly WalRecord[];
  /** The end of the log before this batch. */
  readonly before: LogPosition;
}

/** The latest segment, which a new segment must link to. */
export interface LatestWalSegment {
  readonly sequence: number;
  readonly salt: number;
  /** Number of the first batch to write. */
  readonly nextBatch: number;
  /** Present if the log continues in this segment. */
  readonly reuse?: SegmentReuse;
}

interface SegmentReuse extends Pick<OpenSegment, "prepared" | "end"> {
  readonly spareBytes: number;
}

/** Called with the sequence of the segment that holds the batch. */
type Appended = (error: DiskError | undefined, segment: number) => void;

interface OpenSegment {
  readonly file: DiskFile;
  readonly sequence: number;
  readonly salt: number;
  /** The number of zero-filled bytes. Writing past them grows the file. */
  readonly prepared: number;
  /** Where the next batch goes. */
  end: number;
  /** A write at `end` hit a full disk. The next write must retry that batch here. */
  isBegun: boolean;
  /** The first write to the next segment failed. Nothing more may be written to this segment. */
  refusesWrites: boolean;
}

/** A salt is a segment's random id. It is never zero, so zeros are never mistaken for a record. */
const SALTS = 2 ** 32 - 1;

export class SegmentLog {
  readonly #options: SegmentLogOptions;
  readonly #encoder: WalBatchEncoder;
  readonly #spare: PreallocatedWalSegment;
  #tail: LatestWalSegment;
  #segment: OpenSegment | undefined;
  #writing = false;

  constructor(options: SegmentLogOptions, tail: LatestWalSegment) {
    const { files, segmentBytes, spareFailed: failed, spareEnded: ended } = options;
    this.#options = options;
    this.#encoder = new WalBatchEncoder(files.crc32);
    this.#spare = new PreallocatedWalSegment({ files, segmentBytes, failed, ended });
    this.#tail = tail;
  }

  /** True if the disk had no space for the next segment and the current segment is nearly full. */
  get isShort(): boolean {
    const { prepared, end } = this.#segment ?? { prepared: 0, end: 0 };
    const { segmentBytes } = this.#options;
    const reserve = segmentBytes > WAL_RESERVE_BYTES ? WAL_RESERVE_BYTES : segmentBytes / 8;
    return this.#spare.isOutOfSpace && !this.#spare.ready && prepared - end < reserve;
  }

  retrySpare(): void {
    this.#spare.retry(this.#tail.sequence + 1);
  }

  /** Starts a new segment with this batch. The segment is not zero-filled, to keep opening fast. */
  start(batch: WalBatch, done: Appended): void {
    if (this.#tail.reuse !== undefined) return this.#reopen(this.#tail.reuse, batch, done);
    const { files } = this.#options;
    const sequence = this.#tail.sequence + 1;
    files.replace(formatWalSegmentName(sequence), "create-synced", (error, file) => {
      if (error !== undefined) return done(error, sequence);
      const segment = this.#newSegment(file, 0);
      this.#write(segment, batch, (failed) => {
        if (failed !== undefined) return file.close(() => done(failed, sequence));
        files.syncDirectory((unnamed) => {
          // Prepare the spare only now: a spare on disk must prove its predecessor exists (W3).
          if (unnamed === undefined) this.#spare.prepare(sequence + 1);
          done(unnamed, sequence);
        });
      });
    });
  }

  append(batch: WalBatch, done: Appended): void {
    const segment = must(this.#segment, "the first segment");
    const appended: Appended = (error, sequence) => {
      if (error === undefined) this.#spare.prepare(sequence + 1);
      done(error, sequence);
    };
    if (this.#fits(segment, walBatchBytes(batch.records))) this.#write(segment, batch, appended);
    else this.#rotate(segment, batch, appended);
  }

  /** Must not be called while a batch is being written. */
  close(done: () => void): void {
    this.#spare.close(() => {
      if (this.#segment === undefined) done();
      else this.#segment.file.close(done);
    });
  }

  #reopen({ prepared, end, spareBytes }: SegmentReuse, batch: WalBatch, done: Appended): void {
    const { files, segmentBytes } = this.#options;
    const { sequence, salt } = this.#tail;
    files.open(formatWalSegmentName(sequence), "read-write-synced", (error, file) => {
      if (error !== undefined) return done(error, sequence);
      this.#segment = { file, sequence, salt, prepared, end, isBegun: false, refusesWrites: false };

      if (spareBytes < segmentBytes) return this.append(batch, done);
      this.#spare.adopt(sequence + 1, (failed) => {
        if (failed === undefined) this.append(batch, done);
        else done(failed, sequence);
      });
    });
  }

  #fits(segment: OpenSegment, bytes: number): boolean {
    const end = segment.end + bytes;
    if (segment.isBegun || (end <= segment.prepared && !segment.refusesWrites)) return true;
    // The segment created at opening is not zero-filled. It may grow until the spare is ready.
    return !segment.refusesWrites && end <= this.#options.segmentBytes && !this.#spare.ready;
  }

  #rotate(old: OpenSegment, batch: WalBatch, done: Appended): void {
    const sequence = old.sequence + 1;
    this.#spare.take(sequence, (error, file) => {
      if (error !== undefined) return done(error, sequence);
      const segment = this.#newSegment(file, this.#options.segmentBytes);
      this.#write(segment, batch, (failed) => {
        old.refusesWrites = failed !== undefined;
        // All acknowledged data in the file is durable, so an error on close does not matter.
        const left = failed === undefined ? old.file : file;
        left.close(() => done(failed, sequence));
      });
    });
  }

  #newSegment(file: DiskFile, prepared: number): OpenSegment {
    const salt = 1 + this.#options.random.below(SALTS);
    return {
      file,
      sequence: this.#tail.sequence + 1,
      salt,
      prepared,
      end: 0,
      isBegun: false,
      refusesWrites: false,
    };
  }

  #write(segment: OpenSegment, batch: WalBatch, done: Appended): void {
    assert(!this.#writing, () => `two batches at a time: ${this.#tail.nextBatch}`);
    this.#writing = true;
    const { nextBatch } = this.#tail;
    const stamp = { salt: segment.salt, batch: nextBatch };
    const prefix = segment.end === 0 ? this.#header(segment, batch) : undefined;
    const { records } = batch;
    const bytes = this.#encoder.encode({ stamp, records, ...(prefix && { prefix }) });
    const end = segment.end + bytes.length;
    const { clock, metrics, stopwatch = () => clock.now() } = this.#options;
    const began = stopwatch();
    segment.file.write(segment.end, bytes, (error) => {
      metrics.observeMs("skein_wal_sync_seconds", stopwatch() - began);
      this.#writing = false;
      segment.isBegun = error?.code === "no-space";
      if (error === undefined) this.#written(segment, end, bytes.length);
      done(error, segment.sequence);
    });
  }

  #header(segment: OpenSegment, batch: WalBatch): Uint8Array {
    const { sequence, salt } = segment;
    const header = encodeSegmentHeader(this.#options.files.owner, {
      sequence,
      salt,
      firstBatch: this.#tail.nextBatch,
      previousIndex: batch.before.index,
      previousTerm: batch.before.term,
      previousSalt: this.#tail.salt,
    });
    assert(header.length === FILE_HEADER_BYTES, () => `segment header of ${header.length} bytes`);
    return header;
  }

  #written(segment: OpenSegment, end: number, bytes: number): void {
    const { sequence, salt } = segment;
    segment.end = alignUp(end, SECTOR_BYTES);
    this.#segment = segment;
    this.#tail = { sequence, salt, nextBatch: this.#tail.nextBatch + 1 };
    this.#options.metrics.count("skein_wal_batches_total");
    this.#options.metrics.count("skein_wal_written_bytes_total", bytes);
  }
}
