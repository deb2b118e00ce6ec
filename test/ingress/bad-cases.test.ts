/** Misbehaving clients, tasks and nodes, with real sockets. Slow, because real timeouts expire. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import type { MessageFromDataPlane } from "../../packages/worker/src/dataplane/protocol.ts";
import {
  BASE_PORT,
  makeAuthority,
  makeIdentity,
  readAll,
  routeTo,
  TestNode,
  TestTask,
} from "../integration/support/dataplane.ts";
import { raw } from "../integration/support/http.ts";
import { until, within } from "../support/wait.ts";

const GET = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
const IDLE_CLIENTS = 5000;

describe("ingress, bad cases", function () {
  this.timeout(90_000);
  const nodes: TestNode[] = [];
  const tasks: TestTask[] = [];
  let lastPort = BASE_PORT + 1500;

  before(async () => {
    const authority = await makeAuthority();
    for (const number of [61, 62]) {
      nodes.push(new TestNode(await makeIdentity(authority, `node-${number}`), number));
    }
    await Promise.all(nodes.map((plane) => plane.waitFor("ready")));
  });
  afterEach(() => {
    for (const plane of nodes) plane.send({ kind: "routes", routes: [] });
    for (const running of tasks.splice(0)) running.close();
  });
  after(() => {
    for (const plane of nodes) plane.close();
  });

  const node = (at: number): TestNode => nodes[at] ?? expect.fail("no such node");

  async function task(at: number, handler: (socket: Socket) => void): Promise<TestTask> {
    const created = new TestTask(node(at), BASE_PORT + 950);
    tasks.push(created);
    await created.start(handler);
    return created;
  }

  async function publish(
    serving: readonly TestTask[],
    options: Partial<IngressOptions>,
  ): Promise<{ host: string; port: number }> {
    lastPort += 1;
    const port = lastPort;
    const route = { ...routeTo(port, serving), ingress: { ...DEFAULT_INGRESS, ...options } };
    node(0).send({ kind: "routes", routes: [route] });
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
    return { host: node(0).address, port };
  }

  const respond = (socket: Socket): void => {
    socket.once("data", () => socket.end("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"));
  };

  it("all tasks down: a 503 or a reset, at once for every client but the first", async () => {
    const http = await publish([], { protocol: "http" });
    expect((await raw(http, GET)).text).to.match(
      /^HTTP\/1\.1 503 [^]*no task of web\d+ is available\. Run .*\r[^]*\n503 [\w ]+\n$/,
    );
    const second = await within(2000, "a 503 without a wait for a task", raw(http, GET));
    expect(second.text).to.match(/^HTTP\/1\.1 503 [^]*Retry-After: 1/);
    const tcp = await publish([], { protocol: "tcp" });
    expect(await raw(tcp, "x")).to.deep.equal({ text: "", reset: true });
    const again = await within(2000, "a reset without a wait for a task", raw(tcp, "x"));
    expect(again).to.deep.equal({ text: "", reset: true });
  });

  it("a port in use on one node: that node reports it, the other serves", async () => {
    const serving = await task(0, respond);
    lastPort += 1;
    const port = lastPort;
    const owner = createServer().listen(port, node(0).address);
    await once(owner, "listening");
    for (const plane of nodes) plane.send({ kind: "routes", routes: [routeTo(port, [serving])] });
    const mine = (message: { readonly publishedPort: number }): boolean =>
      message.publishedPort === port;
    const failed = await node(0).waitFor("listen-failed", mine);
    expect(failed.error).to.include("EADDRINUSE");
    await node(1).waitFor("listening", mine);
    expect((await raw({ host: node(1).address, port }, GET)).text).to.match(/^HTTP\/1\.1 200/);
    owner.close();
    await node(0).waitFor("listening", mine);
    expect((await raw({ host: node(0).address, port }, GET)).text).to.match(/^HTTP\/1\.1 200/);
  });

  it("a client that sends one byte a second gets a 408 and is disconnected", async () => {
    const at = await publish([await task(0, respond)], { protocol: "http" });
    const socket = connect(at);
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    socket.on("error", () => undefined);
    const closed = new Promise((resolve) => socket.once("close", resolve));
    const drip = setInterval(() => socket.write("G"), 1000);
    await closed;
    clearInterval(drip);
    expect(text).to.match(/^HTTP\/1\.1 408 Request Timeout/);
  });

  it("5,000 idle clients do not block the others", async () => {
    const at = await publish([await task(0, respond)], { protocol: "http" });
    const idle: Socket[] = [];
    for (let i = 0; i < IDLE_CLIENTS; i += 1) {
      const socket = connect(at);
      socket.on("error", () => undefined);
      idle.push(socket);
      if (i % 100 === 99) await once(socket, "connect");
    }
    try {
      for (let i = 0; i < 20; i += 1) {
        expect((await raw(at, GET)).text).to.match(/^HTTP\/1\.1 200/);
      }
    } finally {
      for (const socket of idle) socket.destroy();
    }
  });

  it("a stopped task leaves rotation, and returns when it continues", async function () {
    const created = new TestTask(node(0), BASE_PORT + 951);
    tasks.push(created);
    // A probe may reset its connection, and an unhandled reset would end the program.
    const server = 'require("net").createServer((s) => s.on("error", () => {}).end("x"))';
    const where = `${created.port}, "${created.hostAddress}"`;
    const script = `${server}.listen(${where}, () => console.log("up"))`;
    const program = spawn(process.execPath, ["-e", script], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const ended = once(program, "exit");
    const waitForMessage = (kind: MessageFromDataPlane["kind"], since: number): Promise<true> =>
      until(20_000, kind, () => {
        const messages = node(0).messages.slice(since);
        const mine = messages.filter(
          (message) => "taskId" in message && message.taskId === created.id,
        );
        if (mine.some((message) => message.kind === kind)) return true;
        throw new Error(JSON.stringify(mine));
      });
    try {
      await Promise.race([once(program.stdout, "data"), ended.then(() => expect.fail("it ended"))]);
      created.send({ pid: program.pid ?? 0 });
      await waitForMessage("in-rotation", 0);
      const stopped = node(0).messages.length;
      program.kill("SIGSTOP");
      await waitForMessage("out-of-rotation", stopped);
      const out = await node(0).waitFor("out-of-rotation", ({ taskId }) => taskId === created.id);
      expect(out).to.include({ reason: `web.${created.id} is stopped by a signal`, busy: true });
      program.kill("SIGCONT");
      await waitForMessage("in-rotation", stopped);
    } finally {
      program.kill("SIGKILL");
      await ended;
    }
  });

  it("a silent node causes only a short delay, and is used again when it is back", async () => {
    const far = await task(1, (socket) => socket.end("far"));
    const near = await task(0, (socket) => socket.end("near"));
    const { host, port } = await publish([far, near], { protocol: "tcp" });
    const first = new Set<string>();
    await until(10_000, "an answer of each", async () => {
      return first.add(await readAll(host, port)).size === 2;
    });
    expect([...first].toSorted()).to.deep.equal(["far", "near"]);
    node(0).cut([node(1).address]);
    for (let i = 0; i < 20; i += 1) {
      expect(await within(1500, `request ${i}`, readAll(host, port))).to.equal("near");
    }
    node(0).cut([]);
    let response = "";
    for (let i = 0; i < 200 && response !== "far"; i += 1) {
      response = await readAll(host, port);
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    expect(response).to.equal("far");
  });
});
