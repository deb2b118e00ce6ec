/** Runs iperf3 between tasks on two nodes, through a virtual address, on each plane. */
import { planeSchema } from "@skein/common/model/cluster";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { whyNotRootless } from "../../test/kernel/rootless.ts";
import { PlaneCluster } from "./plane-cluster.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const IPERF = findHostTool("iperf3");
const ROUND_SECONDS = 2;
const CLIENT = [IPERF, "--client=sink", "--json"];

/** Each plane has its own cluster. All run at once, so that they can take turns. */
export async function benchOverlay(rounds: number): Promise<void> {
  const problem = whyNotRootless();
  if (problem !== "") console.error(`rootless plane: skipped: ${problem}`);
  const planes = planeSchema.options.filter((plane) => plane !== "rootless" || problem === "");
  const hosts = new BridgedHosts(2 * planes.length);
  const clusters = planes.map((plane, at) => new PlaneCluster(hosts, plane, 2 * at + 1));
  try {
    await hosts.make();
    for (const cluster of clusters) {
      await cluster.start();
      await cluster.create("sink", [IPERF, "--server"]);
    }
    for (const cluster of clusters)
      await cluster.waitFor("client", [IPERF, "-c", "sink", "-n256M"]);
    const rates = await takeTurns(rounds, clusters, async (cluster) =>
      readRate(await cluster.exec("client", [...CLIENT, `--time=${ROUND_SECONDS}`])),
    );
    const kernel = { name: "kernel plane", values: rates[planes.indexOf("kernel")] ?? [] };
    const about = { bench: "overlay", unit: "Gbit/s", better: "higher" } as const;
    for (const [at, plane] of planes.entries()) {
      const label = `iperf3 to another node, ${plane} plane`;
      if (plane !== "kernel") reportSamples({ ...about, case: label }, rates[at] ?? [], kernel);
    }
  } finally {
    await Promise.all(clusters.map((cluster) => cluster.remove()));
    await hosts.remove();
  }
}

/** Returns the rate at which the sink received, in Gbit/s. */
function readRate(report: string): number {
  return JSON.parse(report).end.sum_received.bits_per_second / 1e9;
}
