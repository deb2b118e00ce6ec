/** Keep-alive connections to tasks on another node: when they are reused and when closed. */
import type { Socket } from "node:net";
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { LINK_SILENCE_MAX_MS } from "@skein/common/system/link/ws-link";
import { expect } from "chai";
import { RETRY_BUDGET_MAX } from "../../packages/worker/src/dataplane/retry-budget.ts";
import { until, within } from "../support/wait.ts";
import { BASE_PORT, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

const GET = "GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
const POST = GET.replace("GET", "POST").replace("Host", "Content-Length: 0\r\nHost");
const PUT = POST.replace("POST", "PUT");
/** A client must wait less than this when another task can respond. */
const SOON_MS = 3000;

describe("connections kept to tasks of another node", function () {
  this.timeout(30_000);
  const node = useNodes(43, 44);
  const tasks: TestTask[] = [];
  let lastPort = BASE_PORT + 1200;

  afterEach(() => {
    node(0).cut([]);
    node(0).onSend = undefined;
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

  it("sends no PUT to a node that fell silent, and takes another task soon", async () => {
    const [there, here]: [Socket[], Socket[]] = [[], []];
    const at = await publish([await begin(1, there), await begin(0, here)]);
    // Usually two requests each. On a busy machine a slow task may lose its turn.
    while (there.length < 2 || here.length < 2) await send(at);
    const before = { there: there.length, here: here.length };
    node(0).cut([node(1).address]);
    for (let count = 0; count < 4; count += 1) {
      await within(SOON_MS, "a response", send(at, PUT));
    }
    expect([there.length, here.length]).to.deep.equal([before.there, before.here + 4]);
  });

  /** Leaves `count` pooled connections on links that have answered all their pings. */
  async function fillPool(at: { host: string; port: number }, count: number): Promise<void> {
    await Promise.all(Array.from({ length: count }, () => send(at)));
    for (let round = 0; round < 2; round += 1) await send(at);
  }

  /** Cuts the link, and returns the kinds of the frames that are sent into the cut. */
  function cutAndWatch(): readonly string[] {
    const kinds: string[] = [];
    node(0).onSend = ({ kind }) => kinds.push(kind);
    node(0).cut([node(1).address]);
    return kinds;
  }

  for (const [what, request, isEarly] of [
    ["a GET", GET, true],
    ["a GET with a body", `${GET.replace("Host", "Content-Length: 1\r\nHost")}x`, false],
    ["a PUT", PUT, false],
  ] as const) {
    it(`sends ${what} ${isEarly ? "with" : "only after"} the ping`, async () => {
      const at = await publish([await begin(1, [])]);
      const wentEarly = async (): Promise<boolean> => {
        await fillPool(at, 1);
        const kinds = cutAndWatch();
        const response = send(at, request);
        await until(10_000, "a ping", () => kinds.includes("ping"));
        const hasData = kinds.includes("data");
        node(0).cut([]);
        await response;
        return hasData;
      };
      // The link's periodic ping may come first, and then a GET waits too.
      const results: boolean[] = [];
      while (results.length < 8 && !results.includes(true)) results.push(await wentEarly());
      expect(results.includes(true)).to.equal(isEarly);
    });
  }

  it("answers more GETs than it may retry, although their node has fallen silent", async () => {
    const here: Socket[] = [];
    const at = await publish([await begin(1, []), await begin(0, here)]);
    await fillPool(at, 3 * RETRY_BUDGET_MAX);
    here.length = 0;
    node(0).cut([node(1).address]);
    const all = Promise.all(Array.from({ length: 3 * RETRY_BUDGET_MAX }, () => send(at)));
    await within(LINK_SILENCE_MAX_MS, "all responses", all);
    expect(here).to.have.lengthOf(3 * RETRY_BUDGET_MAX);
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
