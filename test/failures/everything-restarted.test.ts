/** The launcher is lost, or the whole cluster is taken down and up again. */

import { textAt } from "@skein/cli/api/json-path";
import { isPidAlive } from "@skein/cli/local/processes";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { pause, timeUntil, until } from "../support/wait.ts";
import { failures, send } from "./support/load.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import { loadOn, runWeb, type Web, waitForAllReplicas, waitForEveryNode } from "./support/web.ts";

describe("everything restarted", function everythingRestarted() {
  this.timeout(60_000);
  const cluster = useCluster(3, 2);
  let web: Web;

  it("down ends every process, tasks included", async () => {
    web = await runWeb(cluster());
    const stubborn = "trap '' TERM INT; sleep 1000 & wait; sleep 1000";
    await cluster().skein(
      ...["run", "--name", "stubborn", "--stop-grace-period", "500ms"],
      ...["--", "sh", "-c", stubborn],
    );
    await cluster().writeConfig("kept");
    expect(cluster().taskPids().length, "task processes").to.be.at.least(5);
    const since = performance.now();
    await cluster().skein("down");
    recordMeasurement("skein down with 4 tasks", `${Math.round(performance.now() - since)} ms`);
    expect(cluster().leftBehind()).to.deep.equal([]);
    expect((await send("127.0.0.1", web.port)).error).to.equal("ECONNREFUSED");
  });

  it("up resumes it: services run and respond again, and configs are kept", async () => {
    const since = performance.now();
    await cluster().skein("up", "--detach");
    const tasks = await waitForAllReplicas(cluster(), web, 3, { limitMs: 15_000 });
    recordMeasurement("skein up of a stopped cluster -> 3 tasks answer", ms(since));
    expect(new Set(tasks).size).to.equal(3);
    await timeUntil(10_000, "the other service runs", async () => {
      return (await cluster().running("stubborn")).length === 1;
    });
    const configs = await cluster().get("/configs");
    expect(configs.map((config) => textAt(config, "Spec", "Name"))).to.deep.equal(["kept"]);
  });

  it("kill -9 of every process of the cluster, then down: no task is left", async () => {
    const pids = [
      cluster().launcherPid(),
      ...cluster()
        .nodes()
        .flatMap((node) => Object.values(node.pids)),
    ];
    for (const pid of pids) killProcess(Number(pid), "SIGKILL");
    await until(20_000, "they are gone", () => pids.every((pid) => !isPidAlive(Number(pid))));
    expect(cluster().taskPids(), "tasks run on without agents").to.not.be.empty;
    await cluster().skein("down");
    expect(cluster().leftBehind()).to.deep.equal([]);
  });

  it("up after kill -9 of everything: services run again", async () => {
    await cluster().skein("up", "--detach");
    await waitForAllReplicas(cluster(), web, 3, { limitMs: 15_000 });
  });

  it("launcher killed: 127.0.0.1 responds, status reports it, no request fails", async () => {
    await waitForEveryNode(cluster(), web);
    const load = loadOn(cluster(), web);
    await pause(500);
    const launcher = cluster().launcherPid();
    killProcess(launcher, "SIGKILL");
    await until(20_000, "the launcher is gone", () => !isPidAlive(launcher));
    await pause(1000);
    await waitForAllReplicas(cluster(), web, 3);
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
    expect(await cluster().skein("status")).to.match(/launcher is not running/i);
  });

  it("without a launcher, a lost agent can be started: it serves its own address", async () => {
    const agent = cluster().node("worker-1");
    killProcess(agent.pids.worker, "SIGKILL");
    await until(20_000, "it is gone", () => !isPidAlive(agent.pids.worker ?? 0));
    const output = await cluster().skein("start", agent.name);
    expect(output).to.match(/started worker-1 .*127\.0\.0\.1/);
    await waitForAllReplicas(cluster(), web, 3, { address: agent.address });
    await waitForAllReplicas(cluster(), web, 3);
  });

  it("without a launcher, a manager may be lost too, and 127.0.0.1 keeps serving", async () => {
    await waitForEveryNode(cluster(), web);
    const leader = await cluster().leader();
    const load = loadOn(cluster(), web);
    await pause(300);
    killProcess(leader.pids.manager, "SIGKILL");
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
  });

  it("without a launcher, down ends everything", async () => {
    await cluster().skein("down");
    expect(cluster().leftBehind()).to.deep.equal([]);
    await cluster().skein("up", "--detach");
    await waitForAllReplicas(cluster(), web, 3, { limitMs: 15_000 });
  });
});

function ms(since: number): string {
  return `${Math.round(performance.now() - since)} ms`;
}
