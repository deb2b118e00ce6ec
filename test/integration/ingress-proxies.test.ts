/** The ingress behind trusted proxies, over real sockets. Tasks run on another node. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import * as http2 from "node:http2";
import type { Socket } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "node:tls";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { IngressSettings } from "@skein/common/model/ingress-settings";
import { expect } from "chai";
import { encodeProxyHeader } from "../../packages/worker/src/dataplane/proxy-header.ts";
import { parseProxyHeader } from "../../packages/worker/src/dataplane/proxy-header-parser.ts";
import { socketTcp } from "../../packages/worker/src/dataplane/shell/sockets/socket-tcp.ts";
import { createSelfSigned } from "../support/tls.ts";
import { until } from "../support/wait.ts";
import {
  BASE_PORT,
  dial,
  makeAuthority,
  makeIdentity,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";

const PROXY = "127.0.0.2";
const STRANGER = "127.0.0.7";
const TRUSTED = { trustedProxies: [PROXY] };
const WITH_HEADER = { ...TRUSTED, proxyProtocolPorts: [] };
const LINE = "PROXY TCP4 192.0.2.7 192.0.2.200 5000 80\r\n";
const FORGED = {
  "x-forwarded-for": "192.0.2.1, 192.0.2.7",
  "x-forwarded-proto": "https",
  "x-forwarded-host": "other.example",
  "x-real-ip": "192.0.2.1",
};
const FIELDS = Object.entries(FORGED).map(([name, value]) => `${name}: ${value}\r\n`);
const GET = `GET / HTTP/1.0\r\nHost: shop\r\n${FIELDS.join("")}\r\n`;
const TLS = { certificates: ["site"] };

function describeClient(headers: http2.IncomingHttpHeaders): string {
  return `[${Object.keys(FORGED)
    .map((name) => headers[name] ?? "-")
    .join(" ")}]`;
}

const web = createServer((request, response) => response.end(describeClient(request.headers)));
web.on("upgrade", ({ headers }, socket) => {
  socket.end(`HTTP/1.1 101 OK\r\nUpgrade: websocket\r\n\r\n${describeClient(headers)}`);
});
const grpc = http2.createServer().on("stream", (stream, headers) => {
  stream.respond();
  stream.end(describeClient(headers));
});

/** Reads until the stream ends or breaks. */
function readText(stream: Duplex): Promise<string> {
  let text = "";
  stream.on("data", (bytes: Buffer) => (text += bytes.toString("latin1")));
  return new Promise((resolve) => {
    const done = (): void => resolve(text);
    stream.on("error", done).on("end", done);
  });
}

/** Sends `prefix` in one write with the first bytes, as a balancer does with a TLS handshake. */
function withPrefix(socket: Socket, prefix: Uint8Array): Duplex {
  const waiting = [prefix];
  const stream = new Duplex({
    read: () => undefined,
    write: (bytes, _, done) => socket.write(Buffer.concat([...waiting.splice(0), bytes]), done),
  });
  socket.on("data", (bytes) => stream.push(bytes)).on("end", () => stream.push(null));
  return stream.on("error", () => undefined);
}

describe("ingress behind trusted proxies", function () {
  this.timeout(60_000);
  /** The second node uses `net.Socket`. The third runs the tasks. */
  const nodes: TestNode[] = [];
  const sockets: Socket[] = [];
  let node: TestNode;
  let task: TestTask;
  let pem: Buffer;
  let port = BASE_PORT + 3700;

  before(async () => {
    const authority = await makeAuthority();
    pem = Buffer.from((await createSelfSigned("shop.example")).pem);
    for (const number of [81, 82, 83]) {
      const identity = await makeIdentity(authority, `node-${number}`);
      node = new TestNode(identity, number, number === 82 ? { tcp: socketTcp } : {});
      nodes.push(node);
      await node.waitFor("ready");
    }
  });
  afterEach(() => {
    for (const socket of sockets.splice(0)) socket.destroy();
    task.close();
  });
  after(() => {
    for (const one of nodes) one.close();
  });

  function route(ingress: IngressSettings, options: Partial<IngressOptions> = {}): void {
    const routes = [{ ...routeTo(port, [task]), ingress: { ...DEFAULT_INGRESS, ...options } }];
    node.send({ kind: "routes", routes, ingress });
  }

  async function publish(
    ingress: IngressSettings,
    options: Partial<IngressOptions> = {},
    handler = (socket: Socket): void => void web.emit("connection", socket),
    at = 0,
  ): Promise<void> {
    port += 1;
    node = nodes[at] ?? expect.fail();
    task = new TestTask(nodes[2] ?? expect.fail(), BASE_PORT + 965);
    await task.start(handler);
    route(ingress, options);
    node.send({ kind: "certificate", name: "site", data: pem });
    await node.waitFor("listening", (message) => message.publishedPort === port);
  }

  async function open(from = PROXY): Promise<Socket> {
    const socket = await dial(node.address, port, from);
    sockets.push(socket.setNoDelay().on("error", () => undefined));
    return socket;
  }

  async function send(from: string, ...parts: readonly string[]): Promise<string> {
    const socket = await open(from);
    const text = readText(socket);
    for (const part of parts) {
      socket.write(part);
      await sleep(5);
    }
    return text;
  }

  async function openHttp2(prefix = new Uint8Array()): Promise<http2.ClientHttp2Session> {
    const socket = withPrefix(await open(), prefix);
    const secured = connect({ socket, rejectUnauthorized: false, ALPNProtocols: ["h2"] });
    const session = http2.connect("https://shop", { createConnection: () => secured });
    return session.on("error", () => undefined);
  }

  it("gives tasks and the access log the real client, and nothing that it forged", async () => {
    await publish(TRUSTED);
    expect(await send(PROXY, GET)).to.include("[192.0.2.7 https shop 192.0.2.7]");
    expect(await send(STRANGER, GET)).to.include(`[${STRANGER} http shop ${STRANGER}]`);
    const upgrade = "HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: websocket";
    const answer = await send(PROXY, GET.replace("HTTP/1.0", upgrade));
    expect(answer).to.match(/^HTTP\/1.1 101[^]*\[192.0.2.7 https shop 192.0.2.7\]/);
    const path = join(node.accessDirectory, `web${port}.log`);
    await until(30_000, "the log", () =>
      /^192.0.2.7 .*\n127.0.0.7 /.test(readFileSync(path, "utf8")),
    );
    route(TRUSTED, { trustForwarded: true });
    const chain = `[192.0.2.1, 192.0.2.7, ${PROXY} https other.example 192.0.2.1]`;
    expect(await send(PROXY, GET)).to.include(chain);
    const unnamed = GET.replace("x-real-ip", "x_real_ip");
    expect(await send(PROXY, unnamed)).to.include("other.example 192.0.2.7]");
  });

  it("finds the client of a gRPC call behind two proxies", async () => {
    await publish(WITH_HEADER, TLS, (socket) => void grpc.emit("connection", socket));
    const session = await openHttp2(Buffer.from(LINE.replace("192.0.2.7", PROXY)));
    const headers = { ":method": "POST", "content-type": "application/grpc", ...FORGED };
    expect(await readText(session.request(headers).end())).to.equal(
      "[192.0.2.7 https shop:443 192.0.2.7]",
    );
  });

  for (const [at, kind] of ["raw handles", "net.Socket"].entries()) {
    it(`reads a PROXY header that comes with a TLS handshake, with ${kind}`, async () => {
      await publish(WITH_HEADER, TLS, undefined, at);
      const header = encodeProxyHeader(
        { address: "2001:db8::7", port: 1 },
        { address: "::1", port },
      );
      const session = await openHttp2(Buffer.from(header));
      expect(await readText(session.request(FORGED))).to.include("[2001:db8::7 https ");
      const secured = connect({
        socket: withPrefix(await open(), header),
        rejectUnauthorized: false,
      });
      secured.write(GET);
      expect(await readText(secured)).to.include("[2001:db8::7 https shop 2001:db8::7]");
    });

    it(`requires the header of a proxy, and believes no other, with ${kind}`, async () => {
      await publish(WITH_HEADER, { protocol: "http" }, undefined, at);
      const split = [LINE.slice(0, 3), LINE.slice(3, -1), `\n${GET}`];
      expect(await send(PROXY, ...split)).to.include("[192.0.2.7 http shop 192.0.2.7]");
      expect(await send(PROXY, GET)).to.equal("");
      expect(await send(STRANGER, LINE + GET)).to.match(/^HTTP\/1.1 400/);
      expect(await send(STRANGER, GET)).to.include(`[${STRANGER} http shop ${STRANGER}]`);
    });
  }

  it("passes the client on to a server that speaks first, and drops a silent proxy", async () => {
    await publish(WITH_HEADER, { proxyProtocol: true }, (socket) => {
      socket.once("data", (bytes: Buffer) => socket.end(JSON.stringify(parseProxyHeader(bytes))));
    });
    const silent = await open();
    const answer = await send(PROXY, "PROXY TCP6 2001:db8::7 ::1 5000 25\r\n");
    expect(answer).to.include('{"address":"2001:db8::7","port":5000}');
    node.skip(5000);
    expect(await readText(silent)).to.equal("");
    expect([...node.logged]).to.include("rejected a trusted proxy");
  });

  it("balances by the real client's address", async () => {
    await publish(TRUSTED);
    const other = new TestTask(node, task.port);
    await other.start((socket) => socket.once("data", () => socket.end("HTTP/1.0 204 \r\n\r\n")));
    const ingress = { ...DEFAULT_INGRESS, policy: "source-hash" } as const;
    const routes = [{ ...routeTo(port, [task, other]), ingress }];
    node.send({ kind: "routes", routes, ingress: TRUSTED });
    const statuses = new Set<string>();
    for (let host = 10; host < 250 && statuses.size < 2; host += 1) {
      statuses.add((await send(PROXY, GET.replace("192.0.2.7", `192.0.2.${host}`))).slice(9, 12));
    }
    other.close();
    expect([...statuses]).to.have.members(["200", "204"]);
  });

  it("answers the health path only while it is set", async () => {
    await publish({ healthPath: "/up" });
    const check = "OPTIONS /up?x HTTP/1.0\r\n\r\n";
    expect(await send(STRANGER, check)).to.match(/\r\n\r\n200 OK\n$/);
    expect(await send(STRANGER, GET.replace("/", "/up/x"))).to.include(STRANGER);
    route({});
    expect(await send(STRANGER, check)).to.include(STRANGER);
  });

  it("applies a new idle timeout to open connections", async () => {
    await publish({}, { ...TLS, protocol: "http" });
    const session = await openHttp2();
    await readText(session.request());
    const secured = connect({ socket: await open(), rejectUnauthorized: false });
    secured.write("GET / HTTP/1.1\r\nHost: shop\r\n\r\n");
    await once(secured, "data");
    const closed = Promise.all([readText(secured), once(session, "goaway")]);
    route({ idleTimeoutMs: 960_000 }, { ...TLS, protocol: "http" });
    node.skip(900_000);
    await sleep(1200);
    expect([secured.readableEnded, session.closed]).to.deep.equal([false, false]);
    node.skip(61_000);
    await closed;
  });
});
