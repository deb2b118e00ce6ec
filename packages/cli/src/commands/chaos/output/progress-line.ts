/** Formats the line that says what a run is doing. Pure. */
import { formatList } from "@skein/dashboard/model/format";
import { listBadSamples, type Sample } from "../outcome.ts";
import { formatFault, type PlannedFault } from "../plan.ts";

export type Phase = "start" | "baseline" | "fault" | "recovery" | "comparison" | "aftermath";

export interface ProgressState {
  readonly phase: Phase;
  /** Replaces the name of the phase. */
  readonly note: string | undefined;
  /** Undefined before the first fault. */
  readonly round: { readonly number: number; readonly count: number } | undefined;
  /** Those of the round that have begun. */
  readonly faults: readonly PlannedFault[];
  /** Since the round began, or else the command. */
  readonly elapsedMs: number;
  readonly samples: readonly Sample[];
}

const ACTIVITIES: Readonly<Record<Exclude<Phase, "fault">, string>> = {
  start: "waiting for the app",
  baseline: "using the app",
  recovery: "recovering",
  comparison: "listing the IDs",
  aftermath: "watching the app",
};

/** The most important parts come first, because a narrow terminal cuts off the end. */
export function formatProgress(state: ProgressState): string {
  const { round, faults, elapsedMs, samples, note } = state;
  const position = round ? `${round.number}/${round.count}` : "start";
  const subject = faults.map(formatFault).join(" + ") || "no fault";
  const parts = [subject, `${Math.floor(elapsedMs / 1000)} s`, ...formatCounts(samples)];
  return `[${position}] ${parts.join(", ")}: ${note || describePhase(state)}`;
}

/** Lets the library tell these lines from the command's other output. */
export function isProgressLine(line: string): boolean {
  return /^\[(start|\d+\/\d+)\] /.test(line);
}

function formatCounts(samples: readonly Sample[]): readonly string[] {
  if (samples.length === 0) return [];
  const bad = listBadSamples({ samples, now: 0, slowMs: Infinity }).size;
  const expected = samples.filter(({ error }) => error !== undefined).length - bad;
  const failed = `${bad}/${samples.length} failed`;
  return [expected === 0 ? failed : `${failed} (+${expected} expected)`];
}

function describePhase({ phase, faults }: ProgressState): string {
  if (phase !== "fault") return ACTIVITIES[phase];
  return `fault on ${formatList([...new Set(faults.map(({ target }) => target))])}`;
}
