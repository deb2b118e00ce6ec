/**
 * Stands between the log sessions of one link and that link. It gathers their blocks into
 * messages, and filters them if the request has a pattern.
 *
 * Invariants:
 *   S1. Blocks are sent in the order in which they came, and an end after all earlier blocks.
 *   S2. A request without `follow` gets a message every LOG_PROGRESS_MS, so that a long search is
 *       not mistaken for a silent node.
 *   S3. The sessions pause while LOG_QUEUE_BYTES_MAX wait for the filter or for the window.
 */
import type { LogLine } from "@skein/common/api/log-frame";
import type { Clock, Timer } from "@skein/common/io/clock";
import type {
  LineMatchError,
  LineMatcher,
  LineMatches,
  LinePattern,
} from "@skein/common/io/line-matcher";
import type { Result } from "@skein/common/result";
import {
  countCoveredBytes,
  joinUnfilteredLines,
  keepMatchingLines,
} from "@skein/common/wire/log-blocks";
import {
  type LogMessage,
  type LogRequest,
  type LogResponse,
  logMessageCost,
} from "@skein/common/wire/log-messages";
import { LOG_QUEUE_BYTES_MAX } from "../limits.ts";
import type { LogReader } from "./log-session.ts";

/** The manager gives up on a node after five times this. */
export const LOG_PROGRESS_MS = 1000;
/** A message ends with the block that reaches this size. */
const MESSAGE_BYTES = 64 * 1024;
/** How long blocks wait for others, so that they share a message or a turn of the filter. */
const GATHER_MS = 5;
/** How long the news waits that a search has found nothing in some more blocks. */
const NO_MATCH_WAIT_MS = 250;

export interface BlockSenderDeps {
  readonly clock: Clock;
  /** Absent: blocks are sent unfiltered, and the client filters them. */
  readonly matcher?: LineMatcher | undefined;
}

export interface BlockLink {
  send(message: LogResponse): void;
  /** False while the manager's window is used up. */
  hasCredit(): boolean;
  /** Called when held blocks have left, so that the sessions can continue. */
  resume(): void;
}

export class BlockSender implements LogReader {
  readonly #deps: BlockSenderDeps;
  readonly #link: BlockLink;
  readonly #pattern: LinePattern | undefined;
  readonly #unfiltered = new BlockQueue();
  readonly #unsent = new BlockQueue();
  /** Sessions whose end has not been sent. */
  #ends = 0;
  #search: { cancel(): void } | undefined;
  #gatherTimer: Timer | undefined;
  #noMatchTimer: Timer | undefined;
  #progressTimer: Timer | undefined;
  #isClosed = false;

  constructor(deps: BlockSenderDeps, request: LogRequest, link: BlockLink) {
    this.#deps = deps;
    this.#link = link;
    this.#pattern = request.pattern;
    this.#reportProgress(!request.follow);
  }

  send(message: LogMessage): boolean {
    if (this.#isClosed) return false;
    if (message.kind === "end") this.#ends += 1;
    else this.#unfiltered.add([message]);
    const isDue = message.kind === "end" || this.#unfiltered.bytes > LOG_QUEUE_BYTES_MAX;
    if (isDue) this.#filter();
    else this.#gatherTimer ??= this.#deps.clock.after(GATHER_MS, () => this.resume());
    return true;
  }

  queuedBytes(): number {
    return this.#unfiltered.bytes + this.#unsent.bytes; // S3
  }

  /** Call when the manager has given credit. */
  resume(): void {
    if (this.#isClosed) return;
    this.#filter();
    this.#link.resume();
  }

  close(): void {
    this.#isClosed = true;
    this.#search?.cancel();
    this.#gatherTimer?.cancel();
    this.#noMatchTimer?.cancel();
    this.#progressTimer?.cancel();
  }

  /** S2. A manager of 0.17.0 also waits for the first report before it shares the link. */
  #reportProgress(isRepeated: boolean): void {
    if (this.#link.hasCredit()) this.#link.send({ kind: "blocks", blocks: [] });
    if (!isRepeated) return;
    this.#progressTimer = this.#deps.clock.after(LOG_PROGRESS_MS, () => this.#reportProgress(true));
  }

  #filter(): void {
    this.#gatherTimer?.cancel();
    this.#gatherTimer = undefined;
    const { matcher } = this.#deps;
    if (this.#pattern === undefined || matcher === undefined) {
      this.#unsent.add(this.#unfiltered.take());
    } else if (this.#search === undefined && this.#unfiltered.bytes > 0) {
      const blocks = this.#unfiltered.take();
      this.#search = matcher.match(this.#pattern, joinUnfilteredLines(blocks), (result) =>
        this.#keepMatches(blocks, result),
      );
    }
    this.#flush();
  }

  #keepMatches(blocks: readonly LogLine[], result: Result<LineMatches, LineMatchError>): void {
    this.#search = undefined;
    if (result.ok) {
      const kept = keepMatchingLines(blocks, result.value);
      this.#unsent.add(foldEmptyBlocks([...this.#unsent.take(), ...kept]));
    } else if (result.error.kind === "too-slow") {
      // An end would say that the search is complete.
      this.#ends = 0;
      this.#flush();
      this.close();
      this.#link.send({ kind: "failed", reason: result.error.message });
    } else {
      // The client may have a newer Node.js, which knows the pattern's syntax.
      this.#unsent.add(blocks);
    }
    this.resume();
  }

  #flush(): void {
    const hasNews = this.#ends > 0 || this.#unsent.hasLines();
    if (hasNews) this.#sendUnsent();
    else if (this.#unsent.bytes > 0) {
      this.#noMatchTimer ??= this.#deps.clock.after(NO_MATCH_WAIT_MS, () => {
        this.#noMatchTimer = undefined;
        this.#sendUnsent();
        this.#flush();
      });
    }
  }

  #sendUnsent(): void {
    while (this.#unsent.bytes > 0 && this.#link.hasCredit()) {
      this.#link.send({ kind: "blocks", blocks: this.#unsent.take(MESSAGE_BYTES) });
    }
    if (this.queuedBytes() > 0 || this.#search !== undefined) return; // S1
    if (this.#ends > 0) this.#progressTimer?.cancel();
    for (; this.#ends > 0; this.#ends -= 1) this.#link.send({ kind: "end" });
  }
}

class BlockQueue {
  bytes = 0;
  readonly #blocks: LogLine[] = [];

  add(blocks: readonly LogLine[]): void {
    for (const block of blocks) {
      this.#blocks.push(block);
      this.bytes += logMessageCost(block.line);
    }
  }

  hasLines(): boolean {
    return this.#blocks.some(({ line }) => line.length > 0);
  }

  /** Takes blocks until they reach `wantedBytes`. */
  take(wantedBytes = Number.POSITIVE_INFINITY): readonly LogLine[] {
    const left = this.bytes - wantedBytes;
    let count = 0;
    for (const { line } of this.#blocks) {
      if (this.bytes <= left) break;
      this.bytes -= logMessageCost(line);
      count += 1;
    }
    return this.#blocks.splice(0, count);
  }
}

/** Adds each block without a match to the block that continues it in its file. */
function foldEmptyBlocks(blocks: readonly LogLine[]): readonly LogLine[] {
  const folded = new Set<LogLine>();
  const lastOfFile = new Map<string, LogLine>();
  for (const block of blocks) {
    const file = `${block.taskId} ${block.stream}`;
    const before = lastOfFile.get(file);
    const joined = before === undefined ? undefined : prependEmptyBlock(before, block);
    if (before !== undefined && joined !== undefined) folded.delete(before);
    folded.add(joined ?? block);
    lastOfFile.set(file, joined ?? block);
  }
  return [...folded];
}

function prependEmptyBlock(before: LogLine, block: LogLine): LogLine | undefined {
  const { offset } = before;
  if (before.line.length > 0 || offset === undefined || block.skipped === undefined) return;
  const bytes = countCoveredBytes(before);
  if (offset + bytes !== block.offset) return undefined;
  return { ...block, offset, skipped: block.skipped.with(0, bytes + (block.skipped[0] ?? 0)) };
}
