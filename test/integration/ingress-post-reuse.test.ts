/**
 * POSTs to a task on another node reuse streams. Each must arrive exactly once and succeed,
 * however the task closes its connections.
 */
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { NodeIdentity } from "@skein/common/system/tls/identity";
import { expect } from "chai";
import type { TcpBackend } from "../../packages/worker/src/dataplane/shell/sockets/conn.ts";
import { chooseTcpBackend } from "../../packages/worker/src/dataplane/shell/sockets/raw-tcp.ts";
import { HTTP_REPLAY_BYTES_MAX } from "../../packages/worker/src/limits.ts";
import { pause, until } from "../support/wait.ts";
import {
  BASE_PORT,
  makeAuthority,
  makeIdentity,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";

const LIMIT_MS = 20_000;
const LATENCY_MS = 20;
const tcp = chooseTcpBackend();

type Responder = (response: ServerResponse, socket: Socket) => void;

interface PostOptions {
  readonly bytes?: number;
  readonly isChunked?: boolean;
  readonly expectsContinue?: boolean;
}

/** Two nodes and one service. */
class Pair {
  readonly deliveries: { path: string; task: TestTask; socket: Socket }[] = [];
  readonly sockets = new Set<Socket>();
  readonly entry: TestNode;
  remote: TestNode;
  respond: Responder = (response) => void response.end("ok");
  reuseFrames = 0;
  /** The remote node's next connection to a task is never accepted. */
  hangsOnce = false;
  /** Runs once, when the next `reuse` frame is about to leave the entry node. */
  onReuse: (() => void) | undefined;
  readonly #port = BASE_PORT + 1400;
  readonly #tasks: TestTask[] = [];
  readonly #nodes: TestNode[];
  readonly #sent: string[] = [];
  readonly #startRemote: () => TestNode;

  constructor(entry: TestNode, startRemote: (tcp: TcpBackend) => TestNode) {
    const connect: TcpBackend["connect"] = (...args) => {
      if (!this.hangsOnce) return tcp.connect(...args);
      this.hangsOnce = false;
      return { cancel: () => undefined };
    };
    this.entry = entry;
    this.#startRemote = () => startRemote({ ...tcp, connect });
    this.remote = this.#startRemote();
    this.#nodes = [entry, this.remote];
    entry.onSend = ({ kind }) => {
      if (kind !== "reuse") return;
      this.reuseFrames += 1;
      const { onReuse } = this;
      this.onReuse = undefined;
      onReuse?.();
    };
  }

  get task(): TestTask {
    return this.#tasks[0] ?? expect.fail("no task");
  }

  async addTask(node = this.remote): Promise<TestTask> {
    const task = new TestTask(node);
    const server = createServer((incoming: IncomingMessage, response) => {
      const { socket } = incoming;
      this.deliveries.push({ path: incoming.url ?? "", task, socket });
      let bytes = 0;
      incoming.on("data", (chunk: Buffer) => (bytes += chunk.length));
      incoming.on("end", () => {
        if (incoming.url?.endsWith(`/${bytes}`) !== true) response.statusCode = 400;
        this.respond(response, socket);
      });
    });
    this.#tasks.push(task);
    await task.start((socket) => {
      this.sockets.add(socket);
      server.emit("connection", socket);
    });
    return task;
  }

  async publish(...tasks: readonly TestTask[]): Promise<void> {
    const ingress = { ...DEFAULT_INGRESS, protocol: "http" } as const;
    const routes: ServiceRoute[] = [{ ...routeTo(this.#port, tasks), ingress }];
    this.entry.send({ kind: "routes", routes });
    await this.entry.waitFor("listening");
  }

  /** Starts another data plane at the remote node's address, which must be free. */
  async replaceRemote(): Promise<void> {
    this.remote = this.#startRemote();
    this.#nodes.push(this.remote);
    await this.remote.waitFor("ready");
    const { id: taskId, hostAddress, port } = this.task;
    const task = { taskId, hostAddress, name: "web", targetPorts: [port], pid: process.pid };
    this.remote.send({ kind: "task", task: { ...task, draining: false } });
  }

  /** Returns the status. */
  send({ bytes = 500, isChunked, expectsContinue }: PostOptions = {}): Promise<number | undefined> {
    const path = `/${this.#sent.length}/${bytes}`;
    this.#sent.push(path);
    const headers = {
      ...(isChunked ? { "transfer-encoding": "chunked" } : { "content-length": bytes }),
      ...(expectsContinue && { expect: "100-continue" }),
    };
    const to = { host: this.entry.address, port: this.#port, agent: false };
    return new Promise((resolve, reject) => {
      const outgoing = request({ ...to, method: "POST", path, headers }, (response) => {
        response.resume().on("end", () => resolve(response.statusCode));
      });
      outgoing.on("error", reject);
      if (expectsContinue) outgoing.on("continue", () => outgoing.end(Buffer.alloc(bytes)));
      else outgoing.end(Buffer.alloc(bytes));
    });
  }

  async post(options?: PostOptions): Promise<void> {
    expect(await this.send(options)).to.equal(200);
  }

  /** Posts until a request reuses a stream, and runs `action` while that one is on its way. */
  async interrupt(action: () => void, options?: PostOptions): Promise<number | undefined> {
    this.onReuse = action;
    const { status } = await until(LIMIT_MS, "a stream is reused", async () => {
      const status = await this.send(options);
      if (this.onReuse === undefined) return { status };
      expect(status).to.equal(200);
      return false;
    });
    return status;
  }

  async expectSuccess(action = (): void => undefined, options?: PostOptions): Promise<void> {
    expect(await this.interrupt(action, options)).to.equal(200);
  }

  /** Four clients post, with pauses of several lengths. */
  async load(): Promise<void> {
    const client = async (pauseMs: number): Promise<void> => {
      for (let count = 0; count < 8; count += 1) {
        await this.post();
        await pause((count * pauseMs) % 12);
      }
    };
    await Promise.all([0, 1, 5, 7].map(client));
  }

  closeConnections(how: "end" | "destroy" | "resetAndDestroy"): void {
    for (const socket of this.sockets) if (!socket.destroyed) socket[how]();
  }

  expectEachOnce(): void {
    expect(this.deliveries.map(({ path }) => path).sort()).to.deep.equal(this.#sent.toSorted());
    expect(new Set(this.deliveries.map(({ socket }) => socket)).size).to.equal(this.#sent.length);
  }

  close(): void {
    for (const task of this.#tasks) task.close();
    this.closeConnections("destroy");
    for (const node of this.#nodes) node.close();
  }
}

describe("POSTs to a task on another node", function () {
  this.timeout(3 * LIMIT_MS);
  let identities: readonly [NodeIdentity, NodeIdentity];
  let pair: Pair;
  let number = 200;

  before(async () => {
    const authority = await makeAuthority();
    identities = [await makeIdentity(authority, "entry"), await makeIdentity(authority, "remote")];
  });

  beforeEach(async () => {
    number += 2;
    const [entry, remote] = identities;
    const startRemote = (tcp: TcpBackend) => new TestNode(remote, number + 1, { tcp });
    pair = new Pair(new TestNode(entry, number), startRemote);
    await pair.publish(await pair.addTask());
  });

  afterEach(() => pair.close());

  /** Every test ends with a count of the deliveries. */
  function test(name: string, run: () => Promise<void>): void {
    it(name, () => run().then(() => pair.expectEachOnce()));
  }

  test("reuses streams, and closes the task's previous connections", async () => {
    await pair.load();
    await pair.expectSuccess();
    const countClosed = (): number => [...pair.sockets].filter(({ destroyed }) => destroyed).length;
    await until(LIMIT_MS, "they are closed", () => countClosed() >= pair.reuseFrames);
  });

  test("passes on 100 Continue, also after a refusal", async () => {
    const options = { expectsContinue: true };
    await pair.expectSuccess(undefined, options);
    await pair.expectSuccess(() => (pair.hangsOnce = true), options);
  });

  test("sends all of the largest body again if the task does not accept in time", async () => {
    await pair.expectSuccess(() => (pair.hangsOnce = true), { bytes: HTTP_REPLAY_BYTES_MAX });
    expect(pair.hangsOnce).to.equal(false);
  });

  test("opens a stream for a body that is larger or streamed", async () => {
    await pair.expectSuccess();
    const before = pair.reuseFrames;
    await pair.post({ bytes: HTTP_REPLAY_BYTES_MAX + 1 });
    await pair.post({ isChunked: true });
    expect(pair.reuseFrames).to.equal(before);
  });

  for (const how of ["end", "destroy", "resetAndDestroy"] as const) {
    test(`succeeds if the task calls ${how} while the request is on its way`, async () => {
      for (const delayMs of [0, LATENCY_MS]) {
        pair.entry.delay(delayMs);
        await pair.expectSuccess(() => pair.closeConnections(how));
      }
    });

    test(`does not send a request again if the task reads it and calls ${how}`, async () => {
      const status = await pair.interrupt(() => {
        pair.respond = (_response, socket) => void socket[how]();
      });
      expect(status).to.equal(502);
    });
  }

  for (const [idleMs, delayMs] of [
    [0, 0],
    [5, 0],
    [30, LATENCY_MS],
  ] as const) {
    test(`succeeds if the task closes a connection ${idleMs} ms after its response`, async () => {
      pair.entry.delay(delayMs);
      pair.respond = (response, socket) =>
        void response.end("ok", () => setTimeout(() => socket.destroy(), idleMs));
      await pair.load();
    });
  }

  test("succeeds if the task sends a last response while the request is on its way", async () => {
    pair.entry.delay(LATENCY_MS);
    await pair.expectSuccess(() => {
      for (const socket of pair.sockets) socket.write("HTTP/1.1 408 Request Timeout\r\n\r\n");
    });
  });

  test("takes another task if this one begins to drain", async () => {
    const next = await pair.addTask();
    await pair.expectSuccess(() => {
      pair.task.send({ draining: true });
      void pair.publish(pair.task, next);
    });
    expect(pair.deliveries.at(-1)?.task).to.equal(next);
  });

  test("takes another task if this one stops listening and leaves the table", async () => {
    const next = await pair.addTask();
    await pair.expectSuccess(() => {
      pair.task.server?.close();
      void pair.publish(next);
    });
    expect(pair.deliveries.at(-1)?.task).to.equal(next);
  });

  test("sends nothing to a node that has fallen silent", async () => {
    const local = await pair.addTask(pair.entry);
    await pair.expectSuccess();
    pair.entry.cut([pair.remote.address]);
    await pair.publish(pair.task, local);
    pair.respond = (response) => void response.setHeader("connection", "close").end();
    for (let count = 0; count < 4; count += 1) await pair.post();
  });

  test("goes on after the other node restarts", async () => {
    await pair.expectSuccess();
    pair.remote.close();
    await Promise.all([pair.post(), pair.replaceRemote()]);
    await pair.expectSuccess();
  });

  test("goes on while the other node's data plane is replaced", async () => {
    await pair.expectSuccess(() => pair.remote.retire());
    await Promise.all([pair.post(), pair.replaceRemote()]);
    await pair.expectSuccess();
  });

  test("does not send a request again if its link breaks", async () => {
    const local = await pair.addTask(pair.entry);
    const status = await pair.interrupt(() => {
      pair.respond = () => {
        void pair.publish(local);
        pair.remote.close();
      };
    });
    expect(status).to.equal(502);
  });
});
