/** Reads the user's files, up to a size limit. "-" is standard input. */
import { closeSync, openSync, readSync } from "node:fs";
import { decodeText } from "@skein/common/decode-text";
import { type CodedResult, fail, failWithCode, ok } from "@skein/common/result";
import { COMPOSE_FILE_BYTES_MAX } from "./limits.ts";

/** The chunk size for reading a file of unknown size. */
const READ_CHUNK_BYTES = 64 * 1024;

export function readTextFile(path: string): CodedResult<string> {
  const bytes = readBoundedFile(path, COMPOSE_FILE_BYTES_MAX);
  return bytes.ok ? decodeTextFile(path, bytes.value) : bytes;
}

/** For a caller that also needs the bytes. A pipe can be read only once. */
export function decodeTextFile(path: string, bytes: Uint8Array): CodedResult<string> {
  const text = decodeText(bytes);
  return text.ok ? text : fail(`${path} ${text.error}`);
}

/** Reads at most one chunk past the limit, whatever size the file reports, and fails with EFBIG. */
export function readBoundedFile(path: string, bytesMax: number): CodedResult<Buffer> {
  let file = 0;
  try {
    if (path !== "-") file = openSync(path, "r");
    const chunks: Buffer[] = [];
    const chunk = Buffer.allocUnsafe(READ_CHUNK_BYTES);
    for (let bytes = 0; bytes <= bytesMax; ) {
      const count = readSync(file, chunk);
      if (count === 0) return ok(Buffer.concat(chunks));
      chunks.push(Buffer.from(chunk.subarray(0, count)));
      bytes += count;
    }
    return failWithCode("EFBIG", `${path} is larger than ${bytesMax} bytes`);
  } catch (error) {
    const code = String(Reflect.get(Object(error), "code"));
    return failWithCode(code, `${path} cannot be read (${code})`);
  } finally {
    if (file !== 0) closeSync(file);
  }
}
