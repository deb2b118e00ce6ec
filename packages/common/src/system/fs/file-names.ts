/**
 * File names that are not UTF-8. In a string, each of their high bytes is a lone surrogate, as in
 * Python (PEP 383). Such a string must be encoded again before it is passed to `node:fs`.
 */
import { isUtf8 } from "node:buffer";
import { promises as fs, readdirSync, readlinkSync } from "node:fs";

const ESCAPE_BASE = 0xdc00;
/** With the flag `u`, this does not match half of a surrogate pair. */
const ESCAPED_BYTE = /([\udc80-\udcff])/u;

export function decodeFileName(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  return Array.from(bytes, (byte) =>
    String.fromCharCode(byte < 0x80 ? byte : ESCAPE_BASE + byte),
  ).join("");
}

/** Decodes each name on its own, as a listing of its directory does. */
export function decodeFilePath(bytes: Buffer): string {
  const decode = (name: string): string => decodeFileName(Buffer.from(name, "latin1"));
  return bytes.toString("latin1").replaceAll(/[^/\0]+/g, decode);
}

export function encodeFileName(name: string): string | Buffer {
  if (!ESCAPED_BYTE.test(name)) return name;
  const parts = name.split(ESCAPED_BYTE);
  return Buffer.concat(
    parts.map((part, at) =>
      at % 2 === 0 ? Buffer.from(part) : Buffer.of(part.charCodeAt(0) - ESCAPE_BASE),
    ),
  );
}

/** Sorted. */
export function listFileNames(directory: string): readonly string[] {
  return readdirSync(encodeFileName(directory), "latin1").map(decodeLatin1Name).sort();
}

/** Like `listFileNames`. */
export async function readFileNames(directory: string): Promise<readonly string[]> {
  return (await fs.readdir(encodeFileName(directory), "latin1")).map(decodeLatin1Name).sort();
}

/** `name` has a character for each byte. A buffer would take several times the time and memory. */
export function decodeLatin1Name(name: string): string {
  return /[\x80-\xff]/.test(name) ? decodeFileName(Buffer.from(name, "latin1")) : name;
}

export function readLinkTarget(path: string): string {
  return decodeFilePath(readlinkSync(encodeFileName(path), "buffer"));
}
