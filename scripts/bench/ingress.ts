/**
 * Compares published ports with HAProxy, and with nginx if it is installed, in one run. wrk is the
 * client, another HAProxy is the task, and every proxy has one thread. The full form adds more
 * loads, UDP and DNS. It then updates a service and kills its tasks under load.
 */
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { BenchOptions } from "./benchmark.ts";
import { benchChanges } from "./ingress-changes.ts";
import type { IngressRoute } from "./ingress-routes.ts";
import { BIG_PORT, setUpIngressRoutes, taskAt } from "./ingress-routes.ts";
import { benchUdp } from "./ingress-udp.ts";
import { benchNames } from "./names.ts";
import { reportSamples } from "./report.ts";
import { median, roundFigure } from "./statistics.ts";
import { takeTurns } from "./turns.ts";
import { runWrk, type WrkOptions, type WrkSample } from "./wrk.ts";

const WARM_REQUESTS = 50_000;
const BIG_MEBIBYTES = 256;
/** Short runs keep a path close in time to its peer, since a machine's speed drifts. */
const KEEP_ALIVE: WrkOptions = { connections: 32, seconds: 1, keepAlive: true };
const OTHER_LOADS: Readonly<Record<string, WrkOptions>> = {
  "one client": { connections: 1, seconds: 1, keepAlive: true },
  "a connection per request": { connections: 32, seconds: 1, keepAlive: false },
};
const FULL_FORM_ONLY = /^(direct|nginx)$|no log/;
/** The short form measures only these paths under the other loads. */
const PLAIN_HTTP = /^(HTTP|HAProxy)$/;

export async function benchIngress({ rounds, short }: BenchOptions): Promise<void> {
  await withProxies(async (all) => {
    const routes = all.filter(({ name }) => !short || !FULL_FORM_ONLY.test(name));
    for (const route of routes) if (route.peers.length > 0) await warmUp(route);
    await compare(routes, "keep-alive", KEEP_ALIVE, rounds);
    const others = routes.filter(({ name }) => !short || PLAIN_HTTP.test(name));
    for (const [what, how] of Object.entries(OTHER_LOADS)) await compare(others, what, how, rounds);
    if (short) return;
    await downloads(routes, rounds);
    await benchUdp(rounds);
  });
  if (short) return;
  await benchNames(rounds);
  await benchChanges();
}

async function withProxies(use: (routes: readonly IngressRoute[]) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const children: ChildProcess[] = [];
  const big = createServer(serveBigBody).listen(BIG_PORT, taskAt(BIG_PORT));
  try {
    await use(await setUpIngressRoutes(directory, children));
  } finally {
    big.close();
    // Not SIGKILL: nginx could not stop its workers, and they would stay.
    for (const child of children) child.kill("SIGTERM");
    await sleep(100);
    rmSync(directory, { recursive: true, force: true });
  }
}

function serveBigBody(_request: IncomingMessage, response: ServerResponse): void {
  const chunk = Buffer.alloc(1024 * 1024);
  response.setHeader("Content-Length", BIG_MEBIBYTES * chunk.length);
  const chunks = Array.from({ length: BIG_MEBIBYTES }, () => chunk);
  Readable.from(chunks).pipe(response);
}

/** Warms up the JIT compiler. Counts requests instead of time, since machines differ. */
async function warmUp(route: IngressRoute): Promise<void> {
  for (let requests = 0; requests < WARM_REQUESTS; ) {
    const sample = await runWrk(route, KEEP_ALIVE);
    requests += Math.max(sample.requests, WARM_REQUESTS / 5);
  }
}

/** Reports all paths under one kind of load. */
async function compare(
  routes: readonly IngressRoute[],
  what: string,
  how: WrkOptions,
  rounds: number,
): Promise<void> {
  const samples = await takeTurns(rounds, routes, (route) => runWrk(route, how));
  const valuesOf = (name: string, field: keyof WrkSample): readonly number[] =>
    (samples[routes.findIndex((route) => route.name === name)] ?? []).map(
      (sample) => sample[field],
    );
  for (const { name, peers } of routes) {
    if (routes.some((route) => route.peers.includes(name))) continue;
    const p50 = roundFigure(median(valuesOf(name, "p50")));
    const p99 = roundFigure(median(valuesOf(name, "p99")));
    for (const peer of peers.length === 0 ? [undefined] : peers) {
      const label = `${name}, ${what}${peer === peers[0] ? "" : `, beside ${peer}`}`;
      const theirs = (field: keyof WrkSample) =>
        peer === undefined ? undefined : { name: peer, values: valuesOf(peer, field) };
      const rate = { case: label, unit: "requests/s", better: "higher", p50, p99 } as const;
      reportSamples({ bench: "ingress", ...rate }, valuesOf(name, "rate"), theirs("rate"));
      const cpu = { case: `${label}, CPU time`, unit: "µs/request", better: "lower" } as const;
      const about = { bench: "ingress", secondary: how !== KEEP_ALIVE, ...cpu };
      reportSamples(about, valuesOf(name, "cpuMicros"), theirs("cpuMicros"));
    }
  }
}

async function downloads(all: readonly IngressRoute[], rounds: number): Promise<void> {
  const routes = all.filter(({ name }) => /direct|TCP/.test(name));
  const rates = await takeTurns(rounds, routes, download);
  const about = { bench: "ingress", unit: "Gbit/s", better: "higher" } as const;
  for (const [at, { name }] of routes.entries()) {
    reportSamples({ ...about, case: `${name}, one download` }, rates[at] ?? []);
  }
}

/** Gbit/s of one large answer. */
async function download(route: IngressRoute): Promise<number> {
  const socket = connect({ host: route.host, port: route.port });
  let bytes = 0;
  socket.on("data", (chunk: Buffer) => {
    bytes += chunk.length;
  });
  await once(socket, "connect");
  const began = performance.now();
  socket.write(`GET /big HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`);
  await once(socket, "close");
  return (bytes * 8) / (performance.now() - began) / 1e6;
}
