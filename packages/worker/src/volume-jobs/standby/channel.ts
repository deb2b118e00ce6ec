/**
 * The framing of `/standby`. A frame is a type byte, a length (four bytes, big endian) and that
 * many bytes: a message as JSON, a piece of a file, or nothing, to show progress.
 *
 *   owner                      standby
 *   offer                ──▶
 *                        ◀──   ready, and for `compare` an index and `end`
 *   a patch and `commit` ──▶
 *                        ◀──   stored
 *
 * The standby may send `error` at any point.
 */
import { once } from "node:events";
import { type Readable, Writable } from "node:stream";
import { sequencesSchema, snapshotSchema } from "@skein/common/model/volume-set";
import { count, type Decoded, decodeJson, shortText, text } from "@skein/common/schema";
import * as v from "valibot";
import { offerSchema, TRANSFER_PLANS } from "./rules.ts";

/** A transfer fails when neither side has made progress for this long. A sync shows none. */
export const TRANSFER_STALL_MS = 5 * 60_000;
/** Bounds what a peer can make this node buffer. */
const FRAME_BYTES_MAX = 64 * 1024;
/** The shortest time between two frames that show progress. */
const PROGRESS_FRAME_MS = 100;
const HEAD_BYTES = 5;
const [MESSAGE, DATA, PROGRESS] = [0, 1, 2];

const messageSchema = v.variant("kind", [
  offerSchema,
  v.object({
    kind: v.literal("ready"),
    plan: v.picklist(TRANSFER_PLANS),
    sequence: count,
    /** Of its newest snapshot. Absent if that is from before 0.14.6. */
    sequences: sequencesSchema,
  }),
  v.object({ kind: v.literal("end") }),
  v.object({
    kind: v.literal("commit"),
    sequence: count,
    digest: shortText,
    snapshot: v.exactOptional(snapshotSchema),
  }),
  v.object({ kind: v.literal("stored"), warning: v.exactOptional(text) }),
  v.object({ kind: v.literal("error"), error: text, isRefusal: v.exactOptional(v.boolean()) }),
]);
type Message = Decoded<typeof messageSchema>;
export type MessageOf<Kind extends Message["kind"]> = Extract<Message, { kind: Kind }>;

export class TransferChannel {
  readonly #abort = new AbortController();
  /** Aborted, with the cause, when the channel closes. */
  readonly signal: AbortSignal = this.#abort.signal;
  /** This side is reading its own files, so the peer has nothing to say. */
  isWorking = false;
  /** The transfer has stalled although the peer was taking all that it got. */
  isOwnStall = false;
  readonly #input: Readable;
  readonly #output: Writable;
  readonly #frames: AsyncGenerator<Buffer | Message, never>;
  readonly #stall: NodeJS.Timeout;
  /** The message that ended the last file. */
  #unread: Message | undefined;
  #progressAt = 0;

  constructor(input: Readable, output: Writable, stallMs: number) {
    this.#input = input;
    this.#output = output;
    this.#frames = this.#decode();
    const stalled = `the transfer made no progress for ${Math.round(stallMs / 1000)} s`;
    this.#stall = setTimeout(() => {
      this.isOwnStall = this.isWorking && !output.writableNeedDrain;
      this.close(new Error(stalled));
    }, stallMs).unref();
    for (const stream of [input, output]) {
      stream.on("error", (error) => this.close(new Error(`the link broke (${error.message})`)));
    }
  }

  close(cause = new Error("the transfer has ended")): void {
    clearTimeout(this.#stall);
    this.#abort.abort(cause);
    this.#input.destroy();
    this.#output.destroy();
  }

  /** Sends the last message, and closes once the peer has, so that the message is not lost. */
  async finish(message: Message): Promise<void> {
    try {
      await this.send(message);
      for (;;) await this.#next();
    } catch {
      this.close();
    }
  }

  send(message: Message): Promise<void> {
    this.isWorking = false;
    return this.#write(MESSAGE, Buffer.from(JSON.stringify(message)));
  }

  readonly showProgress = (): void => {
    if (performance.now() - this.#progressAt < PROGRESS_FRAME_MS) return;
    this.#progressAt = performance.now();
    if (!this.#output.writableNeedDrain) this.#write(PROGRESS, Buffer.alloc(0)).catch(() => {});
  };

  /** The file ends with the next message. */
  createFileStream(): Writable {
    const send = async (chunk: Buffer): Promise<void> => {
      for (let at = 0; at < chunk.length; at += FRAME_BYTES_MAX) {
        await this.#write(DATA, chunk.subarray(at, at + FRAME_BYTES_MAX));
      }
    };
    const stream = new Writable({
      write: (chunk: Buffer, _encoding, done) => void send(chunk).then(() => done(), done),
    });
    // `signal` has the cause.
    return stream.on("error", () => undefined);
  }

  async read<Kind extends Message["kind"]>(kind: Kind): Promise<MessageOf<Kind>> {
    const frame = this.#unread ?? (await this.#next());
    this.#unread = undefined;
    // The compiler does not narrow by a type parameter.
    if (!Buffer.isBuffer(frame) && frame.kind === kind) return frame as MessageOf<Kind>;
    throw new Error(`the other node did not send "${kind}"`);
  }

  /** Yields the pieces of a file, up to the next message. */
  async *readFile(): AsyncGenerator<Buffer> {
    let frame = await this.#next();
    for (; Buffer.isBuffer(frame); frame = await this.#next()) yield frame;
    this.#unread = frame;
  }

  async #next(): Promise<Buffer | Message> {
    const next = await this.#frames.next().catch((error: Error) => this.close(error));
    this.signal.throwIfAborted();
    if (next === undefined) throw new Error("the link broke");
    return next.value;
  }

  async #write(type: number, body: Buffer): Promise<void> {
    this.signal.throwIfAborted();
    this.#stall.refresh();
    const frame = Buffer.allocUnsafe(HEAD_BYTES + body.length);
    frame.writeUInt32BE(body.length, frame.writeUInt8(type));
    frame.set(body, HEAD_BYTES);
    if (this.#output.write(frame)) return;
    await once(this.#output, "drain", { signal: this.signal }).catch(() => undefined);
    this.signal.throwIfAborted();
  }

  async *#decode(): AsyncGenerator<Buffer | Message, never> {
    let rest: Buffer = Buffer.alloc(0);
    const chunks: AsyncIterable<Buffer> = this.#input.iterator({ destroyOnReturn: false });
    for await (const chunk of chunks) {
      this.#stall.refresh();
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= HEAD_BYTES) {
        const [type, length] = [rest[0], rest.readUInt32BE(1)];
        if (length > FRAME_BYTES_MAX) throw new Error("the other node sent too long a frame");
        if (rest.length < HEAD_BYTES + length) break;
        const body = rest.subarray(HEAD_BYTES, HEAD_BYTES + length);
        rest = rest.subarray(HEAD_BYTES + length);
        if (type !== PROGRESS) yield type === DATA ? body : decodeMessage(body);
      }
    }
    throw new Error("the link broke");
  }
}

function decodeMessage(body: Buffer): Message {
  const message = decodeJson(messageSchema, body.toString());
  if (message === undefined) throw new Error("the other node sent an invalid message");
  if (message.kind === "error") {
    throw message.isRefusal ? new StandbyRefusal(message.error) : new Error(message.error);
  }
  return message;
}

/** The standby takes no patch now, which is no fault of its node. */
export class StandbyRefusal extends Error {}
