/** Uploads from slow clients, and responses that come before an upload has ended. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { promises as fs, readdirSync, readlinkSync, statSync } from "node:fs";
import * as http from "node:http";
import * as http2 from "node:http2";
import * as https from "node:https";
import { syncBuiltinESMExports } from "node:module";
import type { Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { mock } from "node:test";
import { toHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { parseIngressOptions } from "@skein/common/model/ingress-options";
import { needLinux } from "@skein/common/system/skip.testing";
import { socketTcp } from "@skein/worker/dataplane/shell/sockets/socket-tcp";
import { expect } from "chai";
import { HTTP_BUFFERED_BODIES_MAX } from "../../packages/worker/src/dataplane/http/limits.ts";
import { pause, until } from "../support/wait.ts";
import {
  BASE_PORT,
  dial,
  makeAuthority,
  makeIdentity,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";

type Strings = Readonly<Record<string, string>>;
type Serve = (socket: Socket) => void;

const KIB = 1024;
const MIB = 1024 * KIB;
const WAIT_MS = 20_000;
/** Timeouts are checked once a second. */
const TICK_MS = 1100;
const BODY = createHash("shake256", { outputLength: 8 * MIB })
  .update("body")
  .digest();
const LABEL = "skein.http.buffer-body";
const BUFFERED = { [LABEL]: "8MB" };
const AUTH = { "skein.http.basic-auth": "users" };
const USERS = "ann:$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const REFUSAL = "HTTP/1.1 413 No\r\nContent-Length: 7\r\n\r\ntoo big";
const VERSIONS = ["HTTP/1.1", "HTTP/2"] as const;
/** Indexes of nodes. The last two use `net.Socket`. */
const [ENTRY, REMOTE, SOCKET_ENTRY, SOCKET_REMOTE] = [0, 1, 2, 3];

interface Upload {
  readonly request: Writable;
  readonly response: Promise<{ status: number; body: string; error: unknown }>;
}

function sized(bytes: number): Strings {
  return { "content-length": String(bytes) };
}

function digest(bytes: Buffer): string {
  return createHash("sha1").update(bytes).digest("hex");
}

/** What `echo` answers to this much of `BODY`, if the request states its length. */
function echoOf(bytes: number) {
  return { status: 200, body: `${bytes} ${digest(BODY.subarray(0, bytes))}` };
}

function isBodyFile(path: unknown): boolean {
  return /\/body-[\da-f-]{36}/.test(String(path));
}

/** The paths in /proc of the buffers' files. */
function listFiles(): readonly string[] {
  const paths = readdirSync("/proc/self/fd").map((fd) => `/proc/self/fd/${fd}`);
  return paths.filter((path) => {
    try {
      return isBodyFile(readlinkSync(path));
    } catch {
      return false;
    }
  });
}

describe("ingress with uploads", function () {
  this.timeout(60_000);
  const nodes: TestNode[] = [];
  const node = (at: number): TestNode => nodes[at] ?? expect.fail("no such node");
  const tasks: TestTask[] = [];
  const open: { destroy(): void }[] = [];
  /** The headers of the requests that have reached a task. */
  const arrived: http.IncomingHttpHeaders[] = [];
  const server = http.createServer((request, response) => {
    arrived.push(request.headers);
    buffer(request).then(
      (body) => response.end(`${request.headers["content-length"]} ${digest(body)}`),
      () => undefined,
    );
  });
  const echo: Serve = (socket) => server.emit("connection", socket);
  let port = BASE_PORT + 3600;
  let entry: TestNode;
  let pem: Buffer;
  let session: http2.ClientHttp2Session | undefined;

  before(async function () {
    // Files are counted in /proc.
    needLinux(this);
    const authority = await makeAuthority();
    for (const at of [ENTRY, REMOTE, SOCKET_ENTRY, SOCKET_REMOTE]) {
      const identity = await makeIdentity(authority, `node-${at}`);
      nodes.push(new TestNode(identity, 240 + at, at < SOCKET_ENTRY ? {} : { tcp: socketTcp }));
      await node(at).waitFor("ready");
      pem = Buffer.from(identity.certificatePem + identity.privateKeyPem);
    }
  });

  afterEach(async () => {
    mock.restoreAll();
    syncBuiltinESMExports();
    for (const it of open.splice(0)) it.destroy();
    for (const task of tasks.splice(0)) task.close();
    arrived.length = 0;
    await until(WAIT_MS, "every file is closed", () => listFiles().length === 0);
  });

  after(() => {
    for (const it of nodes) it.close();
  });

  /** Makes a new task the only one of the current port. */
  async function deploy(labels: Strings, serve: Serve, at: number): Promise<void> {
    const task = new TestTask(node(at), BASE_PORT + 990);
    tasks.push(task);
    await task.start((socket) => {
      open.push(socket);
      serve(socket);
    });
    const options = parseIngressOptions(labels);
    const ingress = options.ok ? options.value : expect.fail(options.error);
    entry.send({ kind: "routes", routes: [{ ...routeTo(port, [task]), ingress }] });
    entry.send({ kind: "certificate", name: "site", data: pem });
    await entry.waitFor("listening", (message) => message.publishedPort === port);
  }

  async function publish(labels: Strings, serve = echo, at = ENTRY): Promise<void> {
    port += 1;
    entry = node(at < SOCKET_ENTRY ? ENTRY : SOCKET_ENTRY);
    session = undefined;
    await deploy(labels, serve, at);
  }

  function publishTls(labels: Strings, serve = echo, at = ENTRY): Promise<void> {
    return publish({ "skein.tls": "site", ...labels }, serve, at);
  }

  function putUsers(users: string): void {
    const name = toHtpasswdDeliveryName("users");
    entry.send({ kind: "certificate", name, data: Buffer.from(users) });
  }

  /** Sends the head of a request to a TLS port. */
  function begin(version: (typeof VERSIONS)[number], headers: Strings, method = "POST"): Upload {
    const url = `https://${entry.address}:${port}`;
    const read = async (status: unknown, got: http.IncomingHttpHeaders, body: Readable) => {
      return { status: Number(status), error: got["skein-error"], body: await text(body) };
    };
    if (version === "HTTP/2") {
      if (session === undefined) {
        session = http2.connect(url, { rejectUnauthorized: false }).on("error", () => undefined);
        open.push(session);
      }
      const request = session.request({ ":method": method, ...headers }, { endStream: false });
      const head = once(request, "response");
      const response = head.then(([got]) => read(got[":status"], got, request));
      response.catch(() => undefined);
      return { request: request.on("error", () => undefined), response };
    }
    const request = https.request(url, { method, headers, rejectUnauthorized: false });
    open.push(request.on("error", () => undefined));
    request.flushHeaders();
    const head = once(request, "response");
    const response = head.then(([got]) => read(got.statusCode, got.headers, got));
    response.catch(() => undefined);
    return { request, response };
  }

  function finish({ request, response }: Upload, from: number, to: number): Upload["response"] {
    request.end(BODY.subarray(from, to));
    return response;
  }

  function untilStored(bytes: number): Promise<string> {
    return until(WAIT_MS, "the body is in a file", () =>
      listFiles().find((path) => statSync(path).size >= bytes),
    );
  }

  /** Sends the text in plaintext, and collects what comes back. */
  async function send(sent: string): Promise<{ socket: Socket; got: string }> {
    const client = { socket: await dial(entry.address, port), got: "" };
    open.push(client.socket);
    client.socket.on("error", () => undefined).on("data", (bytes) => (client.got += bytes));
    client.socket.write(sent);
    return client;
  }

  function formatPost(bytes: number): string {
    return `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${bytes}\r\n\r\n`;
  }

  for (const version of VERSIONS) {
    for (const at of [ENTRY, REMOTE]) {
      const where = `${version}, ${at === ENTRY ? "local" : "remote"} task`;

      it(`reads a small body before it chooses a task (${where})`, async () => {
        await publishTls({}, echo, at);
        const slow = begin(version, sized(64 * KIB));
        slow.request.write(BODY.subarray(0, 5));
        // One byte more is streamed.
        const larger = begin(version, sized(64 * KIB + 1));
        await until(WAIT_MS, "the larger request arrives", () => arrived.length > 0);
        expect(await finish(larger, 0, 64 * KIB + 1)).to.include(echoOf(64 * KIB + 1));
        expect(arrived).to.have.lengthOf(1);
        expect(await finish(slow, 5, 64 * KIB)).to.include(echoOf(64 * KIB));
      });

      it(`buffers large and chunked bodies for the task of a later update (${where})`, async () => {
        for (const headers of [sized(2 * MIB), { trailer: "x-sum" }]) {
          await publishTls(BUFFERED, (socket) => socket.destroy(), at);
          const upload = begin(version, headers);
          upload.request.write(BODY.subarray(0, MIB));
          const file = await untilStored(MIB - 64 * KIB);
          expect(statSync(file)).to.include({ nlink: 0, mode: 0o100600 });
          await deploy({ "skein.tls": "site", ...BUFFERED }, echo, at);
          expect(await finish(upload, MIB, 2 * MIB)).to.include(echoOf(2 * MIB));
          expect(arrived.pop()).to.not.have.any.keys("transfer-encoding", "trailer");
          await until(WAIT_MS, "the file is closed", () => listFiles().length === 0);
        }
        for (const bytes of [0, 10, 64 * KIB + 1]) {
          expect(await finish(begin(version, {}), 0, bytes)).to.include(echoOf(bytes));
        }
      });
    }

    it(`stores no body above the limit or without a password (${version})`, async () => {
      await publishTls({ [LABEL]: "1MB" });
      const refused = await begin(version, sized(MIB + 1)).response;
      expect(refused.status).to.equal(413);
      expect(refused.error).to.include(LABEL);
      expect(await finish(begin(version, {}), 0, MIB + 1)).to.include({ status: 413 });
      expect(arrived).to.eql([]);
      expect(await finish(begin(version, {}), 0, MIB)).to.include(echoOf(MIB));

      await publishTls({ ...BUFFERED, ...AUTH });
      putUsers(USERS);
      const opens = mock.method(fs, "open");
      syncBuiltinESMExports();
      const countFiles = () => opens.mock.calls.filter((it) => isBodyFile(it.arguments[0])).length;
      const login = (password: string) => ({ authorization: `Basic ${btoa(`ann:${password}`)}` });
      for (const headers of [{}, login("wrong")]) {
        expect(await finish(begin(version, headers), 0, MIB)).to.include({ status: 401 });
      }
      expect(countFiles()).to.equal(0);
      expect(await finish(begin(version, login("secret")), 0, MIB)).to.include(echoOf(MIB));
      expect(countFiles()).to.equal(1);

      await until(WAIT_MS, "the file is closed", () => listFiles().length === 0);
      const late = begin(version, login("secret"));
      late.request.write(BODY.subarray(0, MIB));
      await untilStored(1);
      putUsers(USERS.replace("ann", "bob"));
      expect(await finish(late, 0, 1)).to.include({ status: 401 });
    });

    it(`leaves 100 Continue to the task, unless the label buffers (${version})`, async () => {
      for (const labels of [{}, BUFFERED]) {
        await publishTls(labels);
        const upload = begin(version, { ...sized(100), expect: "100-continue" });
        await once(upload.request, "continue");
        expect(arrived).to.have.lengthOf(labels === BUFFERED ? 0 : 1);
        expect(await finish(upload, 0, 100)).to.include(echoOf(100));
        expect(arrived.pop()?.expect).to.equal(labels === BUFFERED ? undefined : "100-continue");
      }
    });

    for (const at of [ENTRY, REMOTE, SOCKET_ENTRY, SOCKET_REMOTE]) {
      const where = `${at % 2 ? "remote" : "local"}, ${at < SOCKET_ENTRY ? "handles" : "sockets"}`;

      it(`delivers a task's early response (${version}, ${where})`, async () => {
        for (const labels of [{}, BUFFERED]) {
          const refuse: Serve = (socket) =>
            socket.once("data", () => socket.write(REFUSAL, () => socket.resetAndDestroy()));
          await publishTls(labels, refuse, at);
          for (let count = 0; count < 3; count += 1) {
            const response = await finish(begin(version, sized(MIB)), 0, MIB);
            expect(response).to.include({ status: 413, body: "too big" });
          }
        }
      });
    }
  }

  it("lets a refused client write on before it reads", async () => {
    await publish({}, (socket) => socket.once("data", () => socket.end(REFUSAL)));
    const client = await send(formatPost(BODY.length));
    await once(client.socket, "end");
    expect(client.got).to.include("413 No\r\n").and.include("Connection: close\r\n");
    entry.skip(10_000);
    await pause(TICK_MS);
    // After a close, a write of this size would fail.
    expect(await new Promise((done) => client.socket.write(BODY, done))).to.not.be.an("error");
  });

  it("does not reuse a task's connection that has only a part of the body", async () => {
    let connections = 0;
    await publishTls(BUFFERED, (socket) => {
      connections += 1;
      socket.once("data", () => socket.pause().write(REFUSAL));
    });
    for (const count of [1, 2]) {
      expect(await finish(begin("HTTP/1.1", {}), 0, 8 * MIB)).to.include({ status: 413 });
      expect(connections).to.equal(count);
    }
  });

  it("sends a buffered PUT again from its start", async () => {
    let connections = 0;
    await publishTls(BUFFERED, (socket) => {
      connections += 1;
      if (connections === 1) socket.once("data", () => socket.resetAndDestroy());
      else echo(socket);
    });
    expect(await finish(begin("HTTP/1.1", {}, "PUT"), 0, 8 * MIB)).to.include(echoOf(8 * MIB));
  });

  it("serves a request that is pipelined behind a buffered one", async () => {
    await publish({ [LABEL]: "4" });
    const head = "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n";
    for (const [chunk, status] of [
      ["4\r\nfour", "200"],
      ["5\r\nfive!", "413"],
    ]) {
      const client = await send(`${head}Expect: 100-continue\r\n\r\n`);
      await once(client.socket, "data");
      client.socket.write(`${chunk}\r\n0\r\n\r\nGET / HTTP/1.0\r\n\r\n`);
      await once(client.socket, "end");
      expect(client.got.match(/(?<=HTTP\/1\.1 )\d+/g)).to.eql(["100", status, "200"]);
    }
  });

  it("dials no task for a silent client if the label is set", async () => {
    let connections = 0;
    await publish(BUFFERED, (socket) => {
      connections += 1;
      echo(socket);
    });
    await send("");
    await pause(100);
    await once((await send("GET / HTTP/1.0\r\n\r\n")).socket, "end");
    expect(connections).to.equal(1);
  });

  it("ends uploads that stall, whether they are buffered or streamed", async () => {
    const skipUntil = (uploads: readonly Upload[]) => {
      const timer = setInterval(() => entry.skip(61_000), 200);
      return Promise.all(uploads.map((it) => it.response)).finally(() => clearInterval(timer));
    };
    for (const labels of [{}, BUFFERED]) {
      await publishTls(labels);
      const uploads = VERSIONS.flatMap((it) => [begin(it, sized(100)), begin(it, sized(MIB))]);
      await Promise.all(uploads.map((it) => new Promise((done) => it.request.write("a", done))));
      // After a later request, the ingress has read these heads, which have timeouts of their own.
      await finish(begin("HTTP/1.1", {}), 0, 1);
      for (const { status } of await skipUntil(uploads)) expect(status).to.equal(408);
    }
  });

  it("does not blame a client for a task that is slow to read", async () => {
    let read = (): void => undefined;
    await publish({}, (socket) => (read = () => echo(socket)));
    const client = await send(formatPost(4 * BODY.length));
    for (let count = 0; count < 4; count += 1) client.socket.write(BODY);
    let before: string | undefined;
    await until(WAIT_MS, "the ingress stops reading", async () => {
      await pause(300);
      const counters = await entry.scrape();
      const now = new RegExp(`bytes_total(?=.*"in").*"web${port}".* \\d{7}.*`).exec(counters)?.[0];
      const isQuiet = now !== undefined && now === before;
      before = now;
      return isQuiet;
    });
    entry.skip(61_000);
    await pause(TICK_MS);
    read();
    await once(client.socket, "data");
    expect(client.got).to.include("200 OK");
  });

  it("streams a small body and waits for it if the label is off", async () => {
    await publishTls({ [LABEL]: "off" });
    const upload = begin("HTTP/1.1", sized(100));
    await until(WAIT_MS, "the request arrives", () => arrived.length > 0);
    entry.skip(61_000);
    await pause(TICK_MS);
    expect(await finish(upload, 0, 100)).to.include(echoOf(100));
  });

  it("keeps half of the disk's free space, and names a disk's error", async () => {
    await publishTls(BUFFERED);
    const statfs = mock.method(fs, "statfs", async () => ({ bavail: 3, bsize: MIB }));
    syncBuiltinESMExports();
    const first = begin("HTTP/1.1", {});
    first.request.write(BODY.subarray(0, 2 * MIB));
    await untilStored(2 * MIB - 64 * KIB);
    const second = await finish(begin("HTTP/2", {}), 0, 2 * MIB);
    expect(second.status).to.equal(503);
    expect(second.error).to.include("half of the free space");
    // A client that leaves returns its share.
    first.request.destroy();
    await until(WAIT_MS, "the files are closed", () => listFiles().length === 0);
    expect(await finish(begin("HTTP/2", {}), 0, 3 * MIB)).to.include(echoOf(3 * MIB));

    statfs.mock.restore();
    const openFile = fs.open;
    mock.method(fs, "open", async (path: string, flags?: string) => {
      if (!isBodyFile(path)) return openFile(path, flags);
      await fs.writeFile(path, "");
      return openFile("/dev/full", "r+");
    });
    syncBuiltinESMExports();
    const failed = await finish(begin("HTTP/1.1", {}), 0, MIB);
    expect(failed.status).to.equal(503);
    expect(failed.error).to.include("on its disk: ENOSPC");
  });

  it("bounds the bodies that it buffers at a time", async () => {
    await publishTls(BUFFERED);
    const sessions: http2.ClientHttp2Session[] = [];
    for (let count = 0; count < HTTP_BUFFERED_BODIES_MAX; count += 100) {
      session = undefined;
      const held = Array.from({ length: 100 }, () =>
        begin("HTTP/2", { ...sized(1), expect: "100-continue" }),
      );
      await Promise.all(held.map((it) => once(it.request, "continue")));
      sessions.push(session ?? expect.fail("no session"));
    }
    expect(await begin("HTTP/1.1", sized(MIB)).response).to.include({ status: 503 });
    const small = begin("HTTP/1.1", sized(100));
    await until(WAIT_MS, "a small body is streamed", () => arrived.length > 0);
    expect(await finish(small, 0, 100)).to.include(echoOf(100));
    for (const it of sessions) it.destroy();
    await until(WAIT_MS, "there is room again", async () => {
      return (await finish(begin("HTTP/1.1", {}), 0, 1)).status === 200;
    });
  });

  it("finishes an upload in a retired process", async () => {
    await publishTls(BUFFERED, echo, SOCKET_REMOTE);
    const upload = begin("HTTP/1.1", {});
    upload.request.write(BODY.subarray(0, MIB));
    await untilStored(MIB - 64 * KIB);
    entry.retire();
    entry.skip(35_000);
    upload.request.write(BODY.subarray(MIB, 2 * MIB));
    await untilStored(2 * MIB - 64 * KIB);
    entry.skip(35_000);
    // A retired process checks every two seconds whether it may exit.
    await pause(2 * TICK_MS);
    expect(await finish(upload, 2 * MIB, 3 * MIB)).to.include(echoOf(3 * MIB));
  });
});
