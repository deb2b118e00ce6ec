/** Covers a lost machine, a killed task, and a crash loop. */

import { numberAt, textAt } from "@skein/cli/api/json-path";
import { isPidAlive } from "@skein/cli/local/processes";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { LocalCluster } from "../support/local-cluster.ts";
import { pause, timeUntil, until } from "../support/wait.ts";
import { failures, withoutCaughtBy } from "./support/load.ts";
import { recordMeasurement, useSharedCluster } from "./support/suite.ts";
import { getPid, loadOn, nodeWithTask, runWeb, waitForAllReplicas } from "./support/web.ts";

/** The backoff before each restart. The first restart is immediate. */
const PAUSES_MS = [0, 250, 500, 1000, 2000, 4000];

describe("machine lost", function machineLost() {
  this.timeout(60_000);
  const cluster = useSharedCluster();

  it("skein kill: its tasks stop at once and are served elsewhere", async () => {
    const web = await runWeb(cluster());
    const load = loadOn(cluster(), web);
    await pause(1000);
    const victim = await nodeWithTask(cluster(), web.name);
    expect(cluster().taskPids(victim)).to.not.be.empty;
    const killedAt = performance.now();
    const output = await cluster().skein("kill", victim.name);
    const kill = { from: killedAt, to: performance.now() };
    expect(output).to.match(/^killed worker-\d \(1 process, [1-9]\d* process/);
    expect(cluster().taskPids(victim), "tasks after the kill").to.be.empty;
    await waitForAllReplicas(cluster(), web, 3, { except: victim.id });
    const tookMs = Math.round(performance.now() - killedAt);
    recordMeasurement("machine killed -> 3 tasks answer elsewhere", `${tookMs} ms`);
    // The load learns of the kill a moment later. Until then the dead node refuses its requests.
    const sent = (await load.atLeast(100)).filter(
      ({ address, to }) => address !== victim.address || to < kill.from,
    );
    expect(failures(withoutCaughtBy(kill, sent))).to.deep.equal([]);
  });

  it("the machine that comes back is ready and takes new tasks", async () => {
    const [victim] = cluster()
      .nodes()
      .filter((node) => node.pids.worker === undefined);
    if (victim === undefined) throw new Error("no machine was killed");
    await cluster().skein("start", victim.name);
    await cluster().skein("service", "scale", "web=6");
    const there = (await cluster().running("web")).filter(
      (task) => textAt(task, "NodeID") === victim.id,
    );
    expect(there.length).to.equal(2);
    await waitForAllReplicas(cluster(), { name: "web", port: await portOf(cluster(), "web") }, 6);
  });

  it("kill -9 of a task: the next one runs in the same slot", async () => {
    const [task] = await cluster().running("web");
    const killedAt = performance.now();
    killProcess(getPid(task), "SIGKILL");
    const next = await until(20_000, "the next task of the slot runs", async () => {
      const running = await cluster().running("web");
      return running.find(
        (each) =>
          numberAt(each, "Slot") === numberAt(task, "Slot") &&
          textAt(each, "ID") !== textAt(task, "ID"),
      );
    });
    recordMeasurement(
      "task killed -> next one running",
      `${Math.round(performance.now() - killedAt)} ms`,
    );
    expect(isPidAlive(getPid(next))).to.equal(true);
    const [ended] = (await cluster().tasks("web")).filter(
      (each) => textAt(each, "ID") === textAt(task, "ID"),
    );
    expect(textAt(ended, "Status", "State")).to.equal("failed");
    expect(textAt(ended, "Status", "Err")).to.match(/non-zero exit \(137\)/);
  });

  it("a task that always crashes is restarted at once, then with growing backoff", async () => {
    await cluster().skein("run", "-d", "--name", "crash", "--", "sh", "-c", "echo tried; exit 1");
    // The history keeps only four ended tasks, so the exit times are collected over the polls.
    const endedAt = new Map<string, number>();
    await until(15_000, "five tries", async () => {
      for (const task of await cluster().tasks("crash")) {
        if (textAt(task, "Status", "State") !== "failed") continue;
        endedAt.set(textAt(task, "ID"), Date.parse(textAt(task, "Status", "Timestamp")));
      }
      return endedAt.size >= 5;
    });
    const ends = [...endedAt.values()].sort((a, b) => a - b);
    const gaps = ends.slice(1).map((end, at) => end - (ends[at] ?? end));
    recordMeasurement("crash loop -> ms between the ends of the last tries", gaps.join(", "));
    for (const [at, gap] of gaps.entries()) {
      expect(gap, `pause ${at}`).to.be.above(0.9 * (PAUSES_MS[at] ?? 0) - 1);
    }
    for (const task of await cluster().tasks("crash")) {
      if (textAt(task, "Status", "State") !== "failed") continue;
      expect(textAt(task, "Status", "Err")).to.equal("task: non-zero exit (1)");
      expect(numberAt(task, "Status", "ContainerStatus", "ExitCode")).to.equal(1);
    }
    expect(await cluster().skein("service", "ps", "crash")).to.match(/task: non-zero exit \(1\)/);
    await cluster().skein("service", "rm", "crash");
  });

  it("a program that does not exist is rejected with the reason and a remedy", async () => {
    const flags = ["-d", "--name", "absent"];
    await cluster().skein("run", ...flags, "--", "/no/such/program");
    const rejected = await until(20_000, "a rejected task", async () => {
      const tasks = await cluster().tasks("absent");
      return tasks.find((task) => textAt(task, "Status", "State") === "rejected");
    });
    expect(textAt(rejected, "Status", "Err")).to.match(
      /^\/no\/such\/program is not on worker-\d: no such file; check the path, install it, or use /,
    );
    await cluster().skein("service", "rm", "absent");
    await timeUntil(20_000, "the service is gone", async () => {
      return (await cluster().request("GET /services/absent")).status === 404;
    });
  });
});

async function portOf(cluster: LocalCluster, service: string): Promise<number> {
  const { body } = await cluster.request(`GET /services/${service}`);
  const ports: unknown = Reflect.get(Object(Reflect.get(Object(body), "Endpoint")), "Ports");
  return numberAt(Array.isArray(ports) ? ports[0] : undefined, "PublishedPort");
}
