/** A Node.js task reaches its own listeners at localhost, and the machine's at all other ports. */
import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";

const PRELOAD = fileURLToPath(new URL("../../packages/worker/preload/listen.cjs", import.meta.url));
const [OWN, REPLICA] = ["127.99.1.5", "127.99.1.6"];

/** What each program starts with. `ask` returns a server's greeting, or the error's code. */
const PRELUDE = `
  const net = require("net"), { once } = require("events"), { fork } = require("child_process");
  const PORT = Number(process.env.PORT);
  const serve = (...args) => net.createServer((socket) => socket.end("task")).listen(...args);
  const ask = (options) => new Promise((done) => {
    const socket = net.connect({ port: PORT, ...options });
    socket.on("data", (bytes) => done(String(bytes))).on("error", (error) => done(error.code));
  });`;

describe("localhost in a Node.js task", function () {
  this.timeout(30_000);
  const machine: { close(): unknown }[] = [];
  let directory = "";
  let port = 0;

  before(() => {
    directory = mkdtempSync(join(tmpdir(), "skein-localhost-"));
  });
  beforeEach(async () => {
    port = await findFreePort();
  });
  afterEach(() => machine.splice(0).forEach((server) => server.close()));
  after(() => rmSync(directory, { recursive: true, force: true }));

  /** Runs the body of an async function as a task, and returns its result. */
  async function runTask(body: string, env: Record<string, string> = {}): Promise<unknown> {
    const file = join(directory, "task.cjs");
    const print =
      "(result) => result && process.stdout.write(JSON.stringify(result), () => process.exit())";
    writeFileSync(file, `${PRELUDE} (async () => { ${body} })().then(${print});`);

    const task = { NODE_OPTIONS: `--require "${PRELOAD}"`, SKEIN_HOST: OWN, PORT: String(port) };
    const options = { env: { ...task, ...env }, timeout: 20_000 };
    return JSON.parse((await promisify(execFile)(process.execPath, [file], options)).stdout);
  }

  /** Starts a server outside the task, which greets with the address that was dialled. */
  async function listenOutside(host: string): Promise<Server> {
    const server = createServer((socket) => socket.end(socket.localAddress ?? ""));
    machine.push(server);
    await once(server.listen(port, host), "listening");
    return server;
  }

  it("has an address right after listen(), unless a host was named", async () => {
    const ports = await runTask(`
      return [serve(PORT), serve({ port: 0 }), serve(), serve(0, "::")]
        .map((server) => server.address() && server.address().address);`);
    expect(ports).to.deep.equal([OWN, OWN, OWN, null]);
  });

  it("leads to the task's listener under each of its names, and reports that peer", async () => {
    await listenOutside("127.0.0.1");
    const seen = await runTask(`
      serve(PORT);
      const hosts = ["localhost", "127.0.0.1", "::1", "0.0.0.0", "::", "::ffff:127.0.0.1"];
      const lookup = (_name, _options, done) =>
        done(null, [{ address: "::1", family: 6 }, { address: "127.0.0.1", family: 4 }]);
      const answers = await Promise.all([
        ...hosts.map((host) => ask({ host })),
        ask({ autoSelectFamily: false }),
        ask({ autoSelectFamily: true, lookup }),
        ask({ host: "127.0.0.1", localAddress: "127.0.0.1" }),
        ask({ port: serve(0).address().port }),
      ]);
      const socket = net.connect(PORT, "::1");
      await once(socket, "connect");
      return [[...new Set(answers)], socket.remoteAddress, socket.remoteFamily];`);
    expect(seen).to.deep.equal([["task"], "::1", "IPv6"]);
  });

  it("works with fetch and http2", async () => {
    const seen = await runTask(`
      const http2 = require("http2");
      require("http").createServer((_request, response) => response.end("1")).listen(PORT);
      const server = http2.createServer((_request, response) => response.end("2")).listen(0);
      const stream = http2.connect("http://localhost:" + server.address().port).request().end();
      const second = String(await once(stream, "data"));
      return [await (await fetch("http://localhost:" + PORT)).text(), second];`);
    expect(seen).to.deep.equal(["1", "2"]);
  });

  it("is the machine's before the task listens, and after it has closed", async () => {
    await listenOutside("127.0.0.1");
    const seen = await runTask(`
      const [before, server, during] = [await ask(), serve(PORT), await ask()];
      server.close();
      return [before, during, await ask()];`);
    expect(seen).to.deep.equal(["127.0.0.1", "task", "127.0.0.1"]);
  });

  it("leaves alone a machine's listener on all addresses", async () => {
    await listenOutside("0.0.0.0");
    expect(await runTask("return ask();")).to.equal("127.0.0.1");
  });

  it("never leads to another replica, also not through the published port", async () => {
    await listenOutside(REPLICA);
    const check = `return ask({ host: "127.0.0.1" });`;
    expect(await runTask(check)).to.equal("ECONNREFUSED");

    await listenOutside("127.0.0.1");
    const env = { SKEIN_PORT_MAP: `1:1,${port}:${port}` };
    expect(await runTask(check, env)).to.equal("ECONNREFUSED");
  });

  it("leads to a child's listener until the child is killed", async () => {
    await listenOutside("127.0.0.1");
    const seen = await runTask(`
      if (process.send) return void serve(PORT, () => process.send("up"));
      const child = fork(__filename);
      await once(child, "message");
      const alive = await ask();
      child.kill("SIGKILL");
      await once(child, "exit");
      return [alive, await ask()];`);
    expect(seen).to.deep.equal(["task", "127.0.0.1"]);
  });

  it("is the same in a cluster's worker and in a thread", async () => {
    const seen = await runTask(`
      const cluster = require("cluster"), threads = require("worker_threads");
      if (!threads.isMainThread) return void threads.parentPort.postMessage(await ask());
      if (cluster.isWorker) return void serve(PORT, async () => process.send(await ask()));
      const [inWorker] = await once(cluster.fork(), "message");
      const [inThread] = await once(new threads.Worker(__filename), "message");
      return [inWorker, inThread, await ask()];`);
    expect(seen).to.deep.equal(["task", "task", "task"]);
  });

  it("maps only the target port where all tasks share 127.0.0.1", async () => {
    await listenOutside("127.0.0.1");
    const [target, actual] = [await findFreePort(), await findFreePort()];
    const seen = await runTask(
      `const { port } = serve(${target}).address();
      const target = { port: ${target} };
      return [port, await ask(target), await ask({ ...target, host: "::1" }), await ask()];`,
      { SKEIN_HOST: "127.0.0.1", SKEIN_PORT_MAP: `${target}:${actual}` },
    );
    expect(seen).to.deep.equal([actual, "task", "task", "127.0.0.1"]);
  });

  it("stays the machine's with SKEIN_LOCALHOST=machine", async () => {
    await listenOutside("127.0.0.1");
    const seen = await runTask("serve(PORT); return ask();", { SKEIN_LOCALHOST: "machine" });
    expect(seen).to.equal("127.0.0.1");
  });

  it("sends a datagram to the machine, and to the task once it has bound the port", async () => {
    const outside = createSocket("udp4");
    machine.push(outside);
    outside.on("message", (_bytes, from) => outside.send("machine", from.port, from.address));
    await once(outside.bind(port, "127.0.0.1"), "listening");

    const seen = await runTask(`
      const [server, client] = [1, 2].map(() => require("dgram").createSocket("udp4"));
      const send = async (...to) => {
        client.send("?", ...to);
        return String((await once(client, "message"))[0]);
      };
      const before = await send(PORT, "localhost");
      server.on("message", (_bytes, from) => server.send("task", from.port, from.address));
      await once(server.bind(PORT), "listening");
      const after = await send(PORT, "localhost");
      client.connect(PORT);
      await once(client, "connect");
      return [before, after, await send(), client.remoteAddress().address];`);
    expect(seen).to.deep.equal(["machine", "task", "task", "127.0.0.1"]);
  });
});
