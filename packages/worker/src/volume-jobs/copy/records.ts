/**
 * The framing of patches and indexes: a first line, then records of a type (1 byte), a length
 * (4 bytes) and a payload. The last record has the SHA-256 of all bytes before it.
 */
import { createHash } from "node:crypto";
import { decodeJson } from "@skein/common/schema";
import type * as v from "valibot";

export const HEAD_BYTES = 5;
/** The largest payload, which bounds the reader's memory. JSON may take six bytes for one. */
export const RECORD_BYTES_MAX = 2 * 1024 * 1024;
export const CHECKSUM_TYPE = 255;

/** Returns that many bytes, or fewer at the end. They are valid until the next call. */
export type ReadBytes = (length: number) => Buffer;

export class FormatError extends Error {}

/** Calls `visit` before the checksum is known to be right. Returns the checksum. */
export function readRecords(
  read: ReadBytes,
  firstLine: string,
  visit: (type: number, payload: Buffer) => void,
): string {
  const take = (length: number): Buffer => {
    const bytes = read(length);
    if (bytes.length < length) throw new FormatError("it is incomplete");
    return bytes;
  };
  if (take(firstLine.length).toString("latin1") !== firstLine)
    throw new FormatError("it has an unknown format");
  const sum = createHash("sha256").update(firstLine);
  for (;;) {
    const head = take(HEAD_BYTES);
    const [type, length] = [head.readUInt8(0), head.readUInt32BE(1)];
    if (length > RECORD_BYTES_MAX) throw new FormatError("a record is too long");
    if (type === CHECKSUM_TYPE) {
      const expected = sum.digest();
      if (!expected.equals(take(length))) throw new FormatError("its checksum is wrong");
      if (read(1).length > 0) throw new FormatError("it has data after its end");
      return expected.toString("hex");
    }
    sum.update(head);
    const payload = take(length);
    sum.update(payload);
    visit(type, payload);
  }
}

export function decodeRecord<S extends v.GenericSchema>(
  schema: S,
  payload: Buffer,
): v.InferOutput<S> {
  const value = decodeJson(schema, payload.toString());
  if (value === undefined) throw new FormatError("a record is invalid");
  return value;
}
