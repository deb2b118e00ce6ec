/**
 * Compares published ports with HAProxy in one run. wrk is the client, another HAProxy is the task,
 * and every proxy has one thread.
 */
import type { ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type IngressRoute, setUpIngressRoutes } from "./ingress-routes.ts";
import { reportSamples } from "./report.ts";
import { median, roundFigure } from "./statistics.ts";
import { takeTurns } from "./turns.ts";
import { runWrk, type WrkOptions, type WrkSample } from "./wrk.ts";

const WARM_REQUESTS = 50_000;
/** Short runs keep a path close in time to its peer, since a machine's speed drifts. */
const KEEP_ALIVE: WrkOptions = { connections: 32, seconds: 1, keepAlive: true };
const OTHER_LOADS: Readonly<Record<string, WrkOptions>> = {
  "one client": { connections: 1, seconds: 1, keepAlive: true },
  "a connection per request": { connections: 32, seconds: 1, keepAlive: false },
};
/** Only these paths are measured under the other loads. */
const PLAIN_HTTP = /^(HTTP|HAProxy)$/;

export async function benchIngress(rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const children: ChildProcess[] = [];
  try {
    const routes = await setUpIngressRoutes(directory, children);
    for (const route of routes) if (route.peers.length > 0) await warmUp(route);
    await compare(routes, "keep-alive", KEEP_ALIVE, rounds);
    const plain = routes.filter(({ name }) => PLAIN_HTTP.test(name));
    for (const [what, how] of Object.entries(OTHER_LOADS)) await compare(plain, what, how, rounds);
  } finally {
    for (const child of children) child.kill("SIGKILL");
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  }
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
    const p50 = roundFigure(median(valuesOf(name, "p50")));
    const p99 = roundFigure(median(valuesOf(name, "p99")));
    for (const peer of peers) {
      const label = `${name}, ${what}`;
      const theirs = (field: keyof WrkSample) => ({ name: peer, values: valuesOf(peer, field) });
      const rate = { case: label, unit: "requests/s", better: "higher", p50, p99 } as const;
      reportSamples({ bench: "ingress", ...rate }, valuesOf(name, "rate"), theirs("rate"));
      const cpu = { case: `${label}, CPU time`, unit: "µs/request", better: "lower" } as const;
      const about = { bench: "ingress", secondary: how !== KEEP_ALIVE, ...cpu };
      reportSamples(about, valuesOf(name, "cpuMicros"), theirs("cpuMicros"));
    }
  }
}
