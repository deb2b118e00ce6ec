/** The command line of `scripts/test.ts`. */
import { parseArgs } from "node:util";
import { TIERS, type Tier } from "../suites.ts";
import type { Shard } from "./schedule.ts";

export interface TestArguments {
  readonly tier: Tier;
  readonly names: readonly string[];
  readonly shard: Shard;
}

export function parseTestArguments(args: readonly string[]): TestArguments | { error: string } {
  const options = { shard: { type: "string", default: "1/1" } } as const;
  const { values, positionals } = parseArgs({ args: [...args], options, strict: false });
  const unknown = Object.keys(values).find((name) => name !== "shard");
  if (unknown !== undefined) {
    return { error: `Cannot run tests: unknown option --${unknown}. The only one is --shard K/N.` };
  }
  const [first, ...names] = positionals;
  const tier = TIERS.find((name) => name === first);
  if (tier === undefined) return { error: `Cannot run tests: name a tier: ${TIERS.join(", ")}.` };
  const [, index, count] = /^([1-9]\d?)\/([1-9]\d?)$/.exec(String(values.shard)) ?? [];
  if (index === undefined || Number(index) > Number(count)) {
    return { error: "Cannot run tests: --shard takes K/N, such as 2/4, with 1 <= K <= N <= 99." };
  }
  return { tier, names, shard: { index: Number(index), count: Number(count) } };
}
