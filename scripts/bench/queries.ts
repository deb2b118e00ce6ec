/** Runs pgbench against PostgreSQL in a task, from that task, its node and another node. */
import { execFileSync } from "node:child_process";
import { chownSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BridgedHosts } from "../../test/hosts/network.ts";
import { NOBODY } from "../../test/kernel/rootless.ts";
import { removeScratch } from "../../test/support/remove-scratch.ts";
import { PlaneCluster } from "./plane-cluster.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const BIN = execFileSync("pg_config", ["--bindir"], { encoding: "utf8" }).trim();
const PGBENCH = [`${BIN}/pgbench`, "--username=postgres", "--no-vacuum", "postgres"];

/** Relays its port to the one below: 5434 to 5433 over TLS, and 5433 to PostgreSQL. */
const RELAY = `
  const port = Number(process.argv[1]), isFirst = port === 5434, psk = Buffer.alloc(32);
  const ciphers = "TLS_AES_128_GCM_SHA256";
  const options = { ciphers, pskCallback: () => (isFirst ? { psk, identity: "relay" } : psk) };
  (isFirst ? net : tls).createServer(options, (client) => {
    const server = (isFirst ? tls : net).connect({ ...options, host: "127.0.0.1", port: port - 1 });
    stream.pipeline(client.setNoDelay(), server.setNoDelay(), client, () => {});
  }).listen(port, "127.0.0.1");`;
const DATABASE = `
  for port in 5433 5434; do NODE_OPTIONS= "$1" -e "$2" $port & done
  export PGDATA=$(mktemp -d -p "$HOME")
  ${BIN}/initdb --no-sync --username=postgres
  echo "host all all all trust" > "$PGDATA/pg_hba.conf"
  exec ${BIN}/postgres -h 0.0.0.0 -k ""`;

export async function benchQueries(rounds: number): Promise<void> {
  const hosts = new BridgedHosts(4);
  const loopback = new PlaneCluster(hosts, "loopback", 1);
  const kernel = new PlaneCluster(hosts, "kernel", 3);
  const home = mkdtempSync(join(tmpdir(), "skein-queries-"));
  try {
    chownSync(home, NOBODY, NOBODY);
    await hosts.make();
    for (const cluster of [loopback, kernel]) await startDatabase(cluster, home);
    for (const clients of [1, 8]) await comparePaths({ loopback, kernel }, clients, rounds);
  } finally {
    await Promise.all([loopback.remove(), kernel.remove()]);
    await hosts.remove();
    removeScratch(home);
  }
}

async function startDatabase(cluster: PlaneCluster, home: string): Promise<void> {
  await cluster.start();
  await cluster.create("neighbor", ["sleep", "infinity"]);
  const script = ["sh", "-ec", DATABASE, "sh", process.execPath, RELAY];
  await cluster.create("db", ["env", `HOME=${home}`, ...script]);
  await cluster.waitFor("client", [...PGBENCH, "--host=db", "--initialize"]);
}

async function comparePaths(
  { loopback, kernel }: Record<"loopback" | "kernel", PlaneCluster>,
  clients: number,
  rounds: number,
): Promise<void> {
  const command = [...PGBENCH, "--select-only", "--time=1", `--client=${clients}`];
  const paths = [
    () => loopback.exec("db", [...command, "--host=127.0.0.1"]),
    () => loopback.exec("db", [...command, "--host=127.0.0.1", "--port=5434"]),
    () => loopback.exec("neighbor", [...command, "--host=db"]),
    () => loopback.exec("client", [...command, "--host=db"]),
    () => kernel.exec("client", [...command, "--host=db"]),
  ];
  const rates = await takeTurns(1 + rounds, paths, async (run) =>
    Number(/^tps = ([\d.]+)/m.exec(await run())?.[1]),
  );

  // The first round is the warm-up.
  const [own, relays, near, far, farKernel] = rates.map((samples) => samples.slice(1));
  const about = { bench: "queries", unit: "queries/s", better: "higher" } as const;
  for (const [path, ours = [], name, values = []] of [
    ["same node", near, "own loopback", own],
    ["another node", far, "two bare Node.js relays", relays],
    ["another node, kernel plane", farKernel, "own loopback", own],
  ] as const) {
    const label = `${clients === 1 ? "1 client" : `${clients} clients`}, ${path}`;
    reportSamples({ ...about, case: label }, ours, { name, values });
  }
}
