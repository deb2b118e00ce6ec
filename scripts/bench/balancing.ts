/** Compares the policy `prefer-local` with round robin, under load at all three nodes. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { POST_BYTES } from "./browser.ts";
import { createWebService, startWebCluster } from "./browser-paths.ts";
import { runH2load } from "./h2load.ts";
import { createCertificate } from "./ingress-routes.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const WORKERS = ["worker-1", "worker-2", "worker-3"];
/** Each node's JIT compiler needs about 15,000 requests of a kind. */
const WARM_UP_RUNS = 6;
/** At each node. A connection has four open requests. */
const CONNECTIONS = [3, 8];

export async function benchBalancing(rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const [pemFile, bodyFile] = [join(directory, "site.pem"), join(directory, "body")];
  const cluster = new LocalCluster("bench");
  try {
    writeFileSync(pemFile, await createCertificate());
    writeFileSync(bodyFile, Buffer.alloc(POST_BYTES));
    await startWebCluster(cluster, WORKERS.length, directory, pemFile);
    const ports: number[] = [];
    for (const policy of ["prefer-local", "round-robin"]) {
      const placement = "--replicas 3 --replicas-max-per-node 1 --constraint node.role==worker";
      const flags = `--name ${policy} --label skein.lb.policy=${policy} ${placement}`;
      ports.push(await createWebService(cluster, flags));
    }
    const addresses = WORKERS.map((name) => cluster.node(name).address);
    await compare("GET of 10 kB", { addresses, ports, rounds });
    await compare("POST", { addresses, ports, rounds }, bodyFile);
  } finally {
    await cluster.down();
    rmSync(directory, { recursive: true, force: true });
  }
}

interface Comparison {
  readonly addresses: readonly string[];
  /** Of the service with `prefer-local`, and of the other one. */
  readonly ports: readonly number[];
  readonly rounds: number;
}

async function compare(
  name: string,
  { addresses, ports, rounds }: Comparison,
  bodyFile?: string,
): Promise<void> {
  const measureRate = async (port: number, connections: number): Promise<number> => {
    const samples = await Promise.all(
      addresses.map((host) =>
        runH2load(`https://${host}:${port}/small`, [], { bodyFile, connections }),
      ),
    );
    return samples.reduce((sum, { rate }) => sum + rate, 0);
  };
  await takeTurns(WARM_UP_RUNS, ports, (port) => measureRate(port, 8));
  for (const connections of CONNECTIONS) {
    const [ours = [], values = []] = await takeTurns(rounds, ports, (port) =>
      measureRate(port, connections),
    );
    const label = `HTTP/2 ${name}, ${connections * 4} open at each node`;
    const about = {
      bench: "balancing",
      case: label,
      unit: "requests/s",
      better: "higher",
    } as const;
    reportSamples(about, ours, { name: "round robin", values });
  }
}
