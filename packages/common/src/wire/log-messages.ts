/**
 * `/logs`: a manager dials a worker and asks for the output of tasks. The worker ends with `end`,
 * or with a close when it goes away. The manager returns credit for the lines that its client has
 * read, so a slow client slows the worker down.
 *
 * The output of tasks comes in blocks, and the manager may send further requests for it on the
 * link. They share the window and the pattern of the first. Each gets an `end`, and the manager
 * closes the link. An access log comes one line to a message.
 */
import * as v from "valibot";
import type { TaskId } from "../ids.ts";
import { bytes, count, type Decoded, flag, id, shortText, text } from "../schema.ts";

/** Memory counted for each message of a log stream in addition to its bytes. */
const LOG_MESSAGE_OVERHEAD_BYTES = 128;

/** Tasks in one log request. */
export const LOG_TASKS_MAX = 1000;

export const logRequestSchema = v.object({
  taskIds: v.array(id<TaskId>()),
  follow: flag,
  stdout: flag,
  stderr: flag,
  /** Last N lines of each task; absent: all. */
  tail: v.exactOptional(count),
  /** Wall milliseconds: lines at or after it. */
  since: v.exactOptional(count),
  until: v.exactOptional(count),
  /** Name of a service: the access log of this node for it, instead of the output of tasks. */
  access: v.exactOptional(shortText),
  /** The ID of that service. */
  accessId: v.exactOptional(shortText),
  /** Also reports output that was trimmed before the request, if the request covers it. */
  reportsTrimmed: v.exactOptional(flag),
  /** The worker pauses while this much (`logMessageCost`) has no credit. Absent: no limit. */
  window: v.exactOptional(count),
  /** A `line` may hold several lines (log-blocks.ts). */
  blocks: v.exactOptional(flag),
  /** With `blocks`: the worker leaves out lines that do not match, if it can. */
  pattern: v.exactOptional(v.object({ source: text, ignoreCase: flag })),
});
export type LogRequest = Decoded<typeof logRequestSchema>;

/** The cost of the messages that it has passed on. */
export const logCreditSchema = v.object({ credit: count });

/** What an encoded message takes of the window. */
export function logMessageCost(message: Uint8Array): number {
  return message.length + LOG_MESSAGE_OVERHEAD_BYTES;
}

const logLineSchema = v.object({
  kind: v.literal("line"),
  taskId: id<TaskId>(),
  stream: v.picklist(["stdout", "stderr"]),
  /** Wall time in nanoseconds, as decimal text because it exceeds 2^53. */
  atNs: v.string(),
  /** As written, its line end included. */
  line: bytes,
  /** The line is too long for one message and continues in the next. */
  partial: v.exactOptional(flag),
  /** The line was written while no agent ran. `atNs` is when the next agent found it. */
  late: v.exactOptional(flag),
  /** Where the line begins in its file. A notice has none. */
  offset: v.exactOptional(count),
  /** The line is Skein's own, and says why output is missing. No filter may drop it. */
  notice: v.exactOptional(v.picklist(["lost", "unreachable"])),
  /** Present in a filtered block: the bytes left out before each line, and after the last. */
  skipped: v.exactOptional(v.array(count)),
});

export const logMessageSchema = v.variant("kind", [
  logLineSchema,
  v.object({ kind: v.literal("end") }),
  /** Without blocks, it says that the worker is still at work. */
  v.object({ kind: v.literal("blocks"), blocks: v.array(logLineSchema) }),
  /** The worker has given up the search. */
  v.object({ kind: v.literal("failed"), reason: shortText }),
]);
export type LogResponse = Decoded<typeof logMessageSchema>;
/** What a log session produces. */
export type LogMessage = Extract<LogResponse, { readonly kind: "line" | "end" }>;
