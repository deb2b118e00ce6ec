/** One JSON object a line, so that runs can be compared by a program. */
import { median, percentile, roundFigure } from "./statistics.ts";

export interface BenchCase {
  readonly bench: string;
  readonly case: string;
  readonly unit: string;
  readonly better: "higher" | "lower";
  /** Of the samples if they are times, and of the requests' latencies in ms if they are rates. */
  readonly p50?: number;
  readonly p99?: number;
  readonly detail?: string;
  /** The result is printed and saved, but left off the benchmarks page. */
  readonly secondary?: boolean;
}

export interface BenchSpread {
  readonly samples?: number;
  readonly min?: number;
  readonly max?: number;
}

export interface PeerResult extends BenchSpread {
  readonly name: string;
  readonly value: number;
  readonly p99?: number;
}

export interface BenchResult extends BenchCase, BenchSpread {
  readonly ours: number;
  /** The system compared with, measured in the same run. Null if there is none. */
  readonly peer: PeerResult | null;
}

export interface PeerSamples {
  readonly name: string;
  readonly values: readonly number[];
  readonly p99?: number;
}

/** Reports a count or a single observation. Use `reportSamples` for whatever can be repeated. */
export function report(result: BenchResult): void {
  const { ours, peer, samples = 1, min = ours, max = ours } = result;
  const ratio = peer === null ? null : Number((ours / peer.value).toFixed(3));
  console.log(JSON.stringify({ ...result, samples, min, max, ratio }));
}

export type CountReporter = (
  name: string,
  unit: string,
  ours: number,
  better?: BenchCase["better"],
) => void;

/** A short form of `report`, for results without a peer. */
export function createCountReporter(bench: string): CountReporter {
  return (name, unit, ours, better = "lower") =>
    report({ bench, case: name, unit, better, ours: roundFigure(ours), peer: null });
}

/** Reports the median and the range of our samples, and of the peer's. */
export function reportSamples(
  about: BenchCase,
  values: readonly number[],
  peer?: PeerSamples,
): void {
  report(summarizeSamples(about, values, peer));
}

export function summarizeSamples(
  about: BenchCase,
  values: readonly number[],
  peer?: PeerSamples,
): BenchResult {
  const own = { ...about, ours: roundFigure(median(values)), ...spreadOf(values) };
  if (peer === undefined) return { ...own, peer: null };
  const { values: theirs, ...rest } = peer;
  return { ...own, peer: { ...rest, value: roundFigure(median(theirs)), ...spreadOf(theirs) } };
}

/** Like `reportSamples`, for milliseconds. */
export function reportTimes(
  bench: string,
  name: string,
  times: readonly number[],
  peer?: { readonly name: string; readonly times: readonly number[] },
): void {
  const p99Of = (values: readonly number[]): number => roundFigure(percentile(values, 0.99));
  const p50 = roundFigure(median(times));
  reportSamples(
    { bench, case: name, unit: "ms", better: "lower", p50, p99: p99Of(times) },
    times,
    peer && { name: peer.name, values: peer.times, p99: p99Of(peer.times) },
  );
}

function spreadOf(values: readonly number[]): BenchSpread {
  const [min, max] = [percentile(values, 0), percentile(values, 1)];
  return { samples: values.length, min: roundFigure(min), max: roundFigure(max) };
}

/** Formats a Markdown table. */
export function formatMarkdownTable(
  head: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [line(head), `|${"---|".repeat(head.length)}`, ...rows.map(line)].join("\n");
}
