/**
 * Rebuilds the log from the segments that were read, or says why it must be rejected. Pure.
 *
 * Torn or corrupt? A batch is written only after the previous batch is durable, and acknowledged
 * only when it is durable itself. So damage in the last batch may be a write torn by a crash, and
 * that batch is dropped. The log is rejected in two cases, because the damaged batch may have been
 * acknowledged: the batch had been written completely (torn-write.ts), or a later batch left a
 * trace.
 *
 * Invariants of an accepted log:
 *   W1. Each segment continues the previous segment in number, salt and log position.
 *   W2. Batches are numbered from 1 without a gap, across all segments.
 *   W3. Only the last segment may be unreadable. A segment is prepared only after its predecessor's
 *       first batch is durable.
 */
import { must } from "@skein/common/assert";
import { fail, ok, type Result } from "@skein/common/result";
import { RaftLogBuilder } from "./log-builder.ts";
import type { SegmentContent } from "./segment.ts";
import { corruptLogError, type StorageError } from "./storage-error.ts";
import type { FilePart } from "./wal-directory.ts";

/** A segment file and what was found in it. */
export interface SegmentFile {
  readonly name: string;
  /** Used in messages. */
  readonly path: string;
  readonly sequence: number;
  readonly bytes: Uint8Array;
  readonly content: SegmentContent;
}

export interface ReplayedWal {
  readonly fold: RaftLogBuilder;
  /** The last readable segment. The new segment follows it. */
  readonly tail: SegmentBody;
  /** The tail's last batch, with the segment header if it is the segment's only batch. */
  readonly lastPart: FilePart;
  /** Why the last batch was dropped, or undefined if no batch was dropped. */
  readonly torn: string | undefined;
  /** The size of the blank segment after the tail, or 0 if there is none. */
  readonly spareBytes: number;
}

/** What is kept of a segment after it was folded: neither its bytes nor its records. */
interface SegmentSummary extends Omit<SegmentFile, "bytes"> {
  readonly lastBatch: number | undefined;
  readonly size: number;
}

/** A segment with a header and at least its first batch. */
export interface SegmentBody {
  readonly file: SegmentSummary;
  readonly content: Extract<SegmentContent, { readonly kind: "segment" }>;
  readonly lastBatch: number;
}

/** Folds one segment at a time, so that memory holds only the entries that Raft will get. */
export class WalReplay {
  readonly #files: SegmentSummary[] = [];
  readonly #fold: RaftLogBuilder;
  #foldFault: StorageError | undefined;
  #lastPart: FilePart | undefined;

  /** The data of entries up to `snapshotIndex` is not kept. */
  constructor(snapshotIndex: number) {
    this.#fold = new RaftLogBuilder(snapshotIndex);
  }

  /** Segments must be added in the order of their sequence. */
  add({ bytes, ...found }: SegmentFile): void {
    const file = { size: bytes.length, ...found };
    const { name, path, content } = file;
    const last = content.kind === "segment" ? content.batches.at(-1) : undefined;
    if (content.kind !== "segment" || last === undefined) {
      this.#files.push({ ...file, lastBatch: undefined });
      return;
    }
    this.#files.push({ ...file, content: { ...content, batches: [] }, lastBatch: last.batch });
    const position = content.batches.length === 1 ? 0 : last.start;
    this.#lastPart = { name, position, bytes: bytes.subarray(position, last.end) };
    if (this.#foldFault !== undefined) return;
    let error = this.#fold.beginSegment(content.header);
    for (const batch of content.batches) error ??= this.#fold.addBatch(batch);
    if (error !== undefined) this.#foldFault = corruptLogError(path, error);
  }

  /**
   * The value is undefined if nothing was ever acknowledged. With `isOnly`, no other manager has a
   * copy, so a last batch damaged by bit rot is dropped like a torn batch.
   */
  end(isOnly = false): Result<ReplayedWal | undefined, StorageError> {
    const chain = checkChain(this.#files, isOnly);
    if (!chain.ok) return chain;
    if (chain.value === undefined) return ok(undefined);
    if (this.#foldFault !== undefined) return fail(this.#foldFault);
    const lastPart = must(this.#lastPart, "the last batch of the tail");
    const last = this.#files.at(-1);
    const spareBytes = last?.content.kind === "blank" ? last.size : 0;
    return ok({ ...chain.value, fold: this.#fold, lastPart, spareBytes });
  }
}

/** Checks W1 to W3, and finds the tail. */
function checkChain(
  files: readonly SegmentSummary[],
  isOnly: boolean,
): Result<Pick<ReplayedWal, "tail" | "torn"> | undefined, StorageError> {
  const rotten = files.find(({ content }) => hasBitRot(content));
  if (rotten !== undefined && !isOnly) {
    return fail(corruptLogError(rotten.path, "a fully written batch is damaged"));
  }
  const bodies = files.map(toBody);
  const count = bodies.findLastIndex((body) => body !== undefined) + 1;
  const readable = bodies.slice(0, count).filter((body) => body !== undefined);
  const rest = files.slice(count);
  const tail = readable.at(-1);
  if (tail === undefined) return withoutLog(rest);
  const gap = files.slice(0, count).find((_, at) => bodies[at] === undefined);
  if (gap !== undefined)
    return fail(corruptLogError(gap.path, "it is not readable, but later segments are"));
  const [leftover, more] = rest;
  if (more !== undefined)
    return fail(corruptLogError(more.path, "two segments before it are not readable"));
  const error = chainFault(readable) ?? tailFault(tail) ?? leftoverFault(leftover, tail);
  if (error !== undefined) return fail(error);
  return ok({ tail, torn: tail.content.damage?.what ?? tornLeftover(leftover) });
}

function toBody(file: SegmentSummary): SegmentBody | undefined {
  const { content, lastBatch } = file;
  if (content.kind !== "segment" || lastBatch === undefined) return undefined;
  return { file, content, lastBatch };
}

/** No segment has a batch. That is valid only if the log's first batch was never acknowledged. */
function withoutLog(files: readonly SegmentSummary[]): Result<undefined, StorageError> {
  for (const { path, sequence, content } of files) {
    if (sequence !== 1) return fail(corruptLogError(path, "no segment of the log is readable"));
    if (newestIn(content) > 1) return fail(corruptLogError(path, "its first batch is damaged"));
  }
  return ok(undefined);
}

function chainFault(bodies: readonly SegmentBody[]): StorageError | undefined {
  let before: SegmentBody | undefined;
  for (const body of bodies) {
    const error = ownFault(body) ?? (before && linkFault(before, body));
    if (error !== undefined) return corruptLogError(body.file.path, error);
    before = body;
  }
  return undefined;
}

function ownFault({ file, content }: SegmentBody): string | undefined {
  const { sequence } = content.header;
  return sequence === file.sequence ? undefined : `its header says it is segment ${sequence}`;
}

function linkFault(before: SegmentBody, next: SegmentBody): string | undefined {
  const { header } = next.content;
  const { salt, sequence } = before.content.header;
  if (header.sequence !== sequence + 1) return `segment ${header.sequence - 1} is missing`;
  if (header.previousSalt !== salt) return "it does not continue the previous segment";
  if (before.lastBatch === header.firstBatch - 1) return undefined;
  const { damage } = before.content;
  const why = damage === undefined ? "" : ` (${damage.what})`;
  const must = `must end with batch ${header.firstBatch - 1}`;
  return `${before.file.name} ${must} and ends with ${before.lastBatch}${why}`;
}

function tailFault({ file, content }: SegmentBody): StorageError | undefined {
  const { damage } = content;
  if (damage === undefined || damage.newest <= damage.batch) return undefined;
  return corruptLogError(
    file.path,
    `${damage.what}, though batch ${damage.newest} was written later`,
  );
}

function leftoverFault(
  leftover: SegmentSummary | undefined,
  tail: SegmentBody,
): StorageError | undefined {
  if (leftover === undefined) return undefined;
  const { path, sequence, content } = leftover;
  const last = tail.lastBatch;
  if (sequence !== tail.file.sequence + 1) {
    return corruptLogError(path, `segment ${sequence - 1} is missing`);
  }
  const first = content.kind === "segment" ? content.header.firstBatch : last + 1;
  if (first > last + 1) return corruptLogError(tail.file.path, `batch ${first - 1} is missing`);
  const newest = newestIn(content);
  if (newest <= first) return undefined;
  return corruptLogError(
    path,
    `its first batch is damaged, though batch ${newest} was written later`,
  );
}

function newestIn(content: SegmentContent): number {
  switch (content.kind) {
    case "blank":
      return 0;
    case "headless":
      return content.newest;
    default:
      return content.damage?.newest ?? 0;
  }
}

function hasBitRot(content: SegmentContent): boolean {
  if (content.kind === "headless") return content.wasComplete;
  return content.kind === "segment" && content.damage?.wasComplete === true;
}

function tornLeftover(leftover: SegmentSummary | undefined): string | undefined {
  if (leftover === undefined || leftover.content.kind === "blank") return undefined;
  return `the first batch of ${leftover.name} is not complete`;
}
