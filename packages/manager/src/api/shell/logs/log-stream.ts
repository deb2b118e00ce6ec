/**
 * One stream of task logs, gathered from every node that has or had the tasks. If a node does not
 * respond, the copies that it sent earlier are used.
 *
 * The stream reports missing output at its end, in an error frame, which makes Docker's CLI fail.
 * That frame would end a followed stream, so there the report is a stderr line, attributed to a
 * task of the missing node.
 *
 * A manager runs no pattern. It passes its copies on unfiltered. Nor does it sort: each source is
 * in order, and watermarks tell the client how far all have come.
 */

import type { ServerResponse } from "node:http";
import { createLogNotice, type LogLine, type LogQuery } from "@skein/common/api/log-frame";
import { nodeId as asNodeId, taskId as asTaskId } from "@skein/common/ids";
import type { LinePattern } from "@skein/common/io/line-matcher";
import type { Task } from "@skein/common/model/task";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { LOG_TASKS_MAX, type LogRequest } from "@skein/common/wire/log-messages";
import { joinLines, listLostOutput, readCopiedLines } from "../../../log-copies/copied-lines.ts";
import type { ApiBackend } from "../backend.ts";
import type { ApiAdmissionBudget } from "../budget.ts";
import type { BlockFormatter, LogFormat } from "./log-formats.ts";
import type { DeletedTaskCopy, LogSelection } from "./log-selection.ts";
import { LogResponseWriter, writeCopiedLogs } from "./log-writer.ts";
import type { WorkerLogStream } from "./worker-logs.ts";

/** While a paused reader holds this many requests to nodes, none is made for its new tasks. */
const LOG_PAUSED_REQUESTS_MAX = 64;
/** How often a followed service is checked for new tasks. */
const LOG_FOLLOW_POLL_MS = 250;
/** A node's timestamps may be this far ahead of the time at which a manager stored its lines. */
const CLOCK_SKEW_MS = 60 * 60_000;
/** Lines of a deleted task that are dated this long before its creation may come out of order. */
const CREATION_SKEW_MS = 60_000;

export interface LogStreamOptions {
  readonly selection: LogSelection;
  readonly query: LogQuery;
  readonly format: LogFormat;
  readonly pattern?: LinePattern | undefined;
}

/** One link to a node, or the copies of the deleted tasks. */
interface Source {
  /** It has no more lines that are older, in wall milliseconds. */
  reachedAt: number;
}

interface NodeSource extends Source {
  readonly nodeId: string;
  readonly link: WorkerLogStream;
  readonly tasks: Map<string, { readonly task: Task; readonly format: BlockFormatter }>;
}

export class LogStream {
  readonly #backend: ApiBackend;
  readonly #response: ServerResponse;
  readonly #options: LogStreamOptions;
  readonly #writer: LogResponseWriter;
  readonly #requested = new Set<string>();
  /** Tasks whose node has sent log lines. The managers' copies of those logs are skipped. */
  readonly #received = new Set<string>();
  /** Why lines are missing. */
  readonly #reasons: string[] = [];
  /** The sources whose lines are still being copied. */
  readonly #sources = new Set<Source>();
  /** The newest link to each node. */
  readonly #nodes = new Map<string, NodeSource>();
  #watermark = 0;

  constructor(
    backend: ApiBackend,
    budget: ApiAdmissionBudget,
    response: ServerResponse,
    options: LogStreamOptions,
  ) {
    this.#backend = backend;
    this.#response = response;
    this.#options = options;
    this.#writer = new LogResponseWriter(backend, budget, response);
  }

  async start(): Promise<void> {
    const copies = { reachedAt: 0 };
    this.#sources.add(copies);
    this.#openLive();
    await this.#writeDeleted(copies);
    this.#finish(copies);
  }

  async #writeDeleted(source: Source): Promise<void> {
    const { query, selection, format } = this.#options;
    const { since = 0 } = query;
    const copies = selection.deleted.filter(({ at }) => at >= since - CLOCK_SKEW_MS);
    const earliest = listEarliestTimes(copies);
    for (const [index, copy] of copies.entries()) {
      this.#advance(source, earliest[index] ?? 0);
      const [nodeId, taskId] = [asNodeId(copy.nodeId), asTaskId(copy.taskId)];
      const read = readCopiedLines(
        (await this.#backend.logCopies?.read(nodeId, taskId)) ?? [],
        query,
      );
      const notices = listLostOutput(read, query).map(({ what, at }) => {
        const cause = `the managers did not keep ${what} of ${copy.deleted.name}`;
        return createLogNotice("lost", cause, { taskId, atNs: `${at}000000` });
      });
      const blocks = [...notices, ...joinLines(read.lines)];
      if (!(await this.#writer.writeBlocks(blocks, format.forDeletedTask(copy)))) return;
    }
  }

  #openLive(): void {
    const { query } = this.#options;
    this.#requestNew(query);
    if (!query.follow) return;
    // A task that appears later is shown from its first line.
    const fromStart = { ...query, tail: undefined, since: undefined };
    const poll = setInterval(() => {
      const isPaused = this.#response.writableNeedDrain;
      if (isPaused && this.#writer.countRequests() >= LOG_PAUSED_REQUESTS_MAX) return;
      this.#requestNew(fromStart);
      this.#endWhenDone();
    }, LOG_FOLLOW_POLL_MS);
    onceClosed(this.#response, () => clearInterval(poll));
  }

  /** Asks each node once for all its tasks that were not requested yet. */
  #requestNew(query: LogQuery): void {
    const byNode = new Map<string, Task[]>();
    for (const task of this.#options.selection.tasks()) {
      if (task.nodeId === undefined || this.#requested.has(task.id)) continue;
      this.#requested.add(task.id);
      const tasks = byNode.get(task.nodeId) ?? [];
      byNode.set(task.nodeId, tasks);
      tasks.push(task);
    }
    const nodes = new Set([...this.#nodes.keys(), ...byNode.keys()]).size;
    for (const [nodeId, tasks] of byNode) {
      while (tasks.length > 0) this.#request(nodeId, tasks.splice(0, LOG_TASKS_MAX), query, nodes);
    }
  }

  /** Uses the node's open link if it can, because a node serves only so many. */
  #request(nodeId: string, tasks: readonly Task[], query: LogQuery, nodes: number): void {
    const { pattern, format } = this.#options;
    const request = buildRequest(tasks, query, pattern);
    let source = this.#nodes.get(nodeId);
    if (source?.link.add(request) !== true) {
      const link = this.#writer.open({ nodeId, request, nodes });
      source = { nodeId, link, tasks: new Map(), reachedAt: 0 };
      this.#nodes.set(nodeId, source);
      this.#sources.add(source);
      void this.#copy(source, query);
    }
    for (const task of tasks) {
      source.tasks.set(task.id, { task, format: format.forTask(task, nodeId) });
    }
  }

  async #copy(source: NodeSource, query: LogQuery): Promise<void> {
    const end = await this.#writer.forward(source.link, async (blocks) => {
      for (const { taskId } of blocks) if (source.tasks.has(taskId)) this.#received.add(taskId);
      await this.#write(source, blocks);
      const last = blocks.at(-1);
      if (last !== undefined) this.#advance(source, Number(last.atNs.slice(0, -6)));
    });
    if (end?.failure !== undefined && end.isGivenUp) {
      const message = `node ${this.#getNodeName(source.nodeId)} ended the search: ${end.failure}`;
      this.#end(this.#options.format.formatEnd("failed", message));
    } else if (end?.failure !== undefined) await this.#fallBackToCopies(source, query, end.failure);
    this.#finish(source);
  }

  /** A line of a task that was not requested is dropped. */
  #write({ tasks }: NodeSource, blocks: readonly LogLine[]): Promise<boolean> {
    return this.#writer.writeBlocks(
      blocks,
      (block) => tasks.get(block.taskId)?.format(block) ?? [],
    );
  }

  /** Falls back to the managers' copies of the logs when a node does not respond. */
  async #fallBackToCopies(source: NodeSource, query: LogQuery, reason: string): Promise<void> {
    const { nodeId } = source;
    const tasks = [...source.tasks.values()].map(({ task }) => task);
    const silent = tasks.filter(({ id }) => !this.#received.has(id));
    const write = (lines: readonly LogLine[]): Promise<boolean> =>
      this.#write(source, joinLines(lines));
    const gaps = await writeCopiedLogs(this.#backend, { nodeId, tasks: silent, query, write });
    if (this.#response.destroyed) return;
    if (gaps !== undefined) await this.#reportMissing(source, `${reason}; missing: ${gaps}`);
    else if (silent.length < tasks.length) await this.#reportMissing(source, reason);
  }

  async #reportMissing(source: NodeSource, reason: string): Promise<void> {
    const { nodeId } = source;
    this.#backend.metrics.count("skein_api_log_nodes_missing_total");
    this.#backend.log.write("warn", "node missing from a log stream", { nodeId, reason });
    const message = `node ${this.#getNodeName(nodeId)} is not available: ${reason}`;
    if (!this.#options.query.follow) return void this.#reasons.push(message);
    const [taskId = ""] = source.tasks.keys();
    const stamp = { taskId: asTaskId(taskId), atNs: `${this.#backend.wall()}000000` };
    await this.#write(source, [createLogNotice("unreachable", message, stamp)]);
  }

  #getNodeName(nodeId: string): string {
    return this.#backend.view.nodes.get(asNodeId(nodeId))?.description.hostname ?? nodeId;
  }

  /** Sends a watermark if the slowest source has come further. */
  #advance(source: Source, reachedAt: number): void {
    const { query, format } = this.#options;
    source.reachedAt = reachedAt;
    if (query.follow || format.formatWatermark === undefined) return;
    const watermark = Math.min(...[...this.#sources].map((each) => each.reachedAt));
    if (watermark <= this.#watermark || !Number.isFinite(watermark) || this.#hasEnded()) return;
    this.#watermark = watermark;
    this.#response.write(format.formatWatermark(watermark));
  }

  #finish(source: Source): void {
    this.#sources.delete(source);
    this.#advance(source, Number.POSITIVE_INFINITY);
    this.#endWhenDone();
  }

  #endWhenDone(): void {
    const { query, selection, format } = this.#options;
    if (this.#sources.size > 0 || (query.follow && !selection.isOver())) return;
    if (this.#reasons.length === 0) return this.#end(new Uint8Array());
    const message =
      "Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. " +
      `some logs could not be retrieved for the following reasons: ${this.#reasons.join(", ")}`;
    this.#end(format.formatEnd("incomplete", message));
  }

  #end(frame: Uint8Array): void {
    if (!this.#hasEnded()) this.#response.end(frame);
  }

  #hasEnded(): boolean {
    return this.#response.writableEnded || this.#response.destroyed;
  }
}

function buildRequest(
  tasks: readonly Task[],
  { follow, stdout, stderr, tail, since, until, positions }: LogQuery,
  pattern: LinePattern | undefined,
): LogRequest {
  return {
    taskIds: tasks.map((task) => task.id),
    follow,
    stdout,
    stderr,
    blocks: true,
    ...(tail === undefined ? {} : { tail }),
    ...(since === undefined ? {} : { since }),
    ...(until === undefined ? {} : { until }),
    ...(positions && { reportsTrimmed: true }),
    ...(pattern && { pattern }),
  };
}

/** For each copy, a time before the first line of that copy and of all later ones. */
function listEarliestTimes(copies: readonly DeletedTaskCopy[]): readonly number[] {
  let earliest = Number.POSITIVE_INFINITY;
  const times = copies.toReversed().map(({ deleted }) => {
    earliest = Math.min(earliest, (deleted.result?.createdAt ?? 0) - CREATION_SKEW_MS);
    return earliest;
  });
  return times.toReversed();
}
