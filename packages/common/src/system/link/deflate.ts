/**
 * Compresses one message. WebSocket's own compression works per link, so it would repeat the work
 * for each receiver of a broadcast.
 */
import { constants, deflateRawSync, inflateRawSync } from "node:zlib";
import { errorMessage } from "../../error-message.ts";
import { MESSAGE_BYTES_MAX } from "../../limits.ts";
import { fail, ok, type Result } from "../../result.ts";
import type { DecodeError } from "../../schema.ts";

export function deflateMessage(bytes: Uint8Array): Uint8Array {
  return deflateRawSync(bytes, { level: constants.Z_BEST_SPEED });
}

export function inflateMessage(bytes: Uint8Array): Result<Uint8Array, DecodeError> {
  try {
    return ok(inflateRawSync(bytes, { maxOutputLength: MESSAGE_BYTES_MAX }));
  } catch (error) {
    return fail({ code: "malformed", reason: `cannot inflate: ${errorMessage(error)}` });
  }
}
