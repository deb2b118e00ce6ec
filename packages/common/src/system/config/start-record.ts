/**
 * Says why a node does not run, to the next worker and to `skein` on the machine. The file lies
 * beside the API socket, which a client knows. A healthy node has none.
 */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import * as v from "valibot";
import { count, type Decoded, decodeJson } from "../../schema.ts";

const startRecordSchema = v.object({
  /** The workers in a row that have started, and have neither lasted nor been stopped. */
  starts: count,
  /** The last one got past its start. */
  hasRun: v.boolean(),
  /** Absent if the last one runs, or was killed. */
  reason: v.optional(v.string()),
});
export type StartRecord = Decoded<typeof startRecordSchema>;

export function readStartRecord(socket: string): StartRecord | undefined {
  try {
    return decodeJson(startRecordSchema, readFileSync(`${socket}.start`, "utf8"));
  } catch {
    return undefined;
  }
}

/** Undefined removes the record. */
export function writeStartRecord(socket: string, record: StartRecord | undefined): void {
  try {
    if (record === undefined) rmSync(`${socket}.start`, { force: true });
    else writeFileSync(`${socket}.start`, JSON.stringify(record), { mode: 0o600 });
  } catch {
    // The node must also start on a full disk.
  }
}

export function describeOwnNodeFailure(socket: string): string | undefined {
  const reason = readStartRecord(socket)?.reason;
  return reason && `the node on this machine is down: ${reason}`;
}
