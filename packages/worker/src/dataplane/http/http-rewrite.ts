/**
 * Writes the heads that the ingress sends: forwarded ones, without hop-by-hop fields and with the
 * forwarding fields, and its own plain-text error responses.
 */
import type { ProxyAddress } from "../proxy-header.ts";
import { isForwardingHeader } from "./http-fields.ts";
import type { RequestHead, ResponseHead } from "./http-head.ts";
import type { RequestOrigin } from "./real-client.ts";
import { isUpgradeWithBody, wantsUpgrade } from "./upgrade.ts";

export interface ForwardingInfo {
  readonly client: string;
  readonly proto: "http" | "https";
  /** The client is a trusted proxy, so its forwarding fields are kept. */
  readonly trusted: boolean;
}

/** A service that trusts every client gets the whole chain, which ends with the peer. */
export function describeForwarding(
  { client, isHttps }: RequestOrigin,
  peer: ProxyAddress,
  trusted: boolean,
): ForwardingInfo {
  return { client: (trusted ? peer : client).address, proto: isHttps ? "https" : "http", trusted };
}

export function formatUpstreamRequest(head: RequestHead, forwarding: ForwardingInfo): string {
  const { method, target, minor, host, fields } = head;
  const { client, proto, trusted } = forwarding;
  const added = trusted
    ? formatTrustedHeaders(head, forwarding)
    : `X-Forwarded-For: ${client}\r\nX-Real-IP: ${client}\r\n` +
      `X-Forwarded-Proto: ${proto}\r\nX-Forwarded-Host: ${host}\r\n`;
  const { forwarded } = fields;
  const text = `${method} ${target} HTTP/1.${minor}\r\nHost: ${host}\r\n${forwarded}${added}`;
  if (wantsUpgrade(head)) {
    const options = isUpgradeWithBody(head) ? "Upgrade, close" : "Upgrade";
    return `${text}Connection: ${options}\r\nUpgrade: ${fields.upgrade ?? ""}\r\n\r\n`;
  }
  return minor === 0 ? `${text}Connection: close\r\n\r\n` : `${text}\r\n`;
}

export interface ResponseOptions {
  /** The client's connection ends with this response. */
  readonly close: boolean;
  /** A Set-Cookie value that keeps the client with its task. */
  readonly cookie: string | undefined;
}

export function formatClientResponse(
  head: ResponseHead,
  { close, cookie }: ResponseOptions,
): string {
  const { status, reason, fields } = head;
  let text = `HTTP/1.1 ${status} ${reason}\r\n${fields.forwarded}`;
  if (cookie !== undefined) text += `Set-Cookie: ${cookie}\r\n`;
  if (status === 101) text += `Connection: Upgrade\r\nUpgrade: ${fields.upgrade ?? ""}\r\n`;
  else if (close && status >= 200) text += "Connection: close\r\n";
  return `${text}\r\n`;
}

/** `100-continue` is the only expectation, and HTTP/1.0 has none (RFC 9110, 10.1.1). */
export function expectsContinue({ fields, minor }: RequestHead): boolean {
  return minor === 1 && fields.list.some(({ lower }) => lower === "expect");
}

/** HTTP/1.0 connections are always closed: keeping one open would need a keep-alive header. */
export function isKeepAlive(head: RequestHead): boolean {
  return head.minor === 1 && !head.fields.connection.includes("close");
}

/** Whether a request may be retried when its outcome is unknown (RFC 9110, 9.2.2). */
export function isIdempotent(method: string): boolean {
  return isSafe(method) || method === "PUT" || method === "DELETE";
}

/** Whether a request only reads, so that a late copy of it does no harm (RFC 9110, 9.2.1). */
export function isSafe(method: string): boolean {
  return SAFE.has(method);
}
const SAFE: ReadonlySet<string> = new Set(["GET", "HEAD", "OPTIONS", "TRACE"]);

/** The value of a cookie in a Cookie field; undefined when it is not there. */
export function findCookie(cookies: string, name: string): string | undefined {
  for (const pair of cookies.split(";")) {
    const at = pair.indexOf("=");
    if (at > 0 && pair.slice(0, at).trim() === name) return pair.slice(at + 1).trim();
  }
  return undefined;
}

/**
 * Keeps the forwarding fields of a trusted proxy and appends the proxy's address. Fields with
 * underscores are dropped: proxies do not write them, so they came from the proxy's client.
 */
function formatTrustedHeaders(
  { fields, host }: RequestHead,
  { client, proto }: ForwardingInfo,
): string {
  let text = "";
  const seen = new Set<string>();
  const chain: string[] = [];
  for (const { name, lower, value } of fields.list) {
    if (lower === "x-forwarded-for") chain.push(value);
    else if (isForwardingHeader(lower) && !lower.includes("_")) text += `${name}: ${value}\r\n`;
    seen.add(lower);
  }
  text += `X-Forwarded-For: ${[...chain, client].join(", ")}\r\n`;
  // The proxy's client is the address that it has appended.
  const real = chain.join().split(",").at(-1)?.trim() || client;
  if (!seen.has("x-real-ip")) text += `X-Real-IP: ${real}\r\n`;
  if (!seen.has("x-forwarded-proto")) text += `X-Forwarded-Proto: ${proto}\r\n`;
  if (!seen.has("x-forwarded-host")) text += `X-Forwarded-Host: ${host}\r\n`;
  return text;
}

const REASONS: Readonly<Record<number, string>> = {
  200: "OK",
  308: "Permanent Redirect",
  400: "Bad Request",
  401: "Unauthorized",
  403: "Forbidden",
  404: "Not Found",
  408: "Request Timeout",
  413: "Content Too Large",
  414: "URI Too Long",
  431: "Request Header Fields Too Large",
  501: "Not Implemented",
  502: "Bad Gateway",
  503: "Service Unavailable",
  504: "Gateway Timeout",
  505: "HTTP Version Not Supported",
};

const TCP_HINT = "To forward connections unchanged, set the service label skein.protocol=tcp.";
/** The usual remedy for each status. The others are about what the proxy cannot parse. */
const HINTS: Readonly<Record<number, string>> = {
  404: "The service labels skein.http.host and skein.http.path select the service.",
  413: "The service label skein.http.buffer-body sets the limit.",
  503: "Run `skein status` to see what the service lacks.",
  504: "To wait longer, set the service label skein.http.answer-within.",
};

/** For the operator. It goes to the node's log and into a header, and not into the page. */
export type Advice = { readonly cause: string; readonly remedy: string };

/** A response that the ingress generates itself. */
export interface OwnResponse {
  readonly status: number;
  /** Further header lines. Each ends in CRLF. */
  readonly fields: string;
  readonly body: string;
  readonly isHtml?: true;
  readonly advice?: Advice;
  /** Why the client is kept out, for the access log. */
  readonly refused?: string;
}

export function describeStatus(status: number): string {
  return `${status} ${REASONS[status] ?? "Error"}`;
}

export function buildErrorResponse(
  status: number,
  cause: string,
  remedy = HINTS[status] ?? TCP_HINT,
): OwnResponse {
  const fields = status === 503 ? "Retry-After: 1\r\n" : "";
  return { status, fields, body: `${describeStatus(status)}\n`, advice: { cause, remedy } };
}

/** `close` ends the connection, because later bytes might belong to the refused request. */
export function formatOwnResponse(
  { status, fields, body, isHtml }: OwnResponse,
  { close, method }: { readonly close: boolean; readonly method: string },
): { readonly head: string; readonly body: string } {
  const ending = close ? "Connection: close\r\n" : "";
  const type = isHtml ? "text/html" : "text/plain";
  const content = `Content-Type: ${type}; charset=utf-8\r\nContent-Length: ${body.length}\r\n`;
  const head = `HTTP/1.1 ${describeStatus(status)}\r\n${content}${fields}${ending}\r\n`;
  return { head, body: method === "HEAD" ? "" : body };
}
