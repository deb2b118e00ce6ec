/** The framed stream of `/services/{id}/logs`: 8 bytes of header, then one whole line. */
import type { IncomingMessage } from "node:http";
import { unescape as unescapeQuery } from "node:querystring";
import {
  DELETED_TASK_ATTRIBUTE,
  LOG_NOTICE_ATTRIBUTE,
  LOG_RANGE_ATTRIBUTE,
} from "@skein/common/api/log-frame";
import { formatNanoTime } from "@skein/common/api/time";
import { fail, ok, type Result } from "@skein/common/result";

/** The longest frame of a log stream. Nodes cut lines at 64 KiB, so a longer frame is invalid. */
export const LOG_FRAME_BYTES_MAX = 1024 * 1024;

export interface TaskLogLine {
  readonly stream: "stdout" | "stderr";
  /** The timestamp as the managers print it, or "" if timestamps were not requested. */
  readonly time: string;
  readonly taskId: string;
  readonly nodeId: string;
  /** "web.1@worker-2", if the task was deleted and so cannot be looked up. */
  readonly deletedTask?: string;
  /** Set if the line is Skein's own, and says why output is missing: "lost" or "unreachable". */
  readonly notice?: string;
  /** The offsets of the line's start and end in its file, if `positions` were requested. */
  readonly range?: readonly number[];
  /** It is no line: it stands for those in `range`, which a search has left out. */
  readonly isSkipped?: true;
  /** The line without its newline. */
  readonly text: string;
  /** The line as the task wrote it, if it is not valid UTF-8. */
  readonly bytes?: Uint8Array;
}

const HEADER_BYTES = 8;

interface Frame {
  readonly isError: boolean;
  readonly payload: Buffer;
}

/**
 * Yields the frames that arrive together, and fails at one that is too long or if the connection
 * breaks. A frame that is incomplete when the stream ends is dropped.
 */
export async function* readFrames(
  response: IncomingMessage,
  bytesMax: number,
): AsyncGenerator<readonly Frame[], Result<undefined, string>> {
  let pending = Buffer.alloc(0);
  try {
    for await (const chunk of response) {
      // A response without an encoding gives buffers.
      pending = Buffer.concat([pending, chunk as Buffer]);
      const frames: Frame[] = [];
      let length = 0;
      while (pending.length >= HEADER_BYTES) {
        length = pending.readUInt32BE(4);
        const end = HEADER_BYTES + length;
        if (length > bytesMax || pending.length < end) break;
        frames.push({ isError: pending[0] === 2, payload: pending.subarray(HEADER_BYTES, end) });
        pending = pending.subarray(end);
      }
      if (frames.length > 0) yield frames;
      if (length > bytesMax) {
        return fail(`invalid log stream (a frame of ${length} bytes)\nCheck SKEIN_HOST.`);
      }
    }
  } catch (error) {
    if (Reflect.get(Object(error), "code") !== "ECONNRESET") throw error;
    return fail("the connection was lost");
  }
  return ok(undefined);
}

/** Yields the lines that arrive together. It fails as `readFrames` does. */
export async function* readLogLineBatches(
  response: IncomingMessage,
): AsyncGenerator<readonly TaskLogLine[], Result<undefined, string>> {
  const frames = readFrames(response, LOG_FRAME_BYTES_MAX);
  try {
    for (;;) {
      const next = await frames.next();
      if (next.done) return next.value;
      yield next.value.map(({ payload, isError }) => parseLogFrame(payload, isError));
    }
  } finally {
    response.destroy();
  }
}

function parseLogFrame(payload: Buffer, isError: boolean): TaskLogLine {
  const line = parseLogLine(payload.toString("utf8"), isError);
  if (!line.text.includes("\ufffd")) return line;
  // Latin-1 maps each byte to one character and back.
  const { text } = parseLogLine(payload.toString("latin1"), isError);
  return { ...line, bytes: Buffer.from(text, "latin1") };
}

/**
 * Parses "[time ]com.docker.swarm.node.id=…,….task.id=… text". The options `timestamps` and
 * `details` add the prefixes.
 */
export function parseLogLine(line: string, isError: boolean): TaskLogLine {
  const match = /^(?:(\d{4}-[\dT:.-]+Z) )?(?:(com\.docker\.swarm\.\S*) ?)?(.*)$/s.exec(line);
  const [, time = "", details = "", text = line] = match ?? [];
  const ids = new Map(
    details.split(",").map((pair) => {
      const [key = "", value = ""] = pair.split("=", 2);
      return [key.replace("com.docker.swarm.", ""), value] as const;
    }),
  );
  const deletedTask = ids.get(DELETED_TASK_ATTRIBUTE);
  const range = ids.get(LOG_RANGE_ATTRIBUTE)?.split("-").map(Number);
  const notice = ids.get(LOG_NOTICE_ATTRIBUTE);
  return {
    stream: isError ? "stderr" : "stdout",
    time,
    taskId: ids.get("task.id") ?? "",
    nodeId: ids.get("node.id") ?? "",
    ...(deletedTask && { deletedTask: unescapeQuery(deletedTask) }),
    ...(notice && { notice }),
    ...(range && { range }),
    text: text.replace(/\r?\n$/, ""),
  };
}

/** The time at the start of a JSON line, or after the client and user of a combined one. */
const REQUEST_TIME = /^\{"time":"(.*?)"|^\S+ - \S+ \[(.*?):(.*?)\]/;

/** A node stamps a line of its access log when it reads it. The request's time is in the text. */
export function withRequestTime(line: TaskLogLine): TaskLogLine {
  const [, iso, day, clock] = REQUEST_TIME.exec(line.text) ?? [];
  const atMs = Date.parse(iso ?? `${day} ${clock}`);
  return Number.isNaN(atMs) ? line : { ...line, time: formatNanoTime(`${atMs}000000`) };
}
