/** Compares the compression of a script with Caddy's `encode`, in one run. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { findFreePort } from "../../test/support/free-port.ts";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import {
  type BrowserPath,
  configureCaddy,
  createWebService,
  startWebCluster,
} from "./browser-paths.ts";
import { type H2loadOptions, runH2load } from "./h2load.ts";
import { createCertificate } from "./ingress-routes.ts";
import { PeerProcess } from "./peer-process.ts";
import { reportSamples } from "./report.ts";
import { takeTurns } from "./turns.ts";

const SCRIPT_PATH = join(REPOSITORY, "node_modules/mocha/mocha.js");
const SCRIPT_BYTES = 100_000;
const WARM_UP_RUNS = 3;
const CHROMIUM_ENCODINGS = "gzip, deflate, br, zstd";

/** Below /new, no block of a response is like an earlier one. */
const TASK = `const script = require("fs").readFileSync(process.env.SCRIPT);
let count = 0;
const change = () => {
  const copy = Buffer.from(script);
  for (let at = 0; at < copy.length; at += 16384) copy.write(String(count++), at);
  return copy;
};
require("http")
  .createServer(({ url }, response) =>
    response.setHeader("Content-Type", "text/javascript").end(url === "/new" ? change() : script))
  .listen(Number(process.argv[1]), process.argv[2]);`;

const LOADS = [
  { name: "The same script, one client", path: "/", connections: 1, streams: 1 },
  { name: "The same script, 32 open", path: "/", connections: 8, streams: 4 },
  { name: "New scripts, one client", path: "/new", connections: 1, streams: 1 },
  { name: "New scripts, 32 open", path: "/new", connections: 8, streams: 4 },
];
const FIGURES = [
  { field: "rate", suffix: "", unit: "requests/s", better: "higher" },
  { field: "bodyBytes", suffix: ", size", unit: "bytes/response", better: "lower" },
  { field: "cpuMicros", suffix: ", CPU time", unit: "µs/request", better: "lower" },
] as const;

type EncodingPath = BrowserPath & Pick<H2loadOptions, "acceptEncoding">;

interface Files {
  readonly directory: string;
  readonly pemFile: string;
  readonly scriptFile: string;
}

export async function benchCompression(rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-bench-"));
  const [pemFile, scriptFile] = [join(directory, "site.pem"), join(directory, "script.js")];
  const files = { directory, pemFile, scriptFile };
  const cluster = new LocalCluster("bench");
  const started: PeerProcess[] = [];
  try {
    writeFileSync(pemFile, await createCertificate());
    writeFileSync(scriptFile, readFileSync(SCRIPT_PATH).subarray(0, SCRIPT_BYTES));
    const ours = await startSkein(cluster, files);
    const caddy = await startCaddy(files, started);
    const paths = [
      { ...ours, acceptEncoding: CHROMIUM_ENCODINGS },
      { ...caddy, name: "Caddy with zstd", acceptEncoding: CHROMIUM_ENCODINGS },
      { ...caddy, name: "Caddy with gzip", acceptEncoding: "gzip" },
    ];
    for (const load of LOADS) await compare(rounds, load, paths);
  } finally {
    await Promise.all(started.map((peer) => peer.stop()));
    await cluster.down();
    rmSync(directory, { recursive: true, force: true });
  }
}

async function startSkein(cluster: LocalCluster, files: Files): Promise<BrowserPath> {
  await startWebCluster(cluster, 1, files.directory, files.pemFile);
  await cluster.skein("config", "create", "script", files.scriptFile);
  const flags =
    "--name web --constraint node.hostname==worker-1 --config script --env SCRIPT=/script " +
    "--label skein.http.compress=assets";
  const port = await createWebService(cluster, flags, { task: TASK });
  const { address, pids } = cluster.node("worker-1");
  const url = `https://${address}:${port}`;
  return { name: "Skein", url, pids: [must(pids.worker, "a worker's pid")] };
}

async function startCaddy(files: Files, started: PeerProcess[]): Promise<BrowserPath> {
  const { directory, pemFile, scriptFile } = files;
  const [port, taskPort] = [await findFreePort(), await findFreePort()];
  const task = [process.execPath, "-e", TASK, `${taskPort}`, "127.0.0.1"];
  const log = join(directory, "task.log");
  started.push(new PeerProcess(["env", `SCRIPT=${scriptFile}`, ...task], log));

  const command = configureCaddy({ port, taskPort, pemFile, directory }, "encode zstd gzip");
  const caddy = new PeerProcess(command, join(directory, "caddy.log"));
  started.push(caddy);
  const url = `https://127.0.0.1:${port}`;
  await caddy.waitUntil(() => runH2load(url, []));
  return { name: "Caddy", url, pids: [must(caddy.pid, "the pid of Caddy")] };
}

/** The first path is Skein's. */
async function compare(
  rounds: number,
  load: (typeof LOADS)[number],
  paths: readonly EncodingPath[],
): Promise<void> {
  const run = ({ url, pids, acceptEncoding }: EncodingPath) =>
    runH2load(`${url}${load.path}`, pids, { ...load, acceptEncoding });
  // After a rest, Skein takes the first second of load for a burst.
  const runLoaded = async (path: EncodingPath) => {
    if (path === paths[0]) await run(path);
    return run(path);
  };
  await takeTurns(WARM_UP_RUNS, paths, run);
  const [ours = [], ...theirs] = await takeTurns(rounds, paths, runLoaded);

  for (const { field, suffix, unit, better } of FIGURES) {
    const name = `${load.name}${suffix}`;
    for (const [at, samples] of theirs.entries()) {
      const peer = { name: paths[at + 1]?.name ?? "", values: samples.map((it) => it[field]) };
      const values = ours.map((it) => it[field]);
      reportSamples({ bench: "compression", case: name, unit, better }, values, peer);
    }
  }
}
