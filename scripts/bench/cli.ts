/** The time that everyday commands take, from the start of their process to its exit. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { findFreePort } from "../../test/support/free-port.ts";
import { buildRelease, RELEASE_0_14 } from "../../test/support/last-release.ts";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { reportTimes } from "./report.ts";
import { readProgramVersion } from "./requirements.ts";
import { takeSamples, takeTurns, timeWork } from "./turns.ts";

const LISTS_PER_ROUND = 7;
const STARTS_PER_ROUND = 2;
/** By then, the nodes of a new build have saved their code caches. */
const CODE_CACHE_MS = 4000;
/** Lets the nodes finish what the previous command started. */
const SETTLE_MS = 1000;
const COMMAND_MS_MAX = 120_000;

export async function benchCli(rounds: number): Promise<void> {
  const up: number[] = [];
  const run: number[] = [];
  await takeSamples(rounds, async (round) => {
    await pause(SETTLE_MS);
    const cluster = new LocalCluster("bench");
    try {
      // `LocalCluster.up` would leave out the dashboard, which users get by default.
      up.push(await timeCommand(skein(cluster, "up --detach")));
      await pause(SETTLE_MS);
      const service = `--name web --replicas 3 -p ${await findFreePort()}:3000`;
      run.push(
        await timeCommand(skein(cluster, `run ${service} -- node examples/hello/server.js`)),
      );
      if (round === rounds - 1) await compareLists(cluster, rounds * LISTS_PER_ROUND);
    } finally {
      await cluster.down();
    }
  });
  reportTimes("cli", "skein up, 3 managers and 3 workers", up);
  reportTimes("cli", "skein run, 3 replicas", run);
  await compareTestStarts(rounds * STARTS_PER_ROUND);
}

async function compareTestStarts(rounds: number): Promise<void> {
  const roots = [REPOSITORY, buildRelease(RELEASE_0_14).root];
  await takeTurns(1, roots, (root) => timeTestStart(root, CODE_CACHE_MS));
  const [ours = [], times = []] = await takeTurns(rounds, roots, (root) => timeTestStart(root, 0));
  const name = "Skein 0.14.6";
  reportTimes("cli", "startCluster() and run(), until the first response", ours, { name, times });
}

async function timeTestStart(root: string, lingerMs: number): Promise<number> {
  const library: typeof import("@skein/cli/library") = await import(
    join(root, "packages/cli/dist/library.mjs")
  );
  const command = ["node", join(REPOSITORY, "examples/hello/server.js")];

  const since = performance.now();
  const cluster = await library.startCluster();
  try {
    const { url } = await cluster.run({ name: "web", command, replicas: 2, port: 3000 });
    const { ok, status } = await fetch(url);
    if (!ok) throw new Error(`${url} responded with ${status}`);
    return performance.now() - since;
  } finally {
    await pause(lingerMs);
    await cluster.stop();
  }
}

async function compareLists(cluster: LocalCluster, rounds: number): Promise<void> {
  const socket = join(cluster.stateDir, "skein.sock");
  const peers = [{ name: "node -e 0", argv: [process.execPath, "-e", "0"] }];
  if (readProgramVersion("docker") !== undefined) {
    const host = `--host=unix://${socket}`;
    peers.push({ name: "docker service ls", argv: ["docker", host, "service", "ls"] });
  }
  const commands = [skein(cluster, "service ls"), ...peers.map(({ argv }) => argv)];
  // The first runs fill caches.
  await takeTurns(2, commands, timeCommand);
  await pause(SETTLE_MS);
  const [ours = [], ...theirs] = await takeTurns(rounds, commands, timeCommand);
  for (const [at, { name }] of peers.entries()) {
    reportTimes("cli", "skein service ls", ours, { name, times: theirs[at] ?? [] });
  }
}

function skein({ stateDir, name }: LocalCluster, line: string): readonly string[] {
  const program = [process.execPath, join(REPOSITORY, "packages/cli/bin/skein")];
  return [...program, "--state-dir", stateDir, "--cluster", name, ...line.split(" ")];
}

function timeCommand([program = "", ...args]: readonly string[]): Promise<number> {
  return timeWork(() => promisify(execFile)(program, args, { timeout: COMMAND_MS_MAX }));
}
