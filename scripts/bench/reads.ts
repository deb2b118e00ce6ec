/**
 * Linearizable reads over HTTP, three members: `GET /configs/NAME` at any manager, each confirmed
 * by a majority before it is answered.
 */
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { runLoad, summarizeLoads } from "./load.ts";
import { reportSamples } from "./report.ts";
import { takeSamples } from "./turns.ts";

const CONNECTIONS = [1, 16, 64];

export async function benchReads(rounds: number): Promise<void> {
  const cluster = new LocalCluster("bench");
  try {
    await cluster.up(3, 1);
    await cluster.writeConfig("read");
    const targets = cluster.managers().map((node) => node.api.replace("unix://", ""));
    const load = { targets, path: "/configs/read" };
    await runLoad({ ...load, connections: 64, durationMs: 3000 });
    for (const connections of CONNECTIONS) {
      const { rates, p50, p99, errors } = summarizeLoads(
        await takeSamples(rounds, () => runLoad({ ...load, connections, durationMs: 3000 })),
      );
      const name = `linearizable reads, ${connections} connections`;
      reportSamples({ bench: "raft", case: name, unit: "1/s", better: "higher", p50, p99 }, rates);
      if (errors > 0) console.error(`${errors} reads failed`);
    }
  } finally {
    await cluster.down();
  }
}
