/**
 * Reads a bundle archive as untrusted input. Each entry is validated before the caller sees it.
 * Memory is bounded, and the archive is read only as fast as the caller consumes it.
 */
import { createHash } from "node:crypto";
import { BundleArchiveValidator, type BundleEntry } from "../../bundle/archive-rules.ts";
import { errorMessage } from "../../error-message.ts";
import { fail, ok, type Result } from "../../result.ts";
import { ByteReader } from "./byte-reader.ts";
import type { BlobInfo } from "./pack.ts";
import {
  applyPaxRecords,
  BLOCK_BYTES,
  countPadding,
  getContentBytes,
  type HeaderBlock,
  measureHeader,
  PAX_TYPE,
  parseHeaderBlock,
  TRAILER_BYTES,
  toBundleEntry,
  writeHeader,
} from "./tar-header.ts";

/** The records of a pax header, which are read into memory. */
const BUNDLE_HEADER_BYTES_MAX = 1024 * 1024;
const NOT_A_BUNDLE = "not a Skein bundle archive";
const ZEROS = Buffer.alloc(BLOCK_BYTES);

export interface ArchiveHeader {
  readonly entry: BundleEntry;
  /** As it is in the archive. */
  readonly bytes: Buffer;
}

/** Undefined once it has read the first block of the trailer. Throws if there is no header. */
export async function readHeader(reader: ByteReader): Promise<ArchiveHeader | undefined> {
  const bytes = await reader.read(BLOCK_BYTES);
  const first = parseHeaderBlock(bytes);
  if (first === undefined && bytes.equals(ZEROS)) return undefined;
  if (first?.type !== PAX_TYPE) return { entry: requireEntry(first), bytes };

  if (first.size > BUNDLE_HEADER_BYTES_MAX) throw new Error("a header is too long");
  const head = Buffer.from(bytes);
  const rest = await reader.read(first.size + countPadding(first.size) + BLOCK_BYTES);
  const second = parseHeaderBlock(rest.subarray(-BLOCK_BYTES));
  const block = second && applyPaxRecords(second, rest.subarray(0, first.size));
  return { entry: requireEntry(block), bytes: Buffer.concat([head, rest]) };
}

function requireEntry(block: HeaderBlock | undefined): BundleEntry {
  if (block === undefined) throw new Error(NOT_A_BUNDLE);
  const entry = toBundleEntry(block);
  if (entry === undefined) throw new Error(`${block.name} is not a file, directory or link`);
  return entry;
}

/** Reads a file's contents from `reader`, or none of them. */
export type BundleEntryHandler = (entry: BundleEntry, reader: ByteReader) => Promise<void>;

/** The error completes a sentence about the archive. `onEntry` may already have seen entries. */
export async function readBundleArchive(
  source: AsyncIterable<Uint8Array>,
  onEntry: BundleEntryHandler,
): Promise<Result<BlobInfo, string>> {
  const hash = createHash("sha256");
  async function* hashed(): AsyncGenerator<Uint8Array> {
    for await (const chunk of source) {
      hash.update(chunk);
      yield chunk;
    }
  }

  const read = await walkArchive(hashed(), async ({ entry }, reader) => {
    const bytes = getContentBytes(entry);
    const end = reader.position + bytes + countPadding(bytes);
    await onEntry(entry, reader);
    await reader.skip(end - reader.position);
  });
  return read.ok ? ok({ digest: `sha256:${hash.digest("hex")}`, bytes: read.value }) : read;
}

/**
 * Checks that the archive is exactly what `packDirectory` would make of its content. Otherwise an
 * unpacked copy could not be verified by packing it again and comparing digests.
 */
export async function checkBundleArchive(
  source: AsyncIterable<Uint8Array>,
): Promise<Result<undefined, string>> {
  let isCanonical = true;
  let expected = Buffer.alloc(0);
  const read = await walkArchive(source, async ({ entry, bytes }, reader) => {
    const length = measureHeader(entry);
    if (expected.length !== length) expected = Buffer.allocUnsafe(length);
    writeHeader(entry, expected, 0);
    isCanonical &&= expected.equals(bytes);
    await reader.skip(getContentBytes(entry));
    const padding = await reader.read(countPadding(getContentBytes(entry)));
    isCanonical &&= isZero(padding);
  });
  // A broken rule says more, so it comes first.
  if (!read.ok) return read;
  return isCanonical ? ok(undefined) : fail(NOT_A_BUNDLE);
}

/** Returns the archive's length. `visit` consumes an entry's contents and their padding. */
async function walkArchive(
  source: AsyncIterable<Uint8Array>,
  visit: (header: ArchiveHeader, reader: ByteReader) => Promise<void>,
): Promise<Result<number, string>> {
  const reader = new ByteReader(source, "the archive");
  const rules = new BundleArchiveValidator();
  try {
    for (let header = await readHeader(reader); header; header = await readHeader(reader)) {
      const problem = rules.add(header.entry);
      if (problem !== undefined) return fail(problem);
      await visit(header, reader);
    }

    const problem = rules.end();
    if (problem !== undefined) return fail(problem);
    const hasTrailer = isZero(await reader.read(TRAILER_BYTES - BLOCK_BYTES));
    return hasTrailer && (await reader.isAtEnd()) ? ok(reader.position) : fail(NOT_A_BUNDLE);
  } catch (error) {
    return fail(errorMessage(error));
  } finally {
    await reader.close();
  }
}

function isZero(bytes: Buffer): boolean {
  return ZEROS.subarray(0, bytes.length).equals(bytes);
}
