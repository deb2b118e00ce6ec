/** Compares the requests of a browser with other proxies or the last release, in one run. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import {
  type BrowserPath,
  type ProxyName,
  startPeerPaths,
  startSkeinPaths,
} from "./browser-paths.ts";
import { type H2loadOptions, type H2loadSample, runH2load } from "./h2load.ts";
import { createCertificate } from "./ingress-routes.ts";
import type { PeerProcess } from "./peer-process.ts";
import { reportSamples } from "./report.ts";
import { readProgramVersion } from "./requirements.ts";
import { takeTurns } from "./turns.ts";

export const POST_BYTES = 500;
/** Runs before the first measured one. The JIT compiler needs about 15,000 requests of a kind. */
const WARM_UP_RUNS = 4;

interface Load extends Omit<H2loadOptions, "bodyFile"> {
  readonly name: string;
  readonly target: string;
  readonly isPost?: boolean;
}

const GET: Load = { name: "GET of 10 kB", target: "/small" };
const POST: Load = { name: "POST", target: "/small", isPost: true };
const LARGE: Load = { name: "GET of 1 MB", target: "/large", streams: 1 };
const LONE: Load = { name: "GET of one client", target: "/small", connections: 1, streams: 1 };

interface Comparison {
  readonly bench: string;
  readonly rounds: number;
  readonly loads: readonly Load[];
  readonly proxies: readonly ProxyName[];
  /** A built checkout, which takes the place of the proxies. */
  readonly baseline?: string;
}

export function benchBrowser(rounds: number): Promise<void> {
  return runLoads({ bench: "browser", rounds, loads: [GET, POST], proxies: ["HAProxy", "Caddy"] });
}

export function benchLargeResponses(rounds: number): Promise<void> {
  const proxies: ProxyName[] = readProgramVersion("traefik") === undefined ? [] : ["Traefik"];
  return runLoads({ bench: "large-responses", rounds, loads: [GET, LARGE, LONE], proxies });
}

export function benchBrowserPaired(rounds: number, baseline: string): Promise<void> {
  const loads = [GET, POST, LARGE];
  return runLoads({ bench: "browser", rounds, loads, proxies: [], baseline });
}

async function runLoads(comparison: Comparison): Promise<void> {
  const { loads, proxies, baseline } = comparison;
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const [pemFile, bodyFile] = [join(directory, "site.pem"), join(directory, "body")];
  const cluster = new LocalCluster("bench");
  const old = baseline === undefined ? undefined : new LocalCluster("old", undefined, [], baseline);
  const started: PeerProcess[] = [];
  try {
    writeFileSync(pemFile, await createCertificate());
    writeFileSync(bodyFile, Buffer.alloc(POST_BYTES));
    const ours = await startSkeinPaths(cluster, directory, pemFile);
    const peers =
      old === undefined
        ? await startPeerPaths(proxies, directory, pemFile, started)
        : (await startSkeinPaths(old, directory, pemFile)).map((path) => ({
            ...path,
            name: "last release",
            only: path.name,
          }));
    for (const load of loads) {
      const options = { ...load, bodyFile: load.isPost ? bodyFile : undefined };
      await compare(comparison, options, ours, peers);
    }
  } finally {
    await Promise.all(started.map((peer) => peer.stop()));
    await Promise.all([cluster.down(), old?.down()]);
    rmSync(directory, { recursive: true, force: true });
  }
}

async function compare(
  { bench, rounds }: Comparison,
  load: Load & H2loadOptions,
  ours: readonly BrowserPath[],
  peers: readonly BrowserPath[],
): Promise<void> {
  const run = ({ url, pids }: BrowserPath) => runH2load(url + load.target, pids, load);
  await takeTurns(WARM_UP_RUNS, [...ours, ...peers.slice(-2)], run);
  const paths = [...ours, ...peers];
  const samples = await takeTurns(rounds, paths, run);
  const valuesOf = (path: BrowserPath, field: keyof H2loadSample): readonly number[] =>
    (samples[paths.indexOf(path)] ?? []).map((sample) => sample[field]);
  for (const path of ours) {
    for (const peer of peers.filter(({ only = path.name }) => only === path.name)) {
      const isMain = peer === peers[0];
      const label = `HTTP/2 ${load.name}, ${path.name}`;
      const rate = { case: label, unit: "requests/s", better: "higher" } as const;
      const cpu = { case: `${label}, CPU time`, unit: "µs/request", better: "lower" } as const;
      const theirs = (field: keyof H2loadSample) => ({
        name: peer.name,
        values: valuesOf(peer, field),
      });
      reportSamples({ bench, ...rate }, valuesOf(path, "rate"), theirs("rate"));
      const about = { bench, secondary: !isMain, ...cpu };
      reportSamples(about, valuesOf(path, "cpuMicros"), theirs("cpuMicros"));
    }
  }
}
