/** What the stored reports say about a run, as plain text. Pure. */
import type { TextMask } from "@skein/common/mask-values";
import { removeColours } from "../../../output/terminal.ts";
import { decideOutcome } from "../outcome.ts";
import { isTrial, type Step } from "../report.ts";
import { formatCells, formatStep, type RowFormat } from "../rows.ts";

export interface RecordedRow {
  readonly verdict: "passed" | "failed" | "skipped";
  /** The first is the fault, and the last its result. */
  readonly cells: readonly string[];
  readonly details: readonly string[];
  /** The time of its requests. A skipped fault has none. */
  readonly period: Period | undefined;
}

/** In the time of `performance.now()`. */
export interface Period {
  readonly from: number;
  readonly to: number;
}

export interface RunRecord {
  /** Of the tested services or stack. */
  readonly name: string;
  /** With `error`, the run has ended before it had a verdict. */
  readonly verdict: "passed" | "failed" | "error";
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  readonly durationMs: number;
  readonly rows: readonly RecordedRow[];
  /** The verdict in one line. */
  readonly headline: string;
  /** The summary and the warnings, or the error. */
  readonly ending: readonly string[];
}

export function recordStep(step: Step, format: RowFormat, repeat: string): RecordedRow {
  const cells = formatCells(step, format.tolerance);
  const [, ...lines] = formatStep(step, format, repeat);
  const details = lines.map((line) => removeColours(line).trim());
  if (!isTrial(step)) return { verdict: "skipped", cells, details, period: undefined };

  const { samples, now } = step.traffic;
  const verdict = decideOutcome(step, format.tolerance).passed ? "passed" : "failed";
  return { verdict, cells, details, period: { from: samples[0]?.startedAt ?? now, to: now } };
}

/** Masks the texts that can quote a program or a command. Names stay: a CI server tracks them. */
export function maskRecord(record: RunRecord, mask: TextMask): RunRecord {
  return {
    ...record,
    rows: record.rows.map((row) => ({ ...row, details: row.details.map(mask) })),
    headline: mask(record.headline),
    ending: record.ending.map(mask),
  };
}
