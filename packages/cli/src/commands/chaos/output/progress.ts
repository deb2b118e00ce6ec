/** Shows what a run is doing, and remembers its faults and requests for the evidence. */
import { createProgressLine, type ProgressLine } from "../../../output/progress.ts";
import { renderLine } from "../../../output/terminal.ts";
import { listBadSamples, type Sample } from "../outcome.ts";
import type { PlannedFault } from "../plan.ts";
import { formatProgress, type Phase, type ProgressState } from "./progress-line.ts";

const REDRAW_MS = 250;
/** A log is promised a line every 10 s. The rest is for a busy machine. */
const LOG_PAUSE_MS = 8000;

/** Its times are those of `performance.now()`, like a sample's. */
export interface FaultSpan {
  readonly fault: PlannedFault;
  readonly startedAt: number;
  /** The faults of a round end together. */
  endedAt?: number;
}

export interface WatchedSample extends Sample {
  /** When the probe stopped waiting for it. */
  readonly abortedAt?: number;
  /** It did not succeed, but the verdict does not count that. */
  readonly isExpected?: boolean;
}

export class RunProgress {
  readonly spans: FaultSpan[] = [];
  readonly #line: ProgressLine;
  readonly #timer: NodeJS.Timeout;
  /** The samples of each probe, oldest first. */
  readonly #batches: (readonly WatchedSample[])[] = [];
  #round: ProgressState["round"];
  #roundStart = { at: performance.now(), spans: 0, batches: 0 };
  #phase: Phase = "start";
  #note: string | undefined;

  constructor(stream: NodeJS.WriteStream, isJson: boolean) {
    const isLive = stream.isTTY === true && !isJson;
    this.#line = createProgressLine(stream, isLive);
    this.#timer = isLive
      ? setInterval(() => this.#line.update(this.#format()), REDRAW_MS)
      : setInterval(() => stream.write(`${renderLine(this.#format())}\n`), LOG_PAUSE_MS);
  }

  enter(phase: Phase): void {
    this.#phase = phase;
    this.#note = undefined;
  }

  /** Says what the phase waits for, until the next one begins. */
  note(text: string): void {
    this.#note = text;
  }

  beginRound(number: number, count: number): void {
    this.#round = { number, count };
    const [spans, batches] = [this.spans.length, this.#batches.length];
    this.#roundStart = { at: performance.now(), spans, batches };
    this.enter("baseline");
  }

  beginFault(fault: PlannedFault): void {
    this.spans.push({ fault, startedAt: performance.now() });
    this.enter("fault");
  }

  endFaults(): void {
    const now = performance.now();
    for (const span of this.spans) span.endedAt ??= now;
    this.enter("recovery");
  }

  /** Counts `samples` as they grow. Call the result before an abort makes the open ones fail. */
  watch(samples: readonly Sample[]): () => void {
    const at = this.#batches.push(samples) - 1;
    return () => {
      const abortedAt = performance.now();
      this.#batches[at] = samples.map((each) => (each.endedAt ? each : { ...each, abortedAt }));
    };
  }

  listSamples(slowMs: number): readonly WatchedSample[] {
    return this.#batches.flatMap((samples) => {
      const now = samples.find(({ abortedAt }) => abortedAt)?.abortedAt ?? performance.now();
      const bad = listBadSamples({ samples, now, slowMs });
      return samples.map((sample) => {
        const hasSucceeded = sample.endedAt !== undefined && sample.error === undefined;
        return hasSucceeded || bad.has(sample) ? sample : { ...sample, isExpected: true };
      });
    });
  }

  /** Makes room for other output. The line comes back by itself. */
  clear(): void {
    this.#line.done();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.clear();
  }

  #format(): string {
    const { at, spans, batches } = this.#roundStart;
    return formatProgress({
      phase: this.#phase,
      note: this.#note,
      round: this.#round,
      faults: this.spans.slice(spans).map(({ fault }) => fault),
      elapsedMs: performance.now() - at,
      samples: this.#batches.slice(batches).flat(),
    });
  }
}
