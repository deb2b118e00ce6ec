/** Writes log lines to one response, within the budget and no faster than the client reads. */
import type { ServerResponse } from "node:http";
import type { LogLine, LogQuery } from "@skein/common/api/log-frame";
import { formatWallTime } from "@skein/common/api/time";
import { nodeId as asNodeId } from "@skein/common/ids";
import { type Task, taskName } from "@skein/common/model/task";
import { onceClosed } from "@skein/common/system/http/disconnect";
import type { LogRequest } from "@skein/common/wire/log-messages";
import { type CopiedLogLines, readCopiedLines } from "../../../log-copies/copied-lines.ts";
import { LOG_BATCH_BYTES } from "../../limits.ts";
import type { ApiBackend } from "../backend.ts";
import type { ApiAdmissionBudget } from "../budget.ts";
import type { BlockFormatter } from "./log-formats.ts";
import { type LogEnd, WorkerLogStream } from "./worker-logs.ts";

/** Log bytes that all nodes together may send ahead of one reader. */
const LOG_WINDOW_BYTES = 512 * 1024;
/** The smallest share of that window that one node gets. */
const LOG_NODE_WINDOW_BYTES_MIN = 16 * 1024;

export type LogLineFormatter = (line: LogLine) => Uint8Array;

export interface NodeLogSource {
  readonly nodeId: string;
  readonly request: LogRequest;
  /** How many nodes share the reader's window. */
  readonly nodes: number;
}

export class LogResponseWriter {
  readonly #backend: ApiBackend;
  readonly #response: ServerResponse;
  readonly #budget: ApiAdmissionBudget;
  readonly #sources = new Set<WorkerLogStream>();

  constructor(backend: ApiBackend, budget: ApiAdmissionBudget, response: ServerResponse) {
    this.#backend = backend;
    this.#budget = budget;
    this.#response = response;
    response.on("error", () => response.destroy());
    onceClosed(response, () => {
      for (const source of this.#sources) source.close("no longer wanted");
    });
  }

  /** Copies a node's log. Resolves to why it is incomplete, unless the client has left. */
  async copy(source: NodeLogSource & { format: LogLineFormatter }): Promise<string | undefined> {
    if (this.#response.destroyed) return undefined;
    const end = await this.forward(this.open(source), (lines) => this.write(lines, source.format));
    return end?.failure;
  }

  /** Dials a node. Pass the result to `forward`. */
  open({ nodeId, request, nodes }: NodeLogSource): WorkerLogStream {
    const window = Math.max(LOG_NODE_WINDOW_BYTES_MIN, Math.floor(LOG_WINDOW_BYTES / nodes));
    const source = new WorkerLogStream(this.#backend, nodeId, { ...request, window });
    this.#sources.add(source);
    return source;
  }

  /** Passes a node's lines to `write`. Resolves to their end, unless the client has left. */
  async forward(
    source: WorkerLogStream,
    write: (lines: readonly LogLine[]) => Promise<unknown>,
  ): Promise<LogEnd | undefined> {
    try {
      while (this.#isOpen()) {
        await source.filled();
        if (!(await this.#writable())) break;
        const { lines, end } = source.take();
        if (lines.length > 0) await write(lines);
        if (end !== undefined) return end;
      }
      return undefined;
    } finally {
      this.#sources.delete(source);
      source.close("no longer wanted");
    }
  }

  /** The requests to nodes that have not ended. */
  countRequests(): number {
    return [...this.#sources].reduce((sum, source) => sum + source.countRequests(), 0);
  }

  /** Writes lines that are in memory already. Resolves to false if the client has left. */
  write(lines: readonly LogLine[], format: LogLineFormatter): Promise<boolean> {
    return this.writeBlocks(lines, (line) => [format(line)]);
  }

  /** Like `write`, for blocks that may have many frames. */
  async writeBlocks(blocks: readonly LogLine[], format: BlockFormatter): Promise<boolean> {
    if (blocks.length > 0 && !(await this.#writable())) return false;
    let frames: Uint8Array[] = [];
    let bytes = 0;
    for (const block of blocks) {
      for (const frame of format(block)) {
        frames.push(frame);
        bytes += frame.length;
        if (bytes < LOG_BATCH_BYTES) continue;
        this.#response.write(Buffer.concat(frames));
        [frames, bytes] = [[], 0];
        if (!(await this.#writable())) return false;
      }
    }
    if (bytes > 0) this.#response.write(Buffer.concat(frames));
    return this.#isOpen();
  }

  async #writable(): Promise<boolean> {
    return (await this.#budget.writable("log lines", this.#response)) && this.#isOpen();
  }

  #isOpen(): boolean {
    return !this.#response.destroyed && !this.#response.writableEnded;
  }
}

/** Selects the output of an unreachable node's tasks, from the copies that it sent earlier. */
export interface CopiedLogOptions {
  readonly nodeId: string;
  readonly tasks: readonly Task[];
  readonly query: LogQuery;
  /** Resolves when there is room for more lines, or to false if the reader is gone. */
  readonly write: (lines: readonly LogLine[]) => Promise<boolean>;
}

/** Writes the available lines. Resolves to a description of what is missing, if anything. */
export async function writeCopiedLogs(
  backend: ApiBackend,
  { nodeId, tasks, query, write }: CopiedLogOptions,
): Promise<string | undefined> {
  const gaps: string[] = [];
  for (const task of tasks) {
    if (task.spec.log?.name === "none") continue;
    const parts = await backend.logCopies?.read(asNodeId(nodeId), task.id);
    const copy = readCopiedLines(parts ?? [], query);
    if (!(await write(copy.lines))) return undefined;
    const gap = describeGap(copy, query);
    if (gap !== undefined) gaps.push(`${gap} of ${taskName(task)}.${task.id}`);
  }
  return gaps.length === 0 ? undefined : gaps.join(", ");
}

function describeGap(
  { isOver, until, lostBytes }: CopiedLogLines,
  { tail }: LogQuery,
): string | undefined {
  if (isOver && (lostBytes === 0 || tail !== undefined)) return undefined;
  if (isOver) return `${lostBytes} older bytes`;
  return until === undefined ? "the output" : `the output after ${formatWallTime(until)}`;
}
