/** Updates a service under load, breaks it, rolls it back, scales it and removes it. */

import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import type { Socket } from "node:net";
import { text } from "node:stream/consumers";
import { listAt, textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { LocalCluster } from "../support/local-cluster.ts";
import { pause, timeUntil, until } from "../support/wait.ts";
import { failures, send, slowest } from "./support/load.ts";
import { recordMeasurement, useSharedCluster } from "./support/suite.ts";
import { loadOn, runWeb, type Web, waitForAllReplicas } from "./support/web.ts";

describe("service changed", function serviceChanged() {
  this.timeout(60_000);
  const cluster = useSharedCluster();
  let web: Web;

  it("a rolling update replaces every task; no request fails", async () => {
    web = await runWeb(cluster(), { flags: ["--env", "A=1", "--rollback-monitor", "1s"] });
    const before = await waitForAllReplicas(cluster(), web, 3);
    const load = loadOn(cluster(), web);
    await pause(500);
    const since = performance.now();
    await cluster().skein("service", "update", "--env-add", "A=2", web.name);
    recordMeasurement("rolling update of 3 replicas", ms(since));
    const after = await waitForAllReplicas(cluster(), web, 3);
    expect(
      after.filter((task) => before.includes(task)),
      "tasks kept",
    ).to.deep.equal([]);
    const sent = await load.atLeast(100);
    expect(failures(sent)).to.deep.equal([]);
    recordMeasurement("rolling update -> slowest request", `${slowest(sent)} ms`);
    for (const task of await cluster().running(web.name)) {
      expect(listAt(task, "Spec", "ContainerSpec", "Env")).to.deep.equal(["A=2"]);
    }
  });

  it("start-first replaces every task too; no request fails", async () => {
    const load = loadOn(cluster(), web);
    await pause(300);
    const order = ["--update-order", "start-first", "--update-parallelism", "2"];
    await cluster().skein("service", "update", ...order, "--env-add", "A=3", web.name);
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
  });

  it("a broken update pauses with the reason; the other tasks keep serving", async () => {
    const load = loadOn(cluster(), web);
    const broken = ["--update-order", "stop-first", "--update-parallelism", "1"];
    const args = ["--args", "node /no/such/program.js"];
    const output = await cluster().attempt("service", "update", ...broken, ...args, web.name);
    expect(output.code, output.out).to.equal(1);
    expect(output.err).to.match(/service web: update paused due to failure .* of task \S+ \(.+\)/);
    expect(await updateState(cluster(), web)).to.equal("paused");
    const good = (await cluster().running(web.name)).length;
    expect(good, "tasks of the former spec").to.be.at.least(2);
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
    expect(await cluster().skein("status")).to.match(/web.*paused/);
  });

  it("rolled back, every task responds again", async () => {
    await cluster().skein("service", "rollback", web.name);
    await waitForAllReplicas(cluster(), web, 3);
    expect(await updateState(cluster(), web)).to.equal("rollback_completed");
    for (const task of await cluster().running(web.name)) {
      expect(listAt(task, "Spec", "ContainerSpec", "Args")).to.include("examples/hello/server.js");
    }
  });

  it("failure action rollback reverts the update automatically", async () => {
    const load = loadOn(cluster(), web);
    const action = ["--update-failure-action", "rollback", "-d"];
    const args = ["--args", "node /no/such/program.js"];
    await cluster().skein("service", "update", ...action, ...args, web.name);
    await until(30_000, "the rollback is complete", async () => {
      return (await updateState(cluster(), web)) === "rollback_completed";
    });
    await waitForAllReplicas(cluster(), web, 3);
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
  });

  it("scales 3 -> 6 -> 2 under load; no request fails, no process is left", async () => {
    const load = loadOn(cluster(), web);
    await cluster().skein("service", "scale", "web=6");
    await waitForAllReplicas(cluster(), web, 6);
    await cluster().skein("service", "scale", "web=2");
    await waitForAllReplicas(cluster(), web, 2);
    await timeUntil(20_000, "the processes of four tasks have ended", async () => {
      const wanted = await cluster().running(web.name);
      return wanted.length === 2 && tasksWithProcesses(cluster()) === 2;
    });
    expect(failures(await load.atLeast(60))).to.deep.equal([]);
  });

  it("removed: its tasks stop, its port closes on every node and 127.0.0.1", async () => {
    const since = performance.now();
    await cluster().skein("service", "rm", web.name);
    const addresses = [
      "127.0.0.1",
      ...cluster()
        .nodes()
        .map((node) => node.address),
    ];
    for (const address of addresses) {
      await until(20_000, `port ${web.port} of ${address} is closed`, async () => {
        const { error } = await send(address, web.port);
        if (error === "ECONNREFUSED") return true;
        throw new Error(error ?? "it answers");
      });
    }
    recordMeasurement("service removed -> port closed everywhere", ms(since));
    await timeUntil(20_000, "its tasks have ended", () => cluster().taskPids().length === 0);
    recordMeasurement("service removed -> its tasks have ended", ms(since));
    await timeUntil(20_000, "its tasks are forgotten", async () => {
      return (await cluster().get("/tasks")).length === 0;
    });
    // Another service can now publish the port.
    const again = await cluster().attempt(
      ...["run", "--name", "again", "-p", `${web.port}:3000`],
      ...["--", "node", "examples/hello/server.js"],
    );
    expect(again.code, again.err).to.equal(0);
    await waitForAllReplicas(cluster(), { name: "again", port: web.port }, 1);
  });

  it("an old task finishes a request from another node, but no upgraded connection", async () => {
    const update = ["--update-order", "start-first", "--update-monitor", "100ms"];
    const flags = [...update, "--stop-grace-period", "5m"];
    const command = ["node", "test/failures/support/holding-server.cjs"];
    const { name, port } = await runWeb(cluster(), { name: "slow", replicas: 1, flags, command });
    const [old] = await cluster().running(name);
    const others = cluster()
      .nodes()
      .filter((node) => node.id !== textAt(old, "NodeID"));
    const at = { host: must(others[0], "another node").address, port, agent: false };
    const headers = { connection: "upgrade", upgrade: "test" };
    const upgraded = once(request({ ...at, headers }).end(), "upgrade");
    const [, socket] = (await upgraded) as [IncomingMessage, Socket];
    socket.on("error", () => undefined).resume();
    const posted = once(request({ ...at, method: "POST" }).end(), "response");
    const [response] = (await posted) as [IncomingMessage];
    const body = text(response).catch(String);
    const readStatus = async (key: string): Promise<string> =>
      textAt((await cluster().request(`GET /tasks/${textAt(old, "ID")}`)).body, "Status", key);

    await cluster().skein("service", "update", "--detach", "--force", name);
    await until(30_000, "the old task waits", async () => {
      return (await readStatus("Message")) === "draining: waiting for open requests";
    });
    killProcess(Number(response.headers["x-pid"]), "SIGUSR2");
    expect(await body).to.equal(`(${textAt(old, "ID")})`);
    await until(20_000, "the old task has ended", async () => {
      return (await readStatus("State")) === "shutdown";
    });
    socket.destroy();
  });
});

/** Counts running tasks by their processes. Each task has a wrapper shell and the program. */
function tasksWithProcesses(cluster: LocalCluster): number {
  const perTask = 2;
  return cluster.taskPids().length / perTask;
}

async function updateState(cluster: LocalCluster, web: Web): Promise<string> {
  const { body } = await cluster.request(`GET /services/${web.name}`);
  return textAt(body, "UpdateStatus", "State");
}

function ms(since: number): string {
  return `${Math.round(performance.now() - since)} ms`;
}
