/** Writes one gzip member (RFC 1952), and compresses its blocks on several cores, as pigz does. */
import { promisify } from "node:util";
import { constants, crc32, deflateRaw, deflateRawSync } from "node:zlib";
import { toBlocks } from "@skein/common/system/fs/blocks";

const HEADER = Buffer.from("1f8b0800000000000003", "hex");
/** The size of the thread pool. */
const CONCURRENT_BLOCKS_MAX = 4;
const SAMPLES = 16;
const SAMPLE_BYTES = 512;

export async function* gzipInParallel(source: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const pending: Promise<Buffer>[] = [];
  let checksum = 0;
  let length = 0;
  yield HEADER;
  for await (const block of toBlocks(source)) {
    checksum = crc32(block, checksum);
    length += block.length;
    const level = isCompressible(block) ? 2 : 0;
    // A sync flush ends on a byte and leaves the stream open, so the results can be joined.
    const options = { level, finishFlush: constants.Z_SYNC_FLUSH, chunkSize: block.length + 1024 };
    pending.push(promisify(deflateRaw)(block, options));
    if (pending.length === CONCURRENT_BLOCKS_MAX) yield* pending.splice(0, 1);
  }

  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(checksum);
  trailer.writeUInt32LE(length % 2 ** 32, 4);
  yield* [...pending, deflateRawSync(""), trailer];
}

/** Deflate is slowest where it gains nothing, as in pictures and archives. */
function isCompressible(block: Buffer): boolean {
  const starts = Array.from({ length: SAMPLES }, (_, at) => (at * block.length) / SAMPLES);
  const sample = Buffer.concat(starts.map((start) => block.subarray(start, start + SAMPLE_BYTES)));
  return deflateRawSync(sample, { level: 1 }).length < 0.95 * sample.length;
}
