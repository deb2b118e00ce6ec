/**
 * Parses the header fields of an HTTP/1 message strictly (http-head.ts has the invariants). The
 * result holds their meaning for the message and the text to forward.
 *
 * Headers repeat: a client sends the same ones with each request, and a task with each response
 * within a second. Recent results are cached, so most heads need only a string comparison.
 */
import { HTTP_FIELDS_MAX } from "../../limits.ts";

/** Header blocks that are cached, so that a repeated one need not be parsed again. */
export const HEADER_CACHE_ENTRIES_MAX = 64;
/** Largest head whose fields are cached. A slice of a string keeps the whole string in memory. */
const HEADER_CACHE_ENTRY_BYTES_MAX = 4 * 1024;

/** Options of a head's Connection fields. Each field is compared with each of them. */
const CONNECTION_OPTIONS_MAX = 100;

export interface HeaderField {
  /** As sent. */
  readonly name: string;
  readonly lower: string;
  readonly value: string;
}

/** Where a message's body ends. */
export type BodyFraming =
  | { readonly kind: "none" }
  | { readonly kind: "length"; readonly bytes: number }
  | { readonly kind: "chunked" }
  | { readonly kind: "until-close" };

export interface HeaderFields {
  readonly list: readonly HeaderField[];
  readonly hosts: readonly string[];
  readonly upgrade: string | undefined;
  readonly cookies: string;
  /** Lower-case options of the Connection fields. */
  readonly connection: readonly string[];
  /** Undefined if there is neither Content-Length nor Transfer-Encoding. */
  readonly framing: BodyFraming | undefined;
  /** The header lines that are always forwarded. Each ends in CRLF. */
  readonly forwarded: string;
}

export interface HttpHeadError {
  readonly kind: "bad";
  readonly status: number;
  readonly reason: string;
}

/** Hop-by-hop fields, whether or not Connection names them (RFC 9110, 7.6.1). */
const HOP: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "te",
  "upgrade",
]);
/** Fields in which proxies describe the client, such as `ForwardResult` or `True-Client-IP`. */
const FORWARDED = /(?:^|-)forwarded(?:-|$)|(?:^|-)(?:real|client|connecting)-ip$/;
/** Essential fields that a Connection header cannot remove. */
const NEVER_DROPPED: ReadonlySet<string> = new Set([
  "host",
  "content-length",
  "transfer-encoding",
  "close",
  "keep-alive",
]);

/** H2: lines end in CRLF, names are tokens, values have no control character but tab. */
const LINES = /^(?:[!#$%&'*+.^_`|~0-9A-Za-z-]+:[\t\x20-\x7e\x80-\xff]*\r\n)*$/;
// oxlint-disable-next-line no-control-regex
const CONTROL = /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]|\r(?!\n)|(?<!\r)\n/;

/** CGI and WSGI read `X_Real_IP` as `X-Real-IP`, and so must we. */
export function isForwardingHeader(lower: string): boolean {
  return FORWARDED.test(lower.replaceAll("_", "-"));
}

export function hasControlCharacter(text: string): boolean {
  return CONTROL.test(text);
}

export class HeaderParser {
  readonly #drops: (lower: string) => boolean;
  /** A cache with one slot per text length, modulo the cache size. */
  readonly #cache: { readonly text: string; readonly fields: HeaderFields }[] = [];

  /** `drops` selects fields that are not forwarded, in addition to the hop-by-hop fields. */
  constructor(drops: (lower: string) => boolean = () => false) {
    this.#drops = drops;
  }

  /** `text` holds the lines of a head after the first, each with its CRLF. */
  read(text: string, headBytes = text.length): HeaderFields | HttpHeadError {
    const slot = text.length % HEADER_CACHE_ENTRIES_MAX;
    const cached = this.#cache[slot];
    if (cached?.text === text) return cached.fields;
    const fields = this.#parse(text);
    if (!("kind" in fields) && headBytes <= HEADER_CACHE_ENTRY_BYTES_MAX) {
      this.#cache[slot] = { text, fields };
    }
    return fields;
  }

  #parse(text: string): HeaderFields | HttpHeadError {
    if (!LINES.test(text)) {
      return httpHeadError(
        400,
        hasControlCharacter(text) ? "control character in headers" : "missing header name",
      );
    }
    const list = split(text);
    if (list.length > HTTP_FIELDS_MAX)
      return httpHeadError(431, `more than ${HTTP_FIELDS_MAX} headers`);
    return this.#interpret(list);
  }

  #interpret(list: readonly HeaderField[]): HeaderFields | HttpHeadError {
    const [hosts, lengths, encodings]: [string[], string[], string[]] = [[], [], []];
    const options: string[] = [];
    const cookies: string[] = [];
    let upgrade: string | undefined;
    for (const { lower, value } of list) {
      if (lower === "host") hosts.push(value);
      else if (lower === "content-length") lengths.push(value);
      else if (lower === "transfer-encoding") encodings.push(value);
      else if (lower === "upgrade") upgrade = value;
      else if (lower === "cookie") cookies.push(value);
      else if (lower === "connection") options.push(value);
    }
    const connection = options.flatMap(parseOptions);
    if (connection.length > CONNECTION_OPTIONS_MAX) {
      return httpHeadError(431, `more than ${CONNECTION_OPTIONS_MAX} Connection options`);
    }
    const framing = parseFraming(lengths, encodings);
    if (typeof framing === "string") return httpHeadError(400, framing);
    const forwarded = this.#forwardedLines(list, connection);
    return { list, hosts, upgrade, cookies: cookies.join("; "), connection, framing, forwarded };
  }

  /** The lines to forward. Fields that a Connection header names are hop-by-hop too. */
  #forwardedLines(list: readonly HeaderField[], connection: readonly string[]): string {
    const lines: string[] = [];
    for (const { name, lower, value } of list) {
      if (HOP.has(lower) || this.#drops(lower)) continue;
      if (connection.includes(lower) && !NEVER_DROPPED.has(lower)) continue;
      lines.push(name, ": ", value, "\r\n");
    }
    // `join` gives a flat string. A concatenation would be traversed again at every use.
    return lines.join("");
  }
}

export function httpHeadError(status: number, reason: string): HttpHeadError {
  return { kind: "bad", status, reason };
}

function split(text: string): readonly HeaderField[] {
  const fields: HeaderField[] = [];
  for (let at = 0; at < text.length && fields.length <= HTTP_FIELDS_MAX; ) {
    const colon = text.indexOf(":", at);
    const end = text.indexOf("\r\n", colon);
    const name = text.slice(at, colon);
    fields.push({ name, lower: name.toLowerCase(), value: trimmedValue(text, colon + 1, end) });
    at = end + 2;
  }
  return fields;
}

/** Trims spaces and tabs. `trim` would also remove byte 160, the last byte of "à" in UTF-8. */
function trimmedValue(text: string, from: number, to: number): string {
  let start = from;
  let end = to;
  while (start < end && isBlank(text.charCodeAt(start))) start += 1;
  while (start < end && isBlank(text.charCodeAt(end - 1))) end -= 1;
  return text.slice(start, end);
}

function isBlank(code: number): boolean {
  return code === 32 || code === 9;
}

/** Decides where the body ends, and refuses ambiguous lengths (H1). */
function parseFraming(
  lengths: readonly string[],
  encodings: readonly string[],
): BodyFraming | string | undefined {
  const [length] = lengths;
  if (encodings.length > 0) {
    if (length !== undefined) return "both Content-Length and Transfer-Encoding";
    if (encodings.length > 1 || encodings[0]?.toLowerCase() !== "chunked") {
      return "unsupported Transfer-Encoding";
    }
    return { kind: "chunked" };
  }
  if (length === undefined) return undefined;
  if (lengths.length > 1 || !/^\d{1,15}$/.test(length)) return "invalid Content-Length";
  return Number(length) === 0 ? { kind: "none" } : { kind: "length", bytes: Number(length) };
}

function parseOptions(value: string): readonly string[] {
  return value
    .toLowerCase()
    .split(",", CONNECTION_OPTIONS_MAX + 1)
    .map((option) => option.trim());
}

/** The body's length, or undefined if it is unknown until the body ends. */
export function bodyBytes(framing: BodyFraming): number | undefined {
  if (framing.kind === "none") return 0;
  return framing.kind === "length" ? framing.bytes : undefined;
}
