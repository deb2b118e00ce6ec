/**
 * POSTs to a task on another node reuse connections. Each must arrive exactly once and succeed,
 * however the task closes its connections.
 */
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import { expect } from "chai";
import {
  REUSE_AGE_MS_MAX,
  REUSE_OBSERVED_MS,
} from "../../packages/worker/src/dataplane/connection-reuse.ts";
import { HTTP_REPLAY_BYTES_MAX } from "../../packages/worker/src/limits.ts";
import { addEnvironmentSettings } from "../../packages/worker/src/planes/data-plane-runner.ts";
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
const LATENCY_MS = 10;
/** Cases that run at once. Many would slow each other's requests, and slow ones are not reused. */
const LANES = 3;

/** `served` counts the requests of the connection, with this one. */
type Responder = (response: ServerResponse, socket: Socket, served: number) => void;

interface PostOptions {
  readonly bytes?: number;
  readonly isChunked?: boolean;
  readonly expectsContinue?: boolean;
}

/** Two nodes and one service. Every test has its own, so that several can wait at once. */
class Pair {
  readonly deliveries: { path: string; task: TestTask; served: number }[] = [];
  readonly sockets = new Set<Socket>();
  readonly entry: TestNode;
  remote: TestNode;
  respond: Responder = (response) => void response.end("ok");
  reuseFrames = 0;
  /** False for a task that closes connections by a timer, which the entry node must not outrun. */
  skipsObservation = true;
  /** The environment of the entry node's worker. */
  env: NodeJS.ProcessEnv = {};
  /** Runs once, when the next `reuse` frame is about to leave the entry node. */
  onReuse: (() => void) | undefined;
  readonly #port = BASE_PORT + 1400;
  readonly #tasks: TestTask[] = [];
  readonly #nodes: TestNode[];
  readonly #sent: string[] = [];
  readonly #startRemote: () => TestNode;

  constructor(entry: TestNode, startRemote: () => TestNode) {
    this.entry = entry;
    this.remote = startRemote();
    this.#nodes = [entry, this.remote];
    this.#startRemote = startRemote;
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
    const counts = new Map<Socket, number>();
    const server = createServer((incoming: IncomingMessage, response) => {
      const { socket } = incoming;
      const served = (counts.get(socket) ?? 0) + 1;
      counts.set(socket, served);
      this.deliveries.push({ path: incoming.url ?? "", task, served });
      let bytes = 0;
      incoming.on("data", (chunk: Buffer) => (bytes += chunk.length));
      incoming.on("end", () => {
        if (incoming.url?.endsWith(`/${bytes}`) !== true) response.statusCode = 400;
        this.respond(response, socket, served);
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
    const message = addEnvironmentSettings({ kind: "routes", routes }, this.env);
    if (message.kind === "routes") this.entry.send(message);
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

  async postUntil(what: string, isDone: () => boolean, options?: PostOptions): Promise<void> {
    await until(LIMIT_MS, what, async () => {
      if (this.skipsObservation) this.entry.skip(REUSE_OBSERVED_MS);
      // Polls become too rare for a connection to be reused.
      for (let count = 0; count < 8; count += 1) {
        await this.post(options);
        if (isDone()) return true;
      }
      return false;
    });
  }

  async postUntilFailure(): Promise<void> {
    const fails = async (): Promise<boolean> => (await this.send()) === 502;
    await until(LIMIT_MS, "a request fails", async () => {
      this.entry.skip(REUSE_OBSERVED_MS);
      return (await fails()) || (await fails()) || fails();
    });
  }

  /** Posts until a request is at least the `served`-th of its connection. */
  postUntilReused(served = 2, options?: PostOptions): Promise<void> {
    const isReused = (): boolean => (this.deliveries.at(-1)?.served ?? 0) >= served;
    return this.postUntil("a connection is reused", isReused, options);
  }

  /** Runs `action` while a request is on its way to a reused connection. */
  async interrupt(action: () => void, options?: PostOptions): Promise<void> {
    this.onReuse = action;
    await this.postUntil("a stream is reused", () => this.onReuse === undefined, options);
  }

  /** Two clients post for several times as long as it takes to begin reusing. */
  async load(): Promise<void> {
    const end = performance.now() + 3 * REUSE_OBSERVED_MS;
    const client = async (): Promise<void> => {
      for (let count = 0; performance.now() < end; count += 1) {
        await this.post();
        await pause(count % 4 === 0 ? 0 : (count * 7) % 40);
      }
    };
    await Promise.all([client(), client()]);
  }

  closeConnections(how: "end" | "destroy" | "resetAndDestroy"): void {
    for (const socket of this.sockets) if (!socket.destroyed) socket[how]();
  }

  expectEachOnce(): void {
    expect(this.deliveries.map(({ path }) => path).sort()).to.deep.equal(this.#sent.toSorted());
  }

  close(): void {
    for (const task of this.#tasks) task.close();
    this.closeConnections("destroy");
    for (const node of this.#nodes) node.close();
  }
}

const CASES: Record<string, (pair: Pair) => Promise<void>> = {
  "reuses a connection for more and more requests": (pair) => pair.postUntilReused(4),

  "reuses a connection across a slow network": async (pair) => {
    pair.entry.delay(LATENCY_MS);
    await pair.postUntilReused();
  },

  "reuses a connection with Expect: 100-continue, also after a refusal": async (pair) => {
    await pair.postUntilReused(2, { expectsContinue: true });
    await pair.interrupt(() => pair.closeConnections("destroy"), { expectsContinue: true });
  },

  "sends the whole of the largest body again after a refusal": (pair) =>
    pair.interrupt(() => pair.closeConnections("destroy"), { bytes: HTTP_REPLAY_BYTES_MAX }),

  "opens a connection for a body that is larger or streamed": async (pair) => {
    for (const options of [{ bytes: HTTP_REPLAY_BYTES_MAX + 1 }, { isChunked: true }]) {
      await pair.postUntilReused(3);
      await pair.post();
      const before = pair.reuseFrames;
      for (let count = 0; count < 3; count += 1) await pair.post(options);
      expect(pair.reuseFrames).to.equal(before);
    }
  },

  "stays below a maximum of requests that the task does not announce": async (pair) => {
    pair.skipsObservation = false;
    pair.respond = (response, socket, served) => {
      response.end("ok");
      if (served < 3) return;
      // A request that arrives meanwhile is lost.
      socket.removeAllListeners("data").pause();
      setTimeout(() => socket.destroy(), LATENCY_MS);
    };
    await pair.postUntilReused(3);
    await pair.load();
    expect(Math.max(...pair.deliveries.map(({ served }) => served))).to.equal(3);
  },

  "goes on reusing with a maximum of requests that the task announces": async (pair) => {
    pair.respond = (response, _socket, served) => {
      if (served === 2) response.setHeader("connection", "close");
      response.end("ok");
    };
    for (let count = 0; count < 3; count += 1) await pair.postUntilReused();
  },

  "starts again if the task sends a last response while the request is on its way": async (
    pair,
  ) => {
    pair.entry.delay(LATENCY_MS);
    await pair.interrupt(() => {
      for (const socket of pair.sockets) socket.write("HTTP/1.1 408 Request Timeout\r\n\r\n");
    });
  },

  "opens a connection if the request is delayed on its way": async (pair) => {
    await pair.interrupt(() => pair.entry.delay(REUSE_AGE_MS_MAX + LATENCY_MS));
    expect(pair.deliveries.at(-1)?.served).to.equal(1);
  },

  "takes another task if this one begins to drain": async (pair) => {
    const next = await pair.addTask();
    await pair.interrupt(() => {
      pair.task.send({ draining: true });
      void pair.publish(pair.task, next);
    });
    expect(pair.deliveries.at(-1)?.task).to.equal(next);
  },

  "takes another task if this one shuts down and leaves the table": async (pair) => {
    const next = await pair.addTask();
    await pair.interrupt(() => {
      pair.task.server?.close();
      pair.closeConnections("destroy");
      void pair.publish(next);
    });
    expect(pair.deliveries.at(-1)?.task).to.equal(next);
  },

  "sends nothing to a node that has fallen silent": async (pair) => {
    const local = await pair.addTask(pair.entry);
    await pair.postUntilReused(3);
    await pair.post();
    pair.entry.cut([pair.remote.address]);
    await pair.publish(pair.task, local);
    for (let count = 0; count < 4; count += 1) await pair.post();
  },

  "goes on after the other node restarts": async (pair) => {
    await pair.postUntilReused(3);
    await pair.post();
    pair.remote.close();
    await Promise.all([pair.post(), pair.replaceRemote()]);
    await pair.postUntilReused();
  },

  "goes on while the other node's data plane is replaced": async (pair) => {
    await pair.interrupt(() => pair.remote.retire());
    await Promise.all([pair.post(), pair.replaceRemote()]);
    await pair.postUntilReused();
  },

  "opens a connection for each request if the other node is older": async (pair) => {
    // An older node does not announce its level, and would close the link at a `reuse` frame.
    pair.entry.dropsReceived = ({ stream, frame }) => stream === 0 && frame.kind === "window";
    await pair.load();
    expect(pair.reuseFrames).to.equal(0);
    expect(pair.deliveries.filter(({ served }) => served > 1)).to.deep.equal([]);
  },

  "opens a connection for each request with SKEIN_POST_REUSE=off": async (pair) => {
    await pair.postUntilReused();
    pair.env = { SKEIN_POST_REUSE: "off" };
    await pair.publish(pair.task);
    const before = pair.deliveries.length;
    await pair.load();
    expect(pair.deliveries.slice(before).filter(({ served }) => served > 1)).to.deep.equal([]);
    pair.env = {};
    await pair.publish(pair.task);
    await pair.postUntilReused();
  },

  "does not send a request again if its link breaks": async (pair) => {
    await pair.postUntilReused();
    const local = await pair.addTask(pair.entry);
    const { respond } = pair;
    pair.respond = (response, socket, served) => {
      if (served === 1) return respond(response, socket, served);
      pair.respond = respond;
      void pair.publish(local);
      pair.remote.close();
    };
    await pair.postUntilFailure();
  },
};

for (const how of ["end", "destroy", "resetAndDestroy"] as const) {
  CASES[`starts again if the task calls ${how} while the request is on its way`] = async (pair) => {
    pair.entry.delay(LATENCY_MS);
    await pair.interrupt(() => pair.closeConnections(how));
    // This task closes connections at any time, so it gets new ones from now on.
    const before = pair.reuseFrames;
    for (let count = 0; count < 6; count += 1) await pair.post();
    expect(pair.reuseFrames).to.equal(before);
  };

  CASES[`does not send a request again if the task reads it and calls ${how}`] = async (pair) => {
    pair.respond = (response, socket, served) => void (served > 1 ? socket[how]() : response.end());
    await pair.postUntilFailure();
  };
}

for (const idleMs of [0, 5, 30, 200]) {
  CASES[`never reuses a connection that the task closes after ${idleMs} ms`] = async (pair) => {
    pair.entry.delay(idleMs === 30 ? LATENCY_MS : 0);
    pair.respond = (response, socket) =>
      void response.end("ok", () => setTimeout(() => socket.destroy(), idleMs));
    await pair.load();
    expect(pair.reuseFrames).to.equal(0);
  };
}

describe("POSTs to a task on another node", function () {
  this.timeout(3 * LIMIT_MS);
  const results = new Map<string, Promise<void>>();
  const lanes: Promise<void>[] = [];

  before(async () => {
    const authority = await makeAuthority();
    const entry = await makeIdentity(authority, "entry");
    const remote = await makeIdentity(authority, "remote");
    for (const [at, [name, run]] of Object.entries(CASES).entries()) {
      const number = 150 + 2 * at;
      const result = Promise.resolve(lanes[at % LANES]).then(async () => {
        const pair = new Pair(new TestNode(entry, number), () => new TestNode(remote, number + 1));
        try {
          await pair.publish(await pair.addTask());
          await run(pair);
          pair.expectEachOnce();
        } finally {
          pair.close();
        }
      });
      // The case's test reports a failure.
      lanes[at % LANES] = result.catch(() => undefined);
      results.set(name, result);
    }
  });

  after(() => Promise.all(lanes));

  for (const name of Object.keys(CASES)) it(name, () => results.get(name) ?? expect.fail(name));
});
