/** Authentication, allow lists, prefixes, response headers and compression, over real sockets. */
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { Agent, createServer, get, type IncomingMessage, type ServerResponse } from "node:http";
import * as http2 from "node:http2";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { buffer, json, text } from "node:stream/consumers";
import { createGunzip, gunzipSync } from "node:zlib";
import { silentLog } from "@skein/common/io/log";
import { ERROR_PAGE_BYTES_MAX } from "@skein/common/limits";
import { toErrorPageDeliveryName } from "@skein/common/model/error-page";
import { toHtpasswdDeliveryName } from "@skein/common/model/htpasswd";
import { parseIngressOptions } from "@skein/common/model/ingress-options";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import { systemClock } from "@skein/common/system/system-clock";
import { PasswordThread } from "@skein/worker/dataplane/shell/passwords/password-thread";
import { expect } from "chai";
import { eventually, until } from "../support/wait.ts";
import {
  BASE_PORT,
  dial,
  makeAuthority,
  makeIdentity,
  PASSWORD_PROGRAM,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

type Strings = Readonly<Record<string, string>>;

const HASH = "$2y$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW";
const AUTH = { "skein.http.basic-auth": "users" };
const ALL = {
  ...AUTH,
  "skein.http.path": "/api",
  "skein.http.strip-prefix": "true",
  "skein.http.response-header.X-Frame-Options": "DENY",
  "skein.http.response-header.Cache-Control": "max-age=60",
  "skein.http.response-header.Server": "",
};
const PATHS = { ...AUTH, "skein.http.basic-auth.paths": "/admin" };
const ANN = { authorization: `Basic ${btoa("ann:secret")}` };
const TASK_HEADERS = { server: "task", "x-frame-options": "SAMEORIGIN" };
const UPGRADE = "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: echo\r\n";
const COMPRESS = { "skein.http.compress": "all" };
const GZIP = { "accept-encoding": "gzip" };
const SCRIPT = Array.from({ length: 60_000 }, (_, at) => `f(${at});\n`).join("");
const SCRIPT_HEADERS = {
  "content-type": "text/javascript",
  etag: '"v1"',
  "accept-ranges": "bytes",
};

/** `/script/FRAMING/BYTES`. It compares tags strictly. */
function sendScript(
  { url = "", headers, socket }: IncomingMessage,
  response: ServerResponse,
): void {
  const [, , framing, bytes] = url.split("/");
  const body = SCRIPT.slice(0, Number(bytes ?? Infinity));
  const length = framing === "length" ? { "content-length": body.length } : {};
  if (headers["if-none-match"] === '"v1"') response.writeHead(304, { etag: '"v1"' }).end();
  else if (framing !== "close") response.writeHead(200, { ...SCRIPT_HEADERS, ...length }).end(body);
  else socket.end(`HTTP/1.1 200 OK\r\nContent-Type: text/css\r\n\r\n${body}`);
}

describe("ingress with labels for authentication, a prefix and response headers", function () {
  this.timeout(60_000);
  let node: TestNode;
  let task: TestTask;
  let grpcTask: TestTask;
  let port = BASE_PORT + 3200;
  let agent: Agent;
  let pem: Buffer;
  let retried = 0;
  /** Responses that a test writes itself. */
  const held: ServerResponse[] = [];
  const sessions: http2.ClientHttp2Session[] = [];

  before(async () => {
    const identity = await makeIdentity(await makeAuthority(), "node-67");
    node = new TestNode(identity, 67);
    await node.waitFor("ready");
    pem = Buffer.from(identity.certificatePem + identity.privateKeyPem);
    const server = createServer((request, response) => {
      const { url, headers } = request;
      if (url?.startsWith("/script/")) sendScript(request, response);
      else if (url === "/held") held.push(response.writeHead(200, SCRIPT_HEADERS));
      else if (url === "/crash") response.destroy();
      else if (url === "/silent") return;
      else if (url === "/own") response.writeHead(503).end("the app's own");
      else if (url === "/retry" && ++retried === 1) response.destroy();
      else if (url === "/events") response.write("data\n");
      else response.writeHead(200, TASK_HEADERS).end(JSON.stringify({ url, ...headers }));
    });
    server.on("upgrade", (_request, socket) => {
      socket.write("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: echo\r\n\r\n");
    });
    // The task keeps a connection that does not speak HTTP.
    server.on("clientError", (_error, socket) => socket.write("?"));
    const grpc = http2.createServer().on("stream", (stream, headers) => {
      stream.respond({ ":status": 200, ...TASK_HEADERS });
      if (headers[":path"] === "/events") return void stream.on("error", () => undefined);
      stream.end(JSON.stringify({ url: headers[":path"], ...headers }));
    });
    [task, grpcTask] = [new TestTask(node, BASE_PORT + 975), new TestTask(node, BASE_PORT + 976)];
    await task.start((socket) => server.emit("connection", socket));
    await grpcTask.start((socket) => grpc.emit("connection", socket));
  });

  beforeEach(() => {
    port += 1;
    agent = new Agent({ keepAlive: true, maxSockets: 1 });
    node.send({ kind: "routes", routes: [] });
    node.send({ kind: "certificate", name: "pem", data: pem });
    putUsers(`ann:${HASH}`);
  });
  afterEach(() => {
    agent.destroy();
    for (const session of sessions.splice(0)) session.destroy();
    for (const response of held.splice(0)) response.destroy();
  });
  after(() => {
    task.close();
    grpcTask.close();
    node.close();
  });

  function putUsers(users: string, secret = "users"): void {
    const name = toHtpasswdDeliveryName(secret);
    node.send({ kind: "certificate", name, data: Buffer.from(users) });
  }

  async function publish(
    labels: Strings,
    to: TestTask | null = task,
    settings?: IngressSettings,
  ): Promise<void> {
    const options = parseIngressOptions(labels);
    const ingress = options.ok ? options.value : expect.fail(options.error);
    node.send({
      kind: "routes",
      routes: [{ ...routeTo(port, to ? [to] : []), ingress }],
      ...(settings && { ingress: settings }),
    });
    await node.waitFor("listening", (message) => message.publishedPort === port);
  }

  async function ask(path: string, sent: Strings = {}) {
    const request = get({ host: node.address, port, path, headers: sent, agent });
    const response: IncomingMessage = (await once(request, "response"))[0];
    const { statusCode: status, headers } = response;
    const seen = status === 200 ? await json(response) : await text(response);
    return { status, headers, seen, isReused: request.reusedSocket };
  }

  function connectHttp2() {
    const session = http2.connect(`https://${node.address}:${port}`, { rejectUnauthorized: false });
    sessions.push(session);
    return async (path: string, sent: Strings = {}) => {
      const stream = session.request({ ":path": path, ...sent }).end();
      const headers: http2.IncomingHttpHeaders = (await once(stream, "response"))[0];
      const body = await text(stream);
      return { headers, seen: body.startsWith("{") ? JSON.parse(body) : body };
    };
  }

  async function open(bytes: string): Promise<{ socket: Socket; reply: string }> {
    const socket = await dial(node.address, port);
    socket.on("error", () => undefined).on("end", () => socket.end());
    socket.write(bytes);
    return { socket, reply: String((await once(socket, "data"))[0]) };
  }

  function expectAdmitted({ headers, seen }: { headers: object; seen: unknown }): void {
    expect(seen)
      .to.include({ url: "/x?y", "x-forwarded-user": "ann", "x-forwarded-prefix": "/api" })
      .and.not.have.property("authorization");
    expect(headers)
      .to.include({ "x-frame-options": "DENY", "cache-control": "max-age=60" })
      .and.not.have.property("server");
  }

  it("admits only a listed user, whose name and prefix no client can forge", async () => {
    await publish({ ...ALL, "skein.http.trust-forwarded": "true" });
    for (const login of ["ann:wrong", "bob:secret", "ann"]) {
      const { status, headers } = await ask("/api", { authorization: `Basic ${btoa(login)}` });
      expect(status).to.equal(401);
      expect(headers)
        .to.include({ "x-frame-options": "DENY" })
        .and.not.have.property("cache-control");
      expect(headers["www-authenticate"]).to.equal(`Basic realm="web${port}", charset="UTF-8"`);
    }
    const forged = { "X-Forwarded-User": "root", "X-Forwarded-Prefix": "/evil" };
    const admitted = await ask("/api/x?y", { ...ANN, ...forged, X_Forwarded_User: "root" });
    expectAdmitted(admitted);
    expect(admitted.seen).to.not.have.property("x_forwarded_user");
    const log = await until(30_000, "the access log", () => {
      const lines = readFileSync(join(node.accessDirectory, `web${port}.log`), "utf8");
      return lines.includes(" 200 ") && lines;
    });
    expect(log).to.match(/ - - \[.*"GET \/api HTTP\/1.1" 401 /);
    expect(log).to.match(/ - ann \[.*"GET \/api\/x\?y HTTP\/1.1" 200 /);
  });

  it("leaves the cached headers of other services alone", async () => {
    await publish(ALL);
    await ask("/api", ANN);
    await publish({});
    const { headers, seen } = await ask("/api", ANN);
    expect(headers).to.include(TASK_HEADERS);
    expect(seen)
      .to.include({ ...ANN, url: "/api" })
      .and.not.have.property("x-forwarded-user");
  });

  it("retries with the stripped target", async () => {
    await publish(ALL);
    expect((await ask("/api/retry", ANN)).seen).to.include({ url: "/retry" });
    expect(retried).to.equal(2);
  });

  it("refuses everybody until it has the secret, and follows its updates", async () => {
    await publish({ "skein.http.basic-auth": "late" });
    expect((await ask("/", ANN)).status).to.equal(503);
    putUsers(`ann:${HASH}`, "late");
    expect((await ask("/", ANN)).status).to.equal(200);
    putUsers(`bob:${HASH}`, "late");
    expect((await ask("/", ANN)).status).to.equal(401);
  });

  it("checks or closes the connections from before the label", async () => {
    await publish({});
    expect((await ask("/")).status).to.equal(200);
    const opaque = [await open(`${UPGRADE}\r\n`), await open("\0binary\r\n")];
    const closed = opaque.map(({ socket }) => new Promise((done) => socket.once("close", done)));
    await publish(AUTH);
    expect(await ask("/")).to.include({ status: 401, isReused: true });
    await Promise.all(closed);
  });

  it("does the same on an open HTTP/2 connection", async () => {
    await publish({ "skein.tls": "pem" });
    const request = connectHttp2();
    expect((await request("/api")).headers[":status"]).to.equal(200);
    await publish({ ...ALL, "skein.tls": "pem" });
    expect((await request("/api")).headers[":status"]).to.equal(401);
    expectAdmitted(await request("/api/x?y", ANN));
  });

  it("does the same for gRPC", async () => {
    await publish({ ...ALL, "skein.tls": "pem" }, grpcTask);
    const request = connectHttp2();
    const call = { ":method": "POST", "content-type": "application/grpc" };
    const { headers } = await request("/api/x?y", call);
    expect(headers).to.include({ "grpc-status": "16", "x-frame-options": "DENY" });
    expectAdmitted(await request("/api/x?y", { ...call, ...ANN }));
  });

  it("asks on the listed paths of one connection, and names no user on the others", async () => {
    await publish({ ...PATHS, "skein.http.trust-forwarded": "true" });
    const forged = { "X-Forwarded-User": "root", X_Forwarded_User: "root" };
    expect((await ask("/", { ...ANN, ...forged })).seen)
      .to.include({ url: "/" })
      .and.not.have.any.keys("x-forwarded-user", "x_forwarded_user", "authorization");
    for (const authorization of ["Bearer token", `Basic ${btoa("own:user")}`]) {
      expect((await ask("/api", { authorization })).seen).to.include({ authorization });
    }
    const { seen, isReused } = await ask("/admin.json", { ...ANN, ...forged });
    expect(seen).to.include({ "x-forwarded-user": "ann" });
    expect(isReused).to.equal(true);
    expect(await ask("/admin")).to.include({ status: 401, isReused: true });
  });

  it("closes only the upgraded connections whose path becomes protected", async () => {
    await publish(PATHS);
    const upgrade = (path: string) => open(`${UPGRADE.replace("/", path)}\r\n`);
    const [admin, chat, feed] = [
      await upgrade("/admin/ws"),
      await upgrade("/chat"),
      await upgrade("/feed"),
    ];
    expect([admin, chat, feed].map(({ reply }) => reply.slice(9, 12)).join()).to.equal(
      "401,101,101",
    );
    const closed = new Promise((done) => chat.socket.once("close", done));
    await publish({ ...PATHS, "skein.http.basic-auth.paths": "/admin,/chat" });
    await closed;
    expect((await ask("/")).status).to.equal(200);
    expect(feed.socket.readyState).to.equal("open");
    for (const { socket } of [admin, feed]) socket.destroy();
  });

  it("asks on the listed paths over HTTP/2 and gRPC", async () => {
    const labels = { ...PATHS, "skein.tls": "pem", "skein.http.trust-forwarded": "true" };
    const grpc = { ":method": "POST", "content-type": "application/grpc" };
    for (const [to, call, refusal] of [
      [task, {}, { ":status": 401 }],
      [grpcTask, grpc, { "grpc-status": "16" }],
    ] as const) {
      await publish(labels, to);
      const request = connectHttp2();
      expect((await request("/x", { ...call, "x-forwarded-user": "root" })).seen)
        .to.include({ url: "/x" })
        .and.not.have.property("x-forwarded-user");
      expect((await request("//Admin;x/y", call)).headers).to.include(refusal);
      const { seen } = await request("/admin", { ...call, ...ANN });
      expect(seen).to.include({ "x-forwarded-user": "ann" });
    }
  });

  describe("an allow list", () => {
    const [LISTED, OTHER, PROXY] = ["127.0.9.1", "127.0.8.1", "127.0.9.200"];
    const ALLOW = { "skein.lb.allow": "2001:db8::/32,127.0.9.0/24" };
    const BINARY = "\0binary\r\n";
    const sockets: Socket[] = [];
    afterEach(() => {
      for (const socket of sockets.splice(0)) socket.destroy();
    });

    const request = (path: string, fields = "") =>
      `GET ${path} HTTP/1.1\r\nHost: a\r\n${fields}\r\n`;

    /** `reply` is a status, the task's "?" on plain TCP, or "closed". */
    async function openFrom(localAddress: string, bytes: string) {
      // A reset may arrive before the connection is reported.
      const socket = connect({ host: node.address, port, localAddress });
      sockets.push(socket.on("error", () => undefined));
      socket.write(bytes);
      const closed = new Promise<string>((done) => socket.once("close", () => done("closed")));
      const data = new Promise<string>((done) => socket.once("data", (got) => done(String(got))));
      const whole = await Promise.race([data, closed]);
      return { socket, closed, whole, reply: /^HTTP\/1.1 (\d+)/.exec(whole)?.[1] ?? whole };
    }

    async function expectReplies(cases: readonly (readonly [string, string, string])[]) {
      for (const [from, bytes, reply] of cases) {
        expect((await openFrom(from, bytes)).reply, `${from}: ${bytes}`).to.equal(reply);
      }
    }

    it("admits only listed clients to HTTP and plain TCP, and logs why not", async () => {
      await publish({ ...ALLOW, "skein.http.trust-forwarded": "true" });
      await expectReplies([
        [LISTED, request("/"), "200"],
        [LISTED, BINARY, "?"],
        [LISTED, `${UPGRADE}\r\n`, "101"],
        [OTHER, request("/", `X-Forwarded-For: ${LISTED}\r\nX-Real-IP: ${LISTED}\r\n`), "403"],
        [OTHER, `${UPGRADE}\r\n`, "403"],
        [OTHER, BINARY, "closed"],
        [OTHER, "", "closed"],
      ]);
      expect((await openFrom(OTHER, request("/x"))).whole).to.not.match(/127\.0\.9|2001/);
      await eventually(20_000, "the access log", () => {
        const log = readdirSync(node.accessDirectory)
          .filter((name) => name.startsWith(`web${port}`))
          .map((name) => readFileSync(join(node.accessDirectory, name), "utf8"))
          .join("\n");
        expect(log).to.match(/^127.0.8.1 .*"GET \/x HTTP\/1.1" 403 .*ms address-not-allowed$/m);
        expect(log).to.match(/^127.0.8.1 .*"- :\d+ TCP" 403 .*ms address-not-allowed$/m);
        expect(log).to.match(/^127.0.9.1 .* 200 .*ms$/m);
      });
    });

    it("covers the spellings of its paths, and comes before the password", async () => {
      await publish({ ...PATHS, "skein.lb.allow": "/admin,/metrics=127.0.9.0/24" });
      await expectReplies([
        [OTHER, request("/"), "200"],
        [OTHER, request("/admin", `Authorization: ${ANN.authorization}\r\n`), "403"],
        [OTHER, request("/admin"), "403"],
        [OTHER, request("//%4detrics.json"), "403"],
        [OTHER, request("/x/../metrics"), "403"],
        [OTHER, BINARY, "400"],
        [LISTED, request("/metrics"), "200"],
        [LISTED, request("/admin"), "401"],
      ]);
    });

    it("takes the client from a trusted proxy, and refuses if that names none", async () => {
      const settings = { trustedProxies: [PROXY], healthPath: "/up" };
      const from = (chain: string) => request("/", `X-Forwarded-For: ${chain}\r\n`);
      await publish(ALLOW, task, settings);
      await expectReplies([
        [PROXY, from("2001:db8::7"), "200"],
        [PROXY, from(`::ffff:${LISTED}`), "200"],
        [PROXY, from(`${LISTED}, ${OTHER}`), "403"],
        [PROXY, from("unknown"), "403"],
        [PROXY, request("/"), "403"],
        [PROXY, BINARY, "closed"],
        [PROXY, request("/up"), "200"],
        [OTHER, request("/up"), "200"],
      ]);

      port += 1;
      const header = (client: string) => `PROXY TCP4 ${client} 127.0.0.1 1 2\r\n`;
      const tcp = { ...ALLOW, "skein.protocol": "tcp" };
      await publish(tcp, task, { ...settings, proxyProtocolPorts: [] });
      await expectReplies([
        [PROXY, header(LISTED) + BINARY, "?"],
        [PROXY, header(OTHER) + BINARY, "closed"],
        [PROXY, `PROXY UNKNOWN\r\n${BINARY}`, "closed"],
        [OTHER, header(LISTED) + BINARY, "closed"],
      ]);
    });

    it("ends the open connections and responses of only those that it now refuses", async () => {
      const openAll = (from: string) =>
        Promise.all([BINARY, `${UPGRADE}\r\n`, request("/events")].map((it) => openFrom(from, it)));
      await publish({});
      const [kept, narrowed, refused] = [
        await openAll(LISTED),
        await openAll("127.0.9.2"),
        await openAll(OTHER),
      ];
      for (const [list, ended] of [
        ["127.0.9.0/24", refused],
        [LISTED, narrowed],
      ] as const) {
        expect(ended.map(({ socket }) => socket.readyState).join()).to.equal("open,open,open");
        await publish({ "skein.lb.allow": list });
        await Promise.all(ended.map(({ closed }) => closed));
        await expectReplies([[LISTED, request("/"), "200"]]);
      }
      expect(kept.map(({ socket }) => socket.readyState).join()).to.equal("open,open,open");
    });

    it("ends and refuses streams of HTTP/2 and gRPC", async () => {
      const grpc = { ":method": "POST", "content-type": "application/grpc" };
      for (const [to, call, refusal] of [
        [task, {}, { ":status": 403 }],
        [grpcTask, grpc, { "grpc-status": "7" }],
      ] as const) {
        port += 1;
        await publish({ "skein.tls": "pem", "skein.lb.allow": "127.0.0.0/8" }, to);
        const send = connectHttp2();
        const stream = sessions.at(-1)?.request({ ":path": "/events", ...call }) ?? expect.fail();
        const closed = new Promise((done) => stream.once("close", done));
        stream.on("error", () => undefined).resume();
        expect((await once(stream.end(), "response"))[0]).to.include({ ":status": 200 });

        await publish({ "skein.tls": "pem", "skein.lb.allow": "192.0.2.7" }, to);
        await closed;
        expect((await send("/", call)).headers).to.include(refusal);
      }
    });
  });

  describe("and an error page", () => {
    const PAGE = "<h1>Zur\u00fcck</h1>";
    const LABEL = { "skein.http.error-page": "sorry" };
    const BROWSER = { accept: "text/html,*/*;q=0.8" };
    const putPage = (page: string): void =>
      node.send({
        kind: "certificate",
        name: toErrorPageDeliveryName("sorry"),
        data: Buffer.from(page),
      });
    beforeEach(() => putPage(PAGE));

    it("shows it to browsers with the true status, and leaves the app's errors alone", async () => {
      await publish({ ...LABEL, "skein.http.answer-within": "1s" });
      const { headers, ...silent } = await ask("/silent", BROWSER);
      expect(silent).to.include({ status: 504, seen: PAGE });
      expect(headers).to.include({
        "content-type": "text/html; charset=utf-8",
        "cache-control": "no-store",
      });
      await publish(LABEL);
      expect(await ask("/own", BROWSER)).to.include({ status: 503, seen: "the app's own" });
      const crashed = await open("POST /crash HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\n\r\n");
      crashed.socket.destroy();
      expect(crashed.reply).to.match(/^HTTP\/1.1 502 .*text\/html/s);
    });

    it("shows it without tasks over HTTP/2, while the service has buffers for it", async () => {
      const large = "x".repeat(ERROR_PAGE_BYTES_MAX);
      putPage(large);
      await publish({ ...LABEL, "skein.tls": "pem" }, null);
      const request = connectHttp2();
      const { headers, seen } = await request("/", BROWSER);
      expect(headers).to.include({ ":status": 503, "cache-control": "no-store" });
      expect(seen).to.equal(large);
      expect((await request("/")).seen).to.equal("503 Service Unavailable\n");
      const head = await request("/", { ...BROWSER, ":method": "HEAD" });
      expect(head.seen).to.equal("");
      expect(head.headers).to.include({ "content-length": String(large.length) });

      // These clients read nothing, and together ask for twice the node's buffers.
      const count = (2 * node.buffers.gate.pool.limit) / large.length;
      const lengths = await Promise.all(
        Array.from({ length: count }, async (_, at) => {
          if (at % 16 === 0)
            sessions.push(
              http2.connect(`https://${node.address}:${port}`, { rejectUnauthorized: false }),
            );
          const session = sessions.at(-1) ?? expect.fail("no session");
          const stream = session.request({ ":path": "/", ...BROWSER }).on("error", () => undefined);
          return Number((await once(stream.end(), "response"))[0]["content-length"]);
        }),
      );
      expect(lengths).to.include(large.length);
      expect(Math.min(...lengths)).to.be.below(1000);
    });

    it("keeps it from a client that has not passed the allow list or the password", async () => {
      await publish({ ...LABEL, "skein.lb.allow": "192.0.2.7" }, null);
      expect(await ask("/", BROWSER)).to.include({ status: 403, seen: "403 Forbidden\n" });
      await publish({ ...LABEL, "skein.http.basic-auth": "absent" });
      const unchecked = await ask("/", { ...BROWSER, ...ANN });
      expect(unchecked.status).to.equal(503);
      expect(unchecked.seen).to.include("<title>503 Service Unavailable</title>");
      await publish({ ...LABEL, ...AUTH, "skein.http.answer-within": "1s" });
      expect(await ask("/silent", BROWSER)).to.include({ status: 401, seen: "401 Unauthorized\n" });
      expect(await ask("/silent", { ...BROWSER, ...ANN })).to.include({ status: 504, seen: PAGE });
    });
  });

  it("bounds the password checks of one client, and of all", async () => {
    const thread = new PasswordThread({ clock: systemClock(), log: silentLog }, PASSWORD_PROGRAM);
    const check = (client: string) => thread.check({ password: "secret", hash: HASH }, client);
    const own = Array.from({ length: 9 }, () => check("one"));
    const others = Array.from({ length: 57 }, (_, at) => check(`other ${at}`));
    expect(await Promise.all([own[8], others[56], own[0]])).to.deep.equal([
      "busy",
      "busy",
      "match",
    ]);
    thread.shut();
  });

  it("admits nobody if passwords cannot be checked", async () => {
    const missing = new URL("./missing.mjs", PASSWORD_PROGRAM);
    const thread = new PasswordThread({ clock: systemClock(), log: silentLog }, missing);
    expect(await thread.check({ password: "secret", hash: HASH }, "one")).to.equal("busy");
  });

  describe("and compression", () => {
    interface Download {
      readonly status: unknown;
      readonly headers: http2.IncomingHttpHeaders;
      readonly body: Readable;
    }

    async function getByHttp1(path: string, sent: Strings, method = "GET"): Promise<Download> {
      const request = get({ host: node.address, port, path, method, headers: sent, agent });
      const body: IncomingMessage = (await once(request, "response"))[0];
      // The response reports a reset too.
      request.on("error", () => undefined);
      return { status: body.statusCode, headers: body.headers, body };
    }

    async function getByHttp2(path: string, sent: Strings, method = "GET"): Promise<Download> {
      const url = `https://${node.address}:${port}`;
      const session = sessions[0] ?? http2.connect(url, { rejectUnauthorized: false });
      sessions[0] = session;
      const body = session.request({ ":path": path, ":method": method, ...sent }).end();
      const [headers] = await once(body, "response");
      return { status: headers[":status"], headers, body };
    }

    /** Returns when the task has sent `first`, and the client has the head. */
    async function hold(download: typeof getByHttp1, first: string) {
      const started = download("/held", GZIP);
      await until(20_000, "the request", () => held.length > 0);
      const response = held[0] ?? expect.fail();
      response.write(first);
      return { response, ...(await started) };
    }

    for (const [version, download, labels] of [
      ["HTTP/1.1", getByHttp1, COMPRESS],
      ["HTTP/2", getByHttp2, { ...COMPRESS, "skein.tls": "pem" }],
    ] as const) {
      it(`compresses bodies of each framing, and revalidates them, by ${version}`, async () => {
        await publish(labels);
        for (const framing of ["length", "chunked", "close"]) {
          for (const bytes of [600, SCRIPT.length]) {
            const { headers, body } = await download(`/script/${framing}/${bytes}`, GZIP);
            expect(headers).to.include({ "content-encoding": "gzip", vary: "Accept-Encoding" });
            expect(headers).to.not.have.any.keys("content-length", "accept-ranges");
            expect(String(gunzipSync(await buffer(body))) === SCRIPT.slice(0, bytes)).to.equal(
              true,
            );
          }
        }

        const etag = '"v1-skein-gzip"';
        for (const [sent, method, expected] of [
          [GZIP, "HEAD", { status: 200, etag, bytes: 0 }],
          [{ ...GZIP, "if-none-match": etag }, "GET", { status: 304, etag, bytes: 0 }],
          [{ "if-none-match": etag }, "GET", { status: 200, etag: '"v1"', bytes: 600 }],
        ] as const) {
          const { status, headers, body } = await download("/script/length/600", sent, method);
          const bytes = (await buffer(body)).length;
          expect({ status, etag: headers.etag, bytes }).to.deep.equal(expected);
          expect(headers.vary).to.equal("Accept-Encoding");
        }
      });

      it(`flushes a stream, and breaks it when the task does, by ${version}`, async () => {
        await publish(labels);
        const first = SCRIPT.slice(0, 1000);
        const { response, body } = await hold(download, first);
        let seen = "";
        body.pipe(createGunzip()).on("data", (bytes) => (seen += bytes));
        await until(20_000, "the first part", () => seen === first);
        response.write("!");
        await until(20_000, "the second part", () => seen === `${first}!`);

        const broken = once(body, "error");
        response.destroy();
        await broken;
      });

      it(`delivers a large body to a client that has paused, by ${version}`, async () => {
        await publish(labels);
        const noise = randomBytes(12 << 20);
        const { response, body } = await hold(download, "!");
        response.end(noise);
        // From Node.js 22 on, a stream's buffer is one byte larger than HTTP/2's first window.
        const capacity = Math.min(body.readableHighWaterMark, 65_535);
        await until(20_000, "a full client", () => body.readableLength >= capacity);
        const content = gunzipSync(await buffer(body));
        expect(content.subarray(1).equals(noise)).to.equal(true);
      });
    }

    it("answers pipelined requests in order, and logs the bytes that it sent", async () => {
      await publish({ ...COMPRESS, "skein.http.access-log": "json" });
      const head = "GET /script/length HTTP/1.1\r\nHost: a\r\nAccept-Encoding: gzip\r\n";
      const old = head.replace("1.1", "1.0");
      const reply = await raw({ host: node.address, port }, `${head}\r\n${old}\r\n`);
      const [, first = "", second = ""] = reply.text.split("HTTP/1.1 200 OK\r\n");
      expect(first.endsWith("\r\n0\r\n\r\n") && second.endsWith(SCRIPT)).to.equal(true);

      const path = join(node.accessDirectory, `web${port}.log`);
      const readLog = () => (existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : []);
      await until(20_000, "the access log", () => readLog().length === 2);
      const sentBytes = first.length - first.indexOf("\r\n\r\n") - 4;
      expect(sentBytes).to.be.below(SCRIPT.length / 3);
      const logged = readLog().map((line) => JSON.parse(line).bytes);
      expect(logged).to.deep.equal([sentBytes, SCRIPT.length]);
    });

    for (const [name, labels, path] of [
      ["on a port without the label", {}, "/script/length"],
      ["if it is short", COMPRESS, "/script/chunked/100"],
      [
        "if a label sets no-transform",
        { ...COMPRESS, "skein.http.response-header.Cache-Control": "no-transform" },
        "/script/length",
      ],
    ] as const) {
      it(`leaves a body alone ${name}`, async () => {
        await publish(labels);
        const { headers, body } = await getByHttp1(path, GZIP);
        expect(headers).to.include(SCRIPT_HEADERS).and.not.have.property("content-encoding");
        expect(await text(body)).to.match(/^f\(0\);/);
      });
    }
  });
});
