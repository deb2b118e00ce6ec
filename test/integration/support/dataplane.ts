/** Runs nodes' data planes in this process over real sockets and TLS, for tests and benchmarks. */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { EntryCounts, ProbeResult, SiteProbe } from "@skein/common/api/site";
import { clusterId, type NodeId, nodeId, serviceId, type TaskId, taskId } from "@skein/common/ids";
import { silentLog } from "@skein/common/io/log";
import type { Network } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import type { RouteBackend, ServiceRoute } from "@skein/common/model/routes";
import { createTlsNetwork, type TlsNetwork } from "@skein/common/system/link/tls-network";
import { systemClock } from "@skein/common/system/system-clock";
import { createMetrics } from "@skein/common/system/telemetry/metrics";
import type { RootCa } from "@skein/common/system/tls/certificates";
import { createRootCa, issueNodeCertificate } from "@skein/common/system/tls/certificates";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { later } from "@skein/common/time";
import { DataPlaneHost } from "@skein/worker/dataplane/shell/dataplane-host";
import { PoolMonitor } from "@skein/worker/pools/pool-monitor";
import { expect } from "chai";
import type {
  LocalTask,
  MessageFromDataPlane,
  MessageToDataPlane,
  SiteAnswer,
  SiteQuery,
} from "../../../packages/worker/src/dataplane/protocol.ts";
import type { TcpBackend } from "../../../packages/worker/src/dataplane/shell/sockets/conn.ts";
import { chooseTcpBackend } from "../../../packages/worker/src/dataplane/shell/sockets/raw-tcp.ts";
import { decodeStreamMessage } from "../../../packages/worker/src/dataplane/stream-batch.ts";
import type {
  StreamFrame,
  StreamFrameWithId,
} from "../../../packages/worker/src/dataplane/stream-frame.ts";
import { chooseDnsPort } from "../../../packages/worker/src/dns/shell/port.ts";
import { CONNECT_HEDGE_DELAY_MS } from "../../../packages/worker/src/limits.ts";
import { createPlaneExtension } from "../../../packages/worker/src/planes/create-extension.ts";
import { BUFFER_BUDGET_BYTES_MIN } from "../../../packages/worker/src/pools/limits.ts";
import { BufferBudget } from "../../../packages/worker/src/pools/shell/buffer-budget.ts";

/** Derived from the pid, so that parallel runs do not collide. */
export const NET = `127.${120 + (process.pid % 100)}.${(process.pid >> 8) % 256}`;
/** Below the ephemeral ports. */
export const BASE_PORT = 20_000 + (process.pid % 9000);
const DATA_PORT = BASE_PORT - 1;
/** The bundle of the thread that checks passwords. */
export const PASSWORD_PROGRAM = new URL(
  "../../../packages/worker/dist/password-thread.mjs",
  import.meta.url,
);
const CLUSTER = clusterId("test-cluster");

export async function makeAuthority(): Promise<RootCa> {
  return createRootCa({ clusterId: CLUSTER, now: systemClock().wall() });
}

export async function makeIdentity(authority: RootCa, name: string): Promise<NodeIdentity> {
  const now = systemClock().wall();
  const request = { nodeId: nodeId(name), role: "worker", clusterId: CLUSTER, now } as const;
  return issueNodeCertificate(authority, { ...request, addresses: [] });
}

const accessDirectories: string[] = [];
// Remove these at exit, because a node still writes its access log while it closes.
process.once("exit", () => {
  for (const path of accessDirectories) {
    const remove = () => rmSync(path, { recursive: true, force: true });
    try {
      remove();
    } catch {
      // The thread pool created a file meanwhile. A node has at most one write in flight, and
      // starts no other now. `maxRetries` does not help: Node.js 20 lists the directory only once.
      remove();
    }
  }
});

export class TestNode {
  readonly id: NodeId;
  readonly address: string;
  readonly dataAddress: string;
  readonly dnsPort = chooseDnsPort();
  readonly accessDirectory = mkdtempSync(join(tmpdir(), "skein-access-"));
  readonly messages: MessageFromDataPlane[] = [];
  readonly logged = new Set<string>();
  readonly extension: ReturnType<typeof createPlaneExtension> | undefined;
  readonly monitor = new PoolMonitor();
  readonly buffers: BufferBudget;
  readonly #plane: DataPlaneHost;
  readonly #network: TlsNetwork;
  /** The data plane has closed everything. */
  hasEnded = false;
  /** Sees each frame before it is sent on a link that this node has dialled. */
  onSend: ((frame: StreamFrame) => void) | undefined;
  #waiting: (() => void)[] = [];
  #skippedMs = 0;

  /** Passing `random` enables overlay networks. */
  constructor(
    identity: NodeIdentity,
    number: number,
    {
      tcp = chooseTcpBackend(),
      random,
    }: { readonly tcp?: TcpBackend; readonly random?: Random } = {},
  ) {
    accessDirectories.push(this.accessDirectory);
    this.id = identity.nodeId;
    this.address = `${NET}.${number}`;
    this.dataAddress = `${this.address}:${DATA_PORT}`;
    const clock = systemClock();
    const metrics = createMetrics();
    this.#network = createTlsNetwork({ identity, log: silentLog, metrics, clock });
    this.buffers = new BufferBudget({
      limit: BUFFER_BUDGET_BYTES_MIN,
      clock,
      monitor: this.monitor,
    });
    const ports = {
      config: { nodeId: this.id, address: this.address, dataPort: DATA_PORT },
      network: this.#observe(this.#network),
      tcp,
      clock: { ...clock, now: () => later(clock.now(), this.#skippedMs) },
      log: { write: (_level: string, message: string) => void this.logged.add(message) },
      metrics,
      monitor: this.monitor,
      buffers: this.buffers,
      post: (message: MessageFromDataPlane) => this.#posted(message),
    };
    this.extension =
      random && createPlaneExtension({ ...ports, random, directory: this.accessDirectory });
    this.#plane = new DataPlaneHost({
      ...ports,
      ...(this.extension && { extension: this.extension }),
      accessDirectory: this.accessDirectory,
      stateDirectory: this.accessDirectory,
      passwordProgram: PASSWORD_PROGRAM,
      ended: () => {
        this.hasEnded = true;
      },
    });
  }

  send(message: MessageToDataPlane): void {
    this.#plane.handle(message);
  }

  /** Waits for the first matching message, including those already received. */
  async waitFor<K extends MessageFromDataPlane["kind"]>(
    kind: K,
    fits: (message: Extract<MessageFromDataPlane, { kind: K }>) => boolean = () => true,
  ): Promise<Extract<MessageFromDataPlane, { kind: K }>> {
    for (;;) {
      for (const message of this.messages) {
        // The cast is safe because `kind` is the union's discriminant.
        const found = message as Extract<MessageFromDataPlane, { kind: K }>;
        if (message.kind === kind && fits(found)) return found;
      }
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
  }

  async scrape(): Promise<string> {
    const id = this.messages.length + 1;
    this.send({ kind: "scrape", id });
    return (await this.waitFor("metrics", (message) => message.id === id)).text;
  }

  async readEntries(): Promise<readonly EntryCounts[]> {
    return (await this.#ask({ kind: "read-entries", id: randomUUID() })).entries ?? [];
  }

  async probe(probe: SiteProbe): Promise<ProbeResult | undefined> {
    return (await this.#ask({ kind: "probe-site", id: randomUUID(), probe })).result;
  }

  #ask(query: SiteQuery): Promise<SiteAnswer> {
    this.#plane.handle(query);
    return this.waitFor("site-answer", ({ id }) => id === query.id);
  }

  /** Drops all frames to and from these hosts. An empty list heals the cut. */
  cut(addresses: readonly string[]): void {
    this.#network.setCut(addresses);
  }

  /** Sends every message this much later. */
  delay(milliseconds: number): void {
    this.#network.setDelay(milliseconds);
  }

  /** Moves the data plane's clock forward. Its timers see that when they next fire. */
  skip(milliseconds: number): void {
    this.#skippedMs += milliseconds;
  }

  retire(): void {
    this.#plane.retire();
  }

  links(): number {
    return this.#network.linkCount();
  }

  close(): void {
    this.send({ kind: "close" });
    this.#network.close("test");
  }

  #observe(network: Network): Network {
    const decode = (bytes: Uint8Array): readonly StreamFrameWithId[] => {
      const decoded = decodeStreamMessage(bytes);
      return decoded.ok ? decoded.value : [];
    };
    const dial: Network["dial"] = (target, receiver) =>
      network.dial(target, {
        opened: (link) => {
          const send = link.send.bind(link);
          link.send = (bytes, release) => {
            if (this.onSend) for (const { frame } of decode(bytes)) this.onSend(frame);
            return send(bytes, release);
          };
          receiver.opened(link);
        },
        message: (bytes) => receiver.message(bytes),
        closed: (end) => receiver.closed(end),
        drained: () => receiver.drained?.(),
      });
    return { dial, listen: network.listen.bind(network) };
  }

  #posted(message: MessageFromDataPlane): void {
    this.messages.push(message);
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}

/** A counter that gives every task a unique id and address. */
let lastTask = 0;

/** A task's program: a server at the task's own address, in this process. */
export class TestTask {
  readonly id: TaskId;
  readonly hostAddress: string;
  readonly node: TestNode;
  readonly port: number;
  server: Server | undefined;

  constructor(node: TestNode, port = BASE_PORT + 500) {
    lastTask += 1;
    this.id = taskId(`task${String(lastTask).padStart(3, "0")}`);
    this.hostAddress = `${NET}.${10 + lastTask}`;
    this.node = node;
    this.port = port;
  }

  async serve(handler: (socket: Socket) => void): Promise<void> {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      socket.on("error", () => undefined);
      handler(socket);
    });
    this.server = server;
    server.listen(this.port, this.hostAddress);
    await once(server, "listening");
  }

  send(change: Partial<LocalTask> = {}): void {
    const task: LocalTask = {
      taskId: this.id,
      name: `web.${this.id}`,
      hostAddress: this.hostAddress,
      targetPorts: [this.port],
      pid: process.pid,
      draining: false,
      ...change,
    };
    this.node.send({ kind: "task", task });
  }

  /** Starts the server, registers the task with its node, and waits until it is in rotation. */
  async start(handler: (socket: Socket) => void): Promise<void> {
    await this.serve(handler);
    this.send();
    await this.node.waitFor("in-rotation", (message) => message.taskId === this.id);
  }

  backend(): RouteBackend {
    const { node, id } = this;
    return { taskId: id, nodeId: node.id, dataAddress: node.dataAddress, address: "10.65.0.1" };
  }

  close(): void {
    this.server?.close();
    this.node.send({ kind: "task-gone", taskId: this.id });
  }
}

export function routeTo(publishedPort: number, tasks: readonly TestTask[]): ServiceRoute {
  return {
    serviceId: serviceId(`s${publishedPort}`),
    name: `web${publishedPort}`,
    ports: [{ publishedPort, targetPort: tasks[0]?.port ?? 1 }],
    backends: tasks.map((task) => task.backend()),
  };
}

/**
 * Collects `times` consecutive responds in undisturbed round-robin order. A client that waits
 * CONNECT_HEDGE_DELAY_MS is also offered to the next task, which shifts the order. So a slow answer
 * restarts the collection, until the suite times out. `publish` must return a request function for
 * a fresh route.
 */
export async function collectRoundRobin<T>(
  times: number,
  publish: () => Promise<() => Promise<T>>,
): Promise<readonly T[]> {
  for (;;) {
    const request = await publish();
    const responses: T[] = [];
    let slowestMs = 0;
    while (responses.length < times && slowestMs < CONNECT_HEDGE_DELAY_MS) {
      const since = performance.now();
      responses.push(await request());
      slowestMs = Math.max(slowestMs, performance.now() - since);
    }
    if (slowestMs < CONNECT_HEDGE_DELAY_MS) return responses;
  }
}

export async function dial(host: string, port: number, from = "127.0.0.1"): Promise<Socket> {
  const socket = connect({ host, port, localAddress: from, allowHalfOpen: true });
  await once(socket, "connect");
  return socket;
}

/** Connects and reads to the end. */
export async function readAll(host: string, port: number, from?: string): Promise<string> {
  const socket = await dial(host, port, from);
  let text = "";
  socket.on("data", (chunk: Buffer) => {
    text += chunk.toString();
  });
  await once(socket, "end");
  socket.end();
  return text;
}

/** Starts nodes shared by a suite's tests. Each test begins without routes. */
export function useNodes(...numbers: readonly number[]): (at: number) => TestNode {
  const nodes: TestNode[] = [];
  before(async () => {
    const authority = await makeAuthority();
    for (const number of numbers) {
      nodes.push(new TestNode(await makeIdentity(authority, `node-${number}`), number));
    }
    await Promise.all(nodes.map((node) => node.waitFor("ready")));
  });
  afterEach(() => {
    for (const node of nodes) node.send({ kind: "routes", routes: [] });
  });
  after(() => {
    for (const node of nodes) node.close();
  });
  return (at) => nodes[at] ?? expect.fail("no such node");
}
