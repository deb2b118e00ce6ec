/**
 * Crosses what a client or a task does with the phase of the request, the protocol and the task's
 * node. The seed chooses sizes, framings, the order, and where a head is cut:
 *
 *     SKEIN_INGRESS_SEED=7 npx mocha test/integration/ingress-faults.test.ts
 *
 * The doubtful cases, with Caddy 2.6.2 in place of the ingress:
 *
 * | Case                                     | Caddy                      | Skein                 |
 * |------------------------------------------|----------------------------|-----------------------|
 * | client stalls for 3.5 s                  | waits                      | the same              |
 * | client closes, task is silent            | ends the request           | the same              |
 * | HTTP/2 or gRPC client half-closes        | ends the request           | the same              |
 * | HTTP/1.1 client half-closes, task silent | ends it, with a clean end  | ends it, with a reset |
 * | HTTP/1.1 client half-closes in download  | whole or short             | whole                 |
 * | WebSocket client half-closes             | the task sees the end      | the same              |
 * | task fails before its response           | an error                   | the same              |
 * | task fails within a gRPC response        | an error                   | the same              |
 * | task fails within a chunked response     | short, with a clean end    | a reset               |
 *
 * Skein differs only where Caddy loses bytes or hides the failure.
 */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import type { Random } from "@skein/common/io/random";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { HTTP_REPLAY_BYTES_MAX, READ_BUFFER_BYTES } from "../../packages/worker/src/limits.ts";
import { seededRandom } from "../sim/seeded-random.ts";
import { createSelfSigned } from "../support/tls.ts";
import { eventually, within } from "../support/wait.ts";
import { BASE_PORT, NET, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import type { Outcome, Protocol, TaskListener } from "./support/exchanges.ts";
import {
  isTunnel,
  PROTOCOLS,
  serveGrpc,
  serveHttp1,
  serveTcp,
  usesTls,
} from "./support/exchanges.ts";
import { BEHAVIOURS, createSignal, type Fault, FaultRun, PHASES } from "./support/faults.ts";
import { listOpenSockets, type Wire } from "./support/wire.ts";

const SEED = Number(process.env["SKEIN_INGRESS_SEED"] ?? 1);
/** Runs that move bytes at one time. More would only measure this process's event loop. */
const BUSY_RUNS_MAX = 16;
/** Longer than the timeout of a link, and shorter than any other that could end a request. */
const RUN_MS_MAX = 30_000;
/** A task sends its response in two chunks. */
const CHUNK_FRAMING_BYTES_MAX = 2 * "fffff\r\n\r\n".length + "0\r\n\r\n".length;
const BYTES = createHash("shake256", { outputLength: 2 ** 21 })
  .update("bodies")
  .digest();
/** More than the kernel and two nodes buffer. Only what fits is sent. */
const BACKLOG = Buffer.alloc(2 ** 27);
const DEFAULT_WINDOW_BYTES = 65_535;
const FIRST_PORT = BASE_PORT + 3300;
const TASK_PORT = BASE_PORT + 985;
/** The nodes that tasks run on. Clients connect to the first, and the last is cut off. */
const [LOCAL, REMOTE, LOST] = [0, 1, 2];

interface Case extends Fault {
  readonly node: number;
}

/** What the client may see of the response. Undefined if it is no longer there to see it. */
function allowedResponses(fault: Fault): readonly (Outcome | undefined)[] {
  const { actor, behaviour, phase, protocol, framing } = fault;
  if (behaviour === "slow" || behaviour === "stalled") return ["whole"];
  if (actor === "client") {
    if (behaviour !== "half-closed") return [undefined];
    if (phase !== "download" && phase !== "tail") {
      return isTunnel(protocol) ? ["short", "broken"] : ["broken"];
    }
    return protocol === "HTTP/2" || protocol === "gRPC" ? ["whole", "broken"] : ["whole"];
  }
  const isOrderly = behaviour === "half-closed" || behaviour === "closed";
  // gRPC's trailers follow the last write.
  if (phase === "tail") return isOrderly && protocol !== "gRPC" ? ["whole"] : ["whole", "broken"];
  // Without framing, a task that closes has ended its response.
  const isUnframed = framing === "until-close" && phase === "download" && protocol !== "gRPC";
  return isOrderly && (isUnframed || isTunnel(protocol)) ? ["short", "broken"] : ["broken"];
}

/** What the task may see of the request. Undefined if it got none, or is no longer there. */
function allowedRequests(fault: Fault): readonly (Outcome | undefined)[] {
  const { actor, behaviour, phase, protocol } = fault;
  const isSent = phase !== "head" && phase !== "upload";
  if (behaviour === "slow" || behaviour === "stalled" || isSent) return ["whole"];
  if (actor === "task") return [undefined, "whole", "broken"];
  const isOrderly = behaviour === "half-closed" || behaviour === "closed";
  return isOrderly && isTunnel(protocol) ? [undefined, "short", "broken"] : [undefined, "broken"];
}

function listCases(random: Random): readonly Case[] {
  const body = (): Buffer => {
    const at = random.below(1000);
    return BYTES.subarray(at, at + 20_000 + random.below(random.below(20) === 0 ? 1e6 : 1e5));
  };
  const kinds = PROTOCOLS.flatMap((protocol) =>
    BEHAVIOURS.flatMap((behaviour) => PHASES.map((phase) => ({ protocol, behaviour, phase }))),
  );
  const placed = kinds.flatMap((kind) => [
    ...[LOCAL, REMOTE].map((node) => ({ ...kind, actor: "client" as const, node })),
    // A task vanishes only with its node.
    ...(kind.behaviour === "vanished" ? [LOST] : [LOCAL, REMOTE]).map((node) => {
      return { ...kind, actor: "task" as const, node };
    }),
  ]);
  // Each moves megabytes. With unread bytes, a close is a reset too.
  const backlogs = PROTOCOLS.flatMap((protocol) =>
    [LOCAL, REMOTE].map((node) => {
      return { protocol, behaviour: "reset", phase: "backlog", actor: "client", node } as const;
    }),
  );
  const cases = [...placed, ...backlogs].map((kind, at) => ({
    ...kind,
    id: `i${String(at).padStart(4, "0")}`,
    upload: body(),
    download: kind.phase === "backlog" ? BACKLOG : body(),
    windowBytes: kind.phase === "backlog" ? BACKLOG.length : DEFAULT_WINDOW_BYTES,
    hasUploadLength: random.below(2) === 0,
    framing: (["length", "chunked", "until-close"] as const)[random.below(3)] ?? "length",
    isKeepAlive: random.below(2) === 0,
    headBytes: 1 + random.below(kind.actor === "client" && usesTls(kind.protocol) ? 800 : 15),
    // Those that take longest start first.
    rank: (kind.node === LOST ? 0 : 1000) + random.below(kind.behaviour === "stalled" ? 500 : 1000),
  }));
  // A run waits for its task within the upload, but a small body of known length is read first.
  for (const it of cases) it.hasUploadLength &&= it.upload.length > HTTP_REPLAY_BYTES_MAX;
  return cases.sort((a, b) => a.rank - b.rank);
}

function describeCase({ id, protocol, actor, behaviour, phase, node, framing }: Case): string {
  const place = node === LOCAL ? "local" : "remote";
  return `${id} ${protocol}, ${place}, ${framing}: ${actor} ${behaviour} at ${phase}`;
}

function getPort(node: number, protocol: Protocol): number {
  return FIRST_PORT + 10 * node + PROTOCOLS.indexOf(protocol);
}

describe(`ingress with faulty clients and tasks (seed ${SEED})`, function () {
  this.timeout(180_000);
  const node = useNodes(71, 72, 73);
  const tasks: TestTask[] = [];
  const runs = new Map<string, FaultRun>();
  const listener: TaskListener = (id, open) => runs.get(id)?.arrive(open);

  before(function () {
    // Sockets are counted in /proc.
    needLinux(this);
  });

  after(() => {
    for (const task of tasks) task.close();
  });

  async function createRoute(at: number, protocol: Protocol): Promise<ServiceRoute> {
    const task = new TestTask(node(at), TASK_PORT);
    tasks.push(task);
    const serve = { gRPC: serveGrpc, TCP: serveTcp }[protocol as string] ?? serveHttp1;
    await task.start(serve(listener));
    const ingress = {
      ...DEFAULT_INGRESS,
      protocol: protocol === "TCP" ? "auto" : "http",
      ...(usesTls(protocol) && { certificates: ["site"] }),
      accessLog: "json",
    } as const;
    return { ...routeTo(getPort(at, protocol), [task]), ingress };
  }

  async function publish(): Promise<readonly ServiceRoute[]> {
    const { pem } = await createSelfSigned("shop.example");
    node(0).send({ kind: "certificate", name: "site", data: Buffer.from(pem) });
    const routes = await Promise.all(
      [LOCAL, REMOTE, LOST].flatMap((at) => PROTOCOLS.map((protocol) => createRoute(at, protocol))),
    );
    node(0).send({ kind: "routes", routes });
    for (const { ports } of routes) {
      await node(0).waitFor("listening", (it) => it.publishedPort === ports[0]?.publishedPort);
    }
    return routes;
  }

  /**
   * The kernel takes over a minute to give up on a silent client, and then reports an error as for
   * a reset. So the client resets, once the kernel is seen to watch the ingress's socket.
   */
  async function expire(wire: Wire): Promise<void> {
    const { localPort, remotePort } = wire.socket;
    await eventually(10_000, "the kernel probes a silent client", () => {
      const sockets = listOpenSockets(NET);
      const own = sockets.find((it) => it.remotePort === localPort && it.localPort === remotePort);
      expect(own?.hasTimer).to.not.equal(false);
    });
    wire.reset();
  }

  /** Resolves `idle` when the next case may start. Returns what went wrong. */
  async function runCase(it: Case, idle: () => void): Promise<readonly string[]> {
    const wrong: string[] = [];
    const vanished = (wire: Wire): void => {
      if (it.actor === "client") expire(wire).catch((error) => wrong.push(String(error)));
    };
    const run = new FaultRun(it, { idle, vanished });
    runs.set(it.id, run);
    try {
      const at = { host: node(0).address, port: getPort(it.node, it.protocol) };
      await within(RUN_MS_MAX, "the run", run.run(at));
      if (!allowedRequests(it).includes(run.request)) wrong.push(`request ${run.request}`);
      if (!allowedResponses(it).includes(run.response)) wrong.push(`response ${run.response}`);
    } catch (error) {
      wrong.push(`waiting for ${run.step}: ${String(error)}`);
    }
    idle();
    return wrong.map((text) => `${describeCase(it)}: ${text}`);
  }

  /** Resolves when all have started and are idle or done. */
  async function start(cases: readonly Case[]): Promise<readonly Promise<readonly string[]>[]> {
    const results: Promise<readonly string[]>[] = [];
    const queue = cases.values();
    const work = async (): Promise<void> => {
      for (const it of queue) {
        const idle = createSignal<undefined>();
        results.push(runCase(it, () => idle.resolve(undefined)));
        await idle.promise;
      }
    };
    await Promise.all(Array.from({ length: BUSY_RUNS_MAX }, work));
    return results;
  }

  async function expectNothingOpen(): Promise<void> {
    for (const at of [LOCAL, REMOTE, LOST]) {
      const gauge = /^skein_(ingress_open|streams_relayed|\w*task\w*open)\S* [1-9].*/gm;
      expect((await node(at).scrape()).match(gauge)?.join("; "), `node ${at}`).to.equal(undefined);
    }
    const isLink = (port: number): boolean => node(0).dataAddress.endsWith(`:${port}`);
    const sockets = listOpenSockets(NET);
    expect(sockets.filter((it) => !isLink(it.localPort) && !isLink(it.remotePort))).to.eql([]);
  }

  /** A request that reached its task has one line, with a size between received and sent bytes. */
  function expectLogged(): void {
    const { accessDirectory } = node(0);
    const lines = readdirSync(accessDirectory)
      .flatMap((name) => readFileSync(join(accessDirectory, name), "utf8").split("\n").slice(0, -1))
      .map((line): { target: string; status: number; bytes: number } => JSON.parse(line));
    for (const { fault, request, response, receivedBytes } of runs.values()) {
      const { id, protocol, download, framing } = fault;
      if (protocol === "TCP" || request === undefined) continue;
      const [line, ...more] = lines.filter(({ target }) => target === `/${id}`);
      expect([line?.target, more.length]).to.eql([`/${id}`, 0]);
      // Over HTTP/1.1 the count includes the framing of chunks.
      const hasChunks = framing === "chunked" && (protocol === "HTTP/1.1" || protocol === "TLS");
      const bytesMax = download.length + (hasChunks ? CHUNK_FRAMING_BYTES_MAX : 0);
      // A write that was cut off is not counted.
      const bytesMin = receivedBytes - (response === "whole" ? 0 : 2 * READ_BUFFER_BYTES);
      expect(line?.bytes, id).to.be.within(bytesMin, bytesMax);
    }
  }

  it("delivers every body whole or shows the failure, and leaves nothing open", async () => {
    const routes = await publish();
    const cases = listCases(seededRandom(SEED));
    // These run first: on a busy machine, a slow write would pass for a blocked one.
    const backlogs = await start(cases.filter((it) => it.phase === "backlog"));
    const lost = await start(cases.filter((it) => it.node === LOST));
    node(0).cut([node(LOST).address]);
    const others = await start(cases.filter((it) => it.node !== LOST && it.phase !== "backlog"));
    const wrong = (await Promise.all([...backlogs, ...lost, ...others])).flat();
    expect(wrong.length, `\n${wrong.sort().join("\n")}\n`).to.equal(0);
    await eventually(5000, "the access log is complete", expectLogged);
    // This empties the pools, and leaves clients' connections alone.
    node(0).send({ kind: "routes", routes: routes.map((route) => ({ ...route, backends: [] })) });
    await eventually(15_000, "sockets and counters are at zero", expectNothingOpen);
  });
});
