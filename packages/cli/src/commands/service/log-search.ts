/** The client's part of `--grep`. It filters what no node has filtered, and shows the progress. */
import type { LinePattern } from "@skein/common/io/line-matcher";
import { PatternThread } from "@skein/common/system/pattern-thread";
import { systemClock } from "@skein/common/system/system-clock";
import {
  countCoveredBytes,
  joinUnfilteredLines,
  keepMatchingLines,
} from "@skein/common/wire/log-blocks";
import { type LogBlockBatch, type TaskLogBlock, withPatternRemedy } from "../../api/log-blocks.ts";
import { createProgressLine, type ProgressLine } from "../../output/progress.ts";
import { CommandError } from "../shared/target.ts";

const PROGRESS_MS = 1000;

export class LogSearch {
  readonly #pattern: LinePattern;
  readonly #what: string;
  readonly #thread = new PatternThread(systemClock());
  readonly #progress: ProgressLine;
  readonly #timer: NodeJS.Timeout;
  #searchedBytes = 0;

  constructor(pattern: LinePattern, what: string, showsProgress: boolean) {
    this.#pattern = pattern;
    this.#what = what;
    this.#progress = createProgressLine(process.stderr, showsProgress);
    this.#timer = setInterval(() => {
      this.#progress.update(`Searching… ${(this.#searchedBytes / 1e6).toFixed(1)} MB so far`);
    }, PROGRESS_MS).unref();
  }

  async *filter(stream: AsyncIterable<LogBlockBatch>): AsyncGenerator<LogBlockBatch> {
    for await (const { blocks, watermark } of stream) {
      const filtered = await this.#match(blocks);
      for (const block of filtered) this.#searchedBytes += countCoveredBytes(block);
      yield { blocks: filtered.filter(({ line }) => line.length > 0), watermark };
    }
  }

  /** Call before printing. */
  hideProgress(): void {
    this.#progress.done();
    this.#timer.refresh();
  }

  close(): void {
    this.#progress.done();
    clearInterval(this.#timer);
    this.#thread.close();
  }

  #match(blocks: readonly TaskLogBlock[]): Promise<readonly TaskLogBlock[]> {
    const lines = joinUnfilteredLines(blocks);
    if (lines.length === 0) return Promise.resolve(blocks);
    return new Promise((resolve, reject) => {
      this.#thread.match(this.#pattern, lines, (result) => {
        if (result.ok) return resolve(keepMatchingLines(blocks, result.value));
        reject(
          new CommandError(`Cannot ${this.#what}: ${withPatternRemedy(result.error.message)}`),
        );
      });
    });
  }
}
