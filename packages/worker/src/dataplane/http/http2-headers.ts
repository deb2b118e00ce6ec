/**
 * Converts between HTTP/2 headers and HTTP/1.1 heads (RFC 9113, 8.2 and 8.3). A request then passes
 * the same strict parser in both versions.
 */
import type { RequestHead, ResponseHead } from "./http-head.ts";
import { type ForwardingInfo, formatUpstreamRequest } from "./http-rewrite.ts";

export type Http2Headers = Record<string, string | string[]>;

/** HTTP/2 forbids these, or has a pseudo-header in their place. */
const NOT_IN_HTTP2: ReadonlySet<string> = new Set([
  "connection",
  "host",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "te",
  "transfer-encoding",
  "upgrade",
]);

/** Response fields whose values may contain commas, and that Node.js can send more than once. */
const KEPT_APART: ReadonlySet<string> = new Set([
  "content-disposition",
  "proxy-authenticate",
  "refresh",
  "set-cookie",
  "www-authenticate",
]);
/** Response fields that are not lists, and that Node.js refuses to send more than once. */
const SINGLE_VALUED: ReadonlySet<string> = new Set([
  "access-control-allow-credentials",
  "access-control-max-age",
  "age",
  "content-location",
  "content-md5",
  "content-range",
  "date",
  "etag",
  "expires",
  "last-modified",
  "location",
  "retry-after",
  "x-content-type-options",
]);

const LINE_END = /[\r\n]/;
const GRPC_TYPE = /^application\/grpc($|[+;])/i;

type KnownField = "method" | "path" | "authority" | "host" | "length" | "type";

export interface TranslatedRequest {
  /** The head without its final empty line. */
  readonly text: string;
  readonly method: string;
  readonly isChunked: boolean;
  /** Infinite if the body is chunked. */
  readonly bodyBytes: number;
  /** gRPC needs HTTP/2 all the way to the task. gRPC-Web does not. */
  readonly isGrpc: boolean;
}

/** `raw` alternates names and values. Returns undefined if one of them could start another line. */
export function translateRequest(
  raw: readonly string[],
  hasBody: boolean,
): TranslatedRequest | undefined {
  const known: Partial<Record<KnownField, string>> = {};
  let lines = "";
  let cookies: string | undefined;
  for (let at = 0; at < raw.length; at += 2) {
    const name = raw[at] ?? "";
    const value = raw[at + 1] ?? "";
    if (LINE_END.test(name) || LINE_END.test(value)) return undefined;
    if (name === "cookie") cookies = cookies === undefined ? value : `${cookies}; ${value}`;
    else if (!name.startsWith(":") && !NOT_IN_HTTP2.has(name) && name !== "trailer")
      lines += `${name}: ${value}\r\n`;
    noteField(known, name, value);
  }
  const { method = "", path = "", authority = known.host ?? "", length, type = "" } = known;
  if (cookies !== undefined) lines += `cookie: ${cookies}\r\n`;
  const isChunked = hasBody && length === undefined;
  if (isChunked) lines += "Transfer-Encoding: chunked\r\n";
  // A stream carries one request, so nothing after it may be read as another.
  const text = `${method} ${path} HTTP/1.1\r\nHost: ${authority}\r\n${lines}Connection: close\r\n`;
  const bodyBytes = isChunked ? Number.POSITIVE_INFINITY : Number(hasBody ? length : 0);
  return { text, method, isChunked, bodyBytes, isGrpc: GRPC_TYPE.test(type) };
}

/** The first field of each name counts. */
function noteField(known: Partial<Record<KnownField, string>>, name: string, value: string): void {
  if (name === ":method") known.method ??= value;
  else if (name === ":path") known.path ??= value;
  else if (name === ":authority") known.authority ??= value;
  else if (name === "host") known.host ??= value;
  else if (name === "content-length") known.length ??= value;
  else if (name === "content-type") known.type ??= value;
}

export function translateResponse({ status, fields }: ResponseHead): Http2Headers {
  const headers: Http2Headers = { ":status": String(status) };
  const hasLength = status >= 200 && status !== 204;
  let isRepeated = false;
  for (const { lower, value } of fields.list) {
    // Trailers are dropped, so they must not be announced.
    if (lower !== "trailer" && (hasLength || lower !== "content-length")) {
      isRepeated = addField(headers, lower, value) || isRepeated;
    }
  }
  for (const [name, value] of isRepeated ? Object.entries(headers) : []) {
    if (Array.isArray(value)) headers[name] = mergeRepeatedField(name, value);
  }
  return headers;
}

/** Only a list keeps its meaning when it is joined (RFC 9110, 5.3). */
function mergeRepeatedField(name: string, values: string[]): string | string[] {
  if (KEPT_APART.has(name)) return values;
  // Browsers take the last type.
  if (name === "content-type") return values.at(-1) ?? "";
  return SINGLE_VALUED.has(name) ? (values[0] ?? "") : values.join(", ");
}

/** The headers of a gRPC call for its task, with the same forwarding fields as any request. */
export function buildGrpcRequest(head: RequestHead, forwarding: ForwardingInfo): Http2Headers {
  const lines = formatUpstreamRequest(head, forwarding).split("\r\n").slice(1, -2);
  const fields = lines.map((line) => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon).toLowerCase(), line.slice(colon + 2)] as const;
  });
  const pseudo = { ":method": head.method, ":scheme": "http", ":authority": head.host };
  return { ...pseudo, ":path": head.target, ...groupFields(fields), te: "trailers" };
}

/** Keeps repeated fields apart: gRPC's binary metadata must not be joined. */
export function copyHeaders(raw: readonly string[]): Http2Headers {
  return groupFields(toPairs(raw));
}

/** UNAUTHENTICATED, PERMISSION_DENIED and UNIMPLEMENTED, by HTTP status. */
const GRPC_STATUSES: Readonly<Record<number, string>> = { 401: "16", 403: "7", 404: "12" };
const GRPC_UNAVAILABLE = "14";

/** gRPC reports errors with status 200, in a response that has only trailers. */
export function buildGrpcError(status: number, message: string): Http2Headers {
  return {
    ":status": "200",
    "content-type": "application/grpc",
    "grpc-status": GRPC_STATUSES[status] ?? GRPC_UNAVAILABLE,
    "grpc-message": `${message.replaceAll(/[^\x20-\x24\x26-\x7e]/g, "?")} (sent by Skein)`,
  };
}

/** UNKNOWN, DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL and DATA_LOSS. */
const GRPC_SERVER_ERRORS: readonly unknown[] = ["2", "4", "12", "13", "15"];

/** An HTTP status that blames the same side as a `grpc-status`. */
export function classifyGrpcStatus(code: unknown): number {
  if (code === "0") return 200;
  if (code === GRPC_UNAVAILABLE) return 503;
  return GRPC_SERVER_ERRORS.includes(code) ? 500 : 400;
}

type Field = readonly [name: string, value: string];

function toPairs(raw: readonly string[]): readonly Field[] {
  const pairs: Field[] = [];
  for (let at = 0; at < raw.length; at += 2) pairs.push([raw[at] ?? "", raw[at + 1] ?? ""]);
  return pairs;
}

function groupFields(fields: readonly Field[]): Http2Headers {
  const headers: Http2Headers = {};
  for (const [name, value] of fields) addField(headers, name, value);
  return headers;
}

/** Returns true if the field is repeated. */
function addField(headers: Http2Headers, name: string, value: string): boolean {
  if (NOT_IN_HTTP2.has(name)) return false;
  const before = Object.hasOwn(headers, name) ? headers[name] : undefined;
  if (Array.isArray(before)) before.push(value);
  else if (before !== undefined) headers[name] = [before, value];
  // An assignment would take this name for the prototype.
  else if (name === "__proto__") Object.defineProperty(headers, name, { ...OWN_PROPERTY, value });
  else headers[name] = value;
  return before !== undefined;
}
const OWN_PROPERTY = { enumerable: true, writable: true } as const;
