/**
 * `npm run sim -- [--kind KIND] …` runs the simulators. `--seed N` runs one seed and prints
 * its trace. `--start S --seeds N [--jobs J]` runs many. It prints each failing seed with the
 * command that repeats it, and a summary, even when it is interrupted.
 */
import { SeedError } from "../test/sim/report.ts";
import { again, Batch, describeReports } from "./sim/batch.ts";
import { isSimulationKind, runSimulation, type SimulationKind } from "./sim/kinds.ts";

const option = (name: string): string | undefined => {
  const at = process.argv.indexOf(name);
  return at < 0 ? undefined : process.argv[at + 1];
};
const kind = parseKind(option("--kind") ?? "cluster");
if (option("--seeds") === undefined) item(Number(option("--seed") ?? randomSeed()));
else {
  const start = Number(option("--start") ?? randomSeed());
  await new Batch({ kind, start, seeds: Number(option("--seeds")) }).run(
    Number(option("--jobs") ?? 1),
  );
}

function item(seed: number): void {
  const since = Date.now();
  try {
    const report = runSimulation(kind, seed);
    for (const line of report.trace) console.log(line);
    console.log(`seed ${seed}: ok, ${describeReports([report])}, ${Date.now() - since} ms`);
  } catch (error) {
    if (error instanceof SeedError) for (const line of error.trace) console.log(line);
    const cause = error instanceof SeedError ? error.cause : error;
    console.log(`seed ${seed}: ${cause instanceof Error ? cause.stack : String(cause)}`);
    console.log(`again: ${again(kind, seed)}`);
    process.exitCode = 1;
  }
}

function parseKind(name: string): SimulationKind {
  if (isSimulationKind(name)) return name;
  throw new Error(
    `--kind ${name}: there are raft, cluster, volumes, sets, recovery and deployments`,
  );
}

function randomSeed(): number {
  return Math.floor(Math.random() * 1_000_000);
}
