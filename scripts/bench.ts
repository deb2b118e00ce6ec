/**
 * The command line of the benchmarks. They are never part of a test: a reader compares each figure
 * with a peer that was measured in the same run.
 */
import { chooseBenchOptions } from "./bench/benchmark.ts";
import { publishBenchmarks, writeBenchmarkPages } from "./bench/publish.ts";
import { BENCHMARKS } from "./bench/registry.ts";
import { listMissingRequirements } from "./bench/requirements.ts";
import { runBenchmark } from "./bench/runner.ts";

const USAGE = `Usage:
  npm run bench -- NAME [ROUNDS] [--short]  Print one JSON object per result
  npm run bench -- publish [NAME...]        Measure and write the benchmarks page
  npm run bench -- render                   Write the page and the README's figures again

Benchmarks:
${Object.entries(BENCHMARKS)
  .map(([name, { measures }]) => `  ${name.padEnd(19)}${measures}`)
  .join("\n")}`;

const interrupt = new AbortController();
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) {
  process.on(signal, () => interrupt.abort(`it was interrupted by ${signal}`));
}
process.stdout.on("error", () => interrupt.abort("its output was closed"));

const problems = await main(process.argv.slice(2));
for (const problem of problems) console.error(problem);
if (problems.length > 0) process.exitCode = 1;

async function main(args: readonly string[]): Promise<readonly string[]> {
  if (args.includes("--help")) {
    console.log(USAGE);
    return [];
  }
  if (args[0] === "publish") return publishBenchmarks(args.slice(1), interrupt.signal);
  if (args[0] === "render") {
    writeBenchmarkPages();
    return [];
  }
  const [name = "", ...rest] = args.filter((word) => word !== "--short");
  const benchmark = Object.hasOwn(BENCHMARKS, name) ? BENCHMARKS[name] : undefined;
  if (benchmark === undefined) refuse(name, `choose one of the names below\n\n${USAGE}`);
  const rounds = rest.join(" ");
  if (!/^([1-9]\d*)?$/.test(rounds)) refuse(name, `ROUNDS must be 1 or more, not "${rounds}"`);
  const missing = listMissingRequirements(benchmark.needs);
  if (missing.length > 0) refuse(name, missing.join("; "));
  for (const text of listMissingRequirements(benchmark.peers)) {
    console.error(`A comparison is left out, because ${text}`);
  }
  const short = args.includes("--short");
  const options = chooseBenchOptions(benchmark, short, rounds === "" ? undefined : Number(rounds));
  const { failure } = await runBenchmark(name, options, interrupt.signal);
  return failure === undefined ? [] : [`Benchmark ${name} failed: ${failure}`];
}

function refuse(name: string, reason: string): never {
  console.error(`Cannot run benchmark ${name}: ${reason}`);
  process.exit(2);
}
