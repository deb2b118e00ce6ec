/** Faults after which every task could have kept running. Tasks are counted by their pids. */

import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { numberAt, textAt } from "@skein/cli/api/json-path";
import { isPidAlive } from "@skein/cli/local/processes";
import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { LocalCluster } from "../support/local-cluster.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { until } from "../support/wait.ts";
import { send } from "./support/load.ts";
import { useCluster } from "./support/suite.ts";
import { getPid, runWeb } from "./support/web.ts";

const WAIT_MS = 40_000;

describe("no harm on a single node", function singleNode() {
  this.timeout(120_000);
  const cluster = useCluster(1, 0);

  it("an agent that crashes and restarts keeps every task", async () => {
    await cluster().skein("run", "--name", "idle", "--replicas", "4", "--", "sleep", "600");
    const before = await listPids(cluster(), "idle");
    const { worker } = cluster().node("manager-1").pids;
    killProcess(worker, "SIGKILL");
    await cluster().seesEnd(worker);
    await until(WAIT_MS, "replacements are pending", async () => {
      return (await cluster().tasks("idle")).length === 8;
    });
    await cluster().skein("start", "manager-1");
    await expectSameTasks(cluster(), "idle", before);
  });

  it("replicas that all fail their health check keep serving, and recover", async () => {
    const directory = taskDirectory("health");
    const database = join(directory, "database");
    writeFileSync(database, "");
    const flags = ["--health-cmd", `test -e ${database}`, "--health-interval", "500ms"];
    const web = await runWeb(cluster(), { flags: [...flags, "--restart-max-attempts", "1"] });
    const before = await listPids(cluster(), web.name);
    rmSync(database);
    await until(WAIT_MS, "more replacements failed than the policy allows", async () => {
      const failed = (await cluster().tasks(web.name)).filter(
        (task) => textAt(task, "Status", "State") === "failed",
      );
      const slots = failed.map((task) => numberAt(task, "Slot"));
      return new Set(slots).size < slots.length;
    });
    expect(before.filter(isPidAlive)).to.deep.equal(before);
    expect((await send("127.0.0.1", web.port)).error).to.equal(undefined);
    expect((await cluster().attempt("status")).out).to.contain("unhealthy");
    writeFileSync(database, "");
    await until(WAIT_MS, "three tasks are healthy, and no other is wanted", async () => {
      const wanted = await cluster().wanted(web.name);
      return (
        wanted.map((task) => textAt(task, "Status", "Message")).join() === "healthy,healthy,healthy"
      );
    });
    rmSync(directory, { recursive: true });
  });

  it("a rollback of a start-first update keeps the tasks that never had to stop", async () => {
    const flags = ["--update-order", "start-first", "--update-failure-action", "rollback"];
    await runWeb(cluster(), { name: "api", replicas: 2, flags });
    const before = await listPids(cluster(), "api");
    await cluster().skein("service", "update", "--detach", "--args", "false", "api");
    await until(WAIT_MS, "the rollback is complete", async () => {
      const { body } = await cluster().request("GET /services/api");
      return textAt(body, "UpdateStatus", "State") === "rollback_completed";
    });
    await expectSameTasks(cluster(), "api", before);
  });

  it("a longer stop grace period applies to the stop that sets it", async () => {
    const directory = taskDirectory("grace");
    const log = join(directory, "log");
    const onStop = `trap 'sleep 1; echo saved >> ${log}; exit' TERM`;
    const script = `${onStop}; echo up >> ${log}; sleep 600 & wait`;
    const flags = ["--name", "slow", "--stop-grace-period", "100ms"];
    await cluster().skein("run", ...flags, "--", "sh", "-c", script);
    const lines = (): readonly string[] => readFileSync(log, "utf8").trim().split("\n");
    await until(WAIT_MS, "the program runs", () => lines().length === 1);
    await cluster().skein("service", "update", "--detach", "--stop-grace-period", "30s", "slow");
    await until(WAIT_MS, "the new task runs", () => lines().lastIndexOf("up") > 0);
    expect(lines()).to.deep.equal(["up", "saved", "up"]);
    await cluster().skein("service", "rm", "slow");
    await until(WAIT_MS, "the new task has saved too", () => lines().length === 4);
    rmSync(directory, { recursive: true });
  });
});

describe("no harm when all workers are away", function allWorkers() {
  this.timeout(120_000);
  const cluster = useCluster(1, 3);

  it("a partition from the manager stops no task, and status shows what is delayed", async () => {
    await cluster().skein("run", "--name", "idle", "--replicas", "6", "--", "sleep", "600");
    const before = await listPids(cluster(), "idle");
    await cluster().skein("partition", "manager-1", "/", "rest");
    const outage = "3 of 3 nodes stopped responding";
    await until(WAIT_MS, "the manager sees the outage", () => cluster().reports(outage));
    expect((await cluster().attempt("status")).out).to.contain(outage);
    await cluster().skein("heal");
    await expectSameTasks(cluster(), "idle", before);
  });

  it("replicas come back spread after the cluster was stopped", async () => {
    await cluster().skein("down");
    await cluster().skein("up", "--detach");
    const tasks = await until(WAIT_MS, "six tasks run", async () => {
      const running = await cluster().running("idle");
      return running.length === 6 && running.map(getPid).every(isPidAlive) && running;
    });
    const nodes = tasks.map((task) => textAt(task, "NodeID"));
    const counts = [...new Set(nodes)].map((node) => nodes.filter((one) => one === node).length);
    expect(counts).to.deep.equal([2, 2, 2]);
  });
});

async function listPids(cluster: LocalCluster, service: string): Promise<readonly number[]> {
  return (await cluster.running(service)).map(getPid).toSorted();
}

/** Waits until all nodes are ready and each slot has one task, which must be the one it had. */
async function expectSameTasks(
  cluster: LocalCluster,
  service: string,
  before: readonly number[],
): Promise<void> {
  await until(WAIT_MS, "the cluster is calm", async () => {
    const nodes = await cluster.get("/nodes");
    if (nodes.some((node) => textAt(node, "Status", "State") !== "ready")) return false;
    return (await cluster.wanted(service)).length === before.length;
  });
  expect(await listPids(cluster, service)).to.deep.equal(before);
  expect(before.filter(isPidAlive)).to.deep.equal(before);
}
