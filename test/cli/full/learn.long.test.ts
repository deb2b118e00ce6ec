/** `skein learn` on a default local cluster, beside services of the user. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { ExperimentHost } from "@skein/cli/dashboard/experiment-host";
import { ClusterWatch } from "@skein/cli/dashboard/watch";
import { toWatchedCluster } from "@skein/cli/dashboard/watched-cluster";
import { askLauncher } from "@skein/cli/local/control";
import type { ExperimentProgress } from "@skein/dashboard/experiment";
import { EXPERIMENTS } from "@skein/dashboard/experiments/index";
import { expect } from "chai";
import { playExperiment } from "../../support/lessons.ts";
import { until } from "../../support/wait.ts";
import { SHORT_MONITOR, Shell, SKEIN, waitForExit } from "../support/shell.ts";

/** SIGUSR2 sets the process's clock ahead by the timeout of a check. */
const SKIP_TIME = `
const now = performance.now.bind(performance);
process.on("SIGUSR2", () => (performance.now = () => now() + 180_000));
`;

describe("skein learn beside the user's services", function () {
  this.timeout(120_000);
  const shell = new Shell();
  const flags = ["--state-dir", shell.stateDir("one")];
  const clock = join(shell.home, "clock.cjs");
  let untouched: unknown;

  async function skein(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await shell.skein([...flags, ...args]);
    expect(code, `skein ${args.join(" ")}: ${out}${err}`).to.equal(0);
    return out;
  }
  const json = async (...args: string[]): Promise<unknown> =>
    JSON.parse(await skein(...args, "--json"));
  const run = (name: string, ...options: string[]) =>
    skein("run", "--name", name, ...options, ...SHORT_MONITOR, "--", "sleep", "9999");

  async function describeCluster(): Promise<unknown> {
    const status = await json("status");
    return {
      services: await skein("service", "ls", "--quiet"),
      histories: await Promise.all(["web", "db"].map((name) => json("service", "history", name))),
      nodes: listAt(status, "nodes").map((node) =>
        ["name", "state", "availability", "role"].map((key) => textAt(node, key)),
      ),
    };
  }

  async function listRunning(service: string): Promise<readonly unknown[]> {
    return listAt(await json("service", "ps", service)).filter(
      (task) =>
        textAt(task, "DesiredState") === "running" && textAt(task, "Status", "State") === "running",
    );
  }

  async function countHosts(): Promise<number> {
    return new Set((await listRunning("web")).map((task) => textAt(task, "NodeID"))).size;
  }

  /** Waits until the cluster is as it was, with a task of web on each worker. */
  async function expectUntouched(): Promise<void> {
    await until(30_000, "a task of web on each worker", async () => (await countHosts()) === 3);
    await shell.shows(/^(?![\s\S]*down)/i, [...flags, "node", "ls"]);
    expect(await describeCluster()).to.deep.equal(untouched);
  }

  function writeExperiment(...steps: readonly object[]): string {
    const path = join(shell.home, "own.json");
    const texts = steps.map((step, at) => ({ ...step, text: `Step ${at + 1}.` }));
    writeFileSync(path, JSON.stringify({ question: "Q", lesson: "The lesson.", steps: texts }));
    return path;
  }

  /** Starts an experiment that stays at its last step, and resolves when it is there. */
  async function startEndless(...steps: readonly object[]) {
    const file = writeExperiment(
      ...steps,
      { act: "load" },
      { until: "requests are answered" },
      { until: "all workers are down" },
    );
    const child = shell.start([
      process.execPath,
      "--require",
      clock,
      SKEIN,
      ...flags,
      "learn",
      "--yes",
      file,
    ]);
    const ended = waitForExit(child);
    let out = "";
    child.stdout?.on("data", (text) => (out += text));
    await until(60_000, "its last step", () => out.includes(`Step ${steps.length + 2}.`));
    return { child, ended };
  }

  before(async () => {
    writeFileSync(clock, SKIP_TIME);
    await skein("up", "--detach");
    await run("web", "--replicas", "3");
    await skein("service", "update", "--env-add", "COLOUR=blue", "web");
    const volume = ["--mount", "type=volume,source=data,target=/data"];
    await run("db", "--constraint", "node.hostname==worker-1", ...volume);
    untouched = await describeCluster();
  });
  afterEach(expectUntouched);
  after(() => shell.close());

  for (const experiment of EXPERIMENTS) {
    it(`reaches the lesson of ${experiment.name}`, async () => {
      const out = await playExperiment(skein, experiment);
      if (experiment.steps.some((step) => "act" in step && step.act === "load")) {
        expect(out).to.match(/\d+ requests answered/);
      }
    });
  }

  it("spares the node of a task that would not be restarted", async () => {
    await run("once", "--restart-condition", "none", "--constraint", "node.hostname==worker-2");
    const before = (await listRunning("once")).map((task) => textAt(task, "ID"));
    expect(await skein("learn", "--yes", "network-heals"))
      .to.include("Spares worker-2: once.1 would not be restarted.")
      .and.include("skein partition worker-1,worker-3 / rest");
    expect((await listRunning("once")).map((task) => textAt(task, "ID"))).to.deep.equal(before);
    await skein("service", "rm", "once");
  });

  it("runs a file that begins with a rollback, and lacks a restore", async () => {
    const file = writeExperiment(
      { act: "rollback" },
      { until: "all tasks are new" },
      { act: "spread" },
      { act: "freeze", on: "follower" },
    );
    expect(await skein("learn", "--yes", file)).to.match(/skein resume manager-\d.*The lesson/s);
  });

  it("ends at Ctrl-C without a majority, and removes its service", async () => {
    const kill = { act: "kill", on: "follower" };
    const { child, ended } = await startEndless(kill, kill, { until: "nobody leads" });
    child.kill("SIGINT");
    const { code, out } = await ended;
    expect(code).to.equal(130);
    expect(out).to.match(/Cleaned up:\n(.*skein start manager-\d\n){2}.*skein service rm learn-/);
  });

  it("leaves the user's faults, and lets no second experiment start", async () => {
    const { child, ended } = await startEndless({ act: "cut", on: "follower" });
    const second = await shell.skein([...flags, "learn", "--yes", "majority"]);
    expect(second.err).to.include("another one is running");
    expect(await skein("service", "ls")).to.match(/learn-\w+ .* 127\.0\.0\.1:\d+->3000/);
    await skein("slow", "worker-1", "--disk", "1ms");
    child.kill("SIGTERM");
    expect((await ended).out).to.include("skein heal");
    await shell.shows(/^(?![\s\S]*unreachable)/i, [...flags, "node", "ls"]);
    expect(await skein("heal")).to.include("removed the delays of worker-1");
  });

  it("leaves a partition and a kill that the user has put in place of its own", async () => {
    const { child, ended } = await startEndless(
      { act: "kill", on: "follower" },
      { act: "cut", on: "worker" },
    );
    const [, manager = ""] = /started (manager-\d)/.exec(await skein("start", "--all")) ?? [];
    await skein("partition", "worker-1", "/", "rest");
    await skein("kill", manager);
    child.kill("SIGINT");
    expect((await ended).out).not.to.include("skein start");
    const problems = await askLauncher(shell.stateDir("one"), { do: "problems" }, 5000);
    expect(problems?.message).to.include("partitioned (worker-1 /");
    await skein("heal");
    await skein("start", manager);
    // Tasks that the user's own fault has moved stay where they are.
    await until(
      30_000,
      "a balance",
      async () =>
        (await skein("rebalance", "--apply", "web")).startsWith("Nothing") &&
        (await countHosts()) === 3,
    );
  });

  it("names its service if the user's faults prevent the removal", async () => {
    const { child, ended } = await startEndless();
    await skein("kill", "manager-1", "manager-2");
    child.kill("SIGINT");
    const [, name = ""] = /Run: skein .*service rm (learn-\w+)/.exec((await ended).err) ?? [];
    await skein("start", "--all");
    await skein("service", "rm", name);
  });

  it("ends in a dashboard five minutes after its last page has closed", async () => {
    const cluster = toWatchedCluster(shell.stateDir("one"), { name: "default" });
    const watch = new ClusterWatch(cluster, () => undefined);
    let progress: ExperimentProgress | undefined;
    const host = new ExperimentHost((message) => ({ progress } = message));
    try {
      const closePage = host.attend();
      host.start({ name: "majority" }, { watch, cluster, access: "full" });
      await until(30_000, "the kill", () => {
        for (const at of [0, 1]) host.continue({ at, choice: 0 });
        return progress?.at === 3;
      });
      mock.timers.enable({ apis: ["setTimeout"] });
      closePage();
      mock.timers.tick(300_000);
      mock.timers.reset();
      await until(30_000, "the end", () => !host.isRunning);
      expect(progress?.errors).to.deep.equal(["No page was open for 5 minutes."]);
      expect(progress?.cleanup.join()).to.match(/^skein start manager-\d$/);
    } finally {
      await host.end();
      watch.stop();
    }
  });

  it("says why a step cannot finish, and cleans up", async () => {
    const { child, ended } = await startEndless({ act: "kill", on: "follower" });
    child.kill("SIGUSR2");
    const { code, err } = await ended;
    expect(code).to.equal(1);
    expect(err).to.include('waited 180 s for "all workers are down", but worker-1 is not');
  });

  it("removes the service of an experiment that was killed", async () => {
    const { child, ended } = await startEndless();
    child.kill("SIGKILL");
    await ended;
    expect(await skein("service", "ls")).to.include("learn-");
    await skein("learn", "--yes", writeExperiment({ until: "somebody leads" }));
  });
});
