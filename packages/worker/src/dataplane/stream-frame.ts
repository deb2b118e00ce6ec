/**
 * Frames of `/stream`: client connections carried between two nodes, many on one link. One byte of
 * kind, four of the stream's number, then the body. The node that dialled the link opens streams,
 * with numbers that only grow; the other answers `accepted` or `refused`, and then both send
 * `data`, `end`, `window`.
 */
import { type TaskId, taskId } from "@skein/common/ids";
import type { Transport } from "@skein/common/model/routes";
import { fail, ok, type Result } from "@skein/common/result";

/**
 * Why a node refuses a stream. The refusal comes before any client data is sent, so the next task
 * can be tried.
 */
export const STREAM_ERROR_CODES = ["unknown-task", "draining", "unreachable", "busy"] as const;
export type StreamErrorCode = (typeof STREAM_ERROR_CODES)[number];

/** Bytes, or the same as latin1 text, which is cheaper for a short payload. */
export type StreamPayload = PayloadBytes | string;

interface PayloadBytes extends Uint8Array {
  /** The same bytes, behind room for a frame's head. The frame then needs no copy. */
  readonly framed?: Buffer;
}

export type StreamFrame =
  | {
      readonly kind: "open";
      readonly taskId: TaskId;
      readonly port: number;
      /** With `udp`, the stream carries length-prefixed datagrams (packets.ts). */
      readonly transport: Transport;
    }
  | { readonly kind: "accepted" }
  | { readonly kind: "refused"; readonly code: StreamErrorCode; readonly reason: string }
  | { readonly kind: "data"; readonly payload: StreamPayload }
  /** The sender's client or task closed its half. */
  | { readonly kind: "end" }
  /** The sender's connection broke: break the other one too. */
  | { readonly kind: "reset" }
  /** Grants credit for this many more bytes on the stream. */
  | { readonly kind: "window"; readonly bytes: number }
  /** Sets the stream's window, which begins at STREAM_WINDOW_BYTES and is never larger. */
  | { readonly kind: "limit"; readonly bytes: number }
  /** Precedes a request that must not be sent twice. `bytes` have arrived so far, modulo 2^32. */
  | { readonly kind: "reuse"; readonly bytes: number }
  /** Acknowledges this many bytes for the whole link (stream 0). */
  | { readonly kind: "got"; readonly bytes: number }
  /** Measure the link (stream 0, send-window.ts). */
  | { readonly kind: "mark" | "hold" | "echo" }
  /** Liveness check between the two data planes (stream 0). */
  | { readonly kind: "ping" }
  | { readonly kind: "pong" }
  /** The sender's open HTTP requests to a task (stream 0). Never sent unasked. */
  | { readonly kind: "requests"; readonly taskId: TaskId; readonly count: number };

export interface StreamFrameWithId {
  readonly stream: number;
  readonly frame: StreamFrame;
}

export const STREAM_FRAME_KINDS = {
  accepted: 1,
  refused: 2,
  data: 3,
  end: 4,
  reset: 5,
  window: 6,
  open: 7,
  got: 8,
  ping: 9,
  pong: 10,
  /** Several frames in one message (stream-batch.ts). */
  batch: 11,
  requests: 12,
  reuse: 13,
  limit: 14,
  mark: 15,
  hold: 16,
  echo: 17,
} as const;
export const STREAM_HEAD_BYTES = 5;
const TEXT_BYTES_MAX = 1024;
const TASK = /^[\w.:-]{1,64}$/;

export function encodeStreamFrame(stream: number, frame: StreamFrame): Buffer {
  const body = encodeBody(frame);
  const bytes = (typeof body === "string" ? undefined : body.framed) ?? copyBehindHead(body);
  bytes[0] = STREAM_FRAME_KINDS[frame.kind];
  bytes[1] = stream >>> 24;
  bytes[2] = stream >>> 16;
  bytes[3] = stream >>> 8;
  bytes[4] = stream;
  return bytes;
}

function copyBehindHead(body: StreamPayload): Buffer {
  const bytes = Buffer.allocUnsafe(STREAM_HEAD_BYTES + body.length);
  if (typeof body === "string") bytes.write(body, STREAM_HEAD_BYTES, "latin1");
  else bytes.set(body, STREAM_HEAD_BYTES);
  return bytes;
}

/** Never throws. The payload is a view of `bytes`, not a copy. */
export function decodeStreamFrame(bytes: Uint8Array): Result<StreamFrameWithId, string> {
  if (bytes.length < STREAM_HEAD_BYTES) return fail(`stream frame of ${bytes.length} bytes`);
  const stream = readU32(bytes, 1);
  const frame = decodeBody(bytes[0], bytes.subarray(STREAM_HEAD_BYTES));
  return frame.ok ? ok({ stream, frame: frame.value }) : frame;
}

const EMPTY = new Uint8Array();

function encodeBody(frame: StreamFrame): StreamPayload {
  switch (frame.kind) {
    case "data":
      return frame.payload;
    case "refused":
      return encodeText(`${frame.code} ${frame.reason}`);
    case "open":
      return encodeText(`${frame.port}${frame.transport === "udp" ? "/udp" : ""} ${frame.taskId}`);
    case "requests":
      return encodeText(`${frame.count} ${frame.taskId}`);
    case "window":
    case "limit":
    case "got":
    case "reuse":
      return u32(frame.bytes);
    default:
      return EMPTY;
  }
}

function decodeBody(kind: number | undefined, body: Uint8Array): Result<StreamFrame, string> {
  switch (kind) {
    case STREAM_FRAME_KINDS.accepted:
      return empty(body, { kind: "accepted" });
    case STREAM_FRAME_KINDS.refused:
      return decodeRefused(body);
    case STREAM_FRAME_KINDS.data:
      return ok({ kind: "data", payload: body });
    case STREAM_FRAME_KINDS.end:
      return empty(body, { kind: "end" });
    case STREAM_FRAME_KINDS.reset:
      return empty(body, { kind: "reset" });
    case STREAM_FRAME_KINDS.window:
      return decodeBytes("window", body);
    case STREAM_FRAME_KINDS.ping:
      return empty(body, { kind: "ping" });
    case STREAM_FRAME_KINDS.pong:
      return empty(body, { kind: "pong" });
    case STREAM_FRAME_KINDS.open:
      return decodeOpen(body);
    case STREAM_FRAME_KINDS.got:
      return decodeBytes("got", body);
    case STREAM_FRAME_KINDS.reuse:
      return decodeBytes("reuse", body);
    case STREAM_FRAME_KINDS.limit:
      return decodeBytes("limit", body);
    case STREAM_FRAME_KINDS.mark:
      return empty(body, { kind: "mark" });
    case STREAM_FRAME_KINDS.hold:
      return empty(body, { kind: "hold" });
    case STREAM_FRAME_KINDS.echo:
      return empty(body, { kind: "echo" });
    case STREAM_FRAME_KINDS.requests:
      return decodeRequests(body);
    default:
      return fail(`unknown stream frame ${String(kind)}`);
  }
}

function decodeBytes(
  kind: "window" | "limit" | "got" | "reuse",
  body: Uint8Array,
): Result<StreamFrame, string> {
  if (body.length !== 4) return fail(`${kind} frame of ${body.length} bytes`);
  return ok({ kind, bytes: readU32(body, 0) });
}

function decodeOpen(body: Uint8Array): Result<StreamFrame, string> {
  const text = decodeText(body);
  const [, port, udp, task] = /^([1-9]\d{0,4})(\/udp)? (.+)$/.exec(text ?? "") ?? [];
  if (port === undefined || task === undefined || !TASK.test(task)) return fail("malformed open");
  const transport = udp === undefined ? "tcp" : "udp";
  return ok({ kind: "open", taskId: taskId(task), port: Number(port), transport });
}

function decodeRequests(body: Uint8Array): Result<StreamFrame, string> {
  const [, count, task = ""] = /^(0|[1-9]\d{0,8}) (.+)$/.exec(decodeText(body) ?? "") ?? [];
  if (!TASK.test(task)) return fail("malformed requests");
  return ok({ kind: "requests", taskId: taskId(task), count: Number(count) });
}

function decodeRefused(body: Uint8Array): Result<StreamFrame, string> {
  const text = decodeText(body);
  if (text === undefined) return fail(`refused frame of ${body.length} bytes`);
  const code = STREAM_ERROR_CODES.find((known) => text.startsWith(`${known} `));
  // A newer node may know more reasons; what matters is that it did not take the stream.
  if (code === undefined) return ok({ kind: "refused", code: "unreachable", reason: text });
  return ok({ kind: "refused", code, reason: text.slice(code.length + 1) });
}

function empty(body: Uint8Array, frame: StreamFrame): Result<StreamFrame, string> {
  return body.length === 0 ? ok(frame) : fail(`${frame.kind} frame of ${body.length} bytes`);
}

function encodeText(text: string): Uint8Array {
  return new TextEncoder().encode(text).subarray(0, TEXT_BYTES_MAX);
}

function decodeText(body: Uint8Array): string | undefined {
  return body.length > TEXT_BYTES_MAX ? undefined : new TextDecoder().decode(body);
}

function u32(value: number): Uint8Array {
  return Uint8Array.of(value >>> 24, value >>> 16, value >>> 8, value);
}

function readU32(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = at; i < at + 4; i += 1) value = value * 256 + (bytes[i] ?? 0);
  return value;
}
