/** Task output in blocks of lines, as `GET /skein/v1/logs` sends it. */
import type { IncomingMessage } from "node:http";
import { decodeLogBlockFrame } from "@skein/common/api/log-block-frame";
import { fail, type Result } from "@skein/common/result";
import { countCoveredBytes, type LogBlock, splitLogBlock } from "@skein/common/wire/log-blocks";
import { readFrames, type TaskLogLine } from "./log-frames.ts";

/** The longest frame of blocks. A line in a manager's copy can be as long as that copy. */
const BLOCK_FRAME_BYTES_MAX = 4 * 1024 * 1024;

export interface TaskLogBlock
  extends LogBlock,
    Pick<TaskLogLine, "stream" | "time" | "taskId" | "nodeId" | "deletedTask"> {
  /** "web.1@worker-2". Docker's format does not have it. */
  readonly name?: string;
}

/** The blocks that arrived together. */
export interface LogBlockBatch {
  readonly blocks: readonly TaskLogBlock[];
  /** No later block of this stream has an earlier time. */
  readonly watermark?: string | undefined;
}

/** Yields blocks as they arrive. Fails if the stream breaks, or a node gives up the search. */
export async function* readLogBlocks(
  response: IncomingMessage,
): AsyncGenerator<LogBlockBatch, Result<undefined, string>> {
  const frames = readFrames(response, BLOCK_FRAME_BYTES_MAX);
  try {
    for (;;) {
      const next = await frames.next();
      if (next.done) return next.value;
      const { failure, ...batch } = decodeBatch(next.value.map(({ payload }) => payload));
      yield batch;
      if (failure !== undefined) return fail(failure);
    }
  } finally {
    response.destroy();
  }
}

function decodeBatch(payloads: readonly Buffer[]): LogBlockBatch & { readonly failure?: string } {
  const blocks: TaskLogBlock[] = [];
  let watermark: string | undefined;
  for (const payload of payloads) {
    const frame = decodeLogBlockFrame(payload);
    if (!frame.ok) return { blocks, failure: `invalid log stream (${frame.error})` };
    const { header, lines } = frame.value;
    if (header.kind === "failed") return { blocks, failure: withPatternRemedy(header.message) };
    if (header.kind === "watermark") watermark = header.time;
    else if (header.kind === "block") blocks.push(Object.assign(header, { line: lines }));
    else blocks.push(toLogBlock({ ...NO_ORIGIN, stream: "stdout", text: header.message }));
  }
  return { blocks, watermark };
}

const NO_ORIGIN = { time: "", taskId: "", nodeId: "" };

export function withPatternRemedy(cause: string): string {
  return `${cause}\nSimplify the pattern. Nested repetition, such as (a+)+, is the usual cause.`;
}

/** A line of Docker's format as a block. The manager's own report is a notice without a time. */
export function toLogBlock({ text, bytes, range: _range, ...origin }: TaskLogLine): TaskLogBlock {
  // Only one line end is removed again, so a text that ends in a carriage return keeps it.
  const line = bytes ? Buffer.concat([bytes, Buffer.from("\r\n")]) : Buffer.from(`${text}\r\n`);
  const isReport = origin.taskId === "" && origin.time === "";
  return Object.assign(origin, { line }, isReport && { notice: "report" });
}

/** The texts of a block's lines, without their line ends. Latin-1 keeps every byte. */
export function listLineTexts(block: LogBlock, encoding: "utf8" | "latin1"): readonly string[] {
  const text = asBuffer(block.line).toString(encoding);
  if (text === "") return [];
  const whole = text.endsWith("\n") ? text : `${text}\n`;
  if (block.notice !== undefined) return [whole.replace(/\r?\n$/, "")];
  return whole.split(whole.includes("\r") ? /\r?\n/ : "\n").slice(0, -1);
}

/** A line of a block, with the fields in the order in which `--json` prints them. */
export function toLogLine(block: TaskLogBlock, text: string): TaskLogLine {
  const { stream, time, taskId, nodeId, deletedTask, notice } = block;
  return {
    stream,
    time,
    taskId,
    nodeId,
    ...(deletedTask && { deletedTask }),
    ...(notice && notice !== "report" && { notice }),
    text,
  };
}

/** The lines of a block with their ranges. What a filter left out becomes lines without text. */
export function* listRangedLines(block: TaskLogBlock): Generator<TaskLogLine> {
  const texts = listLineTexts(block, "utf8");
  if (block.offset === undefined) return yield* texts.map((text) => toLogLine(block, text));
  const skip = (range: readonly number[]): TaskLogLine =>
    Object.assign(toLogLine(block, ""), { range, isSkipped: true } as const);
  let end = block.offset;
  let index = 0;
  for (const { offset = end, line } of splitLogBlock(block)) {
    if (offset > end) yield skip([end, offset]);
    end = offset + line.length;
    yield Object.assign(toLogLine(block, texts[index] ?? ""), { range: [offset, end] });
    index += 1;
  }
  const coveredEnd = block.offset + countCoveredBytes(block);
  if (coveredEnd > end) yield skip([end, coveredEnd]);
}

function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
