/**
 * Compares the kernel plane's published ports with HAProxy. The machines are network namespaces on
 * a bridge. wrk runs on its own machine and alternates between the first machine's published port,
 * a single-threaded HAProxy in tcp mode there, and a direct connection. The task is another
 * HAProxy, on the first or the second machine. Needs root, and otherwise reports that it was
 * skipped.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { serviceId, taskId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import { checkNetworkModeSupport } from "../../packages/worker/src/planes/open-plane.ts";
import { type Host, Machines, POOL } from "../../test/kernel/machines.ts";
import { reportSamples } from "./report.ts";
import { median, roundFigure } from "./statistics.ts";
import { failures, parseWrkOutput, type WrkOptions, type WrkSample, wrkArguments } from "./wrk.ts";

/** Where the program listens, in a task and on a machine itself. */
const PORT = 9000;
const LOADS: Readonly<Record<string, WrkOptions>> = {
  "keep-alive": { connections: 32, seconds: 1, keepAlive: true },
  "a connection per request": { connections: 32, seconds: 1, keepAlive: false },
};
const PEER = "haproxy tcp";

/** One task, and the ports by which it is reached. */
interface Placed {
  readonly where: string;
  readonly host: Host;
  readonly address: string;
  readonly published: number;
  readonly proxied: number;
}

export async function benchIngressKernel(rounds: number): Promise<void> {
  const problem = await checkNetworkModeSupport("kernel");
  if (problem !== undefined) return console.error(`ingress-kernel: skipped: ${problem}`);
  const machines = new Machines(2);
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  try {
    await machines.make();
    const [here, there] = machines.hosts;
    if (here === undefined || there === undefined) throw new Error("no machines");
    const placed: readonly Placed[] = [
      { where: "", host: here, address: "10.65.0.2", published: 9201, proxied: 9101 },
      {
        where: ", task of another machine",
        host: there,
        address: "10.65.0.3",
        published: 9202,
        proxied: 9102,
      },
    ];
    await begin(machines.hosts, placed, directory);
    for (const [what, how] of Object.entries(LOADS)) {
      for (const item of placed) await compare(machines, item, { what, how, rounds });
    }
  } finally {
    await machines.remove();
    rmSync(directory, { recursive: true });
  }
}

async function begin(
  hosts: readonly Host[],
  placed: readonly Placed[],
  directory: string,
): Promise<void> {
  const addresses = hosts.map(({ node }) => node.address);
  const config = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, `${HAPROXY}${text}`);
    return path;
  };
  const program = config("program", PROGRAM);
  for (const host of hosts) {
    await host.send({ kind: "open", node: { ...host.node, pool: POOL }, running: [] });
    await host.send({ kind: "tell", message: { kind: "hosts", hosts: addresses } });
    await host.send({ kind: "tell", message: { kind: "routes", routes: placed.map(routeTo) } });
    await host.send({ kind: "run", argv: ["haproxy", "-D", "-f", program] });
  }
  for (const { host, address } of placed) {
    const task = { taskId: taskId(`task${address}`), address, networks: [] };
    const argv = ["sh", "-c", `echo begins; exec haproxy -f ${program}`];
    await host.send({ kind: "begin", task, argv });
  }
  for (const host of hosts) await host.send({ kind: "audit" });
  const own = placed[0]?.address;
  const other = addresses[1];
  // HAProxy reaches the other machine directly, without an overlay, as it does for its users.
  const proxy = config("proxy", `${listen(9101, own)}${listen(9102, other)}`);
  await hosts[0]?.send({ kind: "run", argv: ["haproxy", "-D", "-f", proxy] });
  await sleep(1000);
}

function routeTo({ host, address, published }: Placed): ServiceRoute {
  const { id, address: at } = host.node;
  return {
    serviceId: serviceId(`s${published}`),
    name: `web${published}`,
    ports: [{ publishedPort: published, targetPort: PORT }],
    backends: [
      { taskId: taskId(`task${address}`), nodeId: id, dataAddress: `${at}:4789`, address },
    ],
  };
}

async function compare(
  machines: Machines,
  { where, host, published, proxied }: Placed,
  {
    what,
    how,
    rounds,
  }: { readonly what: string; readonly how: WrkOptions; readonly rounds: number },
): Promise<void> {
  const first = machines.hosts[0]?.node.address ?? "";
  const routes = new Map([
    ["direct", `${host.node.address}:${PORT}`],
    [PEER, `${first}:${proxied}`],
    ["kernel plane", `${first}:${published}`],
  ]);
  const samples = new Map([...routes.keys()].map((name): [string, WrkSample[]] => [name, []]));
  // The first round is a warm-up.
  for (let round = 0; round <= rounds; round += 1) {
    for (const [name, to] of routes) {
      const before = busyMillis();
      const output = await machines.onClient(["wrk", ...wrkArguments(`http://${to}/`, how)]);
      const failed = failures(output);
      if (failed !== "") console.error(`${name}${where}, ${what}: ${failed}`);
      if (round > 0) samples.get(name)?.push(parseWrkOutput(output, busyMillis() - before));
    }
  }
  const valuesOf = (name: string, field: keyof WrkSample): readonly number[] =>
    (samples.get(name) ?? []).map((sample) => sample[field]);
  for (const name of [...routes.keys()].filter((route) => route !== PEER)) {
    const middle = (field: keyof WrkSample): number => roundFigure(median(valuesOf(name, field)));
    const peer = (field: keyof WrkSample) => ({ name: PEER, values: valuesOf(PEER, field) });
    const label = `${name}${where}, ${what}`;
    const latency = { p50: middle("p50"), p99: middle("p99") };
    const rate = { case: label, unit: "requests/s", better: "higher", ...latency } as const;
    reportSamples({ bench: "ingress-kernel", ...rate }, valuesOf(name, "rate"), peer("rate"));
    const cpu = { case: `${label}, all CPUs`, unit: "µs/request", better: "lower" } as const;
    reportSamples(
      { bench: "ingress-kernel", ...cpu },
      valuesOf(name, "cpuMicros"),
      peer("cpuMicros"),
    );
  }
}

/**
 * Busy time of all processors, since the kernel's work on a connection is charged to no process.
 */
function busyMillis(): number {
  const [, user, nice, system, , , irq, softirq] = readFileSync("/proc/stat", "utf8").split(/\s+/);
  return [user, nice, system, irq, softirq].reduce((sum, ticks) => sum + Number(ticks) * 10, 0);
}

const HAPROXY = `global
  nbthread 1
  maxconn 8000
defaults
  timeout connect 5s
  timeout client 60s
  timeout server 60s
`;
const PROGRAM = `
listen task
  mode http
  bind :${PORT}
  http-request return status 200 content-type text/plain string "hello"
`;

function listen(port: number, address = ""): string {
  const server = `  server s1 ${address}:${PORT}\n`;
  return `listen p${port}\n  mode tcp\n  bind :${port}\n${server}`;
}
