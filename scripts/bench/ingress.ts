/**
 * Compares published ports with HAProxy, and with nginx if it is installed, in one run. wrk is the
 * client, another HAProxy is the task, and every proxy has one thread. Rates are medians of
 * interleaved rounds, since the machine has other load. Then a cluster's service is updated and its
 * tasks are killed under load.
 *
 * Figures go to standard output. At the end, the tables for docs/internals/ingress.md go to
 * standard error. The loads take five minutes. The changes took six more on a machine overloaded
 * tenfold.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { benchChanges } from "./ingress-changes.ts";
import { benchUdp } from "./ingress-udp.ts";
import type { Way } from "./ingress-ways.ts";
import { BIG_PORT, isInstalled, setUp, taskAt } from "./ingress-ways.ts";
import { benchNames } from "./overlay.ts";
import { report, reported, table } from "./report.ts";
import type { Load, Sample } from "./wrk.ts";
import { load } from "./wrk.ts";

const WARM_REQUESTS = 30_000;
const BIG_MEBIBYTES = 256;
const LOADS: Readonly<Record<string, Load>> = {
  "keep-alive": { connections: 32, seconds: 3, keepAlive: true },
  "a connection per request": { connections: 32, seconds: 3, keepAlive: false },
  "one at a time": { connections: 1, seconds: 1, keepAlive: true },
};

export async function benchIngress(rounds: number): Promise<void> {
  for (const program of ["haproxy", "wrk"]) {
    if (isInstalled(program)) continue;
    console.error(`Cannot run benchmark ingress: ${program} is not installed`);
    process.exit(2);
  }
  const tables: string[] = [];
  try {
    await withProxies(async (ways) => {
      for (const way of ways) if (way.peer !== undefined) await warmUp(way);
      for (const [what, how] of Object.entries(LOADS)) {
        tables.push(await compare(ways, what, how, rounds));
      }
      await downloads(ways, rounds);
      await benchUdp(rounds);
    });
    await benchNames(rounds);
    await benchChanges();
  } finally {
    // Print the results so far even after a failure.
    const others = reported().filter(({ unit }) => !/^(requests.s|us.request)$/.test(unit));
    const rows = others.map((figure) => [figure.case, `${figure.ours} ${figure.unit}`]);
    console.error([...tables, table(["", ""], rows)].join("\n\n"));
  }
}

async function withProxies(use: (ways: readonly Way[]) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const children: ChildProcess[] = [];
  const big = createServer(answerBig).listen(BIG_PORT, taskAt(BIG_PORT));
  try {
    await use(await setUp(directory, children));
  } finally {
    big.close();
    // Not SIGKILL: nginx could not stop its workers, and they would stay.
    for (const child of children) child.kill("SIGTERM");
    await sleep(100);
    rmSync(directory, { recursive: true, force: true });
  }
}

function answerBig(_request: IncomingMessage, response: ServerResponse): void {
  const piece = Buffer.alloc(1024 * 1024);
  response.setHeader("Content-Length", BIG_MEBIBYTES * piece.length);
  const pieces = Array.from({ length: BIG_MEBIBYTES }, () => piece);
  Readable.from(pieces).pipe(response);
}

/** Warms up the JIT compiler. Counts requests instead of time, since machines differ. */
async function warmUp(way: Way): Promise<void> {
  for (let requests = 0; requests < WARM_REQUESTS; ) {
    const sample = await load(way, { connections: 32, seconds: 1, keepAlive: true });
    requests += Math.max(sample.requests, 1000);
  }
}

/** Reports all paths under one kind of load, and returns their table. */
async function compare(
  ways: readonly Way[],
  what: string,
  how: Load,
  rounds: number,
): Promise<string> {
  const samples = new Map<string, Sample[]>(ways.map(({ name }) => [name, []]));
  for (let round = 0; round < rounds; round += 1) {
    for (const way of ways) samples.get(way.name)?.push(await load(way, how));
  }
  const medians = new Map([...samples].map(([name, list]) => [name, medianOf(list)]));
  const rows = ways.map((way) => tell(way, what, medians, rounds));
  const peer = "of the peer's";
  const head = [what, "requests/s", peer, "p50", "p99", "processor time", peer];
  return table(head, rows);
}

/** Reports one path, and returns its table row. */
function tell(
  way: Way,
  what: string,
  medians: ReadonlyMap<string, Sample>,
  samples: number,
): readonly string[] {
  const its = medians.get(way.name);
  if (its === undefined) throw new Error(`${way.name} was not measured`);
  const other = medians.get(way.peer ?? "");
  const base = { bench: "ingress", samples };
  const against = (of: (sample: Sample) => number) =>
    other === undefined ? null : { name: way.peer ?? "", value: of(other) };
  const name = `${way.name}, ${what}`;
  const { rate, p50, p99, cpuMicros } = its;
  const rates = { unit: "requests/s", better: "higher", peer: against((one) => one.rate) } as const;
  report({ ...base, ...rates, case: name, ours: rate, p50, p99 });
  const times = { unit: "us/request", better: "lower", peer: against((one) => one.cpuMicros) };
  report({ ...base, ...times, better: "lower", case: `${name}, processor time`, ours: cpuMicros });
  const ratio = (own: number, its_: number | undefined): string =>
    its_ === undefined ? "" : (own / its_).toFixed(2);
  return [
    ...[way.name, `${Math.round(rate)}`, ratio(rate, other?.rate), `${p50} ms`, `${p99} ms`],
    ...[`${cpuMicros} µs`, ratio(cpuMicros, other?.cpuMicros)],
  ];
}

function medianOf(samples: readonly Sample[]): Sample {
  const of = (value: (sample: Sample) => number): number => round(median(samples.map(value)));
  return {
    rate: of((one) => one.rate),
    p50: of((one) => one.p50),
    p99: of((one) => one.p99),
    requests: of((one) => one.requests),
    cpuMicros: of((one) => one.cpuMicros),
  };
}

async function downloads(ways: readonly Way[], rounds: number): Promise<void> {
  for (const way of ways.filter(({ name }) => /^(direct|haproxy tcp|tcp)/.test(name))) {
    const rates: number[] = [];
    for (let at = 0; at < rounds; at += 1) rates.push(await download(way));
    const figure = { unit: "Gbit/s", better: "higher", ours: median(rates), peer: null } as const;
    report({ bench: "ingress", case: `${way.name}, one download`, ...figure });
  }
}

/** Gbit/s of one large answer. */
async function download(way: Way): Promise<number> {
  const socket = connect({ host: way.host, port: way.port });
  let bytes = 0;
  socket.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  await once(socket, "connect");
  const began = performance.now();
  socket.write(`GET /big HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`);
  await once(socket, "close");
  return round((bytes * 8) / (performance.now() - began) / 1e6);
}

function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length / 2)] ?? Number.NaN;
}

function round(value: number): number {
  return Math.round(value * 100) / 100;
}
