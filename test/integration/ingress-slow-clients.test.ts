/**
 * Clients with full buffers, and the timeouts of the ingress. The node's clock skips ahead, so that
 * every timeout expires while a client waits.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as http2 from "node:http2";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { Duplex } from "node:stream";
import * as tls from "node:tls";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { SPLICE_QUEUE_BYTES_MAX } from "../../packages/worker/src/limits.ts";
import { createSelfSigned } from "../support/tls.ts";
import { pause, until, within } from "../support/wait.ts";
import {
  BASE_PORT,
  makeAuthority,
  makeIdentity,
  NET,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";
import { raw } from "./support/http.ts";
import { listOpenSockets, Wire } from "./support/wire.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const MINUTE_MS = 60_000;
/** Timeouts are checked once a second, and a retired process checks every two. */
const TICK_MS = 1100;
const WAIT_MS = 20_000;
const BODY = Buffer.alloc(32 * MIB, "x");
const OK = "HTTP/1.1 200 OK\r\n";

interface Site {
  readonly host: string;
  readonly port: number;
}

/** Responds to `/N` with N bytes, as soon as the request begins. */
function sendBytes(socket: Socket): void {
  socket.once("data", (request) => {
    const size = Number(/\/(\d+)/.exec(String(request))?.[1]);
    socket.write(`${OK}Content-Length: ${size}\r\n\r\n`);
    socket.end(BODY.subarray(0, size));
  });
}

/** Reads until the connection closes. Ends its own half at `endAt` bytes. */
async function countBody(socket: Socket, endAt?: number): Promise<number> {
  let count: number | undefined;
  socket.on("data", (bytes: Buffer) => {
    count = (count ?? -(bytes.indexOf("\r\n\r\n") + 4)) + bytes.length;
    if (count === endAt) socket.end();
  });
  await new Promise((resolve) => socket.resume().once("close", resolve));
  return count ?? 0;
}

describe("ingress with slow clients", function () {
  this.timeout(90_000);
  let nodes: TestNode[] = [];
  let tasks: TestTask[] = [];
  let sockets: Socket[] = [];
  let routes: ReturnType<typeof routeTo>[] = [];
  let port = BASE_PORT + 3400;
  let lastNode = 80;
  /** By whether TLS is used. */
  const queuedSizes = new Map<boolean, number>();
  const node = (at: number): TestNode => nodes[at] ?? expect.fail("no such node");

  beforeEach(async function () {
    // Sockets are counted in /proc.
    needLinux(this);
    const authority = await makeAuthority();
    for (const name of ["a", "b"]) {
      lastNode += 1;
      nodes.push(new TestNode(await makeIdentity(authority, name), lastNode));
    }
    await Promise.all(nodes.map((it) => it.waitFor("ready")));
    const { pem } = await createSelfSigned("shop.example");
    node(0).send({ kind: "certificate", name: "site", data: Buffer.from(pem) });
  });

  afterEach(() => {
    for (const socket of sockets) socket.destroy();
    for (const it of [...tasks, ...nodes]) it.close();
    [nodes, tasks, sockets, routes] = [[], [], [], []];
  });

  async function publish(at: number, serve: (socket: Socket) => void, isTls = false, options = {}) {
    const task = new TestTask(node(at), BASE_PORT + 987);
    tasks.push(task);
    await task.start((socket) => {
      sockets.push(socket);
      serve(socket);
    });
    port += 1;
    const site = { host: node(0).address, port };
    const ingress = { ...DEFAULT_INGRESS, ...options, ...(isTls && { certificates: ["site"] }) };
    routes = [...routes, { ...routeTo(port, [task]), ingress }];
    node(0).send({ kind: "routes", routes });
    await node(0).waitFor("listening", (message) => message.publishedPort === site.port);
    return site;
  }

  /** Sends the text and does not read. */
  function send(site: Site, text: string, isTls = false): Socket {
    const socket = isTls ? tls.connect({ ...site, rejectUnauthorized: false }) : connect(site);
    sockets.push(socket);
    socket.on("error", () => undefined).pause();
    socket.write(text);
    return socket;
  }

  function get(site: Site, size: number, { isTls = false, fields = "Connection: close" } = {}) {
    return send(site, `GET /${size} HTTP/1.1\r\nHost: a\r\n${fields}\r\n\r\n`, isTls);
  }

  /** The bytes that the ingress has sent or queued for the site's clients. */
  async function readWrittenBytes(site: Site): Promise<number> {
    const pattern = new RegExp(`bytes_total.(?=.*"out").*"web${site.port}".* (\\d+)`);
    return Number(pattern.exec(await node(0).scrape())?.[1] ?? 0);
  }

  /** Waits until the ingress writes no more to the site's clients. Returns how much it wrote. */
  async function untilQuiet(site: Site): Promise<number> {
    let before = 0;
    return until(WAIT_MS, "the ingress stops writing", async () => {
      await pause(300);
      const written = await readWrittenBytes(site);
      const isQuiet = written > 0 && written === before;
      before = written;
      return isQuiet && written;
    });
  }

  /**
   * The size of a response that the ingress reads in full, but cannot hand to the kernel. Buffers
   * vary between connections, so a test must also pass if the kernel takes all of it.
   */
  async function findQueuedSize(isTls: boolean): Promise<number> {
    const known = queuedSizes.get(isTls);
    if (known !== undefined) return known;
    const site = await publish(0, sendBytes, isTls);
    const socket = get(site, BODY.length, { isTls });
    const size = (await untilQuiet(site)) - 128 * KIB;
    socket.destroy();
    queuedSizes.set(isTls, size);
    return size;
  }

  async function skip(milliseconds: number, ticks = 1): Promise<void> {
    for (const each of nodes) each.skip(milliseconds);
    await pause(ticks * TICK_MS);
  }

  function loggedBytes(site: Site, lines: number): Promise<readonly number[]> {
    return until(WAIT_MS, "the lines in the access log", () => {
      const text = readFileSync(join(node(0).accessDirectory, `web${site.port}.log`), "utf8");
      const sizes = [...text.matchAll(/" 200 (\d+) /g)].map(([, bytes]) => Number(bytes));
      return sizes.length >= lines && sizes;
    });
  }

  async function untilClosed(site: Site): Promise<void> {
    const isOpen = () => listOpenSockets(NET).some((it) => it.localPort === site.port);
    await until(WAIT_MS, "the ingress closes its socket", () => !isOpen());
    expect(await node(0).scrape()).to.not.match(/^skein_(ingress|task)_open\S* [1-9]/m);
  }

  for (const isTls of [false, true]) {
    const over = isTls ? "over TLS" : "in plaintext";

    it(`sends whole responses ${over}, however long their clients wait`, async () => {
      const size = await findQueuedSize(isTls);
      const site = await publish(1, sendBytes, isTls);
      const requests = [
        [size, "Connection: close"],
        [size, "Connection: keep-alive"],
        [size + 400 * KIB, "Connection: close"],
        [3 * size, "Connection: close\r\nContent-Length: 100000"],
      ] as const;
      const clients = requests.map(([bytes, fields]) => get(site, bytes, { isTls, fields }));
      await untilQuiet(site);
      await skip(120 * MINUTE_MS);
      await skip(120 * MINUTE_MS);
      const sizes = requests.map(([bytes]) => bytes);
      const counts = clients.map((client, at) => countBody(client, sizes[at]));
      expect(await Promise.all(counts)).to.deep.equal(sizes);
      expect(await loggedBytes(site, sizes.length)).to.have.members(sizes);
      await untilClosed(site);
    });

    it(`logs only the bytes that it sent ${over}`, async () => {
      const site = await publish(0, sendBytes, isTls);
      const client = get(site, BODY.length, { isTls });
      await untilQuiet(site);
      client.destroy();
      const [logged] = await loggedBytes(site, 1);
      // The ingress stops reading from the task only while this much is queued.
      const sentMax = (await readWrittenBytes(site)) - SPLICE_QUEUE_BYTES_MAX / 2;
      expect(logged).to.be.within(sentMax / 2, sentMax);
      await untilClosed(site);
    });
  }

  it("keeps what the kernel holds for a client that sends late, and then closes", async () => {
    const site = await publish(0, sendBytes);
    const [late, idle] = [get(site, MIB), get(site, MIB)];
    await untilQuiet(site);
    await skip(10 * MINUTE_MS);
    late.write("\r\n");
    expect(await countBody(late)).to.equal(MIB);
    await skip(10 * MINUTE_MS, 0);
    await untilClosed(site);
    expect(await countBody(idle)).to.equal(MIB);
  });

  it("ends a request whose client resets while the task does not read", async () => {
    const head = `POST / HTTP/1.1\r\nHost: a\r\nContent-Length: ${BODY.length}\r\n\r\n`;
    const sites = [await publish(0, () => undefined), await publish(1, () => undefined)];
    const clients = sites.flatMap((site) => [send(site, head), send(site, "no http")]);
    for (const client of clients) client.write(BODY);
    await pause(TICK_MS);
    for (const client of clients) client.resetAndDestroy();
    const isOpen = async () => /^skein_ingress_open\S* [1-9]/m.test(await node(0).scrape());
    await until(WAIT_MS, "the requests end", async () => !(await isOpen()));
    for (const site of sites) await untilClosed(site);
  });

  it("answers a half-closed client's pipelined requests, until the task is silent", async () => {
    const site = await publish(0, (socket) => {
      socket.on("data", (bytes) => {
        if (!bytes.includes("/never")) socket.write(`${OK}Content-Length: 2\r\n\r\nok`);
      });
    });
    const paths = ["/", "/", "/never", "/"];
    const client = send(site, paths.map((it) => `GET ${it} HTTP/1.1\r\nHost: a\r\n\r\n`).join(""));
    let text = "";
    client.on("data", (bytes) => (text += bytes)).end();
    await within(WAIT_MS, "the reset", new Promise((done) => client.resume().once("close", done)));
    expect(text.match(/200 OK/g)).to.have.lengthOf(2);
    await untilClosed(site);
  });

  it("lets a half-closed client wait for a silent task if its service says so", async () => {
    const requests: Socket[] = [];
    const serve = (socket: Socket): void => void socket.once("data", () => requests.push(socket));
    const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
    const patient = send(await publish(0, serve, false, { halfCloseTimeoutMs: 0 }), request).end();
    await until(WAIT_MS, "the request arrives", () => requests.length > 0);
    // The reset of a later client shows that the default time has passed.
    const other = send(await publish(0, serve), request).end();
    expect(await within(WAIT_MS, "the reset", countBody(other))).to.equal(0);
    requests[0]?.write(`${OK}Content-Length: 2\r\n\r\nok`);
    expect(await countBody(patient)).to.equal(2);
  });

  it("delivers a whole upload to a slow task that ended its half first", async () => {
    const received: Promise<number>[] = [];
    const serve = (socket: Socket): void => {
      let count = 0;
      socket.end().on("data", (bytes: Buffer) => {
        count += bytes.length;
        setTimeout(() => socket.resume(), 2);
        socket.pause();
      });
      received.push(new Promise((resolve) => socket.once("close", () => resolve(count))));
    };
    for (const at of [0, 1, 0, 1]) {
      const client = connect({ ...(await publish(at, serve)), allowHalfOpen: true });
      await once(client.resume().end(BODY.subarray(0, 8 * MIB)), "close");
    }
    expect(await Promise.all(received)).to.deep.equal([8 * MIB, 8 * MIB, 8 * MIB, 8 * MIB]);
  });

  it("finishes downloads in a retired process, on both nodes, and then exits", async () => {
    const size = await findQueuedSize(false);
    const site = await publish(1, sendBytes);
    const [long, short] = [get(site, BODY.length), get(site, size + 400 * KIB)];
    await untilQuiet(site);
    for (const it of nodes) it.retire();
    await skip(10 * MINUTE_MS, 2);
    expect(await countBody(long)).to.equal(BODY.length);
    await skip(MINUTE_MS, 0);
    await until(WAIT_MS, "the task's node exits", () => node(1).hasEnded);
    expect(await countBody(short)).to.equal(size + 400 * KIB);
    await until(WAIT_MS, "the client's node exits", () => node(0).hasEnded);
  });

  it("finishes an HTTP/2 response that the kernel holds after GOAWAY", async () => {
    const site = await publish(0, sendBytes, true);
    const socket = tls.connect({ ...site, rejectUnauthorized: false, ALPNProtocols: ["h2"] });
    sockets.push(socket);
    await once(socket, "secureConnect");
    // The client's own pause would stop only the stream, so it reads through a valve.
    const valve = new Duplex({
      read: () => undefined,
      write: (bytes: Buffer, _encoding, done) => socket.write(bytes, () => done()),
    });
    const settings = { initialWindowSize: 2 * MIB };
    const session = http2.connect("https://a", { createConnection: () => valve, settings });
    session.on("error", () => undefined).setLocalWindowSize(2 * MIB);
    const stream = session.request({ ":path": `/${MIB}` }).on("error", () => undefined);
    await untilQuiet(site);
    node(0).retire();
    await pause(TICK_MS);
    await skip(5 * MINUTE_MS, 2);
    session.ping(() => undefined);
    await pause(100);
    let count = 0;
    stream.on("data", (bytes: Buffer) => (count += bytes.length));
    socket.on("error", () => undefined).on("data", (bytes) => valve.push(bytes));
    socket.once("close", () => setImmediate(() => valve.destroy()));
    await new Promise((resolve) => stream.once("close", resolve));
    expect(count).to.equal(MIB);
    await untilClosed(site);
  });

  it("resets a client whose task resets together with a response without a length", async () => {
    for (const at of [0, 1]) {
      const site = await publish(at, (socket) => {
        socket.once("data", () => socket.write(`${OK}\r\nhalf`, () => socket.resetAndDestroy()));
      });
      const wire = new Wire(connect({ ...site, allowHalfOpen: true }));
      wire.resume().write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
      const ending = await once(wire, "end").then(() => "ended", String);
      wire.destroy();
      expect(ending).to.include("ECONNRESET");
    }
  });

  it("does not reuse a connection after a response head that it repaired", async () => {
    const site = await publish(0, (socket) => {
      socket.once("data", () => socket.write("HTTP/1.1 200 OK\nContent-Length: 2\n\nok"));
      socket.once("data", () => socket.once("data", () => socket.write(`${OK}\r\nsmuggled`)));
    });
    for (let count = 0; count < 2; count += 1) {
      const { text } = await raw(site, "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
      expect(text).to.equal(`${OK}Content-Length: 2\r\nConnection: close\r\n\r\nok`);
    }
  });
});
