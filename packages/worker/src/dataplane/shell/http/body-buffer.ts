/**
 * Takes a request's whole body before a task is chosen, so that a slow client holds no task. A
 * small body stays in memory. The rest goes to a file that has no name, and so ends with its
 * request or with the process. The body can be sent more than once.
 */
import { randomUUID } from "node:crypto";
import { type FileHandle, open, statfs, unlink } from "node:fs/promises";
import { join } from "node:path";
import { getBlockBytes } from "@skein/common/system/fs/file-system";
import { HTTP_REPLAY_BYTES_MAX, READ_BUFFER_BYTES } from "../../../limits.ts";
import { type BufferBudget, BufferMeter } from "../../../pools/shell/buffer-budget.ts";
import { HttpBodyReader } from "../../http/http-body.ts";
import type { BodyFraming } from "../../http/http-fields.ts";
import { HTTP_BUFFERED_BODIES_MAX } from "../../http/limits.ts";
import type { Conn } from "../sockets/conn.ts";

/** What all buffers of a node share. */
export interface BodyBuffers {
  readonly directory: string;
  /** Those whose body is incomplete. The limit of its port counts a request only after that. */
  readonly arriving: Set<BodyBuffer>;
  diskBytes: number;
}

/** None of them is called after `close`, and only `pause` during `add`. */
export interface BodyBufferEvents {
  /** The client must wait for the disk. */
  pause(): void;
  /** A part has gone to the disk or to the task. */
  progress(): void;
  complete(): void;
  fail(status: number, cause: string, remedy?: string): void;
}

export const BODY_TOO_LARGE = "the request's body is too large";

export function hasRoomForBody(
  { bodies, buffers }: { readonly bodies: BodyBuffers; readonly buffers: BufferBudget },
  service: string,
): boolean {
  return bodies.arriving.size < HTTP_BUFFERED_BODIES_MAX && buffers.gate.admits(service);
}

export class BodyBuffer {
  /** The body's length so far, without the framing of chunks. */
  bytes = 0;
  /** The latest task has been given all of the body. */
  isSent = false;
  /** Call when the task's connection has room again. */
  resume: (() => void) | undefined;
  /** Counts the body while it arrives. After that, it would keep its own request waiting. */
  readonly meter = new BufferMeter();
  readonly #shared: BodyBuffers;
  readonly #events: BodyBufferEvents;
  readonly #reader: HttpBodyReader;
  readonly #bytesMax: number;
  /** The bytes that follow those of the file. Copies: a short read can pin a large buffer. */
  readonly #tail: Buffer;
  #file: FileHandle | undefined;
  #fileBytes = 0;
  #steps: Promise<unknown> = Promise.resolve();
  #task: Conn | undefined;
  #isClosed = false;

  constructor(
    shared: BodyBuffers,
    framing: BodyFraming,
    bytesMax: number,
    events: BodyBufferEvents,
  ) {
    this.#shared = shared;
    this.#events = events;
    this.#reader = new HttpBodyReader(framing);
    this.#bytesMax = bytesMax;
    this.#tail = Buffer.allocUnsafe(Math.min(bytesMax, HTTP_REPLAY_BYTES_MAX));
    shared.arriving.add(this);
  }

  /** Takes valid bytes of the body, as the client has sent them. */
  add(sent: Buffer): void {
    const tailBytes = this.bytes - this.#fileBytes;
    const parts: Buffer[] = [];
    this.#reader.feed(sent, (part) => parts.push(part));
    const content = Buffer.concat(parts);
    this.bytes += content.length;
    this.meter.set(Math.min(this.bytes, this.#tail.length));
    if (this.bytes > this.#bytesMax) {
      return this.#enqueue(() => this.#events.fail(413, BODY_TOO_LARGE));
    }
    if (content.copy(this.#tail, tailBytes) < content.length) {
      const full = Buffer.concat([this.#tail.subarray(0, tailBytes), content]);
      this.#fileBytes = this.bytes;
      this.#shared.diskBytes += full.length;
      this.#events.pause();
      this.#enqueue(() => this.#write(full).catch(this.#fail));
    }
    if (!this.#reader.isComplete()) return;
    this.#enqueue(() => {
      this.#shared.arriving.delete(this);
      this.meter.close();
      this.#events.complete();
    });
  }

  /** Sends the body from its start, and stops sending it to an earlier task. */
  send(task: Conn): void {
    this.#task = task;
    this.isSent = false;
    this.#send(task).catch(this.#fail);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#task = undefined;
    this.#shared.arriving.delete(this);
    this.meter.close();
    this.#shared.diskBytes -= this.#fileBytes;
    this.#steps.then(() => this.#file?.close()).catch(this.#fail);
  }

  #enqueue(step: () => unknown): void {
    this.#steps = this.#steps.then(() => this.#isClosed || step());
  }

  async #write(bytes: Buffer): Promise<void> {
    const { directory, diskBytes } = this.#shared;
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

  async #send(task: Conn): Promise<void> {
    for (let position = 0; this.#file !== undefined && position < this.#fileBytes; ) {
      const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
      const { bytesRead } = await this.#file.read({ buffer, position });
      if (this.#task !== task) return;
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
  }

  /** The client sees the cause, so a system error's message, which has a path, is left out. */
  readonly #fail = ({ code, message }: NodeJS.ErrnoException): void => {
    if (this.#isClosed) return;
    const cause = `the node cannot buffer the request's body on its disk: ${code ?? message}`;
    this.#events.fail(503, cause, "Free space in the node's state directory.");
  };
}
