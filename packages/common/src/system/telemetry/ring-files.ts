/**
 * A ring on disk: numbered segment files in one directory. Writes go through the thread pool, one
 * at a time, and are never synced.
 *
 * Invariants:
 *   B1. The files together never exceed `bytesMax`: old segments are deleted before a write.
 *   B2. After a write failed or was dropped, the rest of its segment is dropped too.
 */
import {
  closeSync,
  constants,
  mkdirSync,
  openSync,
  readdirSync,
  statSync,
  writeSync,
} from "node:fs";
import { type FileHandle, open, readdir, readFile, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { findShortage } from "../../disk-policy.ts";
import type { RecordingSink } from "../../recording/recorder.ts";
import { measureDiskSpace } from "../fs/disk-space.ts";

/** Bytes that may wait for a slow disk. After that the recording has a gap. */
export const RECORDING_QUEUE_BYTES_MAX = 8 * 1024 * 1024;
const SEGMENT_NAME = /^\d{10}\.segment$/;
const WRITE = constants.O_WRONLY | constants.O_CREAT;

export interface DiskRingBufferOptions {
  readonly directory: string;
  readonly bytesMax: number;
  readonly retentionMs: number;
  /** Called when writing stops, with the reason, and without one when it works again. */
  changed(problem: string | undefined): void;
}

interface RingFile {
  readonly number: number;
  /** The bytes that are on disk, and those that were accepted for it. */
  written: number;
  accepted: number;
  writtenAt: number;
  isBroken: boolean;
}

interface Chunk {
  readonly file: RingFile;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

export class DiskRingBuffer implements RecordingSink {
  readonly #options: DiskRingBufferOptions;
  /** Oldest first. Frames go to the last one. */
  readonly #files: RingFile[];
  readonly #queue: Chunk[] = [];
  #waitingBytes = 0;
  #opened: { readonly file: RingFile; readonly handle: FileHandle } | undefined;
  #draining: Promise<void> = Promise.resolve();
  #problem: string | undefined;

  /** Throws if the directory cannot be made or read. */
  constructor(options: DiskRingBufferOptions) {
    this.#options = options;
    mkdirSync(options.directory, { recursive: true, mode: 0o700 });
    const names = readdirSync(options.directory).filter((name) => SEGMENT_NAME.test(name));
    this.#files = names.toSorted().map((name) => {
      const { size, mtimeMs } = statSync(join(options.directory, name));
      const number = Number.parseInt(name, 10);
      return { number, written: size, accepted: size, writtenAt: mtimeMs, isBroken: true };
    });
  }

  begin(): void {
    const last = this.#files.at(-1);
    // While the disk is full, segments without a file would pile up.
    if (last?.written === 0 && last.isBroken) this.#files.pop();
    const number = (last?.number ?? 0) + 1;
    this.#files.push({ number, written: 0, accepted: 0, writtenAt: Date.now(), isBroken: false });
  }

  write(bytes: Uint8Array): void {
    const file = this.#files.at(-1);
    if (file === undefined || file.isBroken) return;
    if (this.#waitingBytes > RECORDING_QUEUE_BYTES_MAX)
      return this.#break(file, "the disk is slow");
    this.#queue.push({ file, offset: file.accepted, bytes });
    file.accepted += bytes.length;
    this.#waitingBytes += bytes.length;
    if (this.#queue.length === 1) this.#draining = this.#drain();
  }

  /** Resolves when all frames are written or dropped. */
  drained(): Promise<void> {
    return this.#draining;
  }

  /** Writes what is waiting, as far as it fits. It is for the moment when the process exits. */
  writeNow(): void {
    let freeBytes = this.#options.bytesMax - this.#total();
    for (const { file, offset, bytes } of this.#queue) {
      freeBytes -= bytes.length;
      if (freeBytes < 0 || file.isBroken) return;
      try {
        const descriptor = openSync(this.#path(file), WRITE, 0o600);
        writeSync(descriptor, bytes, 0, bytes.length, offset);
        closeSync(descriptor);
      } catch {
        return;
      }
    }
  }

  async close(): Promise<void> {
    await this.#draining;
    await this.#closeFile().catch(() => undefined);
  }

  async #drain(): Promise<void> {
    for (let chunk = this.#queue[0]; chunk !== undefined; chunk = this.#queue[0]) {
      const { file } = chunk;
      await this.#store(chunk).catch((error: Error) => this.#break(file, error.message));
      this.#waitingBytes -= chunk.bytes.length;
      this.#queue.shift();
    }
  }

  async #store({ file, offset, bytes }: Chunk): Promise<void> {
    if (file.isBroken) return; // B2
    const handle = this.#opened?.file === file ? this.#opened.handle : await this.#openFile(file);
    await this.#deleteWhile(file, () => this.#total() + bytes.length > this.#options.bytesMax);
    if (this.#total() + bytes.length > this.#options.bytesMax) throw new Error("the ring is full");
    const { bytesWritten } = await handle.write(bytes, 0, bytes.length, offset);
    file.written += bytesWritten;
    file.writtenAt = Date.now();
    if (bytesWritten < bytes.length) throw new Error("the disk is full");
    if (this.#problem !== undefined) this.#options.changed(undefined);
    this.#problem = undefined;
  }

  async #openFile(file: RingFile): Promise<FileHandle> {
    const isFirst = this.#opened === undefined;
    await this.#closeFile();
    // A new process keeps old segments for now: they may show why its predecessor exited.
    const oldBefore = isFirst ? 0 : Date.now() - this.#options.retentionMs;
    await this.#deleteWhile(file, (oldest) => oldest.writtenAt < oldBefore);
    // The reserve belongs to the log and the tasks.
    if (findShortage(measureDiskSpace(this.#options.directory), {}))
      throw new Error("the disk is nearly full");
    const handle = await open(this.#path(file), WRITE, 0o600);
    this.#opened = { file, handle };
    return handle;
  }

  async #closeFile(): Promise<void> {
    const handle = this.#opened?.handle;
    this.#opened = undefined;
    await handle?.close();
  }

  /** B1 */
  async #deleteWhile(
    current: RingFile,
    shouldDelete: (oldest: RingFile) => boolean,
  ): Promise<void> {
    for (let [oldest] = this.#files; oldest !== undefined; [oldest] = this.#files) {
      if (oldest === current || !shouldDelete(oldest)) return;
      await rm(this.#path(oldest), { force: true });
      if (this.#files[0] === oldest) this.#files.shift();
    }
  }

  #break(file: RingFile, problem: string): void {
    file.isBroken = true;
    if (this.#problem === undefined) this.#options.changed(problem);
    this.#problem = problem;
  }

  #total(): number {
    return this.#files.reduce((sum, { written }) => sum + written, 0);
  }

  #path({ number }: RingFile): string {
    return join(this.#options.directory, `${String(number).padStart(10, "0")}.segment`);
  }
}

export interface RecordingRingSegment {
  /** The wall time of its last write. */
  readonly writtenAt: number;
  readonly bytes: Uint8Array;
}

/** Reads the segments that were written within `lastMs` of the ring's last write, oldest first. */
export async function readRingSegments(
  directory: string,
  lastMs: number,
): Promise<RecordingRingSegment[]> {
  const names = await readdir(directory).catch(() => []);
  const segments: RecordingRingSegment[] = [];
  for (const name of names
    .filter((file) => SEGMENT_NAME.test(file))
    .toSorted()
    .toReversed()) {
    const path = join(directory, name);
    // The ring may delete a segment meanwhile.
    const writtenAt = Math.round((await stat(path).catch(() => undefined))?.mtimeMs ?? 0);
    if (writtenAt < (segments.at(-1)?.writtenAt ?? 0) - lastMs) break;
    const bytes = await readFile(path).catch(() => undefined);
    if (bytes !== undefined && bytes.length > 0) segments.unshift({ writtenAt, bytes });
  }
  return segments;
}
