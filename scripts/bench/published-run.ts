/** The raw results behind the benchmarks page, and the loop that measures them. */
import { type Benchmarks, type BenchOptions, chooseBenchOptions } from "./benchmark.ts";
import {
  type CpuLoad,
  computeCpuLoad,
  describeBusyMachine,
  type QuietWaitDeps,
  waitForQuietMachine,
} from "./busy.ts";
import type { BenchOutcome } from "./runner.ts";

/** Where and on what a benchmark ran. */
export interface BenchSetup {
  readonly date: string;
  readonly skein: string;
  readonly machine: string;
  readonly software: string;
}

export interface BenchRecord extends BenchOutcome {
  readonly setup: BenchSetup;
  readonly options: BenchOptions;
  readonly seconds: number;
  readonly load: CpuLoad;
}

export type PublishedRun = Readonly<Record<string, BenchRecord>>;

export interface PublishDeps extends QuietWaitDeps {
  readonly ownPid: number;
  readonly setup: BenchSetup;
  readonly run: (name: string, options: BenchOptions) => Promise<BenchOutcome>;
  readonly save: (name: string, record: BenchRecord) => void;
}

/**
 * Measures and saves each benchmark, even after one has failed. Stops and returns the reason if
 * the machine stays busy.
 */
export async function measureForPage(
  benchmarks: Benchmarks,
  deps: PublishDeps,
): Promise<string | undefined> {
  for (const [name, benchmark] of Object.entries(benchmarks)) {
    const refusal = await waitForQuietMachine(deps);
    if (refusal !== undefined) return `Cannot start benchmark ${name}: ${refusal}`;
    const options = benchmark.page?.options ?? chooseBenchOptions(benchmark, true);
    const before = deps.readCpu();
    const { results, failure: error } = await deps.run(name, options);
    const after = deps.readCpu();
    const load = computeCpuLoad(before, after, deps.ownPid);
    const failure = error ?? describeBusyMachine(load.others);
    const seconds = Math.round((after.atMs - before.atMs) / 1000);
    const record = { setup: deps.setup, options, seconds, load, results };
    deps.save(name, failure === undefined ? record : { ...record, failure });
  }
  return undefined;
}
