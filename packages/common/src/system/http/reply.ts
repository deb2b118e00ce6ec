/** The value that every API handler returns, and the code that writes it to an HTTP response. */

import type { ServerResponse } from "node:http";
import { type ApiError, type Checked, ERROR_CODE_HEADER } from "../../api/api-error.ts";
import {
  API_RESPONSE_HEADERS,
  JSON_CONTENT_TYPE,
  NO_LEADER_MESSAGE,
} from "../../api/api-version.ts";
import { formatGoJson } from "../../api/go-json.ts";
import type { EndpointResponse, TypedEndpoint } from "../../api/responses.ts";
import { unreachable } from "../../assert.ts";
import { DISK_FULL_REASON, isDiskFullError } from "../fs/no-space.ts";

export const REQUEST_ID_HEADER = "x-skein-request-id";
/** Rows of a list that are written in one step of the API's budget. */
const LIST_SLICE_ROWS = 64;
/** A slice of a list also ends at this length, because rows can be large. */
const LIST_SLICE_CHARACTERS = 512 * 1024;
const JSON_HEADERS = { "Content-Type": JSON_CONTENT_TYPE };
const HEADER_PAIRS = Object.entries(API_RESPONSE_HEADERS).flat();

type Headers = Readonly<Record<string, string>>;

export type Reply =
  | { readonly kind: "json"; readonly status: number; readonly body: unknown }
  /** A JSON array that is written in slices, each a step of the budget. */
  | { readonly kind: "list"; readonly rows: Iterable<unknown> }
  | { readonly kind: "empty"; readonly status: number }
  | { readonly kind: "text"; readonly text: string; readonly headers: Headers }
  | { readonly kind: "error"; readonly error: ApiError }
  /** The request had no effect and can be retried: there is no leader, or leadership was lost. */
  | { readonly kind: "no-leader" }
  | {
      readonly kind: "stream";
      readonly contentType: string;
      /** Called after the headers are sent. Must end or destroy the response. */
      readonly run: (response: ServerResponse) => unknown;
    }
  | { readonly kind: "sent" };

/** The reply of a handler that has written the response itself, or has hijacked the connection. */
export const SENT_REPLY: Reply = { kind: "sent" };

export function json(body: unknown, status = 200): Reply {
  return { kind: "json", status, body };
}

/** `json`, with the body checked at compile time against what clients expect of the route. */
export const typedJson: <Route extends TypedEndpoint>(
  body: EndpointResponse<Route>,
  status?: number,
) => Reply = json;

export function jsonList<Row>(rows: readonly Row[], shape: (row: Row) => unknown): Reply {
  return {
    kind: "list",
    rows: (function* () {
      for (const row of rows) yield shape(row);
    })(),
  };
}

export function empty(status = 200): Reply {
  return { kind: "empty", status };
}

export function streamReply(
  contentType: string,
  run: (response: ServerResponse) => unknown,
): Reply {
  return { kind: "stream", contentType, run };
}

export function errorReply(status: number, code: string, message: string): Reply {
  return { kind: "error", error: { status, code, message } };
}

export const NO_LEADER_REPLY: Reply = errorReply(500, "no-leader", NO_LEADER_MESSAGE);

/** Ends a request with an API error, from any depth of its handler. */
export class ApiException extends Error implements ApiError {
  override readonly name = "ApiException";
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.status = status;
    this.code = code;
  }
}

/** Returns the value, or ends the request with the error. */
export function orThrow<T>(checked: Checked<T>): T {
  if (checked.ok) return checked.value;
  throw new ApiException(checked.error.status, checked.error.code, checked.error.message);
}

/** Turns an `ApiException` or a full disk into its reply. Anything else is a bug, and passes. */
export async function catchApiErrors(handle: () => Reply | Promise<Reply>): Promise<Reply> {
  try {
    return await handle();
  } catch (error) {
    if (error instanceof ApiException) return errorReply(error.status, error.code, error.message);
    if (!isDiskFullError(error)) throw error;
    const remedy = "Free some space there, and try again.";
    return errorReply(500, "node-disk-full", `${DISK_FULL_REASON}\n${remedy}`);
  }
}

/** What a manager adds to a response: the request's id, and the pacing of lists. */
export interface ReplyContext {
  readonly requestId: string;
  readonly route: { readonly name: string };
  readonly budget: { writable(flow: string, response: ServerResponse): Promise<boolean> };
}

export async function sendReply(
  reply: Reply,
  response: ServerResponse,
  context?: ReplyContext,
): Promise<void> {
  if (reply.kind === "sent") return;
  // After the headers an error cannot be reported, and a truncated body must not look complete.
  if (response.headersSent) return void response.destroy();
  const buffered = toBufferedReply(reply);
  if (buffered !== undefined) return sendBufferedReply(response, buffered, context);
  // The client may have left while the request waited. A stream would never see it close.
  if (response.destroyed) return;
  if (context !== undefined) response.setHeader(REQUEST_ID_HEADER, context.requestId);
  if (reply.kind === "list") return sendList(response, reply.rows, context);
  if (reply.kind !== "stream") return;
  beginStream(response, reply.contentType);
  await reply.run(response);
}

/** Sends the headers at once, because clients wait for them. The caller writes the body. */
export function beginStream(response: ServerResponse, contentType: string): void {
  writeStreamHead(response, contentType);
  response.flushHeaders();
}

/** Writes one line of Docker's progress format. Returns false if the response's buffer is full. */
export function writeProgress(response: ServerResponse, message: object): boolean {
  if (!response.headersSent) writeStreamHead(response, JSON_CONTENT_TYPE);
  return response.writableEnded || response.write(`${JSON.stringify(message)}\r\n`);
}

function writeStreamHead(response: ServerResponse, contentType: string): void {
  response.writeHead(200, { ...API_RESPONSE_HEADERS, "Content-Type": contentType });
}

/** A short, complete response that fits in one message. */
export interface BufferedReply {
  readonly status: number;
  readonly headers: Headers;
  readonly body: string;
}

/** Returns undefined for replies that are written incrementally. */
export function toBufferedReply(reply: Reply): BufferedReply | undefined {
  switch (reply.kind) {
    case "json":
      return bufferedJson(reply.status, reply.body);
    case "empty":
      return { status: reply.status, headers: {}, body: "" };
    case "text":
      return { status: 200, headers: reply.headers, body: reply.text };
    case "error": {
      const { status, code, message } = reply.error;
      const headers: Record<string, string> = { [ERROR_CODE_HEADER]: code, ...JSON_HEADERS };
      // Clients retry such a request. A fixed limit that is reached needs another code.
      if (code === "overloaded") headers["Retry-After"] = "1";
      return { ...bufferedJson(status, { message }), headers };
    }
    case "no-leader":
      return toBufferedReply(NO_LEADER_REPLY);
    case "list":
    case "stream":
    case "sent":
      return undefined;
    default:
      return unreachable(reply);
  }
}

export function sendBufferedReply(
  response: ServerResponse,
  { status, headers: own, body }: BufferedReply,
  context: ReplyContext | undefined,
): void {
  // One flat list: node:http then checks and copies each header once.
  const headers = [...HEADER_PAIRS];
  if (context !== undefined) headers.push(REQUEST_ID_HEADER, context.requestId);
  for (const name in own) headers.push(name, own[name] ?? "");
  // RFC 9110: these responses have no Content-Length.
  if (status !== 204 && status !== 304) {
    headers.push("Content-Length", String(Buffer.byteLength(body)));
  }
  response.writeHead(status, headers);
  // A string body goes out with the headers in one write, at half the cost of two.
  response.end(body);
}

function bufferedJson(status: number, value: unknown): BufferedReply {
  return { status, headers: JSON_HEADERS, body: `${formatGoJson(value)}\n` };
}

async function sendList(
  response: ServerResponse,
  rows: Iterable<unknown>,
  context: ReplyContext | undefined,
): Promise<void> {
  writeStreamHead(response, JSON_CONTENT_TYPE);
  let slice = "[";
  let count = 0;
  for (const row of rows) {
    slice += `${count === 0 ? "" : ","}${formatGoJson(row)}`;
    count += 1;
    if (count % LIST_SLICE_ROWS !== 0 && slice.length < LIST_SLICE_CHARACTERS) continue;
    response.write(slice);
    slice = "";
    if ((await context?.budget.writable(context.route.name, response)) === false) return;
  }
  response.end(`${slice}]\n`);
}
