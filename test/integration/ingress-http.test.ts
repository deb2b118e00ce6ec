/** HTTP on published ports over real sockets, with well-behaved and misbehaving tasks. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { Server as HttpServer, IncomingMessage, ServerResponse } from "node:http";
import { Agent, createServer, get } from "node:http";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { parseTrafficMetrics } from "@skein/common/model/traffic";
import { expect } from "chai";
import {
  HTTP_HEAD_BYTES_MAX,
  HTTP_LARGE_HEADS_BYTES_MAX,
} from "../../packages/worker/src/limits.ts";
import { eventually } from "../support/wait.ts";
import type { TestNode } from "./support/dataplane.ts";
import { BASE_PORT, collectRoundRobin, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

const POST = "POST / HTTP/1.1\r\nHost: a\r\n";
const CHUNKED = "Transfer-Encoding: chunked\r\n\r\n";
const SWITCH = "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n";
const LINE = new RegExp(
  "^127\\.0\\.0\\.1 - - \\[\\d\\d/\\w{3}/\\d{4}:[\\d:]{8} \\+0000\\] " +
    '"GET /x HTTP/1\\.1" 200 \\d+ "-" "-" task\\d+ [\\d.]+ms$',
);

describe("ingress with HTTP", function () {
  this.timeout(30_000);
  const node = useNodes(41, 42);
  const tasks: TestTask[] = [];
  let lastPort = BASE_PORT + 1000;

  afterEach(() => {
    for (const task of tasks.splice(0)) task.close();
  });

  /** Starts a task backed by Node's HTTP server. */
  async function web(
    at: number,
    handler: (request: IncomingMessage, response: ServerResponse) => void,
  ): Promise<TestTask> {
    const server: HttpServer = createServer(handler);
    return task(at, (socket) => server.emit("connection", socket), server);
  }

  async function task(
    at: number,
    handler: (socket: Socket) => void,
    http?: HttpServer,
  ): Promise<TestTask> {
    const created = new TestTask(node(at), BASE_PORT + 900);
    tasks.push(created);
    await created.start(handler);
    if (http !== undefined) created.server?.on("close", () => http.closeAllConnections());
    return created;
  }

  async function publish(
    serving: readonly TestTask[],
    options: Partial<IngressOptions> = {},
  ): Promise<{ host: string; port: number }> {
    lastPort += 1;
    const port = lastPort;
    const route = { ...routeTo(port, serving), ingress: { ...DEFAULT_INGRESS, ...options } };
    node(0).send({ kind: "routes", routes: [route] });
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
    return { host: node(0).address, port };
  }

  const echo = (request: IncomingMessage, response: ServerResponse): void => {
    const chunks: Buffer[] = [];
    request.on("data", (chunk: Buffer) => chunks.push(chunk));
    request.on("end", () => {
      const { method, url, headers } = request;
      const body = Buffer.concat(chunks).toString();
      response.end(JSON.stringify({ method, url, headers, body }));
    });
  };
  const GET = "GET / HTTP/1.1\r\nHost: a.example\r\nConnection: close\r\n\r\n";

  describe("tells the task the client's address", () => {
    const forged = ["X-Forwarded-For", "X-Forwarded-Port", "X_Forwarded_Proto", "Forwarded"];
    forged.push("X-Real-IP", "x_real_ip", "True-Client-IP", "CF-Connecting-IP", "Client-IP");

    async function headersSeen(options: Partial<IngressOptions>): Promise<Record<string, string>> {
      const at = await publish([await web(0, echo)], options);
      const lines = forged.map((name) => `${name}: 1.1.1.1\r\n`).join("");
      const { text } = await raw(at, GET.replace("Connection", `X-A: b\r\n${lines}Connection`));
      return JSON.parse(text.slice(text.indexOf("{")).replace(/\r\n0\r\n[^]*$/, "")).headers;
    }

    it("and drops forwarding headers sent by the client", async () => {
      expect(await headersSeen({})).to.deep.equal({
        host: "a.example",
        "x-a": "b",
        "x-forwarded-for": "127.0.0.1",
        "x-real-ip": "127.0.0.1",
        "x-forwarded-proto": "http",
        "x-forwarded-host": "a.example",
      });
    });

    it("and keeps what a trusted proxy says", async () => {
      expect(await headersSeen({ trustForwarded: true })).to.deep.equal({
        host: "a.example",
        "x-a": "b",
        "x-forwarded-for": "1.1.1.1, 127.0.0.1",
        "x-forwarded-port": "1.1.1.1",
        forwarded: "1.1.1.1",
        "x-real-ip": "1.1.1.1",
        "true-client-ip": "1.1.1.1",
        "cf-connecting-ip": "1.1.1.1",
        "client-ip": "1.1.1.1",
        "x-forwarded-proto": "http",
        "x-forwarded-host": "a.example",
      });
    });
  });

  it("spreads the requests of one connection over tasks of both nodes, and logs each", async () => {
    const two = [await web(0, echo), await web(1, echo)];
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    let at = { host: "", port: 0 };
    const texts = await collectRoundRobin(6, async () => {
      node(0).send({ kind: "routes", routes: [] });
      at = await publish(two);
      return () => fetchText(at, agent);
    });
    for (const text of texts) expect(text).to.include('"url":"/x"');
    agent.destroy();
    await eventually(20_000, "the access log", () => {
      const lines = accessLines(node(0), at.port);
      expect(lines).to.have.lengthOf(6);
      expect(lines[0]).to.match(LINE);
      for (const backend of two) {
        expect(lines.filter((line) => line.includes(backend.id))).to.have.lengthOf(3);
      }
    });
    const text = await node(0).scrape();
    expect(text).to.include(`service="web${at.port}",code="2xx"} 6`);
    expect(text).to.match(/skein_request_seconds_count\{.*\} 6/);
    expect(text).to.include(`task="${two[0]?.id}"} 3`);
  });

  it("logs the bytes of bodies alone, and when each request came", async () => {
    const slow = await task(0, (socket) => {
      socket.once("data", (request: Buffer) => {
        if (String(request).startsWith("GET /never")) return;
        socket.write("HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n");
        const body = String(request).startsWith("HEAD") ? "" : "hello";
        const response = `HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n${body}`;
        setTimeout(() => socket.write(response), 300);
      });
    });
    const at = await publish([slow], { accessLog: "json", answerWithinMs: 500 });
    const began = Date.now();
    await raw(at, GET);
    const ended = Date.now();
    await raw(at, GET.replace("GET", "HEAD"));
    const { text } = await raw(at, GET.replace("GET /", "GET /never"));
    await eventually(20_000, "the access log", () =>
      expect(accessLines(node(0), at.port)).to.have.lengthOf(3),
    );
    const lines = accessLines(node(0), at.port).map((line) => JSON.parse(line));
    const own = text.split("\r\n\r\n")[1] ?? "";
    expect(lines.map(({ bytes }) => bytes)).to.deep.equal([5, 0, own.length]);
    expect(Date.parse(lines[0].time) + lines[0].durationMs).to.be.within(began + 299, ended + 1);
  });

  it("logs and counts requests that find no task, and shows them while they wait", async () => {
    const at = await publish([], { accessLog: "json" });
    const readCounts = async () => {
      const { services } = parseTrafficMetrics(await node(0).scrape());
      return services.find(({ service }) => service === `web${at.port}`);
    };
    const leaving = connect(at);
    leaving.write(GET);
    const patient = [raw(at, GET), raw(at, GET)];
    await eventually(4000, "waiting requests", async () => {
      expect(await readCounts()).to.include({ waiting: 3 });
    });
    leaving.resetAndDestroy();
    await Promise.all(patient);
    // From now on, requests fail without waiting.
    expect((await raw(at, GET)).text).to.match(/^HTTP\/1\.1 503/);
    await eventually(20_000, "the access log", () => {
      const lines = accessLines(node(0), at.port).map((line) => JSON.parse(line));
      expect(lines.map(({ status }) => status)).to.eql([499, 503, 503, 503]);
    });
    const counts = { waiting: 0, abandoned: 1, failures: 3, connectionFailures: 0 };
    expect(await readCounts()).to.deep.include({ ...counts, codes: { "4xx": 1, "5xx": 3 } });
  });

  it("carries bodies both ways: a length, chunks, and until the end", async () => {
    const at = await publish([await web(1, echo)]);
    const length = "POST /l HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello";
    const chunks =
      "POST /c HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n" +
      "3;x=y\r\nwor\r\n2\r\nld\r\n0\r\nTrailer: t\r\n\r\n";
    const { text } = await raw(at, length + chunks);
    expect(text.match(/"body":"hello"/g)).to.have.lengthOf(1);
    expect(text.match(/"body":"world"/g)).to.have.lengthOf(1);
    const plain = await task(0, (socket) => {
      socket.once("data", () => socket.end("HTTP/1.0 200 OK\r\n\r\nto the end"));
    });
    const old = await raw(await publish([plain]), GET.replace("Connection: close\r\n", ""));
    expect(old.text).to.match(/^HTTP\/1\.1 200 OK\r\nConnection: close\r\n\r\nto the end$/);
  });

  it("retries a GET whose task disconnected before answering, but never a POST", async () => {
    const broken = await task(1, (socket) => {
      socket.once("data", () => socket.resetAndDestroy());
    });
    const good = await web(0, echo);
    const at = await publish([broken, good]);
    for (let i = 0; i < 6; i += 1) expect((await raw(at, GET)).text).to.match(/^HTTP\/1\.1 200/);
    const alone = await publish([broken]);
    const post = GET.replace("GET", "POST").replace("Host", "Content-Length: 0\r\nHost");
    const { text } = await raw(alone, post);
    expect(text).to.match(
      /^HTTP\/1\.1 502 [^]*\nSkein-Error: .*before responding.*=tcp\.\r[^]*\n502 Bad Gateway\n$/,
    );
  });

  it("resets the client when the task dies in the middle of a response", async () => {
    const half = await task(0, (socket) => {
      socket.once("data", () => {
        socket.write("HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\nhalf");
        setTimeout(() => socket.resetAndDestroy(), 20);
      });
    });
    const { text, reset } = await raw(await publish([half]), GET);
    expect(text).to.match(/half$/);
    expect(reset).to.equal(true);
  });

  it("returns 504 for a task that accepts and never responds", async () => {
    const mute = await task(0, (socket) => void socket.resume());
    const at = await publish([mute], { answerWithinMs: 500 });
    expect((await raw(at, GET)).text).to.match(
      /^HTTP\/1\.1 504 Gateway Timeout[^]*skein\.http\.answer-within/,
    );
  });

  const invalid: readonly (readonly [string, string, number])[] = [
    ["two lengths", `${POST}Content-Length: 1\r\nContent-Length: 2\r\n\r\n`, 400],
    ["length and chunks", `${POST}Content-Length: 4\r\n${CHUNKED}0\r\n\r\n`, 400],
    ["a veiled encoding", `${POST}Transfer-Encoding: xchunked\r\n\r\n`, 400],
    ["a space before a colon", `${POST}Transfer-Encoding : chunked\r\n\r\n`, 400],
    ["a bare line feed", "GET / HTTP/1.1\nHost: a\n\n", 400],
    ["a folded field", "GET / HTTP/1.1\r\nHost: a\r\nX: y\r\n z\r\n\r\n", 400],
    ["a NUL", "GET / HTTP/1.1\r\nHost: a\r\nX: \0\r\n\r\n", 400],
    ["a bad chunk", `${POST}${CHUNKED}zz\r\n`, 400],
    ["a head that is too long", `${POST}X: ${"x".repeat(HTTP_HEAD_BYTES_MAX)}\r\n\r\n`, 431],
    ["HTTP/2 in clear on a port of HTTP", "GET / HTTP/2.0\r\nHost: a\r\n\r\n", 505],
  ];
  for (const [name, request, status] of invalid) {
    it(`refuses ${name}: ${status}, and ends the connection`, async () => {
      let requests = 0;
      const quiet = await web(0, (_request, response) => {
        requests += 1;
        response.end();
      });
      const at = await publish([quiet], { protocol: "http" });
      const smuggled = "GET /smuggled HTTP/1.1\r\nHost: a\r\n\r\n";
      const { text } = await raw(at, request + smuggled);
      expect(text.match(/HTTP\/1\.1 \d+/g)).to.deep.equal([`HTTP/1.1 ${status}`]);
      expect(text).to.include("skein.protocol=tcp");
      expect(requests).to.equal(0);
    });
  }

  /** Responds with the request's head as a header. */
  async function mirror(): Promise<TestTask> {
    return task(0, (socket) => {
      let head = "";
      socket.on("data", (chunk: Buffer) => {
        head += chunk.toString("latin1");
        if (!head.endsWith("\r\n\r\n")) return;
        const fields = `Connection: close\r\nX-Head: ${head.replaceAll("\r\n", "|")}\r\n`;
        socket.end(`HTTP/1.1 204 No Content\r\n${fields}\r\n`, "latin1");
      });
    });
  }

  it("forwards a long URL in raw UTF-8 and large headers, in both directions", async () => {
    const at = await publish([await mirror()]);
    const target = Buffer.from(`/café?q=${"x".repeat(100_000)}`).toString("latin1");
    const cookie = `Cookie: ${"c".repeat(700_000)}`;
    const { text } = await raw(at, GET.replace("/", target).replace("Conn", `${cookie}\r\nConn`));
    expect(text.slice(0, 200)).to.match(/^HTTP\/1\.1 204/);
    expect(text.includes(`GET ${target} HTTP/1.1|Host: a.example|${cookie}|`)).to.equal(true);
  });

  it("rejects huge heads beyond its budget, serves others, and frees the budget", async () => {
    const at = await publish([await task(0, (socket) => void socket.resume())]);
    const huge = GET.replace("Conn", `Cookie: ${"c".repeat(400_000)}\r\nConn`);
    const count = Math.ceil(HTTP_LARGE_HEADS_BYTES_MAX / 2 / 380_000) + 1;
    const held = Array.from({ length: count }, () => connect(at).on("error", () => undefined));
    for (const socket of held) socket.write(huge);
    const [rejected] = await Promise.race(held.map((socket) => once(socket, "data")));
    expect(String(rejected)).to.match(/^HTTP\/1\.1 503 [^]*large headers/);
    const other = await publish([await mirror()]);
    const common = GET.replace("Conn", `Cookie: ${"c".repeat(60_000)}\r\nConn`);
    expect((await raw(other, common)).text.slice(0, 200)).to.match(/^HTTP\/1\.1 204/);
    for (const socket of held) socket.resetAndDestroy();
    await eventually(20_000, "a huge request is served", async () => {
      expect((await raw(other, huge)).text.slice(0, 200)).to.match(/^HTTP\/1\.1 204/);
    });
  });

  it("passes a host-mode port untouched, unless its service asks for HTTP", async () => {
    const backend = await mirror();
    const request = GET.replace("Conn", "X-Forwarded-Proto: https\r\nConn");
    const send = async (options: Partial<IngressOptions>): Promise<string> => {
      lastPort += 1;
      const port = lastPort;
      const route = routeTo(port, [backend]);
      const ingress = { ...DEFAULT_INGRESS, ...options };
      const service = { ...route, serviceId: serviceId("s"), ports: [], backends: [], ingress };
      node(0).send({ kind: "routes", routes: [service, { ...route, hostMode: true }] });
      await node(0).waitFor("listening", (message) => message.publishedPort === port);
      return (await raw({ host: node(0).address, port }, request)).text;
    };
    const untouched = `X-Head: ${request.replaceAll("\r\n", "|")}`;
    expect(await send({})).to.include(untouched);
    expect(await send({ proxyProtocol: true })).to.include(untouched);
    expect(await send({ protocol: "http" })).to.include("X-Forwarded-Proto: http|");
    expect(await send({ certificates: ["a.pem"] })).to.include("X-Forwarded-Proto: http|");
    expect(await send({ protocol: "http", trustForwarded: true })).to.include("Proto: https|X-F");
  });

  it("upgrades to WebSocket, and relays both directions", async () => {
    const server = createServer();
    server.on("upgrade", (request, socket: Socket) => {
      expect(request.headers).to.include({ upgrade: "websocket", connection: "Upgrade" });
      socket.write(`${SWITCH}\r\nearly`);
      socket.on("data", (chunk: Buffer) => socket.write(chunk));
    });
    const backend = await task(1, (socket) => server.emit("connection", socket), server);
    const socket = connect(await publish([backend]));
    socket.write("GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n");
    let text = "";
    socket.on("data", (chunk: Buffer) => {
      text += chunk.toString();
    });
    await eventually(20_000, "the upgrade", () =>
      expect(text).to.match(/^HTTP\/1\.1 101 [^]*\r\n\r\nearly$/),
    );
    socket.write("ping");
    await eventually(20_000, "the echo", () => expect(text).to.match(/earlyping$/));
    socket.destroy();
  });

  it("answers 502 if a task switches to HTTP/2, or switches without an offer", async () => {
    const backend = await task(0, (socket) => {
      socket.once("data", () => socket.write(`${SWITCH.replace("websocket", "h2c")}\r\n`));
    });
    const at = await publish([backend], { protocol: "http" });
    for (const [offer, cause] of [
      ["websocket", "to another version of HTTP"],
      ["h2c", "protocols without an offer"],
    ]) {
      const head = `${POST}Connection: upgrade, close\r\nUpgrade: ${offer}\r\n\r\n`;
      expect((await raw(at, head)).text)
        .to.match(/^HTTP\/1\.1 502 /)
        .and.include(`the task switched ${cause}`);
    }
  });

  it("keeps a client with its task by a cookie, until the task goes", async () => {
    const two = [await web(0, echo), await web(0, echo)];
    const at = await publish(two, { stickyCookie: "at", protocol: "http" });
    const first = await raw(at, GET);
    const set = /Set-Cookie: (at=[0-9a-f]{16}); Path=\/; HttpOnly; SameSite=Lax\r\n/;
    const cookie = set.exec(first.text);
    const mine = GET.replace("Connection", `Cookie: a=b; ${cookie?.[1]}\r\nConnection`);
    for (let i = 0; i < 5; i += 1) expect((await raw(at, mine)).text).to.not.include("Set-Cookie");
    await eventually(20_000, "the access log", () => {
      const its = accessLines(node(0), at.port).map((line) => /task\d+/.exec(line)?.[0]);
      expect(its).to.have.lengthOf(6);
      expect(new Set(its).size).to.equal(1);
    });
  });

  it("lets a task speak first, and passes on what is no HTTP", async () => {
    const smtp = await task(1, (socket) => {
      socket.write("220 hello\r\n");
      socket.on("data", (chunk: Buffer) => socket.end(`250 ${chunk}`));
    });
    const socket = connect(await publish([smtp]));
    expect(String((await once(socket, "data"))[0])).to.equal("220 hello\r\n");
    socket.write("EHLO me\r\n");
    expect(String((await once(socket, "data"))[0])).to.equal("250 EHLO me\r\n");
    socket.destroy();
    const binary = await task(0, (socket) => {
      socket.once("data", (chunk: Buffer) => socket.end(chunk));
    });
    expect((await raw(await publish([binary]), "\0\u0001PING")).text).to.equal("\0\u0001PING");
  });

  it("moves a still silent client to another task when its task disconnects", async () => {
    let broken = 0;
    const breaks = await task(1, (socket) => {
      broken += 1;
      setTimeout(() => socket.resetAndDestroy(), 20);
    });
    const at = await publish([breaks, await web(0, respondWith("web"))]);
    for (let i = 0; i < 4; i += 1) {
      const socket = connect(at);
      await new Promise((resolve) => setTimeout(resolve, 100));
      socket.write(GET);
      expect(String((await once(socket, "data"))[0])).to.match(/^HTTP\/1\.1 200 OK/);
    }
    expect(broken).to.be.above(0);
  });

  it("passes on other protocols' lines, and takes a request that comes slowly", async () => {
    const echo = await task(1, (socket) => socket.pipe(socket));
    const at = await publish([echo]);
    for (const text of [
      "SET /a 1\r\n",
      "USER henry 0 * :H\r\n",
      "OPTIONS * RTSP/1.0\r\n",
      "PING",
    ]) {
      const socket = connect(at);
      socket.write(text);
      expect(String((await once(socket, "data"))[0])).to.equal(text);
      socket.destroy();
    }
    const slow = connect(await publish([await web(0, respondWith("web"))]));
    slow.write("GET /x HT");
    await new Promise((resolve) => setTimeout(resolve, 100));
    slow.write("TP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    expect(String((await once(slow, "data"))[0])).to.match(/^HTTP\/1\.1 200 OK/);
    await eventually(20_000, "the access log", () =>
      expect(accessLines(node(0), lastPort)).to.have.length(1),
    );
  });

  it("chooses the service by host and path, and returns 404 where none fits", async () => {
    const shop = await web(0, respondWith("shop"));
    const api = await web(0, respondWith("api"));
    lastPort += 1;
    const port = lastPort;
    const rule = (name: string, backend: TestTask, rest: Partial<IngressOptions>) => ({
      ...routeTo(port, [backend]),
      serviceId: routeTo(name === "shop" ? 1 : 2, []).serviceId,
      name,
      ingress: { ...DEFAULT_INGRESS, protocol: "http" as const, ...rest },
    });
    const routes = [
      rule("shop", shop, { host: "shop.example" }),
      rule("api", api, { path: "/api" }),
    ];
    node(0).send({ kind: "routes", routes });
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
    const at = { host: node(0).address, port };
    const get = async (host: string, path: string): Promise<string> => {
      return (await raw(at, GET.replace("a.example", host).replace("GET /", `GET ${path}`))).text;
    };
    expect(await get("Shop.Example:80", "/api")).to.include("shop");
    expect(await get("other", "/api/x?y")).to.include("api");
    expect(await get("other", "/")).to.match(/^HTTP\/1\.1 404 Not Found/);
  });
});

const respondWith = (name: string) => (_request: IncomingMessage, response: ServerResponse) => {
  response.end(name);
};

function fetchText(at: { host: string; port: number }, agent: Agent): Promise<string> {
  return new Promise((resolve, reject) => {
    get({ ...at, agent, path: "/x" }, (response) => {
      let text = "";
      response.on("data", (chunk: Buffer) => {
        text += chunk.toString();
      });
      response.on("end", () => resolve(text));
    }).on("error", reject);
  });
}

function accessLines(node: TestNode, port: number): readonly string[] {
  const path = join(node.accessDirectory, `web${port}.log`);
  return readFileSync(path, "utf8").split("\n").slice(0, -1);
}
