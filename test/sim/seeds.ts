/** Reads from the environment which seeds a simulator suite runs, and which it runs twice. */
import { IS_LONG } from "../support/tier.ts";

interface Wanted {
  /** The default number of seeds. */
  readonly count: number;
  /** The name of the environment variable that overrides `count`. */
  readonly variable: string;
  /** Seeds that once found a bug. */
  readonly regressions?: readonly number[];
}

/** Seeds 1 to n and the regressions, or only SKEIN_SEED if that is set. */
export function listSeeds({ count, variable, regressions = [] }: Wanted): readonly number[] {
  const alone = process.env["SKEIN_SEED"];
  if (alone !== undefined) return [Number(alone)];
  const length = Number(process.env[variable] ?? count);
  return [...new Set([...Array.from({ length }, (_, at) => at + 1), ...regressions])];
}

/** The runs to repeat as a check of determinism: the first `few`, or all in the long tier. */
export function runTwice<T>(reports: readonly T[], few: number): readonly T[] {
  return IS_LONG ? reports : reports.slice(0, few);
}
