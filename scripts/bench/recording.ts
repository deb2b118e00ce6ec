/**
 * What recording costs. Two clusters, one with `SKEIN_RECORD=off`, take the same writes in turn.
 * The figure is the processor time of all their processes for one write.
 *
 * Two equal clusters differ by a few percent, because each process compiles and collects garbage in
 * its own way. So every round has a new pair, and the ratios come with their standard error. The
 * order matters too: four rounds cover who starts first and who takes the first turn.
 * Each cluster idles during the other's turn, so its heartbeats and probes are counted twice.
 * `SKEIN_RECORD=off` in the environment shows the spread: then neither cluster records.
 */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import type { BenchOptions } from "./benchmark.ts";
import { report, reportSamples } from "./report.ts";
import { readCpuMicroseconds } from "./usage.ts";
import { configName, ourWrites } from "./writes.ts";

interface Load {
  readonly name: string;
  readonly connections: number;
  /** Both clusters get equally many, so they take their snapshots at the same writes. */
  readonly requests: number;
  readonly phases: number;
  /**
   * Each request is followed by one that removes its config. A store that grows has few and large
   * snapshots and collections, which make single rounds differ more.
   */
  readonly removes: boolean;
}

/** A turn does not divide the interval of snapshots, or they would always slow the same side. */
const FULL = { connections: 64, requests: 470, removes: true };
const WARM_UP: Load = { ...FULL, name: "warm-up", phases: 40 };
const LOADS: readonly Load[] = [
  { ...FULL, name: "a write at full load, steady store", phases: 50 },
  { name: "a write, 1 connection", connections: 1, requests: 200, phases: 12, removes: false },
  { ...FULL, name: "a write at full load", requests: 940, phases: 24, removes: false },
];
const PHASE_MS_MAX = 60_000;

/** The recorded cluster, then the other. */
type Pair<Value> = readonly [Value, Value];

export async function benchRecording({ rounds, short }: BenchOptions): Promise<void> {
  const results: Awaited<ReturnType<typeof measurePair>>[] = [];
  for (let round = 0; round < rounds; round += 1) results.push(await measurePair(round, short));
  const base = { bench: "recording", better: "lower" } as const;
  for (const [at, { name }] of LOADS.entries()) {
    const of = (side: 0 | 1): number[] => results.flatMap(({ costs }) => costs[at]?.[side] ?? []);
    const peer = { name: "SKEIN_RECORD=off", values: of(1) };
    reportSamples({ ...base, case: name, unit: "us" }, of(0), peer);
    const ratios = results.map(({ costs }) => (costs[at]?.[0] ?? 0) / (costs[at]?.[1] ?? 0));
    if (rounds > 1) console.error(`${name}: ${describeMean(ratios)}`);
  }
  const ours = Math.max(...results.map(({ ring }) => ring)) / 1e6;
  report({ ...base, case: "largest ring of a manager", unit: "MB", ours, peer: null });
}

function describeMean(values: readonly number[]): string {
  const mean = values.reduce((sum, value) => sum + value, 0) / values.length;
  const squares = values.reduce((sum, value) => sum + (value - mean) ** 2, 0);
  const error = Math.sqrt(squares / (values.length - 1) / values.length);
  return `mean ${mean.toFixed(3)}, standard error ${error.toFixed(3)}`;
}

async function measurePair(round: number, short: boolean) {
  const sized = (load: Load): Load =>
    short ? { ...load, phases: Math.ceil(load.phases / 6) } : load;
  const on = new LocalCluster("recorded");
  const off = new LocalCluster("unrecorded");
  try {
    const starts = [() => start(on, process.env["SKEIN_RECORD"] ?? "5m"), () => start(off, "off")];
    for (const begin of inOrder(starts, round >> 1)) await begin();
    await measure([on, off], sized(WARM_UP), round);
    const costs: Pair<number>[] = [];
    for (const load of LOADS) costs.push(await measure([on, off], sized(load), round));
    const ratios = costs.map(([ours, other]) => (ours / other).toFixed(3));
    console.error(`round ${round + 1}: ${ratios.join(", ")}`);
    return { costs, ring: Math.max(...on.managers().map(({ name }) => ringBytes(on, name))) };
  } finally {
    await on.down();
    await off.down();
  }
}

async function start(cluster: LocalCluster, SKEIN_RECORD: string): Promise<void> {
  const up = ["up", "--detach", "--managers", "3", "--workers", "1"];
  await cluster.skeinIn({ cwd: REPOSITORY, env: { SKEIN_RECORD } }, ...up);
}

/** Counts the time between a cluster's turns too, because the ring is written then. */
async function measure(pair: Pair<LocalCluster>, load: Load, round: number): Promise<Pair<number>> {
  const { name, connections, requests, phases, removes } = load;
  const before = [usedUs(pair[0]), usedUs(pair[1])] as const;
  for (let phase = 0; phase < phases; phase += 1) {
    for (const cluster of inOrder(pair, round + phase)) {
      const run = `${requests}-${phase}`;
      const undo = removes ? { made: (n: number) => `/configs/${configName(run, n)}` } : {};
      const options = { connections, requests, durationMs: PHASE_MS_MAX, ...undo };
      const { errors } = await ourWrites(cluster, options, run);
      if (errors > 0) throw new Error(`${name}: ${errors} writes failed`);
    }
  }
  const writes = requests * phases * (removes ? 2 : 1);
  const each = (side: 0 | 1): number => (usedUs(pair[side]) - before[side]) / writes;
  return [each(0), each(1)];
}

function inOrder<Value>(values: readonly Value[], phase: number): readonly Value[] {
  return phase % 2 === 0 ? values : values.toReversed();
}

function usedUs(cluster: LocalCluster): number {
  const pids = cluster
    .nodes()
    .flatMap(({ pids }) => [pids.manager ?? [], pids.worker ?? []].flat());
  return readCpuMicroseconds(...pids);
}

function ringBytes(cluster: LocalCluster, node: string): number {
  const ring = join(cluster.stateDir, node, "recording", "manager");
  if (!existsSync(ring)) return 0;
  return readdirSync(ring).reduce((sum, name) => sum + statSync(join(ring, name)).size, 0);
}
