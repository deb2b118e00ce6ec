/** A busy service beside a quiet one, with real sockets and the smallest budget for buffers. */
import { once } from "node:events";
import * as http2 from "node:http2";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { serviceId } from "@skein/common/ids";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { systemClock } from "@skein/common/system/system-clock";
import { BUFFER_BUDGET_BYTES_MIN } from "@skein/worker/pools/limits";
import { BufferMeter } from "@skein/worker/pools/shell/buffer-budget";
import { expect } from "chai";
import { createSelfSigned } from "../support/tls.ts";
import { pause, until } from "../support/wait.ts";
import {
  BASE_PORT,
  makeAuthority,
  makeIdentity,
  routeTo,
  TestNode,
  TestTask,
} from "./support/dataplane.ts";

const PHOTO = Buffer.alloc(500_000, "0123456");
const GET = "GET / HTTP/1.1\r\nHost: a\r\n\r\n";
const WAIT_MS = 30_000;

function sendPhotos(socket: Socket): void {
  socket.on("data", () => {
    socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${PHOTO.length}\r\n\r\n`);
    socket.write(PHOTO);
  });
}

async function readStatus(socket: Socket): Promise<string> {
  return String((await once(socket, "data"))[0]).slice(9, 12);
}

describe("ingress with a busy neighbour", function () {
  this.timeout(90_000);
  let entry: TestNode;
  let other: TestNode;
  let tasks: TestTask[] = [];
  let sockets: { destroy(): void }[] = [];
  let routes: ReturnType<typeof routeTo>[] = [];
  let port = BASE_PORT + 3700;
  let lastNode = 200;

  beforeEach(async () => {
    const authority = await makeAuthority();
    lastNode += 2;
    entry = new TestNode(await makeIdentity(authority, "a"), lastNode);
    other = new TestNode(await makeIdentity(authority, "b"), lastNode + 1);
    await Promise.all([entry, other].map((node) => node.waitFor("ready")));
    const { pem } = await createSelfSigned("shop.example");
    entry.send({ kind: "certificate", name: "site", data: Buffer.from(pem) });
  });

  afterEach(() => {
    for (const socket of sockets) socket.destroy();
    for (const it of [...tasks, entry, other]) it.close();
    [tasks, sockets, routes] = [[], [], []];
  });

  async function publish(node: TestNode, serve: (socket: Socket) => void, options = {}) {
    const task = new TestTask(node, BASE_PORT + 986);
    tasks.push(task);
    await task.start((socket) => {
      sockets.push(socket);
      serve(socket);
    });
    port += 1;
    const site = { host: entry.address, port, service: `web${port}` };
    const ingress = { ...DEFAULT_INGRESS, protocol: "http" as const, ...options };
    routes = [...routes, { ...routeTo(port, [task]), ingress }];
    for (const it of [entry, other]) it.send({ kind: "routes", routes });
    await entry.waitFor("listening", (message) => message.publishedPort === site.port);
    return site;
  }

  function send(site: { host: string; port: number }, text: string): Socket {
    const socket = connect(site).on("error", () => undefined);
    sockets.push(socket);
    socket.write(text);
    return socket;
  }

  /** Stands for stalled clients that hold all of the service's buffers. */
  function fillAccount(node: TestNode, service: string): BufferMeter {
    const meter = new BufferMeter();
    meter.open(node.buffers, service);
    meter.set(BUFFER_BUDGET_BYTES_MIN);
    return meter;
  }

  for (const where of ["the same", "another"]) {
    it(`serves every photo from ${where} node within the budget, and a neighbour`, async () => {
      const node = where === "another" ? other : entry;
      const blog = await publish(node, sendPhotos, { certificates: ["site"] });
      const shop = await publish(node, sendPhotos);
      const used = () => Math.max(...[entry, other].map(({ buffers }) => buffers.gate.pool.used));

      const photos = Array.from({ length: 12 }).flatMap(() => {
        const url = `https://${blog.host}:${blog.port}`;
        const browser = http2.connect(url, { rejectUnauthorized: false });
        sockets.push(browser);
        return Array.from({ length: 30 }, () => browser.request());
      });
      await Promise.all(photos.map((photo) => once(photo, "response")));
      expect(await readStatus(send(shop, GET)), "while no photo is read").to.equal("200");
      expect(used()).to.be.within(2 ** 20, BUFFER_BUDGET_BYTES_MIN);

      for (const photo of photos) {
        expect(Buffer.concat(await photo.toArray()).equals(PHOTO)).to.equal(true);
      }
      await until(WAIT_MS, "all bytes are released", () => used() === 0);
    });
  }

  it("starts a neighbour's handshake ahead of a crowd that came before it", async () => {
    const blog = await publish(entry, sendPhotos, { certificates: ["site"], host: "blog.example" });
    const ingress = { ...DEFAULT_INGRESS, certificates: ["site"], host: "shop.example" };
    const shop = { ...routeTo(blog.port, tasks), serviceId: serviceId("shop"), name: "shop" };
    entry.send({ kind: "routes", routes: [...routes, { ...shop, ingress }] });

    const secured: string[] = [];
    const dial = async (servername: string) => {
      const socket = connectTls({ ...blog, servername, rejectUnauthorized: false });
      sockets.push(socket.on("error", () => undefined));
      await once(socket, "secureConnect");
      secured.push(servername);
    };
    await Promise.all([...Array(60).fill("blog.example"), "shop.example"].map(dial));
    expect(secured.indexOf("shop.example")).to.be.below(30);
  });

  it("asks for no more downloads of a browser while its first two are held up", async () => {
    let requests = 0;
    const beginPhoto = (socket: Socket) =>
      socket.on("data", () => {
        requests += 1;
        socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${PHOTO.length}\r\n\r\n`);
      });
    const blog = await publish(entry, beginPhoto, { certificates: ["site"] });
    fillAccount(entry, blog.service).set(BUFFER_BUDGET_BYTES_MIN / 2);

    const url = `https://${blog.host}:${blog.port}`;
    const browser = http2.connect(url, { rejectUnauthorized: false });
    sockets.push(browser);
    const photos = Array.from({ length: 30 }, () => browser.request().on("error", () => undefined));
    await Promise.all(photos.slice(0, 2).map((photo) => once(photo, "response")));
    entry.skip(1000);
    await pause(1200);
    expect(requests).to.equal(2);
  });

  it("does not reuse a connection to a task after a slow response", async () => {
    const accepted: Socket[] = [];
    const blog = await publish(entry, (socket) => {
      accepted.push(socket);
      socket.on("data", () => socket.write("HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n"));
    });
    const client = send(blog, GET);
    await readStatus(client);
    entry.skip(1000);
    accepted[0]?.write("x");
    await once(client, "data");

    client.write(GET);
    await readStatus(client);
    expect(accepted).to.have.length(2);
  });

  it("delays the largest holder's requests, refuses the excess, and names it", async () => {
    const [blog, shop] = [await publish(entry, sendPhotos), await publish(entry, sendPhotos)];
    const stalled = fillAccount(entry, blog.service);

    const upload = "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n";
    const statuses: string[] = [];
    const uploads = Array.from({ length: 40 }, async () => {
      statuses.push(await readStatus(send(blog, upload)));
    });
    await until(WAIT_MS, "the queue is full", () => statuses.length === 8);
    expect(await readStatus(send(shop, GET))).to.equal("200");
    expect(entry.monitor.shortages(systemClock().now())).to.deep.equal([
      { pool: "buffers", service: blog.service },
    ]);

    stalled.close();
    await Promise.all(uploads);
    expect(statuses).to.deep.equal([...Array(8).fill("503"), ...Array(32).fill("200")]);
  });

  it("does not hand a waiting request to a service that has taken over its route", async () => {
    const blog = await publish(entry, sendPhotos);
    const stalled = fillAccount(entry, blog.service);
    const status = readStatus(send(blog, GET));
    const shortages = () => entry.monitor.shortages(systemClock().now());
    await until(WAIT_MS, "the delay is reported", () => shortages().length > 0);

    entry.send({ kind: "routes", routes: routes.map((route) => ({ ...route, name: "admin" })) });
    stalled.close();
    expect(await status).to.equal("503");
  });

  it("holds a client while the task's node has no room for its service", async () => {
    const [blog, shop] = [await publish(other, sendPhotos), await publish(other, sendPhotos)];
    expect(await readStatus(send(shop, GET))).to.equal("200");
    const stalled = fillAccount(other, blog.service);

    const status = readStatus(send(blog, GET));
    const shortages = () => other.monitor.shortages(systemClock().now());
    await until(WAIT_MS, "a stream is refused", () => shortages().length > 0);
    stalled.close();
    expect(await status).to.equal("200");
  });
});
