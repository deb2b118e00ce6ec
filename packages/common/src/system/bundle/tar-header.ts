/**
 * The headers of a bundle's archive: POSIX ustar, after a pax header if a name does not fit. They
 * omit what differs between machines: owner, time, and all mode bits except "executable".
 *
 * The digests of stored bundles depend on every byte, so the encoding must never change.
 */
import type { BundleEntry } from "../../bundle/archive-rules.ts";
import { decodeFilePath, encodeFileName } from "../fs/file-names.ts";

export const BLOCK_BYTES = 512;
/** Two empty blocks end an archive. */
export const TRAILER_BYTES = 2 * BLOCK_BYTES;

interface Field {
  readonly at: number;
  readonly bytes: number;
}

const NAME: Field = { at: 0, bytes: 100 };
const MODE: Field = { at: 100, bytes: 6 };
const SIZE: Field = { at: 124, bytes: 11 };
const CHECKSUM: Field = { at: 148, bytes: 6 };
const TYPE_AT = 156;
const TARGET: Field = { at: 157, bytes: 100 };
const PREFIX: Field = { at: 345, bytes: 155 };

const TYPES = { file: "0", link: "2", directory: "5" } as const;
export const PAX_TYPE = "x";
const PAX_NAME = "PaxHeader";

/** The fields that are equal in all headers. The checksum counts its own field as spaces. */
const TEMPLATE = Buffer.alloc(BLOCK_BYTES);
TEMPLATE.write("000000 \0".repeat(3) + "00000000000 ".repeat(2) + " ".repeat(8), MODE.at);
TEMPLATE.write("ustar\x0000", 257);
TEMPLATE.write("000000 \0".repeat(2), 329);
const TEMPLATE_SUM = TEMPLATE.reduce((sum, byte) => sum + byte, 0);
const NOT_ASCII = /[\x80-\uffff]/;

/** One block. Names have the spelling of the archive, see `escapeBytes`. */
export interface HeaderBlock {
  readonly name: string;
  readonly type: string;
  readonly mode: number;
  readonly size: number;
  /** Empty except for a link. */
  readonly target: string;
}

export function countPadding(bytes: number): number {
  return -bytes & (BLOCK_BYTES - 1);
}

export function getContentBytes(entry: BundleEntry): number {
  return entry.kind === "file" ? entry.bytes : 0;
}

/** Writes all that precedes the entry's contents into `out`. Returns where it ends. */
export function writeHeader(entry: BundleEntry, out: Buffer, at: number): number {
  const block = toBlock(entry);
  const split = findSplit(block);
  if (split !== undefined) return writeBlock(block, split, out, at);

  const records = formatPaxRecords(block);
  const short = { ...block, name: PAX_NAME, target: block.target === "" ? "" : PAX_NAME };
  const size = Buffer.byteLength(records);
  const start = writeBlock({ ...short, type: PAX_TYPE, size }, 0, out, at);
  const end = start + size + countPadding(size);
  out.fill(0, start, end).write(records, start);
  return writeBlock(short, 0, out, end);
}

export function measureHeader(entry: BundleEntry): number {
  const block = toBlock(entry);
  if (findSplit(block) !== undefined) return BLOCK_BYTES;
  const size = Buffer.byteLength(formatPaxRecords(block));
  return 2 * BLOCK_BYTES + size + countPadding(size);
}

/** The bytes that an entry takes in its archive. */
export function measureEntry(entry: BundleEntry): number {
  const bytes = getContentBytes(entry);
  return measureHeader(entry) + bytes + countPadding(bytes);
}

function toBlock(entry: BundleEntry): HeaderBlock {
  const { kind, path } = entry;
  return {
    name: escapeBytes(kind === "directory" ? `${path}/` : path),
    type: TYPES[kind],
    mode: kind === "file" && !entry.isExecutable ? 0o644 : 0o755,
    size: getContentBytes(entry),
    target: kind === "link" ? escapeBytes(entry.target) : "",
  };
}

/** Where the name's field begins, after the shortest prefix. Undefined if ustar cannot hold it. */
function findSplit({ name, target }: HeaderBlock): number | undefined {
  if (NOT_ASCII.test(name)) return undefined;
  if (target !== "" && Buffer.byteLength(target) > TARGET.bytes) return undefined;
  if (name.length <= NAME.bytes) return 0;
  const slash = name.indexOf("/", name.length - NAME.bytes - 1);
  return slash === -1 || slash > PREFIX.bytes ? undefined : slash + 1;
}

function formatPaxRecords({ name, target }: HeaderBlock): string {
  return formatPaxRecord("path", name) + (target === "" ? "" : formatPaxRecord("linkpath", target));
}

/** A record begins with its length, which includes the digits of that number. */
function formatPaxRecord(key: string, value: string): string {
  const rest = ` ${key}=${value}\n`;
  const bytes = Buffer.byteLength(rest);
  return `${bytes + String(bytes + String(bytes).length).length}${rest}`;
}

function writeBlock(block: HeaderBlock, split: number, out: Buffer, at: number): number {
  const { name, type, mode, size, target } = block;
  out.set(TEMPLATE, at);
  const sum =
    TEMPLATE_SUM +
    writeText(name.slice(split), out, at + NAME.at) +
    writeText(name.slice(0, Math.max(0, split - 1)), out, at + PREFIX.at) +
    writeText(target && Buffer.from(target).toString("latin1"), out, at + TARGET.at) +
    writeText(type, out, at + TYPE_AT) +
    writeOctal(mode, MODE, out, at) +
    writeOctal(size, SIZE, out, at);
  writeOctal(sum, CHECKSUM, out, at);
  out[at + CHECKSUM.at + CHECKSUM.bytes + 1] = 0;
  return at + BLOCK_BYTES;
}

/** `text` has a character for each byte. Returns what it adds to the template's checksum. */
function writeText(text: string, out: Buffer, at: number): number {
  let sum = 0;
  for (let index = 0; index < text.length; index += 1) {
    out[at + index] = text.charCodeAt(index);
    sum += text.charCodeAt(index);
  }
  return sum;
}

const ZERO = 0x30;

/** Returns what it adds to the template's checksum. */
function writeOctal(value: number, field: Field, out: Buffer, at: number): number {
  let rest = value;
  let sum = 0;
  for (let index = field.bytes - 1; index >= 0; index -= 1) {
    out[at + field.at + index] = ZERO + (rest % 8);
    sum += rest % 8;
    rest = Math.floor(rest / 8);
  }
  return sum;
}

/** Undefined if the block is no header. The checksum is not read: a digest covers the archive. */
export function parseHeaderBlock(block: Buffer): HeaderBlock | undefined {
  const mode = readOctal(block, MODE);
  const size = readOctal(block, SIZE);
  if (mode === undefined || size === undefined) return undefined;

  const prefix = readText(block, PREFIX);
  const name = readText(block, NAME);
  return {
    name: prefix === "" ? name : `${prefix}/${name}`,
    type: String.fromCharCode(block[TYPE_AT] ?? 0),
    mode,
    size,
    target: readText(block, TARGET),
  };
}

function readOctal(block: Buffer, { at, bytes }: Field): number | undefined {
  let value = 0;
  for (let index = at; index < at + bytes; index += 1) {
    const digit = (block[index] ?? 0) - ZERO;
    if (digit < 0 || digit > 7) return undefined;
    value = value * 8 + digit;
  }
  return value;
}

function readText(block: Buffer, { at, bytes }: Field): string {
  let end = at;
  while (end < at + bytes && block[end] !== 0) end += 1;
  return end === at ? "" : block.toString("utf8", at, end);
}

/** Gives a block the names from the pax header before it. Undefined if that is malformed. */
export function applyPaxRecords(block: HeaderBlock, records: Buffer): HeaderBlock | undefined {
  const values = new Map<string, string>();
  for (let at = 0; at < records.length; ) {
    const [head, length, key = ""] =
      /^(\d+) (\w+)=/.exec(records.toString("latin1", at, at + 32)) ?? [];
    if (head === undefined || Number(length) <= head.length) return undefined;
    values.set(key, records.toString("utf8", at + head.length, at + Number(length) - 1));
    at += Number(length);
  }
  const [name = block.name, target = block.target] = [values.get("path"), values.get("linkpath")];
  return { ...block, name, target };
}

/** Undefined for a type that bundles cannot hold. */
export function toBundleEntry({
  name,
  type,
  mode,
  size,
  target,
}: HeaderBlock): BundleEntry | undefined {
  const path = unescapeBytes(name);
  switch (type) {
    case TYPES.directory:
      return { kind: "directory", path: path.replace(/\/$/, "") };
    case TYPES.link:
      return { kind: "link", path, target: unescapeBytes(target) };
    case TYPES.file:
      return { kind: "file", path, bytes: size, isExecutable: (mode & 0o100) !== 0 };
    default:
      return undefined;
  }
}

/**
 * Names in an archive are UTF-8. So each high byte of another name is U+FFFD and that byte's
 * Latin-1 character. Earlier releases refuse a name with U+FFFD, so none unpacks a wrong one.
 */
function escapeBytes(path: string): string {
  if (!NOT_ASCII.test(path)) return path;
  return path.replaceAll(
    /[\udc80-\udcff]/gu,
    (byte) => `\uFFFD${encodeFileName(byte).toString("latin1")}`,
  );
}

/** Decodes the bytes again, or a second spelling of a link's name could evade the rules (A3). */
function unescapeBytes(text: string): string {
  if (!text.includes("\uFFFD")) return text;
  const toBytes = (part: string, at: number) => Buffer.from(part, at % 2 === 0 ? "utf8" : "latin1");
  return decodeFilePath(Buffer.concat(text.split(/\uFFFD([\x80-\xff])/).map(toBytes)));
}
