/**
 * Decides which responses are compressed, and how their heads change (RFC 9110, 8.4 and 8.8.3).
 *
 * Invariants:
 * Z1. A response that another request could get compressed has `Vary: Accept-Encoding`.
 * Z2. A compressed response never has the strong ETag of the plain one. Its tag has a suffix.
 * Z3. A task gets its own tags back, except in If-Range. So a client with part of a compressed
 *     response gets the whole response, and never a range of the plain one.
 */
import type { CompressionMode } from "@skein/common/model/ingress-options";
import { prefersGzip } from "./accept-encoding.ts";
import { HttpBodyReader } from "./http-body.ts";
import { bodyBytes, type HeaderField } from "./http-fields.ts";
import type { RequestHead, ResponseHead } from "./http-head.ts";
import { isSafe } from "./http-rewrite.ts";
import type { HeaderChanges } from "./label-rewrite.ts";
import { COMPRESSED_BYTES_MIN } from "./limits.ts";

type Fields = readonly HeaderField[];

export interface CompressionPlan {
  readonly changes: HeaderChanges;
  /** The body is compressed, and sent in chunks. */
  readonly encodesBody: boolean;
}

/** Apache and Caddy append `-gzip`, and a task may be one of them. */
const TAG_SUFFIX = "-skein-gzip";
const SUFFIX_IN_LIST = new RegExp(`${TAG_SUFFIX}(?=["\\s,]|$)`, "g");
/** `If` is WebDAV's. */
const CONDITION_LINE = /^(if|if-match|if-none-match):.*/gim;

const ASSET_TYPE =
  /^(?:(?:text|application)\/(?:x-)?(?:java|ecma)script|text\/css|image\/svg\+xml)$/;
const ASSET_TARGET = /^[^?]*\.(?:[cm]?js|css|svg)(?:\?|$)/i;
const TEXT_TYPE = /^text\/|[/+](?:json|xml)$|^application\/(?:x-ndjson|(?:x-)?yaml)$/;
/** Binary formats of web pages that have no compression of their own. */
const BINARY_TYPE = /^(?:application\/wasm|font\/[ot]tf|image\/(?:x-icon|vnd\.microsoft\.icon))$/;
const STREAM_TYPE = /^(?:text\/event-stream$|application\/grpc)/;

/** Fields that hold a digest or a signature of the bytes that the task sent. */
const DIGEST = /digest$|^(?:content-md5|signature|x-goog-hash)$|^x-amz-checksum-/;

export function isDigestField(lower: string): boolean {
  return DIGEST.test(lower);
}

/** Domains have a default. Other ports need the label. */
export function chooseCompressionMode(route: {
  readonly options: { readonly compress?: CompressionMode };
  readonly domain?: unknown;
}): CompressionMode {
  return route.options.compress ?? (route.domain === undefined ? "off" : "assets");
}

/** True for a file that many clients probably get, so that its blocks are worth keeping. */
export function isSharedAsset({ framing, fields: { list } }: ResponseHead): boolean {
  if (framing.kind !== "length") return false;
  return hasCompressibleType("assets", list) && !isExempt("assets", list);
}

/** True if `early`, the bytes that came with the head, is a whole short body in chunks. */
export function isTinyBody({ framing }: ResponseHead, early: Buffer): boolean {
  if (framing.kind !== "chunked" || early.length >= COMPRESSED_BYTES_MIN) return false;
  const reader = new HttpBodyReader(framing);
  reader.feed(early);
  return reader.isComplete();
}

/** The request as the task gets it (Z3). */
export function restoreEntityTags(head: RequestHead): RequestHead {
  const { fields } = head;
  if (!fields.forwarded.includes(TAG_SUFFIX)) return head;

  // A 304 would tell a cache to give its compressed copy to a client that cannot read it.
  const needsPlain = isSafe(head.method) && !acceptsGzip(head);
  const forwarded = fields.forwarded.replace(CONDITION_LINE, (line, name: string) =>
    needsPlain && name.toLowerCase() === "if-none-match" ? line : line.replace(SUFFIX_IN_LIST, ""),
  );
  return { ...head, fields: { ...fields, forwarded } };
}

/**
 * Undefined if the response passes untouched. `response` has the headers of the service's labels.
 * `mayEncode` is asked last, and only if there is a body to compress.
 */
export function planCompression(
  mode: CompressionMode,
  request: RequestHead,
  response: ResponseHead,
  mayEncode: () => boolean,
): CompressionPlan | undefined {
  const fields = response.fields.list;
  if (response.status === 304) return planNotModified(mode, request, fields);
  if (!isCompressible(mode, response)) return undefined;

  const vary = addVary(fields); // Z1
  const plain = { changes: vary, encodesBody: false };
  const isRange = response.status === 206 || has(fields, "content-range");
  if (isRange || has(request.fields.list, "range") || !acceptsGzip(request)) return plain;

  const changes = [...vary, ...describeEncoded(fields), set("Content-Encoding", "gzip")];
  if (request.method === "HEAD") return { changes, encodesBody: false };
  if (!mayEncode()) return plain;
  return { changes: [...changes, set("Transfer-Encoding", "chunked")], encodesBody: true };
}

/** A 304 rarely states its type. It updates a cached response, so it must repeat that one's tag. */
function planNotModified(
  mode: CompressionMode,
  request: RequestHead,
  fields: Fields,
): CompressionPlan | undefined {
  const tag = read(fields, "etag");
  const asked = read(request.fields.list, "if-none-match");
  if (tag !== "" && isStrong(tag) && asked.includes(addSuffix(tag)) && acceptsGzip(request)) {
    return { changes: [...addVary(fields), ...describeEncoded(fields)], encodesBody: false };
  }

  if (!mayRenewCompressible(mode, request, fields) || isExempt(mode, fields)) return undefined;
  return { changes: addVary(fields), encodesBody: false };
}

/**
 * The Vary of a 304 replaces the cached one. Some apps omit theirs, so a page that is never
 * compressed must not get one from us.
 */
function mayRenewCompressible(
  mode: CompressionMode,
  request: RequestHead,
  fields: Fields,
): boolean {
  if (has(fields, "content-type")) return hasCompressibleType(mode, fields);
  return mode === "all" || has(fields, "vary") || ASSET_TARGET.test(request.target);
}

/** True if some request could get the whole of this response compressed. */
function isCompressible(mode: CompressionMode, { status, fields }: ResponseHead): boolean {
  if (!hasCompressibleType(mode, fields.list)) return false;
  if (status === 204 || status === 205) return false;
  const bytes = fields.framing && bodyBytes(fields.framing);
  const isTiny = status !== 206 && (bytes ?? Infinity) < COMPRESSED_BYTES_MIN;
  return !isTiny && !isExempt(mode, fields.list);
}

function hasCompressibleType(mode: CompressionMode, fields: Fields): boolean {
  // Browsers take the last type.
  const value = fields.findLast(({ lower }) => lower === "content-type")?.value ?? "";
  const end = value.indexOf(";");
  const type = (end < 0 ? value : value.slice(0, end)).trim().toLowerCase();
  if (ASSET_TYPE.test(type)) return true;
  if (mode !== "all" || STREAM_TYPE.test(type)) return false;
  return TEXT_TYPE.test(type) || BINARY_TYPE.test(type);
}

/** True if the response must keep its bytes, whatever its type. */
function isExempt(mode: CompressionMode, fields: Fields): boolean {
  if (has(fields, "content-encoding") || has(fields, "trailer")) return true;
  if (fields.some(({ lower }) => isDigestField(lower))) return true;
  const directives = listNames(fields, "cache-control");
  if (directives.includes("no-transform")) return true;
  if (mode === "all") return false;

  // The size of a compressed response can reveal a secret in it (BREACH).
  const isPersonal = directives.includes("private") || directives.includes("no-store");
  return isPersonal || has(fields, "set-cookie");
}

/** HTTP/1.0 has no chunks, so a response that was cut short could look complete. */
function acceptsGzip({ minor, fields }: RequestHead): boolean {
  if (minor === 0 || listNames(fields.list, "cache-control").includes("no-transform")) return false;
  return prefersGzip(read(fields.list, "accept-encoding"));
}

function addVary(fields: Fields): HeaderChanges {
  const names = listNames(fields, "vary");
  if (names.includes("accept-encoding") || names.includes("*")) return [];
  const before = read(fields, "vary");
  return [set("Vary", before === "" ? "Accept-Encoding" : `${before}, Accept-Encoding`)];
}

/** A weak tag may stand for both forms of a response. */
function describeEncoded(fields: Fields): HeaderChanges {
  const removed = [set("Content-Length", ""), set("Accept-Ranges", "")];
  const tag = fields.find(({ lower }) => lower === "etag")?.value ?? "";
  return tag !== "" && isStrong(tag) ? [...removed, set("ETag", addSuffix(tag))] : removed; // Z2
}

function isStrong(tag: string): boolean {
  return !tag.startsWith("W/");
}

/** Some servers omit the quotes. */
function addSuffix(tag: string): string {
  return tag.endsWith('"') ? `${tag.slice(0, -1)}${TAG_SUFFIX}"` : `${tag}${TAG_SUFFIX}`;
}

function set(name: string, value: string): HeaderChanges[number] {
  return { name, value };
}

function has(fields: Fields, name: string): boolean {
  return fields.some(({ lower }) => lower === name);
}

/** Joins repeated fields. Empty if there is none. */
function read(fields: Fields, name: string): string {
  let text = "";
  for (const { lower, value } of fields) {
    if (lower === name) text = text === "" ? value : `${text}, ${value}`;
  }
  return text;
}

/** The members of a list in lower case, without their arguments. */
function listNames(fields: Fields, name: string): readonly string[] {
  const members = read(fields, name).toLowerCase().split(",");
  return members.map((member) => (member.split("=", 1)[0] ?? "").trim());
}
