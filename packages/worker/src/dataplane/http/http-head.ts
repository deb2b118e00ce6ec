/**
 * Parses the heads of HTTP/1 messages strictly (RFC 9112). Anything that two parsers could read
 * differently is refused. If the backend and the ingress disagreed on where a request ends, the
 * rest would pass as another client's request (request smuggling).
 *
 * Invariants:
 *   H1. A body has one length: Content-Length once and of digits alone, or Transfer-Encoding once
 *       and `chunked` alone; never both, and the latter never in HTTP/1.0.
 *   H2. Every line ends in CRLF; no other control character but tab, no folded line, no space
 *       before a colon.
 *   H3. A head is bounded in bytes and in fields.
 *
 * A response head that breaks H1 or H2 may be rewritten to keep them (head-repair.ts).
 */
import { HTTP_HEAD_BYTES_MAX } from "../../limits.ts";
import { repairResponseHead } from "./head-repair.ts";
import type { BodyFraming, HeaderFields, HttpHeadError } from "./http-fields.ts";
import {
  HeaderParser,
  hasControlCharacter,
  httpHeadError,
  isForwardingHeader,
} from "./http-fields.ts";

/** A first line that still looks like a request line after this many bytes counts as one. */
export const HTTP_DETECT_BYTES_MAX = 8 * 1024;

interface Head {
  /** 0 or 1, of HTTP/1.x. */
  readonly minor: number;
  readonly fields: HeaderFields;
  readonly framing: BodyFraming;
}

export interface RequestHead extends Head {
  readonly method: string;
  /** As sent: "/path?query", "*", or a whole URL. */
  readonly target: string;
  readonly host: string;
}

export interface ResponseHead extends Head {
  readonly status: number;
  readonly reason: string;
}

export type HeadParseResult<T> =
  | { readonly kind: "more" }
  | { readonly kind: "head"; readonly head: T; readonly length: number }
  | HttpHeadError;

/** The target may have bytes above 127, as in raw UTF-8. nginx and Go accept them too. */
const REQUEST_LINE = /^([!#$%&'*+.^_`|~0-9A-Za-z-]{1,32}) ([\x21-\x7e\x80-\xff]+) HTTP\/1\.([01])$/;
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: ([\t\x20-\x7e\x80-\xff]*))?$/;
const END = Buffer.from("\r\n\r\n", "latin1");
const EMPTY_LINE_BYTES = 2;
const CR = 13;
const MORE = { kind: "more" } as const;
const NO_BODY: BodyFraming = { kind: "none" };
const UNTIL_CLOSE: BodyFraming = { kind: "until-close" };

/** Drops Host and the forwarding fields, because the ingress writes them itself. */
const requestFields = new HeaderParser((lower) => lower === "host" || isForwardingHeader(lower));
const responseFields = new HeaderParser();

/** An earlier call has returned `more` for the first `checked` bytes. */
export function parseRequestHead(bytes: Buffer, checked = 0): HeadParseResult<RequestHead> {
  const end = findEnd(bytes, checked);
  if (typeof end !== "number") return end;
  return parseRequestHeadText(bytes.toString("latin1", 0, end + 2));
}

/** `text`: a whole head without the empty line at its end. */
export function parseRequestHeadText(text: string): HeadParseResult<RequestHead> {
  const lineEnd = text.indexOf("\r");
  if (text[lineEnd + 1] !== "\n") return httpHeadError(400, "control character in headers");
  const first = text.slice(0, lineEnd);
  const line = REQUEST_LINE.exec(first);
  if (line === null) return badRequestLine(first);
  const method = line[1] ?? "";
  const target = line[2] ?? "";
  const minor = line[3] === "1" ? 1 : 0;
  // A server may open a tunnel for any target, or read the body as the next request.
  if (method === "CONNECT") return httpHeadError(400, "the method CONNECT is not supported");
  const fields = requestFields.read(text.slice(lineEnd + 2), text.length);
  if ("kind" in fields) return fields;
  if (fields.hosts.length > 1) return httpHeadError(400, "more than one Host header");
  if (minor === 1 && fields.hosts.length === 0) return httpHeadError(400, "missing Host header");
  const { framing = NO_BODY } = fields;
  if (minor === 0 && framing.kind === "chunked")
    return httpHeadError(400, "Transfer-Encoding in HTTP/1.0");
  const host = fields.hosts[0] ?? "";
  if (!HOST.test(host)) return httpHeadError(400, "invalid Host header");
  const length = text.length + EMPTY_LINE_BYTES;
  if (target.startsWith("/")) {
    return { kind: "head", length, head: { method, target, host, minor, fields, framing } };
  }
  const resolved = parseAbsoluteTarget(method, target, host);
  if (resolved === undefined) return httpHeadError(400, "invalid request target");
  return { kind: "head", length, head: { method, ...resolved, minor, fields, framing } };
}

/** `method` is the request's method. A response to HEAD has no body, whatever its headers say. */
export function parseResponseHead(
  bytes: Buffer,
  method: string,
  checked = 0,
): HeadParseResult<ResponseHead> {
  const end = findEnd(bytes, checked);
  const strict =
    typeof end === "number"
      ? parseResponseHeadText(bytes.toString("latin1", 0, end + 2), method)
      : end;
  return strict.kind === "head" ? strict : parseRepairedHead(bytes, method, checked);
}

/** Here a line may also end in LF alone. */
function parseRepairedHead(
  bytes: Buffer,
  method: string,
  checked: number,
): HeadParseResult<ResponseHead> {
  const from = Math.max(0, checked - END.length);
  const text = bytes.toString("latin1", from, HTTP_HEAD_BYTES_MAX);
  const end = /\r?\n\r?\n/.exec(text);
  if (end === null) {
    if (bytes.length > HTTP_HEAD_BYTES_MAX) {
      return httpHeadError(502, `headers exceed ${HTTP_HEAD_BYTES_MAX} bytes`);
    }
    const isBad = hasControlCharacter(text.replaceAll(/\r?\n|\r$/g, ""));
    return isBad ? httpHeadError(502, "control character in headers") : MORE;
  }
  const repaired = repairResponseHead(bytes.toString("latin1", 0, from + end.index));
  if (repaired === undefined) return httpHeadError(502, "malformed or ambiguous header line");
  const parsed = parseResponseHeadText(repaired, method);
  return parsed.kind === "head" ? { ...parsed, length: from + end.index + end[0].length } : parsed;
}

/** `text`: a whole head without the empty line at its end. It is not repaired. */
export function parseResponseHeadText(text: string, method: string): HeadParseResult<ResponseHead> {
  const lineEnd = text.indexOf("\r");
  if (text[lineEnd + 1] !== "\n") return httpHeadError(502, "control character in headers");
  const line = STATUS_LINE.exec(text.slice(0, lineEnd));
  if (line === null) return httpHeadError(502, "malformed status line");
  const minor = line[1] === "1" ? 1 : 0;
  const status = Number(line[2]);
  const reason = line[3] ?? "";
  const fields = responseFields.read(text.slice(lineEnd + 2), text.length);
  if ("kind" in fields) return fields;
  if (minor === 0 && fields.framing?.kind === "chunked") {
    return httpHeadError(400, "Transfer-Encoding in HTTP/1.0");
  }
  const bodiless = method === "HEAD" || status < 200 || status === 204 || status === 304;
  const framing = bodiless ? NO_BODY : (fields.framing ?? UNTIL_CLOSE);
  const head = { status, reason, minor, fields, framing };
  return { kind: "head", head, length: text.length + EMPTY_LINE_BYTES };
}

/**
 * Whether a client's first bytes start an HTTP request. Undefined until the first line has ended.
 * Only the version at the end of that line decides (RFC 9112, 3), because other protocols also have
 * commands like `GET /x`.
 */
export function looksLikeHttp(bytes: Buffer): boolean | undefined {
  const text = bytes.toString("latin1", 0, HTTP_DETECT_BYTES_MAX);
  if (REQUEST_BEGIN.test(text)) return true;
  if (!UNFINISHED_LINE.test(text)) return false;
  return bytes.length > HTTP_DETECT_BYTES_MAX || undefined;
}
const REQUEST_BEGIN = /^[A-Z-]{3,32} (?:[/*]|https?:).* HTTP\/1\.\d\r?\n/;
const UNFINISHED_LINE = /^[A-Z-]{0,32}(?: (?:[/*h].*\r?)?)?$/;

const HOST = /^(\[[0-9A-Fa-f:.]+\]|[\w.~%!$&'()*+,;=-]*)(:\d{0,5})?$/;

/** An absolute URL overrides the Host field. The backend gets the URL's path and host. */
function parseAbsoluteTarget(
  method: string,
  target: string,
  host: string,
): Pick<RequestHead, "target" | "host"> | undefined {
  if (target === "*") return method === "OPTIONS" ? { target, host } : undefined;
  const url = /^https?:\/\/([^/?#]+)([/?][^#]*)?$/i.exec(target);
  const [, authority = "", rest = ""] = url ?? [];
  if (url === null || !HOST.test(authority)) return undefined;
  return { target: rest.startsWith("/") ? rest : `/${rest}`, host: authority };
}

/** Returns where the head's empty line begins, unless the head is incomplete or too long (H3). */
function findEnd(bytes: Buffer, checked: number): number | typeof MORE | HttpHeadError {
  const end = bytes.indexOf(END, Math.max(0, checked - END.length));
  if (end >= 0 && end + END.length <= HTTP_HEAD_BYTES_MAX) return end;
  if (bytes.length > HTTP_HEAD_BYTES_MAX) {
    return bytes.subarray(0, HTTP_HEAD_BYTES_MAX).includes(CR)
      ? httpHeadError(431, `headers exceed ${HTTP_HEAD_BYTES_MAX} bytes`)
      : httpHeadError(414, `the first line exceeds ${HTTP_HEAD_BYTES_MAX} bytes`);
  }
  // A trailing CR is allowed, because its LF may not have arrived yet.
  const from = bytes[checked - 1] === CR ? checked - 1 : checked;
  const to = bytes.at(-1) === CR ? bytes.length - 1 : bytes.length;
  const text = bytes.toString("latin1", from, to);
  return hasControlCharacter(text) ? httpHeadError(400, "control character in headers") : MORE;
}

function badRequestLine(line: string): HttpHeadError {
  if (hasControlCharacter(line)) return httpHeadError(400, "control character in headers");
  if (/ HTTP\/(0|[2-9])/.test(line))
    return httpHeadError(505, "only HTTP/1.0 and HTTP/1.1 are supported");
  return httpHeadError(400, "malformed request line");
}
