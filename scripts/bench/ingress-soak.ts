/**
 * A long, light load on published ports: HTTP and HTTPS on kept and new connections, and TLS whose
 * client sends and ends before a task is connected. Tasks echo the bytes, which are compared. No
 * answer may fail or be late, and the memory of the worker processes should stay level.
 */
import { randomBytes } from "node:crypto";
import { Agent as HttpAgent, request } from "node:http";
import { Agent as HttpsAgent } from "node:https";
import { buffer } from "node:stream/consumers";
import { connect, createSecureContext } from "node:tls";
import { findFreePort } from "../../test/support/free-port.ts";
import { LocalCluster } from "../../test/support/local-cluster.ts";
import { pause, until } from "../../test/support/wait.ts";
import { createCertificate } from "./ingress-routes.ts";
import { report } from "./report.ts";
import { watchSoakMemory } from "./soak-memory.ts";

const ROUND_MS = 1000;
const ROUNDS_A_MINUTE = 60_000 / ROUND_MS;
const LATE_MS = 2000;
const GIVE_UP_MS = 10_000;
/** Short messages are passed on as text and long ones as bytes, so sizes lie on both sides. */
const SIZES = [0, 1, 13, 100, 100, 500, 1000, 1000, 2000, 4000, 8000, 17_000, 70_000];
const NOISE = randomBytes(1024 * 1024);
const TRUSTING = { rejectUnauthorized: false, secureContext: createSecureContext() };

const HTTP_ECHO = `require("http").createServer(async (request, response) => {
  const { localAddress, localPort } = request.socket;
  if (request.url === "/where") return response.end(localAddress + ":" + localPort);
  response.end(await require("stream/consumers").buffer(request));
}).listen(3000)`;
const TCP_ECHO = `require("net").createServer({ allowHalfOpen: true }, (socket) => {
  socket.on("error", () => {}).pipe(socket);
}).listen(3000)`;

type Echo = (host: string, body: Buffer) => Promise<Buffer>;

/** One kind of client, and what it has seen so far. */
class Client {
  readonly name: string;
  readonly perRound: number;
  readonly echo: Echo;
  sent = 0;
  failed = 0;
  late = 0;
  slowestMs = 0;

  constructor(name: string, perRound: number, echo: Echo) {
    this.name = name;
    this.perRound = perRound;
    this.echo = echo;
  }

  async send(hosts: readonly string[]): Promise<void> {
    const at = this.sent;
    this.sent += 1;
    const host = hosts[at % hosts.length] ?? "";
    const start = (at * 7919) % (NOISE.length / 2);
    const body = NOISE.subarray(start, start + (SIZES[at % SIZES.length] ?? 0));
    const since = performance.now();
    const loop = performance.eventLoopUtilization();
    try {
      const answer = await this.echo(host, body);
      if (!answer.equals(body)) throw new Error(`${answer.length} other bytes came back`);
    } catch (error) {
      this.failed += 1;
      remark(`${this.name}, ${body.length} bytes: ${error}`);
    }
    const tookMs = Math.round(performance.now() - since);
    this.slowestMs = Math.max(this.slowestMs, tookMs);
    if (tookMs <= LATE_MS) return;
    this.late += 1;
    // On a crowded machine, this process may be the one that was held up.
    const ownMs = Math.round(performance.eventLoopUtilization(loop).active);
    remark(`${this.name} at ${host} took ${tookMs} ms; this process was busy for ${ownMs}`);
  }
}

export async function benchIngressSoak(minutes: number): Promise<void> {
  const cluster = new LocalCluster("ingress-soak");
  try {
    await cluster.up(1, 2);
    await soak(cluster, await publish(cluster), minutes);
  } finally {
    await cluster.down();
  }
}

/** Each service has one task, so that most requests cross to another node. */
async function publish(cluster: LocalCluster): Promise<readonly Client[]> {
  const body = { Name: "site.pem", Data: btoa(await createCertificate()) };
  await cluster.request("POST /secrets/create", { body });
  const run = async (name: string, program: string, ...labels: string[]): Promise<number> => {
    const port = await findFreePort();
    const flags = ["--publish", `${port}:3000`, ...labels.flatMap((label) => ["--label", label])];
    await cluster.skein("run", "--name", name, ...flags, "--", "node", "-e", program);
    return port;
  };
  const http = await run("http", HTTP_ECHO);
  const https = await run("https", HTTP_ECHO, "skein.tls=site.pem");
  const tls = await run("tls", TCP_ECHO, "skein.tls=site.pem", "skein.protocol=tcp");
  const task = await until(60_000, "the task gives its address", async () => {
    const where = await fetch(`http://127.0.0.1:${http}/where`);
    return where.ok && new URL(`http://${await where.text()}`);
  });
  const direct = overHttp(Number(task.port), new HttpAgent());
  return [
    new Client("HTTP, kept", 4, overHttp(http, new HttpAgent({ keepAlive: true }))),
    new Client("HTTP, new", 1, overHttp(http, new HttpAgent())),
    new Client("HTTPS, kept", 4, overHttp(https, new HttpsAgent({ ...TRUSTING, keepAlive: true }))),
    new Client("HTTPS, new", 1, overHttp(https, new HttpsAgent(TRUSTING))),
    new Client("TLS, early bytes", 1, overTls(tls)),
    // If these answers are late too, the machine stalled, not the data plane.
    new Client("straight to the task", 1, (_, bytes) => direct(task.hostname, bytes)),
  ];
}

async function soak(cluster: LocalCluster, clients: readonly Client[], minutes: number) {
  const hosts = cluster.nodes().map(({ address }) => address);
  await until(60_000, "every node serves every port", () =>
    Promise.all(clients.flatMap(({ echo }) => hosts.map((host) => echo(host, Buffer.from("up"))))),
  );
  const reportMemory = watchSoakMemory("ingress-soak", cluster);
  const began = performance.now();
  for (let minute = 0; minute < minutes; minute += 1) {
    const answers: Promise<void>[] = [];
    for (let round = 1; round <= ROUNDS_A_MINUTE; round += 1) {
      for (const client of clients) {
        answers.push(...Array.from({ length: client.perRound }, () => client.send(hosts)));
      }
      await pause(began + (minute * ROUNDS_A_MINUTE + round) * ROUND_MS - performance.now());
    }
    await Promise.all(answers);
  }
  for (const { name, sent, failed, late, slowestMs } of clients) {
    tell(`${name}: failed`, "", failed, sent);
    tell(`${name}: answers later than ${LATE_MS} ms`, "", late, sent);
    tell(`${name}: slowest answer`, "ms", slowestMs, sent);
    if (failed + late > 0) process.exitCode = 1;
  }
  reportMemory();
}

function overHttp(port: number, agent: HttpAgent): Echo {
  const protocol = agent instanceof HttpsAgent ? "https:" : "http:";
  return (host, body) =>
    new Promise((resolve, reject) => {
      const method = body.length === 0 ? "GET" : "POST";
      const call = request({ protocol, host, port, method, agent, timeout: GIVE_UP_MS });
      call.on("response", (response) => {
        if (response.statusCode !== 200) reject(new Error(`status ${response.statusCode}`));
        buffer(response).then(resolve, reject);
      });
      call.on("timeout", () => call.destroy(new Error(`silent for ${GIVE_UP_MS} ms`)));
      call.on("error", reject).end(body);
    });
}

/** The bytes and the end follow the handshake at once. */
function overTls(port: number): Echo {
  return (host, body) => {
    const socket = connect({ ...TRUSTING, host, port, timeout: GIVE_UP_MS });
    socket.on("timeout", () => socket.destroy(new Error(`silent for ${GIVE_UP_MS} ms`)));
    socket.once("secureConnect", () => socket.end(body));
    return buffer(socket);
  };
}

function remark(text: string): void {
  console.error(`${new Date().toISOString()} ${text}`);
}

function tell(name: string, unit: string, ours: number, samples: number): void {
  report({ bench: "ingress-soak", case: name, unit, better: "lower", ours, samples, peer: null });
}
