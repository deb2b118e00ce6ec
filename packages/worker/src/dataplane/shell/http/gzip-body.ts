/**
 * Sends the body of one response as gzip (RFC 1952), in chunks. Whatever the task has sent becomes
 * a block as soon as the previous block is done, so a pause of the task holds nothing back.
 * An asset is cut at fixed offsets instead, so that the compressor knows its blocks the next time.
 *
 * Each block is compressed by itself, with the bytes before it as its dictionary. So a response
 * keeps no state in zlib, and one that waits for its client or its task holds only that dictionary.
 * A block that the compressor refuses is sent as it is, in a stored block (RFC 1951, 3.2.4).
 */
import { crc32 } from "node:zlib";
import { type BufferBudget, BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { isDigestField } from "../../http/compression.ts";
import type { BodyFeedResult, HttpBodyReader } from "../../http/http-body.ts";
import { type Conn, EMPTY } from "../sockets/conn.ts";
import type { Compressor } from "./compressor.ts";

/** Deflate, without a name or a time, from an unknown system. */
const GZIP_HEADER = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff]);
const CRLF = Buffer.from("\r\n");
/** How far back deflate can refer. */
const DICTIONARY_BYTES = 32 * 1024;
const STORED_BYTES_MAX = 0xffff;
/** A shorter block is not worth the trip to a thread. */
const DEFLATED_BYTES_MIN = 128;
const SHARED_BLOCK_BYTES = 64 * 1024;
/** The start of an asset's block waits this long for the rest. Then the task has paused. */
const SHARED_BLOCK_WAIT_MS = 5;

export interface GzipBodyDeps {
  readonly service: string;
  /** See `isSharedAsset`. */
  readonly isShared: boolean;
  readonly client: Pick<Conn, "write">;
  readonly task: Pick<Conn, "pause" | "resume">;
  readonly compressor: Pick<Compressor, "deflate">;
  readonly buffers: BufferBudget;
}

interface Ending {
  readonly trailers: readonly string[];
  readonly done: () => void;
}

export class GzipBody {
  readonly #deps: GzipBodyDeps;
  readonly #meter = new BufferMeter();
  #pending: Buffer[] = [];
  #pendingBytes = 0;
  #dictionary: Buffer = EMPTY;
  #checksum = 0;
  #contentBytes = 0;
  #hasHeader = false;
  #hasLastBlock = false;
  #isDeflating = false;
  #isClientFull = false;
  #flushTimer: NodeJS.Timeout | undefined;
  /** Set once the task has sent the whole body. Its connection may then serve another request. */
  #ending: Ending | undefined;
  #isClosed = false;

  constructor(deps: GzipBodyDeps) {
    this.#deps = deps;
    this.#meter.open(deps.buffers, deps.service);
  }

  /** The bytes may be borrowed. Call `end` once the reader is complete. */
  feed(reader: HttpBodyReader, bytes: Buffer): BodyFeedResult {
    const parts: Buffer[] = [];
    const fed = reader.feed(bytes, (part) => parts.push(part));
    const copy = Buffer.concat(parts);
    this.#pending.push(copy);
    this.#pendingBytes += copy.length;
    if (reader.isComplete()) return fed;

    this.#advance();
    if (this.#isFull()) this.#deps.task.pause();
    return fed;
  }

  /** Calls `done` when the client's connection has the last byte. That may be at once. */
  end(trailers: readonly string[], done: () => void): void {
    this.#ending = { trailers, done };
    this.#advance();
  }

  clientDrained(): void {
    this.#isClientFull = false;
    this.#resumeTask();
  }

  /** Nothing more is written, so an unfinished body stays incomplete. */
  close(): void {
    this.#isClosed = true;
    this.#pending = [];
    clearTimeout(this.#flushTimer);
    this.#meter.close();
  }

  #isFull(): boolean {
    return this.#isClientFull || this.#pendingBytes > this.#meter.allowance.readBytes;
  }

  #resumeTask(): void {
    if (!this.#isClosed && this.#ending === undefined && !this.#isFull()) this.#deps.task.resume();
  }

  #advance(hasPaused = false): void {
    while (!this.#isClosed && !this.#isDeflating && !this.#hasLastBlock) {
      const bytes = this.#chooseBlockBytes(hasPaused);
      if (bytes === undefined) break;
      clearTimeout(this.#flushTimer);
      this.#flushTimer = undefined;
      this.#startBlock(bytes);
    }
    if (this.#isClosed) return;

    if (this.#pendingBytes > 0 && !this.#isDeflating)
      this.#flushTimer ??= setTimeout(() => this.#advance(true), SHARED_BLOCK_WAIT_MS);
    this.#meter.set(this.#pendingBytes + this.#dictionary.length);
  }

  /** The size of the next block. Undefined if it needs more bytes. */
  #chooseBlockBytes(hasPaused: boolean): number | undefined {
    const bytes = this.#pendingBytes;
    const missing = SHARED_BLOCK_BYTES - (this.#contentBytes % SHARED_BLOCK_BYTES);
    const { isShared } = this.#deps;
    if (isShared && bytes >= missing) return missing;
    if (this.#ending !== undefined) return bytes;
    if (bytes === 0) return undefined;
    return !isShared || hasPaused || this.#isFull() ? bytes : undefined;
  }

  #takePending(bytes: number): Buffer {
    const [first = EMPTY, second] = this.#pending;
    const all = second === undefined ? first : Buffer.concat(this.#pending);
    this.#pending = bytes < all.length ? [all.subarray(bytes)] : [];
    this.#pendingBytes -= bytes;
    return all.subarray(0, bytes);
  }

  #startBlock(bytes: number): void {
    const { service, compressor } = this.#deps;
    const content = this.#takePending(bytes);
    const dictionary = this.#dictionary;
    const ending = this.#pendingBytes === 0 ? this.#ending : undefined;
    const isLast = ending !== undefined;
    const isAligned = this.#contentBytes % SHARED_BLOCK_BYTES === 0;
    const isShared = this.#deps.isShared && isAligned && (isLast || bytes === SHARED_BLOCK_BYTES);
    this.#hasLastBlock = isLast;
    this.#dictionary = isLast ? EMPTY : slideDictionary(dictionary, content);
    this.#contentBytes += bytes;
    // Node.js returns 0 for some empty buffers, and not the checksum so far.
    if (bytes > 0) this.#checksum = crc32(content, this.#checksum);

    const send = (deflated: Buffer | undefined): void =>
      this.#send(deflated === undefined ? store(content, isLast) : [deflated], ending);
    const done = (deflated: Buffer | undefined): void => {
      this.#isDeflating = false;
      if (this.#isClosed) return;
      send(deflated);
      this.#advance();
      this.#resumeTask();
    };
    const block = { service, bytes, content, dictionary, isLast, isShared, done };
    const result = bytes < DEFLATED_BYTES_MIN ? "busy" : compressor.deflate(block);
    if (result === "later") this.#isDeflating = true;
    else send(result === "busy" ? undefined : result);
  }

  #send(blocks: readonly Buffer[], ending: Ending | undefined): void {
    const parts = this.#hasHeader ? [...blocks] : [GZIP_HEADER, ...blocks];
    this.#hasHeader = true;
    if (ending !== undefined) parts.push(formatFooter(this.#checksum, this.#contentBytes));

    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    const size = Buffer.from(`${bytes.toString(16)}\r\n`);
    const last = ending === undefined ? EMPTY : formatLastChunk(ending.trailers);
    const hasRoom = this.#deps.client.write(Buffer.concat([size, ...parts, CRLF, last]));
    if (!hasRoom) this.#isClientFull = true;
    // A failed write closes the client's connection, and with it this body.
    if (!this.#isClosed) ending?.done();
  }
}

/** Returns a copy, because a view would keep the whole block in memory. */
function slideDictionary(before: Buffer, content: Buffer): Buffer {
  const dropped = Math.max(before.length + content.length - DICTIONARY_BYTES, 0);
  return Buffer.concat([before.subarray(dropped), content.subarray(-DICTIONARY_BYTES)]);
}

function store(content: Buffer, isLast: boolean): readonly Buffer[] {
  const part = content.subarray(0, STORED_BYTES_MAX);
  const rest = content.subarray(STORED_BYTES_MAX);
  const header = Buffer.allocUnsafe(5);
  header.writeUInt8(isLast && rest.length === 0 ? 1 : 0, 0);
  header.writeUInt16LE(part.length, 1);
  header.writeUInt16LE(part.length ^ 0xffff, 3);
  return rest.length === 0 ? [header, part] : [header, part, ...store(rest, isLast)];
}

function formatFooter(checksum: number, contentBytes: number): Buffer {
  const footer = Buffer.allocUnsafe(8);
  footer.writeUInt32LE(checksum, 0);
  footer.writeUInt32LE(contentBytes % 2 ** 32, 4);
  return footer;
}

/** These trailers were not announced in the head. A digest among them would now be wrong. */
function formatLastChunk(trailers: readonly string[]): Buffer {
  const kept = trailers.filter((line) => !isDigestField(line.toLowerCase().split(":")[0] ?? ""));
  return Buffer.from(["0", ...kept, "", ""].join("\r\n"), "latin1");
}
