/** Drives the dashboard's WebSocket protocol against a cluster of real processes. */

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { ApiClient } from "@skein/cli/api/client";
import { readLiveLines } from "@skein/cli/api/follower";
import { numberAt } from "@skein/cli/api/json-path";
import { serveDashboard } from "@skein/cli/dashboard/serve";
import { toWatchedCluster } from "@skein/cli/dashboard/watched-cluster";
import { toSocketPath } from "@skein/cli/local/cluster-file";
import { stopDashboard } from "@skein/cli/local/dashboard-process";
import type { DashboardRequest, DashboardServerMessage } from "@skein/dashboard/calls";
import { EXPERIMENTS } from "@skein/dashboard/experiments/index";
import { applyStateChange } from "@skein/dashboard/model/tables";
import type { DashboardState } from "@skein/dashboard/protocol";
import { expect } from "chai";
import { WebSocket } from "ws";
import { findFreePort } from "../support/free-port.ts";
import { playExperiment } from "../support/lessons.ts";
import { LocalCluster } from "../support/local-cluster.ts";
import { until } from "../support/wait.ts";
import { SHORT_MONITOR, Shell, SKEIN } from "./support/shell.ts";

const FILES = new Map([["/index.html", { type: "text/html", content: Buffer.from("") }]]);

type RequestBody = DashboardRequest extends infer Each
  ? Each extends DashboardRequest
    ? Omit<Each, "id">
    : never
  : never;

/** A client like the page. It keeps the state, the answers and the output of open streams. */
class Page {
  state: DashboardState | undefined;
  readonly #socket: WebSocket;
  readonly #responses = new Map<number, Extract<DashboardServerMessage, { kind: "answer" }>>();
  readonly output = new Map<number, string>();
  #lastId = 0;

  constructor(url: string) {
    const { host, hash } = new URL(url);
    this.#socket = new WebSocket(`ws://${host}/`, { origin: `http://${host}` });
    this.#socket.on("open", () => this.send({ token: hash.replace("#t=", "") }));
    this.#socket.on("message", (data) => this.#take(JSON.parse(String(data))));
  }

  send(message: object): void {
    this.#socket.send(JSON.stringify(message));
  }

  close(): void {
    this.#socket.terminate();
  }

  /** Sends a request and returns its id once it has succeeded. */
  async open(body: RequestBody): Promise<number> {
    await this.request(body);
    return this.#lastId;
  }

  /** The id of the last request, whether it was answered or not. */
  get lastId(): number {
    return this.#lastId;
  }

  async request(body: RequestBody): Promise<unknown> {
    this.#lastId += 1;
    const id = this.#lastId;
    this.send({ ...body, id });
    const response = await until(30_000, `an answer to ${body.do}`, () => this.#responses.get(id));
    if (response.ok) return response.value;
    throw new Error(response.message);
  }

  shows<T>(what: string, look: (state: DashboardState) => T | undefined | false): Promise<T> {
    return until(20_000, what, () => this.state && look(this.state));
  }

  #take(message: DashboardServerMessage): void {
    if (message.kind === "welcome") this.state = message.state;
    if (message.kind === "change") this.state = this.state && applyStateChange(this.state, message);
    if (message.kind === "answer") this.#responses.set(message.id, message);
    if (message.kind === "output") {
      const before = this.output.get(message.id) ?? "";
      this.output.set(message.id, `${before}${message.text}${message.end ? "<end>" : ""}`);
    }
  }
}

describe("the dashboard of a local cluster", function () {
  this.timeout(90_000);
  const cluster = new LocalCluster("page");
  const shell = new Shell();
  const children: ChildProcess[] = [];
  let page: Page;
  let close = (): void => undefined;

  before(async () => {
    await cluster.up(3, 2);
    const port = await findFreePort();
    const program = [...SHORT_MONITOR, "--", "node", "examples/hello/server.js"];
    await cluster.skein(
      "run",
      "--name",
      "web",
      "--replicas",
      "2",
      "-p",
      `${port}:3000`,
      ...program,
    );
    const place = toWatchedCluster(cluster.stateDir, { name: cluster.name });
    const served = await serveDashboard(place, { port: 0, index: 0, files: FILES });
    if (!served.ok) throw new Error(served.error);
    ({ close } = served.value);
    page = new Page(served.value.url);
  });
  after(async () => {
    for (const child of children) child.kill();
    page.close();
    close();
    await cluster.down();
    await shell.close();
  });

  const idOf = (name: string): string => cluster.node(name).id;

  it("moves the running server to another address, and keeps the options not given", async () => {
    const port = await findFreePort();
    const dashboard = (...flags: string[]): Promise<string> => cluster.skein("dashboard", ...flags);
    const other = `http://127.0.0.2:${port}/`;
    await dashboard("--port", `${port}`);
    await expectError(fetch(other), /fetch failed/);
    await dashboard("--listen", "0.0.0.0");
    const links = await dashboard("--allow-host", "localhost:9000", "--allow-host", "a.example");
    expect(links)
      .to.contain("http://localhost:9000/#t=")
      .and.contain("https://a.example/#t=")
      .and.contain("without TLS");
    expect((await fetch(other)).status).to.equal(200);
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`, { origin: "https://a.example" });
    await once(socket, "open");
    socket.terminate();
    expect(await dashboard("--listen", "0.0.0.0")).to.equal(links);
    await expectError(dashboard("--listen", "203.0.113.9"), /not an address of this machine/);
    expect((await fetch(other)).status).to.equal(200);
    await stopDashboard(cluster.stateDir);
    expect(await dashboard("--port", `${port}`)).to.not.contain("a.example");
    await expectError(fetch(other), /fetch failed/);
  });

  it("kills the leader, shows its successor, and starts it again", async () => {
    const node = await page.shows("who leads", ({ cluster: { leader } }) => leader);
    const { name } = cluster.node(node);
    expect(await page.request({ do: "kill", node })).to.deep.equal({
      command: `skein kill ${name}`,
    });
    const loss = await page.shows("a new leader", ({ loss: one }) => {
      return one?.gapMs !== undefined && one;
    });
    expect(loss).to.deep.include({ how: "killed", nodes: [node], leaderLost: true });
    await page.shows("it is gone", ({ managers }) => managers[node]?.answers === false);
    await page.shows("a vote for the new leader", ({ votes }) => {
      return votes.some(
        ({ term, to, granted }) => term === loss.term && to === loss.leader && granted,
      );
    });
    await page.request({ do: "start", node });
    await page.shows("all answer", ({ cluster: { answering } }) => answering === 3);
  });

  /** Starts a long-running command. The result returns the complete lines printed so far. */
  function staying(...args: readonly string[]): () => readonly string[] {
    const child = shell.start([process.execPath, SKEIN, "--state-dir", cluster.stateDir, ...args]);
    children.push(child);
    let out = "";
    child.stdout?.on("data", (chunk) => {
      out += chunk;
    });
    return () => out.split("\n").slice(0, -1);
  }

  it("status --watch, timeline --follow and service top outlive the leader", async () => {
    const status = staying("status", "--watch");
    const timeline = staying("timeline", "--follow", "-n", "1000");
    const top = staying("service", "top", "--json", "--every", "250ms");
    await until(30_000, "their first lines", () =>
      [status, timeline, top].every((lines) => lines().length > 0),
    );
    const { name, id: node } = await cluster.leader();
    await page.request({ do: "kill", node });
    const readings = top().length;
    const isDown = (line: string): boolean => new RegExp(`${name} .*down`).test(line);
    await until(30_000, "the loss in the status", () => status().some(isDown));
    await until(30_000, "the loss in the timeline", () => timeline().some(isDown));
    await until(30_000, "more readings", () => top().length > readings + 1);
    const followed = timeline();
    const whole = (await cluster.skein("timeline", "-n", "1000")).split("\n");
    expect(followed).to.deep.equal(whole.slice(0, followed.length));
    for (const child of children) child.kill();
    await seesDeath(node);
    await page.request({ do: "start", node });
    await page.shows("all answer", ({ cluster: { answering } }) => answering === 3);
  });

  async function seesDeath(node: string): Promise<void> {
    const api = new ApiClient([toSocketPath((await cluster.leader()).api)]);
    const request = { method: "GET", path: "/skein/v1/live" } as const;
    const hasty = await api.call({ ...request, query: { gossip: "1" } });
    expect(hasty).to.have.nested.property("error.status", 400);
    const stream = await api.stream({ ...request, query: { gossip: "250" } });
    if (!stream.ok) throw new Error(stream.error.message);
    for await (const line of readLiveLines(stream.value))
      if (line.verdicts?.[node] === "dead") return;
    throw new Error("the stream ended without gossip's verdict");
  }

  it("freezes a worker, whose tasks move, and thaws it", async () => {
    const node = await page.shows("web.1 runs", ({ tasks }) => tasks["web.1"]?.node);
    await page.request({ do: "freeze", node });
    await page.shows("it is frozen", ({ nodes }) => nodes[node]?.local === "frozen");
    await page.shows("web.1 moved", ({ tasks }) => {
      const task = tasks["web.1"];
      return task?.state === "running" && task.node !== node;
    });
    await page.request({ do: "thaw", node });
    await page.shows("it is back", ({ nodes }) => {
      return nodes[node]?.local === "running" && nodes[node].state === "ready";
    });
  });

  it("cuts off the leader, which then answers no read, and heals the network", async () => {
    const node = await page.shows("who leads", ({ cluster: { leader } }) => leader);
    await page.request({ do: "cut", node });
    await page.shows("another leads", ({ cluster: { leader } }) => leader && leader !== node);
    expect(await page.request({ do: "read", node })).to.deep.include({ answered: false });
    await page.request({ do: "scale", service: "web", replicas: 3 });
    await page.shows("it runs", ({ services }) => services["web"]?.running === 3);
    await page.request({ do: "heal" });
    await page.shows("it has caught up", ({ managers, cluster: { commit } }) => {
      return managers[node]?.role === "follower" && managers[node].applied === commit;
    });
    expect(await page.request({ do: "read", node })).to.deep.equal({ answered: true, message: "" });
  });

  it("shows a slowed node until it is healed", async () => {
    const node = idOf("worker-1");
    await cluster.skein("slow", "worker-1", "--link", "5ms");
    await page.shows("its delay", ({ nodes }) => nodes[node]?.slow === "link +5ms");
    await page.request({ do: "heal" });
    await page.shows("no delay", ({ nodes }) => nodes[node]?.slow === undefined);
  });

  it("rolls back, explains and updates a service", async () => {
    await page.request({ do: "rollback", service: "web" });
    await page.shows("two tasks again", ({ tasks }) => Object.keys(tasks).length === 2);
    const told = (await page.request({ do: "versions", service: "web" })) as { versions: object[] };
    expect(told.versions[0]).to.include({ current: true });
    const explained = await page.request({ do: "explain", object: "web" });
    expect(JSON.stringify(explained)).to.match(/of 2 tasks running/);
    const renewed = await page.shows("web.1", ({ tasks }) => tasks["web.1"]?.id);
    await page.request({ do: "renew", service: "web" });
    await page.shows("a new web.1", ({ tasks }) => tasks["web.1"]?.id !== renewed);
    await page.shows("the update's end", ({ services }) => {
      return services["web"]?.update?.state === "completed";
    });
    const { steps } = (await page.request({ do: "story", object: "web.1" })) as { steps: object[] };
    expect(steps.some((step) => Reflect.get(step, "state") === "running")).to.equal(true);
    const past = await page.request({ do: "past", time: Date.now() });
    expect(past).to.have.nested.property("services.web.desired", 2);
    await expectError(
      page.request({ do: "scale", service: "none", replicas: 1 }),
      /none not found/,
    );
  });

  it("follows logs, and has a terminal in a task", async () => {
    await page.shows("web.1 runs", ({ tasks }) => tasks["web.1"]?.state === "running");
    const logs = await page.open({ do: "logs", object: "web.1" });
    await until(10_000, "its line", () => page.output.get(logs)?.includes("web.1 listens on"));
    const terminal = await page.open({ do: "terminal", task: "web.1", columns: 90, rows: 20 });
    page.send({ to: terminal, text: "stty size; exit\n" });
    await until(10_000, "its size", () => page.output.get(terminal)?.includes("20 90"));
    await until(10_000, "its end", () => page.output.get(terminal)?.endsWith("<end>"));
  });

  it("keeps what is typed while a terminal is still opening", async () => {
    const opening = page.open({ do: "terminal", task: "web.1", columns: 90, rows: 20 });
    page.send({ to: page.lastId, text: "echo $((6 * 7))" });
    page.send({ to: page.lastId, text: " apples; exit\n" });
    const terminal = await opening;
    await until(20_000, "its answer", () => page.output.get(terminal)?.includes("42 apples"));
  });

  it("skein learn network-heals reports that the same processes run on, and they do", async () => {
    const pids = async (): Promise<readonly number[]> => {
      const tasks = await cluster.running("web");
      return tasks.map((task) => numberAt(task, "Status", "ContainerStatus", "PID"));
    };
    const before = await pids();
    expect(before).to.have.length(2);
    expect(await cluster.skein("learn", "--yes", "network-heals"))
      .to.include("skein partition worker-1,worker-2 / rest")
      .and.include("2 of 2 nodes stopped responding")
      .and.include("Still the same process: 2 of 2 tasks. Replaced: 0.");
    expect(await pids()).to.have.members([...before]);
    expect(cluster.taskPids()).to.include.members([...before]);
  });

  // full/learn.long.test.ts plays every experiment.
  for (const experiment of EXPERIMENTS.filter(({ name }) => name === "majority")) {
    it(`skein learn plays the experiment ${experiment.name}`, async () => {
      await playExperiment((...args) => cluster.skein(...args), experiment);
      await page.shows("all nodes run", ({ nodes }) =>
        Object.values(nodes).every(({ local }) => local === "running"),
      );
    });
  }

  it("keeps working when every node is killed", async () => {
    await cluster.skein("kill", ...cluster.nodes().map(({ name }) => name));
    await page.shows("nobody answers", (state) => state.cluster.answering === 0);
    expect(Object.keys(page.state?.tasks ?? {})).to.have.length(2);
    await page.request({ do: "start", node: idOf("manager-1") });
    await page.request({ do: "start", node: idOf("manager-2") });
    await page.shows("a leader again", ({ cluster: { leader } }) => leader);
  });
});

async function expectError(asked: Promise<unknown>, reason: RegExp): Promise<void> {
  const output = await asked.then(String, (error: Error) => error.message);
  expect(output).to.match(reason);
}
