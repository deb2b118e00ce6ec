/**
 * Runs iperf3 between two tasks on two machines (network namespaces), through a virtual address, on
 * each plane. The tasks have their own networks, as containers do. Needs root and iperf3.
 */
import { type PlaneName, planeSchema } from "@skein/common/model/cluster";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { NOBODY, whyNotRootless } from "../../test/kernel/rootless.ts";
import { Machine } from "../../test/support/machine.ts";
import { until } from "../../test/support/wait.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const IPERF = findHostTool("iperf3");
const ROUND_SECONDS = 2;
const DEADLINE_MS = 60_000;

interface PlaneCluster {
  readonly first: Machine;
  readonly second: Machine;
}

/** Each plane has its own cluster. All run at once, so that they can take turns. */
export async function benchOverlay(rounds: number): Promise<void> {
  const problem = whyNotRootless();
  if (problem !== "") console.error(`rootless plane: skipped: ${problem}`);
  const planes = planeSchema.options.filter((plane) => plane !== "rootless" || problem === "");
  const hosts = new BridgedHosts(2 * planes.length);
  const clusters = planes.map((plane, at) => createCluster(hosts, plane, 2 * at + 1));
  try {
    await hosts.make();
    for (const { first, second } of clusters) await startServices(first, second);
    for (const { first } of clusters) {
      await until(DEADLINE_MS, "the sink responds", async () =>
        readRate(await runClient(first, "--bytes=256M")),
      );
    }
    const amount = `--time=${ROUND_SECONDS}`;
    const rates = await takeTurns(rounds, clusters, async ({ first }) =>
      readRate(await runClient(first, amount)),
    );
    const kernel = { name: "kernel plane", values: rates[planes.indexOf("kernel")] ?? [] };
    const about = { bench: "overlay", unit: "Gbit/s", better: "higher" } as const;
    for (const [at, plane] of planes.entries()) {
      const label = `iperf3 to another node, ${plane} plane`;
      if (plane !== "kernel") reportSamples({ ...about, case: label }, rates[at] ?? [], kernel);
    }
  } finally {
    await Promise.all(clusters.map(({ second }) => second.remove()));
    await Promise.all(clusters.map(({ first }) => first.remove()));
    await hosts.remove();
  }
}

function createCluster(hosts: BridgedHosts, plane: PlaneName, firstHost: number): PlaneCluster {
  const createMachine = (at: number): Machine => {
    const where = { address: hosts.address(at), inside: hosts.inside(at) };
    const user = plane === "rootless" ? { uid: NOBODY } : {};
    return new Machine(at, { ...where, ...user, options: ["--plane", plane] });
  };
  return { first: createMachine(firstHost), second: createMachine(firstHost + 1) };
}

async function startServices(first: Machine, second: Machine): Promise<void> {
  await Promise.all([first.start(), second.start()]);
  await first.init();
  await second.join(first, (await until(DEADLINE_MS, "tokens", () => first.tokens())).Worker);
  await skein(first, "network", "create", "back");
  const create = (name: string, on: Machine, ...command: readonly string[]) => {
    const options = `--detach --name ${name} --network back --own-network --workdir=/`.split(" ");
    const where = `--constraint=node.hostname==${on.name}`;
    return skein(first, "service", "create", ...options, where, "host", ...command);
  };
  await create("sink", second, IPERF, "--server");
  await create("source", first, "sleep", "infinity");
}

function runClient(manager: Machine, amount: string): Promise<string> {
  return skein(manager, "exec", "source.1", IPERF, "--client=sink", "--json", amount);
}

/** Returns the rate at which the sink received, in Gbit/s. */
function readRate(report: string): number {
  return JSON.parse(report).end.sum_received.bits_per_second / 1e9;
}

async function skein(machine: Machine, ...args: readonly string[]): Promise<string> {
  const { code, text } = await machine.skein(...args);
  if (code !== 0) throw new Error(`skein ${args.join(" ")}: ${text}`);
  return text;
}
