/**
 * A delta describes an archive by an earlier one, its *base*. It is a list of instructions, each a
 * byte for its kind and a length (4 bytes, big endian). They pass through the base once, in order,
 * so the base can be a stream. A delta proves nothing: whoever applies one checks a digest.
 */
import { toSortKey } from "../../bundle/archive-rules.ts";
import { toBlocks } from "../fs/blocks.ts";
import { ByteReader } from "./byte-reader.ts";
import { type ArchiveHeader, readHeader } from "./read-archive.ts";
import { countPadding, getContentBytes, TRAILER_BYTES } from "./tar-header.ts";

/** Takes bytes of the base. */
const KEEP = 0;
/** Leaves out bytes of the base. */
const SKIP = 1;
/** Takes the bytes that follow in the delta. */
const ADD = 2;
const END = 3;
const INSTRUCTION_BYTES = 5;
/** Files with equal headers are compared in pieces of this size. */
const COMPARED_BYTES = 64 * 1024;

/** New bytes, or a range of the base that lies after all earlier ranges. */
export type DeltaPart = Uint8Array | { readonly start: number; readonly bytes: number };

export function encodeDelta(parts: AsyncIterable<DeltaPart>): AsyncIterable<Uint8Array> {
  return toBlocks(listInstructions(parts));
}

async function* listInstructions(parts: AsyncIterable<DeltaPart>): AsyncGenerator<Uint8Array> {
  // Adjacent ranges become one instruction. The last `kept` bytes before `position` still lack it.
  let position = 0;
  let kept = 0;
  for await (const part of parts) {
    const isNew = part instanceof Uint8Array;
    if (isNew || part.start !== position) {
      if (kept > 0) yield encodeInstruction(KEEP, kept);
      kept = 0;
    }

    if (isNew) {
      if (part.length > 0) yield* [encodeInstruction(ADD, part.length), part];
      continue;
    }
    if (part.start !== position) yield encodeInstruction(SKIP, part.start - position);
    position = part.start + part.bytes;
    kept += part.bytes;
  }
  if (kept > 0) yield encodeInstruction(KEEP, kept);
  yield encodeInstruction(END, 0);
}

function encodeInstruction(kind: number, bytes: number): Buffer {
  const instruction = Buffer.alloc(INSTRUCTION_BYTES, kind);
  instruction.writeUInt32BE(bytes, 1);
  return instruction;
}

/** Yields the archive. It reads `base` to its end, so a base that verifies itself can throw. */
export async function* applyDelta(
  delta: AsyncIterable<Uint8Array>,
  base: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const changes = new ByteReader(delta, "the delta");
  const old = new ByteReader(base, "the base of the delta");
  try {
    for (;;) {
      const instruction = await changes.read(INSTRUCTION_BYTES);
      const [kind, bytes] = [instruction.readUInt8(0), instruction.readUInt32BE(1)];
      if (kind === END && (await changes.isAtEnd())) return await old.skipRest();
      // Each instruction makes progress, so the limit of an archive bounds their number.
      if (kind > ADD || bytes === 0) throw new Error("the delta is malformed");
      if (kind === SKIP) await old.skip(bytes);
      else yield* (kind === KEEP ? old : changes).stream(bytes);
    }
  } finally {
    await Promise.all([changes.close(), old.close()]);
  }
}

/**
 * Compares two archives entry by entry, in one pass. Both are sorted (A2). If `archive` reuses its
 * buffers, a part is valid only until the next.
 */
export async function* compareArchives(
  base: AsyncIterable<Uint8Array>,
  archive: AsyncIterable<Uint8Array>,
): AsyncGenerator<DeltaPart> {
  const old = new ByteReader(base, "the base of the delta");
  const next = new ByteReader(archive, "the archive");
  try {
    let known = await readHeader(old);
    for (let header = await readHeader(next); header; header = await readHeader(next)) {
      while (known !== undefined && isBefore(known, header)) {
        await old.skip(measureBody(known));
        known = await readHeader(old);
      }

      if (!known?.bytes.equals(header.bytes)) {
        yield header.bytes;
        yield* next.stream(measureBody(header));
        continue;
      }
      yield { start: old.position - header.bytes.length, bytes: header.bytes.length };
      for (let left = measureBody(header); left > 0; left -= COMPARED_BYTES) {
        const [start, bytes] = [old.position, Math.min(left, COMPARED_BYTES)];
        const piece = await next.read(bytes);
        yield piece.equals(await old.read(bytes)) ? { start, bytes } : piece;
      }
      known = await readHeader(old);
    }
    yield Buffer.alloc(TRAILER_BYTES);
  } finally {
    await Promise.all([old.close(), next.close()]);
  }
}

function isBefore({ entry: a }: ArchiveHeader, { entry: b }: ArchiveHeader): boolean {
  return a.path !== b.path && toSortKey(a.path) < toSortKey(b.path);
}

function measureBody({ entry }: ArchiveHeader): number {
  const bytes = getContentBytes(entry);
  return bytes + countPadding(bytes);
}
