/** Moves large files in blocks. Each trip to the thread pool costs more than copying 64 KiB. */
import { createReadStream, promises as fs, type PathLike } from "node:fs";

const BLOCK_BYTES = 512 * 1024;

export function readBlocks(
  path: PathLike,
  options: { fd?: number; start?: number; end?: number } = {},
) {
  return createReadStream(path, { highWaterMark: BLOCK_BYTES, ...options });
}

/** Each block overwrites the one before. New buffers would keep the garbage collector busy. */
export async function* scanBlocks(path: string): AsyncGenerator<Buffer> {
  const file = await fs.open(path);
  const block = Buffer.allocUnsafe(BLOCK_BYTES);
  try {
    for (let read = await file.read(block); read.bytesRead > 0; read = await file.read(block))
      yield block.subarray(0, read.bytesRead);
  } finally {
    await file.close();
  }
}

/** All blocks but the last have the same size. With `reuse`, each overwrites the one before. */
export async function* toBlocks(
  source: AsyncIterable<Uint8Array>,
  { reuse = false } = {},
): AsyncGenerator<Buffer> {
  let block = Buffer.allocUnsafe(BLOCK_BYTES);
  let length = 0;
  for await (let chunk of source) {
    while (length + chunk.length >= BLOCK_BYTES) {
      block.set(chunk.subarray(0, BLOCK_BYTES - length), length);
      chunk = chunk.subarray(BLOCK_BYTES - length);
      yield block;
      if (!reuse) block = Buffer.allocUnsafe(BLOCK_BYTES);
      length = 0;
    }
    block.set(chunk, length);
    length += chunk.length;
  }
  if (length > 0) yield block.subarray(0, length);
}
