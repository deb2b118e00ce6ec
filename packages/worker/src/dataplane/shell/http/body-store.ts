/**
 * Holds bytes of a request's body until a task takes them. The last 64 KiB stay in memory. The rest
 * goes to a file that has no name, and so ends with its request or with the process. The bytes can
 * be sent more than once.
 */
import { randomUUID } from "node:crypto";
import { type FileHandle, open, statfs, unlink } from "node:fs/promises";
import { join } from "node:path";
import { getBlockBytes } from "@skein/common/system/fs/file-system";
import { HTTP_REPLAY_BYTES_MAX, READ_BUFFER_BYTES } from "../../../limits.ts";
import type { Conn } from "../sockets/conn.ts";

/** What all stores of a node share. */
export interface BodyDisk {
  readonly directory: string;
  diskBytes: number;
}

/** None of them is called after `close`, and only `pause` during `add`. */
export interface BodyStoreEvents {
  /** The client must wait for the disk. */
  pause(): void;
  /** A part has gone to the disk or to the task. */
  progress(): void;
  fail(status: number, cause: string, remedy?: string): void;
}

export class BodyStore {
  bytes = 0;
  /** The latest task has been given all bytes. */
  isSent = false;
  /** Call when the task's connection has room again. */
  resume: (() => void) | undefined;
  readonly #disk: BodyDisk;
  readonly #events: BodyStoreEvents;
  /** The bytes that follow those of the file. Copies: a short read can pin a large buffer. */
  readonly #tail: Buffer;
  #file: FileHandle | undefined;
  #fileBytes = 0;
  #steps: Promise<unknown> = Promise.resolve();
  #task: Conn | undefined;
  #isClosed = false;

  constructor(disk: BodyDisk, bytesMax: number, events: BodyStoreEvents) {
    this.#disk = disk;
    this.#events = events;
    this.#tail = Buffer.allocUnsafe(Math.min(bytesMax, HTTP_REPLAY_BYTES_MAX));
  }

  get memoryBytes(): number {
    return Math.min(this.bytes, this.#tail.length);
  }

  add(content: Buffer): void {
    const tailBytes = this.bytes - this.#fileBytes;
    this.bytes += content.length;
    if (content.copy(this.#tail, tailBytes) === content.length) return;

    const full = Buffer.concat([this.#tail.subarray(0, tailBytes), content]);
    this.#fileBytes = this.bytes;
    this.#disk.diskBytes += full.length;
    this.#events.pause();
    this.afterWrites(() => this.#write(full).catch(this.#fail));
  }

  /** Runs `step` once the disk has what was added, unless the store is closed by then. */
  afterWrites(step: () => unknown): void {
    this.#steps = this.#steps.then(() => this.#isClosed || step());
  }

  /** Sends the bytes from their start, and stops sending them to an earlier task. */
  send(task: Conn, onSent?: () => void): void {
    this.#task = task;
    this.isSent = false;
    this.#send(task, onSent).catch(this.#fail);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#task = undefined;
    this.#disk.diskBytes -= this.#fileBytes;
    this.#steps.then(() => this.#file?.close()).catch(this.#fail);
  }

  async #write(bytes: Buffer): Promise<void> {
    const { directory, diskBytes } = this.#disk;
    const stats = await statfs(directory);
    const freeBytes = stats.bavail * getBlockBytes(directory, stats);
    // The node's own state is on this disk, so buffers leave as much free as they take.
    if (diskBytes > freeBytes) throw new Error("buffers would take half of the free space");
    if (this.#file === undefined) {
      const path = join(directory, `body-${randomUUID()}`);
      this.#file = await open(path, "wx+", 0o600);
      await unlink(path);
    }
    await this.#file.appendFile(bytes);
    if (!this.#isClosed) this.#events.progress();
  }

  async #send(task: Conn, onSent: (() => void) | undefined): Promise<void> {
    for (let position = 0; this.#file !== undefined && position < this.#fileBytes; ) {
      const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
      const { bytesRead } = await this.#file.read({ buffer, position });
      if (this.#task !== task) return;
      // HTTP/2 reports the end of a body even while it is paused, so a write may be under way.
      if (bytesRead === 0) {
        await this.#steps;
        continue;
      }
      position += bytesRead;
      this.#events.progress();
      if (task.write(buffer.subarray(0, bytesRead))) continue;
      await new Promise<void>((resolve) => {
        this.resume = resolve;
      });
    }
    if (this.#task !== task) return;
    task.write(this.#tail.subarray(0, this.bytes - this.#fileBytes));
    this.isSent = true;
    onSent?.();
  }

  /** The client sees the cause, so a system error's message, which has a path, is left out. */
  readonly #fail = ({ code, message }: NodeJS.ErrnoException): void => {
    if (this.#isClosed) return;
    const cause = `the node cannot buffer the request's body on its disk: ${code ?? message}`;
    this.#events.fail(503, cause, "Free space in the node's state directory.");
  };
}
