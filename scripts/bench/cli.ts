/** The time that everyday commands take, from the start of their process to its exit. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { findFreePort } from "../../test/support/free-port.ts";
import { LocalCluster, REPOSITORY } from "../../test/support/local-cluster.ts";
import { pause } from "../../test/support/wait.ts";
import { reportTimes } from "./report.ts";
import { readProgramVersion } from "./requirements.ts";
import { takeSamples, takeTurns, timeWork } from "./turns.ts";

const LISTS_PER_ROUND = 7;
/** Lets the nodes finish what the previous command started. */
const SETTLE_MS = 1000;
const COMMAND_MS_MAX = 120_000;
/** The least that a client in Node.js can do. As in the CLI, `servername` saves some work. */
const BARE_REQUEST = `require("node:http").get(
  { socketPath: process.argv[1], path: "/services?status=true", servername: "", agent: false },
  (response) => response.pipe(process.stdout))`;
/** Starts servers at once, and exits when all listen. A server exits when its input closes. */
const BARE_START = `const [module, count] = process.argv.slice(1);
  const server = \`require("node:\${module}").createServer().listen(0, "127.0.0.1", console.log);
    process.stdin.on("end", process.exit).resume()\`;
  Promise.all(Array.from({ length: count }, () => require("node:events").once(
    require("node:child_process").spawn(process.execPath, ["-e", server]).stdout, "data")))
    .then(() => process.exit())`;

export async function benchCli(rounds: number): Promise<void> {
  const up: number[] = [];
  const run: number[] = [];
  const bareUp: number[] = [];
  const bareRun: number[] = [];
  await takeSamples(rounds, async (round) => {
    bareUp.push(await timeBareStart("https", 11));
    bareRun.push(await timeBareStart("http", 3));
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
  const name = "bare Node.js";
  reportTimes("cli", "skein up, 3 managers and 3 workers", up, { name, times: bareUp });
  reportTimes("cli", "skein run, 3 replicas", run, { name, times: bareRun });
}

async function timeBareStart(module: string, count: number): Promise<number> {
  const tookMs = await timeCommand([process.execPath, "-e", BARE_START, module, String(count)]);
  await pause(SETTLE_MS);
  return tookMs;
}

async function compareLists(cluster: LocalCluster, rounds: number): Promise<void> {
  const socket = join(cluster.stateDir, "skein.sock");
  const peers = [
    { name: "node -e 0", argv: [process.execPath, "-e", "0"] },
    { name: "one request from Node.js", argv: [process.execPath, "-e", BARE_REQUEST, socket] },
  ];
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
