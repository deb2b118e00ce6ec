/**
 * Measures traffic between two tasks through a virtual address: throughput, and the time for a
 * connection and its first answer, within a node and across nodes. Runs in every networking mode
 * (plane) available to this user, each in its own local cluster.
 */
import { execFile } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { getIsolatedNetworkMode, type PlaneName } from "@skein/common/model/cluster";
import { checkNetworkModeSupport } from "../../packages/worker/src/planes/open-plane.ts";
import { requestApi } from "../../test/support/api-client.ts";
import { until } from "../../test/support/wait.ts";
import { reportSamples, reportTimes } from "./report.ts";

const SKEIN = fileURLToPath(new URL("../../packages/cli/bin/skein.mjs", import.meta.url));
const MEBIBYTES = 256;
const CONNECTIONS = 100;
const DEADLINE_MS = 30_000;

/** Sinks bytes on port 3000 and confirms the end. On request, sends bytes and times that. */
const PROGRAM = `
const net = require("net"), http = require("http");
net.createServer({ allowHalfOpen: true }, (s) => {
  s.on("data", () => undefined).on("end", () => s.end("!")).on("error", () => undefined);
}).listen({ port: 3000, host: process.env.HOST });
const dial = (host) => net.connect({ host, port: 3000, noDelay: true, allowHalfOpen: true });
const pour = (to, mebibytes) => new Promise((done, fail) => {
  const since = performance.now(), chunk = Buffer.alloc(1 << 20), link = dial(to);
  let left = mebibytes;
  const more = () => { while (left-- > 0) if (!link.write(chunk)) return; link.end(); };
  link.on("connect", more).on("drain", more).on("error", fail);
  link.on("data", () => done(performance.now() - since));
});
http.createServer(async (q, r) => {
  const [, to, mebibytes] = q.url.split("/");
  r.end(String(await pour(to, Number(mebibytes)).catch((e) => e.message)));
}).listen(process.argv[1]);`;

export async function benchPlanes(rounds: number): Promise<void> {
  for (const plane of ["loopback", getIsolatedNetworkMode(process.getuid?.())] as const) {
    const problem = await checkNetworkModeSupport(plane);
    if (problem === undefined) await benchPlane(plane, rounds);
    else console.error(`${plane} plane: skipped: ${problem}`);
  }
}

async function benchPlane(plane: PlaneName, rounds: number): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "skein-b-"));
  chmodSync(directory, 0o777); // Tasks have their own users and create their sockets here.
  const skein = (...args: readonly string[]) =>
    promisify(execFile)(process.execPath, [SKEIN, "--state-dir", join(directory, "s"), ...args]);
  try {
    const size = ["--managers", "1", "--workers", "2", "--no-dashboard"];
    await skein("up", "--detach", "--plane", plane, ...size);
    const socket = join(directory, "s", "skein.sock");
    const created = await requestApi(socket, "POST /networks/create", {
      body: { Name: "n", Driver: "overlay" },
    });
    if (created.status !== 201) throw new Error(String(created.message));
    for (const [name, node] of Object.entries({ sink: 1, near: 1, far: 2 })) {
      await begin(socket, name, { node: `worker-${node}`, told: join(directory, name) });
    }
    for (const [name, what] of Object.entries({ near: "within a node", far: "to another node" })) {
      await measure(join(directory, name), `${what}, ${plane} plane`, rounds);
    }
  } finally {
    await skein("down", "--purge").catch((error: unknown) => console.error(String(error)));
    rmSync(directory, { recursive: true, force: true });
  }
}

interface Placement {
  readonly node: string;
  /** The socket on which the task takes commands. */
  readonly told: string;
}

async function begin(socket: string, Name: string, { node, told }: Placement): Promise<void> {
  const Command = [process.execPath, "-e", PROGRAM, told];
  const TaskTemplate = {
    ContainerSpec: { Image: "host", Command },
    Networks: [{ Target: "n" }],
    Placement: { Constraints: [`node.hostname==${node}`] },
  };
  const created = await requestApi(socket, "POST /services/create", {
    body: { Name, TaskTemplate },
  });
  if (created.status !== 201) throw new Error(String(created.message));
}

async function measure(told: string, what: string, rounds: number): Promise<void> {
  await until(DEADLINE_MS, what, async () => (await pour(told, 1).catch(() => Number.NaN)) > 0);
  const [rates, times]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    rates.push((MEBIBYTES * 8 * 2 ** 20) / 1e6 / (await pour(told, MEBIBYTES)));
  }
  for (let at = 0; at < CONNECTIONS; at += 1) times.push(await pour(told, 0));
  reportSamples(
    { bench: "planes", case: `bytes, ${what}`, unit: "Gbit/s", better: "higher" },
    rates,
  );
  reportTimes("planes", `connect and answer, ${what}`, times);
}

/** Has a task send `mebibytes` to the sink. Returns the milliseconds that it took. */
function pour(socketPath: string, mebibytes: number): Promise<number> {
  return new Promise((resolve, reject) => {
    const call = request({ socketPath, path: `/sink/${mebibytes}` }, (response) => {
      let text = "";
      response.on("data", (chunk: Buffer) => {
        text += chunk.toString();
      });
      response.on("end", () => resolve(Number(text)));
    });
    call.on("error", reject);
    call.end();
  });
}
