/** Compares the requests of a browser with other proxies or the last release, in one run. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { type BrowserPath, startPeerPaths, startSkeinPaths } from "./browser-paths.ts";
import { type H2loadSample, runH2load } from "./h2load.ts";
import { createCertificate } from "./ingress-routes.ts";
import type { PeerProcess } from "./peer-process.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

export const POST_BYTES = 500;
/** Runs before the first measured one. The JIT compiler needs about 15,000 requests of a kind. */
const WARM_UP_RUNS = 4;

interface Load {
  readonly name: string;
  readonly target: string;
  readonly bodyFile?: string;
}

/** With `baseline`, a built checkout, that build takes the place of the other proxies. */
export async function benchBrowser(rounds: number, baseline?: string): Promise<void> {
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
        ? await startPeerPaths(directory, pemFile, started)
        : (await startSkeinPaths(old, directory, pemFile)).map((path) => ({
            ...path,
            name: "last release",
            only: path.name,
          }));
    const loads: readonly Load[] = [
      { name: "GET of 10 kB", target: "/small" },
      { name: "POST", target: "/small", bodyFile },
      { name: "GET of 1 MB", target: "/large" },
    ];
    for (const load of loads) await compare(load, ours, peers, rounds);
  } finally {
    await Promise.all(started.map((peer) => peer.stop()));
    await Promise.all([cluster.down(), old?.down()]);
    rmSync(directory, { recursive: true, force: true });
  }
}

async function compare(
  load: Load,
  ours: readonly BrowserPath[],
  peers: readonly BrowserPath[],
  rounds: number,
): Promise<void> {
  const run = ({ url, pids }: BrowserPath) => runH2load(url + load.target, pids, load.bodyFile);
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
      reportSamples({ bench: "browser", ...rate }, valuesOf(path, "rate"), theirs("rate"));
      const about = { bench: "browser", secondary: !isMain, ...cpu };
      reportSamples(about, valuesOf(path, "cpuMicros"), theirs("cpuMicros"));
    }
  }
}
