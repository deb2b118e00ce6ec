/** Encodes and decodes envelopes (a command with its version and times) as log entries. */

import { FEATURES } from "@skein/common/model/features";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, type DecodeError } from "@skein/common/schema";
import { decode, encode } from "@skein/common/wire/codec";
import * as v from "valibot";
import { type CommandEnvelope, commandEnvelopeSchema } from "./command.ts";

export function encodeEnvelope(envelope: CommandEnvelope): Uint8Array {
  return encode(envelope);
}

/** What the leader decoded to check its own entries, until it applies them. */
const checked = new WeakMap<Uint8Array, CommandEnvelope>();

export function decodeEnvelope(bytes: Uint8Array): Result<CommandEnvelope, DecodeError> {
  const known = checked.get(bytes);
  if (known !== undefined) {
    checked.delete(bytes);
    return ok(known);
  }
  const decoded = decode(commandEnvelopeSchema, bytes);
  if (decoded.ok && decoded.value.version < FEATURES.anyLabelName) dropObjectKeys(decoded.value);
  return decoded;
}

/** Older managers lose these keys of every map when they decode it, and replicas must agree. */
function dropObjectKeys(value: unknown): void {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  Reflect.deleteProperty(value, "constructor");
  Reflect.deleteProperty(value, "prototype");
  for (const item of Object.values(value)) dropObjectKeys(item);
}

/**
 * Encodes an envelope, and fails if the bytes do not decode. Validating the value would not be
 * enough, because encoding changes some strings and keys.
 */
export function encodeCheckedEnvelope(envelope: CommandEnvelope): Result<Uint8Array, DecodeError> {
  let bytes: Uint8Array;
  try {
    bytes = encodeEnvelope(envelope);
  } catch (error) {
    return fail({ code: "malformed", reason: String(error) });
  }
  const decoded = decodeEnvelope(bytes);
  if (!decoded.ok) return decoded;
  checked.set(bytes, decoded.value);
  return ok(bytes);
}

/** The part of an envelope that every version can read. */
const headerSchema = v.object({ version: count, time: count, wall: count });
export type EnvelopeHeader = Decoded<typeof headerSchema>;

export function decodeEnvelopeHeader(bytes: Uint8Array): Result<EnvelopeHeader, DecodeError> {
  return decode(headerSchema, bytes);
}
