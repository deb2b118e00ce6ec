/**
 * Runs patterns on one thread, so that they delay no heartbeat and use at most one core. Searches
 * take turns. The thread is ended to stop a match, and runs only while there is work for it.
 */
import { setFlagsFromString } from "node:v8";
import { Worker } from "node:worker_threads";
import { errorMessage } from "../error-message.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { LineMatchError, LineMatcher, LinePattern } from "../io/line-matcher.ts";
import { PATTERN_LINE_MS_MAX } from "../limits.ts";
import { fail, ok } from "../result.ts";

/** A search that has run this long goes to the end of the queue, after its current line. */
const PATTERN_TURN_MS = 50;
/** An idle thread ends after this long, and returns its memory. */
const PATTERN_THREAD_IDLE_MS = 10_000;

interface Turn {
  readonly pattern: LinePattern;
  readonly lines: Uint8Array;
  readonly turnMs: number;
}

interface TurnResult {
  readonly matches: readonly number[];
  readonly searchedBytes: number;
}

interface Job {
  readonly pattern: LinePattern;
  readonly lines: Uint8Array;
  readonly done: Parameters<LineMatcher["match"]>[2];
  readonly matches: number[];
  searchedBytes: number;
}

/** The thread gets this function as text, so it may use nothing else of this file. */
function runTurn({ pattern, lines, turnMs }: Turn): TurnResult {
  const expression = new RegExp(pattern.source, pattern.ignoreCase ? "i" : "");
  const bytes = Buffer.from(lines.buffer, lines.byteOffset, lines.length);
  const text = bytes.toString();
  const hasSameOffsets = text.length === bytes.length;
  const endsAt = Date.now() + turnMs;
  const matches: number[] = [];
  let searchedBytes = 0;
  for (let from = 0; from < text.length; ) {
    const newline = text.indexOf("\n", from);
    const end = 1 + (hasSameOffsets ? newline : bytes.indexOf(10, searchedBytes));
    const line = text.slice(from, text[newline - 1] === "\r" ? newline - 1 : newline);
    if (expression.test(line)) matches.push(searchedBytes, end);
    searchedBytes = end;
    from = newline + 1;
    if (Date.now() > endsAt) break;
  }
  return { matches, searchedBytes };
}

const PROGRAM = `
const { parentPort } = require("node:worker_threads");
parentPort.on("message", (turn) => parentPort.postMessage((${runTurn})(turn)));`;

export class PatternThread implements LineMatcher {
  readonly #clock: Pick<Clock, "after">;
  readonly #waiting = new Set<Job>();
  #running: Job | undefined;
  #thread: Worker | undefined;
  /** Ends the thread: after a turn that takes too long, or when it has been idle. */
  #timer: Timer | undefined;

  constructor(clock: Pick<Clock, "after">) {
    this.#clock = clock;
  }

  match(pattern: LinePattern, lines: Uint8Array, done: Job["done"]): { cancel(): void } {
    const job = { pattern, lines, done, matches: [], searchedBytes: 0 };
    this.#waiting.add(job);
    this.#next();
    const cancel = (): void => {
      this.#waiting.delete(job);
      if (this.#running !== job) return;
      this.#endThread();
      this.#next();
    };
    return { cancel };
  }

  /** Ends the thread. Searches in progress get no result. */
  close(): void {
    this.#waiting.clear();
    this.#endThread();
  }

  #next(): void {
    const [job] = this.#waiting;
    if (job === undefined || this.#running !== undefined) return;
    this.#waiting.delete(job);
    this.#running = job;
    const message = `the pattern took more than ${PATTERN_LINE_MS_MAX / 1000} s for one line`;
    this.#setTimer(PATTERN_LINE_MS_MAX, () => this.#fail({ kind: "too-slow", message }));
    const lines = job.lines.subarray(job.searchedBytes);
    try {
      this.#thread ??= this.#start();
      // oxlint-disable-next-line unicorn/require-post-message-target-origin
      this.#thread.postMessage({ pattern: job.pattern, lines, turnMs: PATTERN_TURN_MS });
    } catch (error) {
      this.#setTimer(0, () => this.#fail({ kind: "failed", message: errorMessage(error) }));
    }
  }

  #start(): Worker {
    // V8 then finishes a match that backtracks too much with its linear-time engine, where it can.
    setFlagsFromString("--enable-experimental-regexp-engine-on-excessive-backtracks");
    const thread = new Worker(PROGRAM, { eval: true, execArgv: [], env: {} });
    thread.on("message", (result: TurnResult) => {
      if (this.#thread === thread) this.#endTurn(result);
    });
    thread.on("error", ({ message }) => {
      if (this.#thread === thread) this.#fail({ kind: "failed", message });
    });
    return thread;
  }

  #endTurn({ matches, searchedBytes }: TurnResult): void {
    const job = this.#running;
    if (job === undefined) return;
    this.#running = undefined;
    this.#setTimer(PATTERN_THREAD_IDLE_MS, () => this.#endThread());
    for (const offset of matches) job.matches.push(job.searchedBytes + offset);
    job.searchedBytes += searchedBytes;
    if (job.searchedBytes < job.lines.length) this.#waiting.add(job);
    else job.done(ok(job.matches));
    this.#next();
  }

  #fail(error: LineMatchError): void {
    const job = this.#running;
    this.#endThread();
    job?.done(fail(error));
    this.#next();
  }

  #endThread(): void {
    this.#timer?.cancel();
    void this.#thread?.terminate();
    this.#thread = undefined;
    this.#running = undefined;
  }

  #setTimer(delayMs: number, callback: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(delayMs, callback);
  }
}
