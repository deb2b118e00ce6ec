/**
 * The stream of `GET /skein/v1/logs`. It has Docker's frames, but each holds one line of JSON and
 * then the lines of a block (wire/log-blocks.ts), as the task wrote them.
 */
import * as v from "valibot";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, decodeJson, text } from "../schema.ts";
import { encodeStreamFrame } from "./log-frame.ts";

export const LOG_BLOCKS_TYPE = "application/vnd.skein.log-blocks";

const NEWLINE = 10;

const headerSchema = v.variant("kind", [
  v.object({
    kind: v.literal("block"),
    stream: v.picklist(["stdout", "stderr"]),
    /** RFC 3339 with nine decimals, so that times sort as text. */
    time: text,
    taskId: text,
    nodeId: text,
    /** "web.1@worker-2" */
    name: v.exactOptional(text),
    /** It takes the place of `name` if the task was deleted. */
    deletedTask: v.exactOptional(text),
    offset: v.exactOptional(count),
    skipped: v.exactOptional(v.array(count)),
    notice: v.exactOptional(text),
  }),
  /** No later block has an earlier time. A followed stream has no watermarks. */
  v.object({ kind: v.literal("watermark"), time: text }),
  /** The last frame of a log that lacks the output of some nodes. */
  v.object({ kind: v.literal("incomplete"), message: text }),
  /** The last frame of a search that a node gave up. */
  v.object({ kind: v.literal("failed"), message: text }),
]);
export type LogFrameHeader = Decoded<typeof headerSchema>;

export function encodeLogBlockFrame(
  header: LogFrameHeader,
  lines: Uint8Array = new Uint8Array(),
): Uint8Array {
  const payload = Buffer.concat([Buffer.from(`${JSON.stringify(header)}\n`), lines]);
  return encodeStreamFrame("stdout", payload);
}

/** Reads the payload of a frame. */
export function decodeLogBlockFrame(
  payload: Buffer,
): Result<{ readonly header: LogFrameHeader; readonly lines: Buffer }, string> {
  const end = payload.indexOf(NEWLINE) + 1;
  const header = decodeJson(headerSchema, payload.toString("utf8", 0, end));
  if (header === undefined) return fail("a frame without a valid header");
  return ok({ header, lines: payload.subarray(end) });
}
