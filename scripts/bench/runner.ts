/** Runs a benchmark in a process of its own, limits its time, and collects its results. */
import { fileURLToPath } from "node:url";
import type { BenchOptions } from "./benchmark.ts";
import { runIsolated } from "./isolation.ts";
import type { BenchResult } from "./report.ts";

/** With the grace period and the cleanup, a short form ends within three minutes. */
const SHORT_MS_MAX = 170_000;
const GRACE_MS = 7000;
const CHILD = fileURLToPath(new URL("child.ts", import.meta.url));

export interface BenchOutcome {
  readonly results: readonly BenchResult[];
  /** Why the results are incomplete or not to be trusted. */
  readonly failure?: string;
}

/** Prints the results too. Without `msMax`, only a short form has a time limit. */
export async function runBenchmark(
  name: string,
  { rounds, short }: BenchOptions,
  interrupt: AbortSignal,
  msMax?: number,
): Promise<BenchOutcome> {
  const deadline = new AbortController();
  const limitMs = msMax ?? (short ? SHORT_MS_MAX : undefined);
  const expire = (afterMs: number): void =>
    deadline.abort(`it was stopped after ${afterMs / 1000} s`);
  const timer = limitMs === undefined ? undefined : setTimeout(expire, limitMs, limitMs);
  const signal = AbortSignal.any([interrupt, deadline.signal]);
  const argv = [
    process.execPath,
    "--import=tsx",
    CHILD,
    name,
    `${rounds}`,
    short ? "short" : "full",
  ];
  const results: BenchResult[] = [];
  const onLine = (line: string): void => {
    const result = parseResult(line);
    if (result === undefined) return console.error(line);
    results.push(result);
    console.log(line);
  };
  const isOk = await runIsolated({ argv, onLine, signal, graceMs: GRACE_MS });
  clearTimeout(timer);
  if (signal.aborted) return { results, failure: String(signal.reason) };
  return isOk ? { results } : { results, failure: "it ended with an error" };
}

function parseResult(line: string): BenchResult | undefined {
  try {
    const value = JSON.parse(line);
    return "ours" in value ? value : undefined;
  } catch {
    return undefined;
  }
}
