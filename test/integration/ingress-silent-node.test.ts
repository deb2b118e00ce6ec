/** Requests that are in progress when their task's node stops responding. */
import { DEFAULT_INGRESS } from "@skein/common/model/ingress-options";
import { LINK_SILENCE_MAX_MS } from "@skein/common/system/link/ws-link";
import { expect } from "chai";
import { until, within } from "../support/wait.ts";
import { BASE_PORT, routeTo, TestTask, useNodes } from "./support/dataplane.ts";
import { raw } from "./support/http.ts";

const PORT = BASE_PORT + 1300;

describe("requests in progress on a node that falls silent", function () {
  this.timeout(30_000);
  const node = useNodes(45, 46);
  const tasks: TestTask[] = [];

  after(() => {
    for (const task of tasks) task.close();
  });

  /** Starts a task that passes each request's first line and its response to `handle`. */
  async function start(
    at: number,
    handle: (line: string, respond: () => void) => void,
  ): Promise<TestTask> {
    const task = new TestTask(node(at), BASE_PORT + 901);
    tasks.push(task);
    await task.start((socket) => {
      socket.on("data", (bytes) => {
        const line = bytes.toString().split(" HTTP")[0] ?? "";
        handle(line, () => socket.write(`HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\n${at}`));
      });
      socket.on("end", () => socket.end());
    });
    return task;
  }

  function publish(...serving: readonly (readonly TestTask[])[]): void {
    const ingress = { ...DEFAULT_INGRESS, protocol: "http" } as const;
    const routes = serving.map((backends, at) => ({ ...routeTo(PORT + at, backends), ingress }));
    node(0).send({ kind: "routes", routes });
  }

  /** Returns the status, and the number of the node that responded. */
  async function send(method: string, port: number): Promise<string> {
    const head = "Host: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    const { text } = await raw({ host: node(0).address, port }, `${method} / HTTP/1.1\r\n${head}`);
    return `${text.slice(9, 12)} from ${text.at(-1)}`;
  }

  it("moves a GET to another task; writes, and a GET without another task, stay", async () => {
    const held: (() => void)[] = [];
    const moved: string[] = [];
    const remote = await start(1, (_, respond) => held.push(respond));
    const local = await start(0, (line, respond) => {
      moved.push(line);
      respond();
    });
    publish([remote], [remote]);
    for (const port of [PORT, PORT + 1]) {
      await node(0).waitFor("listening", (message) => message.publishedPort === port);
    }
    const get = send("GET", PORT);
    const others = [send("PUT", PORT), send("POST", PORT), send("GET", PORT + 1)];
    await until(10_000, "the task has all requests", () => held.length === 4);
    publish([remote, local], [remote]);
    node(0).cut([node(1).address]);
    expect(await within(LINK_SILENCE_MAX_MS / 2, "a response", get)).to.equal("200 from 0");

    node(0).cut([]);
    for (const respond of held) respond();
    expect(await Promise.all(others)).to.deep.equal(["200 from 1", "200 from 1", "200 from 1"]);
    expect(moved).to.deep.equal(["GET /"]);
  });
});
