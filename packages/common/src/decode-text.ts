/**
 * Decodes the bytes of a user's text file. UTF-8 is accepted, and UTF-16 with a byte order mark.
 * Other encodings are refused, because a wrong guess would silently garble values.
 */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { fail, ok, type Result } from "./result.ts";

const REMEDY = "save it as UTF-8";

/** The error completes the sentence "<file> …". In a file without LF, each CR becomes LF. */
export function decodeText(bytes: Uint8Array): Result<string, string> {
  const encoding = getBOMEncoding(bytes) ?? "utf-8";
  let text: string;
  try {
    // The decoder takes away the byte order mark.
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    if (encoding !== "utf-8") return fail(`is damaged UTF-16: ${REMEDY}`);
    return fail(`is not UTF-8 (Latin-1 or another encoding?): ${REMEDY}`);
  }

  if (text.includes("\0")) {
    return fail(`has a zero character (UTF-16 without a byte order mark, or binary?): ${REMEDY}`);
  }
  return ok(text.includes("\n") ? text : text.replaceAll("\r", "\n"));
}
