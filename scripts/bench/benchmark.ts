/** What the registry knows of a benchmark. */
import type { BenchRequirement } from "./requirements.ts";

export interface BenchOptions {
  /** The ROUNDS argument. `Benchmark.argument` says what it counts. */
  readonly rounds: number;
  /** The short form must end within three minutes, including setup and cleanup. */
  readonly short: boolean;
}

export interface Benchmark {
  /** One line for the list of benchmarks. */
  readonly measures: string;
  /** How the short form differs, apart from its rounds and their length. */
  readonly shortForm?: string;
  /** What ROUNDS counts, its default in each form, and the most that is used. */
  readonly argument: {
    readonly counts: string;
    readonly full: number;
    readonly short: number;
    readonly max?: number;
  };
  /** The benchmark does not start without these. */
  readonly needs?: readonly BenchRequirement[];
  /** Without these it measures Skein alone, and is not published. */
  readonly peers?: readonly BenchRequirement[];
  /** Without a `page`: the figure in the manual that it backs, or the promise that it guards. */
  readonly purpose?: string;
  /** Its section of the benchmarks page. The method is Markdown, and holds no results. */
  readonly page?: {
    readonly title: string;
    readonly method: string;
    /** The form that is published, if not the short one. */
    readonly options?: BenchOptions;
  };
  /** Imports its code lazily, so that no benchmark carries the modules of the others. */
  readonly run: (options: BenchOptions) => Promise<void>;
}

export type Benchmarks = Readonly<Record<string, Benchmark>>;

export function chooseBenchOptions(
  { argument }: Benchmark,
  short: boolean,
  rounds?: number,
): BenchOptions {
  const wanted = rounds ?? argument[short ? "short" : "full"];
  return { short, rounds: Math.min(wanted, argument.max ?? wanted) };
}
