/** Reads and writes records (records.ts) on a file descriptor, which may be a pipe. */
import { createHash } from "node:crypto";
import { readSync, writeSync } from "node:fs";
import { CHECKSUM_TYPE, HEAD_BYTES, RECORD_BYTES_MAX, type ReadBytes } from "./records.ts";

const BUFFER_BYTES = 2 * RECORD_BYTES_MAX;

/** Reads a file from its start, or a pipe. */
export function createReader(fd: number, isFile: boolean): ReadBytes {
  const buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  let [start, end, position] = [0, 0, 0];
  return (length) => {
    if (start + length > buffer.length) [start, end] = [0, buffer.copy(buffer, 0, start, end)];
    while (end - start < length) {
      const got = readSync(fd, buffer, end, buffer.length - end, isFile ? position : null);
      if (got === 0) break;
      end += got;
      position += got;
    }
    const bytes = buffer.subarray(start, Math.min(end, start + length));
    start += bytes.length;
    return bytes;
  };
}

export function writeAll(fd: number, bytes: Buffer, position?: number): void {
  for (let done = 0; done < bytes.length; ) {
    const at = position === undefined ? null : position + done;
    done += writeSync(fd, bytes, done, bytes.length - done, at);
  }
}

export interface Spool {
  readonly fd: number;
  /** Throws if there is no room for that many more bytes. */
  requireRoom(bytes: number): void;
}

export class RecordWriter {
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  readonly #sum = createHash("sha256");
  #used: number;
  #spool: Spool | undefined;
  #spooled = 0;

  constructor(fd: number, firstLine: string) {
    this.#fd = fd;
    this.#used = this.#buffer.write(firstLine, "latin1");
  }

  /** If it throws while it spools, the record is left out and all earlier ones are kept. */
  write(type: number, ...parts: readonly Buffer[]): void {
    const length = parts.reduce((sum, part) => sum + part.length, 0);
    if (this.#used + HEAD_BYTES + length > this.#buffer.length) this.#flush();
    this.#used = this.#buffer.writeUInt32BE(length, this.#buffer.writeUInt8(type, this.#used));
    for (const part of parts) this.#used += part.copy(this.#buffer, this.#used);
  }

  writeJson(type: number, value: unknown): void {
    this.write(type, Buffer.from(JSON.stringify(value)));
  }

  /** Until `endSpool`, nothing waits for the output. */
  beginSpool(spool: Spool): void {
    this.#flush();
    this.#spool = spool;
  }

  endSpool(): void {
    const chunk = Buffer.allocUnsafe(Math.min(this.#spooled, BUFFER_BYTES));
    for (let at = 0; this.#spool !== undefined && at < this.#spooled; ) {
      const length = Math.min(chunk.length, this.#spooled - at);
      const got = readSync(this.#spool.fd, chunk, 0, length, at);
      if (got === 0) throw new Error("the spool file was truncated");
      this.#send(chunk.subarray(0, got));
      at += got;
    }
    this.#spool = undefined;
    this.#spooled = 0;
  }

  end(): void {
    this.#flush();
    this.write(CHECKSUM_TYPE, this.#sum.copy().digest());
    this.#flush();
  }

  #flush(): void {
    const bytes = this.#buffer.subarray(0, this.#used);
    if (this.#spool === undefined) this.#send(bytes);
    else {
      this.#spool.requireRoom(bytes.length);
      writeAll(this.#spool.fd, bytes, this.#spooled);
      this.#spooled += bytes.length;
    }
    this.#used = 0;
  }

  #send(bytes: Buffer): void {
    this.#sum.update(bytes);
    writeAll(this.#fd, bytes);
  }
}
