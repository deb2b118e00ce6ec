/** Requests and connections that wait for a task: their clients' closes, bodies and release. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import type { Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import * as tls from "node:tls";
import { toHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import { GIVING_UP_MS_MIN } from "../../packages/worker/src/dataplane/http/client-end.ts";
import { pause, until } from "../support/wait.ts";
import {
  BASE_PORT,
  dial,
  makeAuthority,
  makeIdentity,
  routeTo,
  TestTask,
  useNodes,
} from "./support/dataplane.ts";

const KIB = 1024;
const WAIT_MS = 20_000;
const BODY = createHash("shake256", { outputLength: 1024 * KIB })
  .update("body")
  .digest();
const TLS = { certificates: ["site"] };
/** A check of the password `secret` takes more than half a second. */
const SLOW_USERS = "ann:$2y$13$abcdefghijklmnopqrstuuyd9ipDgNyTEie103vumVuve9x.2WtxW";
const [ENTRY, REMOTE] = [0, 1];

interface Client {
  readonly socket: Socket;
  got: string;
  isOver: boolean;
}

function digest(bytes: Buffer): string {
  return createHash("sha1").update(bytes).digest("hex");
}

function formatHead(path: string, ...fields: readonly string[]): string {
  return [`POST ${path} HTTP/1.1`, "Host: a", ...fields, "", ""].join("\r\n");
}

function formatPost(path: string, bytes: number, ...fields: readonly string[]): Buffer {
  const head = formatHead(path, `Content-Length: ${bytes}`, ...fields);
  return Buffer.concat([Buffer.from(head), BODY.subarray(0, bytes)]);
}

function formatChunked(path: string): Buffer {
  const head = `${formatHead(path, "Transfer-Encoding: chunked")}${BODY.length.toString(16)}\r\n`;
  return Buffer.concat([Buffer.from(head), BODY, Buffer.from("\r\n0\r\n\r\n")]);
}

describe("ingress with waiting clients", function () {
  this.timeout(60_000);
  const node = useNodes(231, 232);
  const open: { destroy(): void }[] = [];
  /** The paths of the requests of which a task has seen the head. */
  const seen: string[] = [];
  const answer: http.RequestListener = (request, response) => {
    seen.push(request.url ?? "");
    buffer(request).then(
      (body) => response.end(digest(body)),
      () => undefined,
    );
  };
  const server = http.createServer(answer).on("checkContinue", (request, response) => {
    response.writeContinue();
    answer(request, response);
  });
  let serve: (socket: Socket) => void;
  let tasks: readonly TestTask[] = [];
  let port = BASE_PORT + 3700;
  let ingress: IngressOptions;
  let pem: Buffer;

  before(async () => {
    const identity = await makeIdentity(await makeAuthority(), "site");
    pem = Buffer.from(identity.certificatePem + identity.privateKeyPem);
    tasks = [ENTRY, REMOTE].map((at) => new TestTask(node(at), BASE_PORT + 985));
    const accept = (socket: Socket): void => {
      open.push(socket);
      serve(socket);
    };
    await Promise.all(tasks.map((task) => task.start(accept)));
  });

  afterEach(async () => {
    for (const it of open.splice(0)) it.destroy();
    seen.length = 0;
    const { gate, bodies } = node(ENTRY).buffers;
    await until(WAIT_MS, "the memory is returned", () => gate.pool.used + bodies.used === 0);
  });

  after(() => {
    for (const task of tasks) task.close();
  });

  function startSuccessor(at = ENTRY): void {
    const route = routeTo(port, tasks.slice(at, at + 1));
    node(ENTRY).send({ kind: "routes", routes: [{ ...route, ingress }] });
  }

  /** Publishes a new port, and stops its only task for a successor. */
  async function stopTask(options: Partial<IngressOptions> = {}): Promise<void> {
    port += 1;
    ingress = { ...DEFAULT_INGRESS, protocol: "http", ...options };
    serve = (socket) => server.emit("connection", socket);
    startSuccessor();
    node(ENTRY).send({ kind: "certificate", name: "site", data: pem });
    await node(ENTRY).waitFor("listening", (message) => message.publishedPort === port);
    const route = { ...routeTo(port, tasks), ingress, backends: [], hasSuccessor: true } as const;
    node(ENTRY).send({ kind: "routes", routes: [route] });
  }

  /** Resolves once the kernel has taken all bytes. */
  async function send(bytes: Buffer | string): Promise<Client> {
    const plain = await dial(node(ENTRY).address, port);
    const isSecure = ingress.certificates !== undefined;
    const socket = isSecure ? tls.connect({ socket: plain, rejectUnauthorized: false }) : plain;
    const client = { socket, got: "", isOver: false };
    open.push(socket, plain);
    socket.on("data", (part) => (client.got += part)).on("error", () => undefined);
    for (const event of ["end", "close"]) socket.on(event, () => (client.isOver = true));
    await new Promise((done) => socket.write(bytes, done));
    return client;
  }

  function connectHttp2(): http2.ClientHttp2Session {
    const url = `https://${node(ENTRY).address}:${port}`;
    const session = http2.connect(url, { rejectUnauthorized: false });
    open.push(session.on("error", () => undefined));
    return session;
  }

  function post(session: http2.ClientHttp2Session, headers: http2.OutgoingHttpHeaders) {
    return session.request({ ":method": "POST", ...headers }).on("error", () => undefined);
  }

  function untilWaiting(count: number): Promise<unknown> {
    return until(WAIT_MS, `${count} clients wait`, async () => {
      const metrics = await node(ENTRY).scrape();
      return new RegExp(`^skein_ingress_open.*"waiting".* ${count}$`, "m").test(metrics);
    });
  }

  function untilGot(client: Client, expected: string): Promise<unknown> {
    return until(WAIT_MS, `the client has ${expected}`, () => client.got.includes(expected));
  }

  for (const [at, options] of [{}, TLS].entries()) {
    const where = at === ENTRY ? "plain, local task" : "TLS, remote task";

    it(`delivers only the requests whose clients have stayed (${where})`, async () => {
      await stopTask(options);
      const formatAll = (path: string): readonly Buffer[] => [
        formatPost(path, BODY.length),
        formatChunked(path),
        formatPost(path, BODY.length, "Expect: 100-continue"),
        Buffer.concat([formatPost(path, BODY.length), formatPost("/pipelined", 200 * KIB)]),
      ];
      const staying = await Promise.all(formatAll("/stays").map(send));
      const small = [formatPost("/left", 10), formatPost("/left", 0)];
      const cut = formatPost("/left", BODY.length).subarray(0, 500 * KIB);
      const leaving = await Promise.all([...formatAll("/left"), ...small, cut].map(send));
      await untilWaiting(staying.length + leaving.length);

      await pause(2 * GIVING_UP_MS_MIN);
      for (const { socket } of leaving) socket.destroy();
      await untilWaiting(staying.length);
      startSuccessor(at);
      for (const client of staying) await untilGot(client, digest(BODY));
      expect(seen).to.deep.equal(staying.map(() => "/stays"));
      // The client of the dropped request learns that it must send it again.
      expect(staying.map(({ got }) => got.includes("Connection: close"))).to.deep.equal([
        false,
        false,
        false,
        true,
      ]);
    });

    it(`goes on with a body that is incomplete when its task comes (${where})`, async () => {
      await stopTask(options);
      const requests = [formatPost("/", BODY.length), formatChunked("/")];
      const clients = await Promise.all(requests.map((it) => send(it.subarray(0, 300 * KIB))));
      const expecting = await send(formatHead("/", "Content-Length: 5", "Expect: 100-continue"));
      await untilWaiting(3);
      expect(expecting.got).to.equal("");

      startSuccessor(at);
      await until(WAIT_MS, "the task has the heads", () => seen.length === 3);
      for (const [index, client] of clients.entries()) {
        const rest = requests[index]?.subarray(300 * KIB) ?? expect.fail("no such request");
        client.socket.write(Buffer.concat([rest, formatPost("/next", 10)]));
        await untilGot(client, digest(BODY.subarray(0, 10)));
        expect(client.got).to.include(digest(BODY));
      }
      await untilGot(expecting, "100 Continue");
    });
  }

  it("delivers no HTTP/2 request that was cancelled, or whose connection has closed", async () => {
    await stopTask(TLS);
    const [session, closing] = [connectHttp2(), connectHttp2()];
    const postBoth = (on: http2.ClientHttp2Session, path: string) =>
      [{ "content-length": BODY.length }, {}].map((length) =>
        post(on, { ":path": path, ...length }).end(BODY),
      );
    const [staying, cancelled] = [postBoth(session, "/stays"), postBoth(session, "/left")];
    const all = [...staying, ...cancelled, ...postBoth(closing, "/left")];
    await until(WAIT_MS, "the bodies are sent", () => all.every((it) => it.writableFinished));
    await untilWaiting(all.length);

    for (const request of cancelled) request.close(http2.constants.NGHTTP2_CANCEL);
    closing.destroy();
    await untilWaiting(staying.length);
    startSuccessor(REMOTE);
    for (const request of staying) expect(await text(request)).to.equal(digest(BODY));
    expect(seen).to.deep.equal(["/stays", "/stays"]);
  });

  it("drops a request at its client's close, unless the service expects half-closes", async () => {
    for (const options of [{}, { halfCloseTimeoutMs: 0 }]) {
      await stopTask(options);
      const client = await send(formatPost("/", 10));
      await untilWaiting(1);
      node(ENTRY).skip(GIVING_UP_MS_MIN);
      client.socket.end();
      // After a later request, the ingress has read that end.
      await untilGot(await send("no request\r\n\r\n"), "400");
      startSuccessor();
      await until(WAIT_MS, "the connection ends", () => client.isOver);
      expect(client.got.includes("200 OK")).to.equal("halfCloseTimeoutMs" in options);
    }
  });

  it("finds a close behind a body that lay unread during a password's check", async () => {
    await stopTask({ http: { basicAuth: "users" } });
    startSuccessor();
    const name = toHtpasswdDeliveryName("users");
    node(ENTRY).send({ kind: "certificate", name, data: Buffer.from(SLOW_USERS) });
    const login = `Authorization: Basic ${btoa("ann:secret")}`;
    (await send(formatPost("/left", 300 * KIB, login))).socket.destroy();

    await untilGot(await send(formatPost("/stays", BODY.length, login)), digest(BODY));
    expect(seen).to.deep.equal(["/stays"]);
  });

  it("delivers what a plain TCP client sent before its close", async () => {
    await stopTask({ protocol: "tcp" });
    const received = new Promise((done) => (serve = (socket) => done(text(socket))));
    (await send("one line\n")).socket.destroy();
    await untilWaiting(1);
    startSuccessor();
    expect(await received).to.equal("one line\n");
  });

  it("refuses the bodies that do not fit, and no request without one", async () => {
    await stopTask(TLS);
    const { bodies } = node(ENTRY).buffers;
    const count = Math.ceil(bodies.limit / (64 * KIB));
    const sessions = [connectHttp2(), connectHttp2(), connectHttp2()];
    const statuses = sessions.flatMap((session) =>
      Array.from({ length: count / sessions.length }, async () => {
        const request = post(session, { "content-length": 64 * KIB });
        const [headers] = await once(request.end(BODY.subarray(0, 64 * KIB)).resume(), "response");
        return headers[":status"];
      }),
    );
    expect(statuses).to.have.lengthOf(count);
    await untilWaiting(count);

    // This client reads only after its last write.
    const refused = await send(formatPost("/refused", BODY.length));
    await untilGot(refused, "\r\n\r\n");
    expect(refused.got).to.match(/^HTTP\/1.1 503 [^]*Skein-Error: too many request bodies wait/);
    const call = post(connectHttp2(), { "content-type": "application/grpc" });
    const [headers] = await once(call.end(BODY.subarray(0, 60 * KIB)), "response");
    expect(decodeURIComponent(headers["grpc-message"])).to.include("too many request bodies");
    expect(node(ENTRY).monitor.shortages(0)).to.deep.equal([
      { pool: "buffers", service: `web${port}` },
    ]);

    const others = [await send("GET / HTTP/1.0\r\n\r\n"), await send(formatPost("/form", 500))];
    await untilWaiting(count + others.length);
    startSuccessor();
    for (const client of others) await untilGot(client, "200 OK");
    expect(new Set(await Promise.all(statuses))).to.deep.equal(new Set([200]));
    expect(seen).to.not.include("/refused");
  });

  it("loses no request to a listen queue of five, and none waits for a long poll", async () => {
    await stopTask();
    const [task = expect.fail("no task")] = tasks;
    const small = http.createServer((request, response) => {
      if (request.url !== "/poll") answer(request, response.setHeader("connection", "close"));
    });
    small.on("connection", (socket) => open.push(socket));
    open.push({ destroy: () => small.close() });
    await once(
      small.listen({ host: task.hostAddress, port: task.port + 1, backlog: 5 }),
      "listening",
    );

    for (let count = 0; count < 70; count += 1) await send(formatPost("/poll", 0));
    const clients: Client[] = [];
    while (clients.length < 100) clients.push(await send(formatPost("/", 30 * KIB)));
    await untilWaiting(170);
    const ports = [{ publishedPort: port, targetPort: task.port + 1 }];
    node(ENTRY).send({ kind: "routes", routes: [{ ...routeTo(port, [task]), ingress, ports }] });
    for (const client of clients) await untilGot(client, digest(BODY.subarray(0, 30 * KIB)));
  });
});
