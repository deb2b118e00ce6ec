/** Keep-alive connections to tasks on another node: when they are reused and when closed. */
import type { Socket } from "node:net";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import { within } from "../support/wait.ts";
import { BASE_PORT, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

const GET = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
const POST = GET.replace("GET", "POST").replace("Host", "Content-Length: 0\r\nHost");
/** A client must wait less than this when another task can respond. */
const SOON_MS = 3000;

describe("connections kept to tasks of another node", function () {
  this.timeout(30_000);
  const node = useNodes(43, 44);
  const tasks: TestTask[] = [];
  let lastPort = BASE_PORT + 1200;

  afterEach(() => {
    node(0).cut([]);
    for (const task of tasks.splice(0)) task.close();
  });

  /** Starts a task that responds every request and appends the request's socket to `sockets`. */
  async function begin(at: number, sockets: Socket[]): Promise<TestTask> {
    const task = new TestTask(node(at), BASE_PORT + 900);
    tasks.push(task);
    await task.start((socket) => {
      socket.on("data", () => {
        sockets.push(socket);
        socket.write("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok");
      });
      socket.on("end", () => socket.end());
    });
    return task;
  }

  async function publish(serving: readonly TestTask[]): Promise<{ host: string; port: number }> {
    lastPort += 1;
    const port = lastPort;
    const ingress = { ...DEFAULT_INGRESS, protocol: "http" } as const;
    node(0).send({ kind: "routes", routes: [{ ...routeTo(port, serving), ingress }] });
    await node(0).waitFor("listening", (message) => message.publishedPort === port);
    return { host: node(0).address, port };
  }

  async function send(at: { host: string; port: number }, request = GET): Promise<void> {
    expect((await raw(at, request)).text).to.match(/^HTTP\/1\.1 200 OK[^]*ok$/);
  }

  it("reuses one connection for consecutive requests", async () => {
    const used: Socket[] = [];
    const at = await publish([await begin(1, used)]);
    for (let count = 0; count < 5; count += 1) await send(at);
    expect(used).to.have.lengthOf(5);
    expect(new Set(used).size).to.equal(1);
  });

  it("opens a new connection for a request that must not be retried", async () => {
    const used: Socket[] = [];
    const at = await publish([await begin(1, used)]);
    for (let count = 0; count < 3; count += 1) await send(at, POST);
    expect(new Set(used).size).to.equal(3);
  });

  it("loses no request when the task closes an idle connection", async () => {
    const used: Socket[] = [];
    const at = await publish([await begin(1, used)]);
    for (const how of ["end", "resetAndDestroy", "end", "resetAndDestroy"] as const) {
      await send(at);
      // Do not wait, so that the close races with the next request.
      used.at(-1)?.[how]();
    }
    await send(at);
    expect(used).to.have.lengthOf(5);
    expect(new Set(used).size).to.equal(5);
  });

  it("sends nothing to a node that fell silent, and takes another task soon", async () => {
    const [there, here]: [Socket[], Socket[]] = [[], []];
    const at = await publish([await begin(1, there), await begin(0, here)]);
    // Usually two requests each. On a busy machine a slow task may lose its turn.
    while (there.length < 2 || here.length < 2) await send(at);
    const before = { there: there.length, here: here.length };
    node(0).cut([node(1).address]);
    for (let count = 0; count < 4; count += 1) await within(SOON_MS, "a response", send(at));
    expect([there.length, here.length]).to.deep.equal([before.there, before.here + 4]);
  });

  it("closes them when the task leaves the table", async () => {
    const used: Socket[] = [];
    const at = await publish([await begin(1, used)]);
    await send(at);
    const closed = new Promise((resolve) => used[0]?.once("close", resolve));
    node(0).send({ kind: "routes", routes: [] });
    await closed;
  });
});
