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

export interface TranslatedRequest {
  /** The head without its final empty line. */
  readonly text: string;
  readonly method: string;
  readonly isChunked: boolean;
  /** gRPC needs HTTP/2 all the way to the task. gRPC-Web does not. */
  readonly isGrpc: boolean;
}

/** `raw` alternates names and values. Returns undefined if one of them could start another line. */
export function translateRequest(
  raw: readonly string[],
  hasBody: boolean,
): TranslatedRequest | undefined {
  if (raw.some((text) => /[\r\n]/.test(text))) return undefined;
  const pairs = toPairs(raw);
  const list = (wanted: string) => pairs.flatMap(([name, value]) => (name === wanted ? value : []));
  const [method = ""] = list(":method");
  const [host = ""] = [...list(":authority"), ...list("host")];
  let text = `${method} ${list(":path")[0] ?? ""} HTTP/1.1\r\nHost: ${host}\r\n`;
  for (const [name, value] of pairs) {
    const isDropped = name.startsWith(":") || name === "cookie" || NOT_IN_HTTP2.has(name);
    if (!isDropped) text += `${name}: ${value}\r\n`;
  }
  const cookies = list("cookie");
  if (cookies.length > 0) text += `cookie: ${cookies.join("; ")}\r\n`;
  const isChunked = hasBody && list("content-length").length === 0;
  if (isChunked) text += "Transfer-Encoding: chunked\r\n";
  const isGrpc = /^application\/grpc($|[+;])/i.test(list("content-type")[0] ?? "");
  // A stream carries one request, so nothing after it may be read as another.
  return { text: `${text}Connection: close\r\n`, method, isChunked, isGrpc };
}

export function translateResponse({ status, fields }: ResponseHead): Http2Headers {
  const headers = groupFields([
    [":status", String(status)],
    ...fields.list.map(({ lower, value }) => [lower, value] as const),
  ]);
  for (const [name, value] of Object.entries(headers)) {
    if (Array.isArray(value)) headers[name] = mergeRepeatedField(name, value);
  }
  if (status === 204 || status < 200) delete headers["content-length"];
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

/** UNAUTHENTICATED and UNIMPLEMENTED, by HTTP status. */
const GRPC_STATUSES: Readonly<Record<number, string>> = { 401: "16", 404: "12" };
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

type Field = readonly [name: string, value: string];

function toPairs(raw: readonly string[]): readonly Field[] {
  const pairs: Field[] = [];
  for (let at = 0; at < raw.length; at += 2) pairs.push([raw[at] ?? "", raw[at + 1] ?? ""]);
  return pairs;
}

function groupFields(fields: readonly Field[]): Http2Headers {
  const groups = new Map<string, string | string[]>();
  for (const [name, value] of fields) {
    if (NOT_IN_HTTP2.has(name)) continue;
    const before = groups.get(name);
    if (Array.isArray(before)) before.push(value);
    else groups.set(name, before === undefined ? value : [before, value]);
  }
  return Object.fromEntries(groups);
}
