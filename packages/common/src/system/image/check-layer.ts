/** Reads a layer to its end, as a node will unpack it, before a store accepts it. */

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { buffer, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { LayerValidator } from "../../image/layer-rules.ts";
import { IMAGE_BYTES_MAX } from "../../image/limits.ts";
import type { ImageBlob } from "../../model/image.ts";
import { readBlocks } from "../fs/blocks.ts";
import { tar } from "../fs/tar.ts";
import { TAR_BLOCK_BYTES } from "../fs/tar-entry.ts";
import { ImageError } from "./image-error.ts";

/** Detects compression from the first bytes, because media types are often wrong. */
export async function detectCompression(path: string): Promise<"gzip" | "zstd" | undefined> {
  const head = (await buffer(createReadStream(path, { end: 3 }))).toString("hex");
  if (head.startsWith("1f8b")) return "gzip";
  return head === "28b52ffd" ? "zstd" : undefined;
}

export async function checkLayer(path: string): Promise<NonNullable<ImageBlob["layer"]>> {
  const hash = createHash("sha256");
  const rules = new LayerValidator();
  const extract = tar.extract();
  let entries = 0;
  let length = 0;
  let contentEnd = 0;
  extract.on("entry", (header, content, next) => {
    entries += 1;
    // Other entries have no content, whatever their size says.
    if (header.type === "file")
      contentEnd = Number(Reflect.get(content, "offset")) + TAR_BLOCK_BYTES + (header.size ?? 0);
    const problem = rules.add(header);
    content.on("error", () => undefined);
    if (problem !== undefined) return void extract.destroy(new ImageError(400, problem));
    content.on("end", () => next()).resume();
  });
  async function* hashed(): AsyncGenerator<Uint8Array> {
    for await (const chunk of decompressLayer(path)) {
      length += chunk.length;
      // Padding belongs to no entry, so the rules do not count it.
      if (length > 2 * IMAGE_BYTES_MAX) throw new ImageError(400, "a layer is too large");
      hash.update(chunk);
      yield chunk;
    }
    // Some tools end a layer right after its last file, and Docker accepts that.
    yield Buffer.alloc(-length & (TAR_BLOCK_BYTES - 1));
  }
  await pipeline(hashed(), extract).catch((error: unknown) => {
    if (error instanceof ImageError) throw error;
    throw new ImageError(400, `a layer is damaged: ${ImageError.from(error).message}`);
  });
  if (contentEnd > length)
    throw new ImageError(400, "a layer is damaged: its last file is cut off");
  return { diffId: `sha256:${hash.digest("hex")}`, bytes: rules.bytes, entries };
}

export const ZSTD_MISSING_MESSAGE =
  "a layer is compressed with zstd, which is not installed on this node; install the zstd package";

export async function* decompressLayer(path: string): AsyncGenerator<Uint8Array> {
  const compression = await detectCompression(path);
  if (compression === undefined) return yield* readBlocks(path);
  if (compression === "gzip") {
    const gunzip = createGunzip({ chunkSize: 256 * 1024 });
    // A failure destroys `gunzip`, and so reaches the reader.
    pipeline(readBlocks(path), gunzip).catch(() => undefined);
    return yield* gunzip;
  }
  const child = spawn("zstd", ["--decompress", "--stdout", "--", path], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  const stderr = text(child.stderr);
  const ended = new Promise((resolve) => child.on("error", resolve).on("close", resolve));
  try {
    yield* child.stdout;
    const end = await ended;
    if (end instanceof Error) throw new ImageError(501, ZSTD_MISSING_MESSAGE);
    if (end !== 0) throw new Error((await stderr).replace(path, "zstd").trim());
  } finally {
    child.kill();
  }
}
