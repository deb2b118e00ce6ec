/** Writes tar entries whose names need not be UTF-8, which the tar library alone cannot do. */
import { pipeline } from "node:stream/promises";
import { encodeFileName } from "./file-names.ts";
import type { Pack } from "./tar.ts";

export const TAR_BLOCK_BYTES = 512;
const CHECKSUM_AT = 148;
const CHECKSUM_BYTES = 8;

export type TarHeader = Parameters<Pack["entry"]>[0];

/** Resolves when the entry is written. Calls on one `pack` must not overlap. */
export async function addTarEntry(
  pack: Pack,
  header: TarHeader,
  content: AsyncIterable<Uint8Array> | readonly Uint8Array[] | Buffer = [],
): Promise<void> {
  const name = encodeFileName(header.name);
  const link = encodeFileName(header.linkname ?? "");
  const isText = typeof name === "string" && typeof link === "string";
  if (!isText) pack.push(encodeLongName("L", Buffer.from(name)));
  if (!isText && link !== "") pack.push(encodeLongName("K", Buffer.from(link)));
  const short = isText ? header : { ...header, name: "_", linkname: link === "" ? null : "_" };
  const isWhole = Buffer.isBuffer(content);
  if (!isWhole && (header.type ?? "file") === "file") return pipeline(content, pack.entry(short));
  await new Promise<void>((resolve, reject) => {
    const done = (error?: Error | null) => (error ? reject(error) : resolve());
    (isWhole ? pack.entry(short, content, done) : pack.entry(short, done)).on("error", reject);
  });
}

/** GNU tar's entry that gives the next one its name (L) or its link target (K). */
function encodeLongName(type: "L" | "K", name: Buffer): Buffer {
  const size = name.length + 1;
  const blocks = Buffer.alloc(TAR_BLOCK_BYTES * (1 + Math.ceil(size / TAR_BLOCK_BYTES)));
  blocks.write("././@LongLink");
  blocks.write(size.toString(8).padStart(11, "0"), 124);
  blocks.write(type, 156);
  blocks.write("ustar  ", 257);
  blocks.write(`${sumHeader(blocks).toString(8).padStart(6, "0")}\0 `, CHECKSUM_AT);
  name.copy(blocks, TAR_BLOCK_BYTES);
  return blocks;
}

/** The oldest format has no magic number, so this goes by the checksum. */
export function startsWithTarHeader(bytes: Buffer): boolean {
  const written = bytes.toString("latin1", CHECKSUM_AT, CHECKSUM_AT + CHECKSUM_BYTES);
  return bytes.length >= TAR_BLOCK_BYTES && Number.parseInt(written, 8) === sumHeader(bytes);
}

/** The checksum's own field counts as spaces. */
function sumHeader(bytes: Buffer): number {
  const header = Buffer.from(bytes.subarray(0, TAR_BLOCK_BYTES));
  header.fill(" ", CHECKSUM_AT, CHECKSUM_AT + CHECKSUM_BYTES);
  return header.reduce((sum, byte) => sum + byte, 0);
}
