/** Durable replicated writes over HTTP with three members, beside etcd. */
import { LocalCluster } from "../../test/support/local-cluster.ts";
import type { BenchOptions } from "./benchmark.ts";
import { EtcdCluster } from "./etcd.ts";
import { type LoadOptions, type LoadResult, runLoad, summarizeLoads } from "./load.ts";
import { createLoopbackHost } from "./peer-process.ts";
import { asReplicatedStore, type ReplicatedStore } from "./replicated-store.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

type WriteLoad = Pick<LoadOptions, "connections" | "durationMs">;

const CONNECTIONS = [1, 16, 64, 256];
/** JIT compilation takes a third of a leader's CPU time after 8 s of load, a twelfth after 40 s. */
const WARM_UP = { connections: 64, durationMs: 25_000 };
/** etcd is compiled ahead of time. */
const PEER_WARM_UP = { connections: 64, durationMs: 3000 };

export async function benchWrites({ rounds, short }: BenchOptions): Promise<void> {
  const cluster = new LocalCluster("bench");
  const etcds = (["http", "https"] as const).flatMap(
    (links) => EtcdCluster.create(links, Array.from({ length: 3 }, createLoopbackHost)) ?? [],
  );
  try {
    await cluster.up(3, 1);
    for (const etcd of etcds) await etcd.start();
    for (const etcd of etcds) await runWrites(etcd, PEER_WARM_UP, "warm");
    await runWrites(asReplicatedStore(cluster), WARM_UP, "warm");
    for (const connections of CONNECTIONS) {
      await compare(cluster, etcds, { connections, durationMs: short ? 1500 : 5000 }, rounds);
    }
  } finally {
    for (const etcd of etcds) await etcd.stop();
    await cluster.down();
  }
}

async function compare(
  cluster: LocalCluster,
  peers: readonly ReplicatedStore[],
  load: WriteLoad,
  rounds: number,
): Promise<void> {
  const stores = [asReplicatedStore(cluster), ...peers];
  const [ours = [], ...theirs] = await takeTurns(rounds, stores, (store, round) =>
    runWrites(store, load, `${load.connections}-${round}`),
  );
  const { rates, p50, p99, errors } = summarizeLoads(ours);
  const name = load.connections === 1 ? "1 connection" : `${load.connections} connections`;
  const about = { bench: "writes", case: name, unit: "1/s", better: "higher", p50, p99 } as const;
  if (errors > 0) console.error(`${name}: ${errors} writes failed`);
  for (const [at, peer] of peers.entries()) {
    const other = summarizeLoads(theirs[at] ?? []);
    const detail = `${errors} of Skein's and ${other.errors} of the peer's writes failed`;
    const samples = { name: peer.name, values: other.rates, p99: other.p99 };
    reportSamples({ ...about, ...(errors + other.errors > 0 && { detail }) }, rates, samples);
  }
}

/** A single client writes to the leader. More clients are spread over all members. */
async function runWrites(
  store: ReplicatedStore,
  load: WriteLoad,
  run: string,
): Promise<LoadResult> {
  const leader = await store.findLeader();
  return runLoad({
    ...load,
    targets: [leader, ...store.targets.filter((target) => target !== leader)],
    path: store.write.path,
    body: (n) => store.write.body(`c-${run}-${n}`),
  });
}
