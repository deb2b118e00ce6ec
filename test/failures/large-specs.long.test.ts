/**
 * A node's assignments exceed one message: 5 MB of specs and 20 configs of 1 MB. A new worker
 * session must stop no task, whatever caused it. The long tier adds 50 MB of specs and 500
 * configs.
 */

import { killProcess } from "@skein/common/system/process/kill";
import { expect } from "chai";
import type { LocalCluster } from "../support/local-cluster.ts";
import { pause, until } from "../support/wait.ts";
import { failures } from "./support/load.ts";
import { useCluster } from "./support/suite.ts";
import { getPid, loadOn, runWeb, WEB, type Web, waitForAllReplicas } from "./support/web.ts";

/** More than twice the time needed to mark a silent node down. */
const MARKED_DOWN_MS = 7000;
const REPLICAS = 12;
const LONG = "x".repeat(120_000);
const FLAGS = [
  ...["--constraint", "node.role==worker"],
  ...Array.from({ length: 7 }, (_, at) => ["--env", `LONG${at}=${LONG}`]).flat(),
];

describe("a node with more specs and configs than a message holds", function largeSpecs() {
  this.timeout(900_000);
  const cluster = useCluster(3, 2);
  let web: Web;

  it("keeps serving with the same processes when the leader is lost", async () => {
    web = await runWeb(cluster(), { replicas: REPLICAS, flags: FLAGS });
    const before = await pids(cluster(), web.name);
    const load = loadOn(cluster(), web);
    const { pids: leader, name } = await cluster().leader();
    killProcess(leader.manager, "SIGKILL");
    await cluster().seesEnd(leader.manager);
    await pause(MARKED_DOWN_MS);
    expect(failures(await load.atLeast(100))).to.deep.equal([]);
    expect(await pids(cluster(), web.name)).to.deep.equal(before);
    await cluster().skein("start", name);
  });

  it("runs all tasks again when a worker is killed and started", async () => {
    await restart(cluster(), "worker-1");
    await pause(MARKED_DOWN_MS);
    await waitForAllReplicas(cluster(), web, REPLICAS);
  });

  it("starts tasks with 20 configs of 1 MB, also after its worker was away", async () => {
    const Data = Buffer.alloc(1_000_000, "x").toString("base64");
    const configs = Array.from({ length: 20 }, (_, at) => `big${at}`);
    for (const Name of configs) {
      const { status } = await cluster().request("POST /configs/create", { body: { Name, Data } });
      expect(status).to.equal(201);
    }
    const files = configs.flatMap((name) => ["--config", name]);
    await cluster().skein("run", "--name", "filed", ...files, "--", ...WEB);
    await restart(cluster(), "worker-1");
    await cluster().skein("service", "scale", "filed=3");
    await until(20_000, "three tasks with configs run", async () => {
      return (await cluster().running("filed")).length === 3;
    });
  });

  it("keeps 50 MB of specs and 500 configs running through new sessions", async () => {
    const Data = Buffer.alloc(20_000, "x").toString("base64");
    const configs = Array.from({ length: 500 }, (_, at) => `many${at}`);
    for (const Name of configs)
      await cluster().request("POST /configs/create", { body: { Name, Data } });
    const names = Array.from({ length: 60 }, (_, at) => `heavy${at}`);
    // The label `skein.placement.wait` keeps the tasks in their slots while their agent restarts.
    const placement = [
      "--constraint",
      "node.hostname==worker-2",
      "--label",
      "skein.placement.wait=1m",
    ];
    for (const name of names) {
      const files = configs.splice(0, 9).flatMap((config) => ["--config", config]);
      const flags = ["--name", name, ...FLAGS, ...placement, ...files];
      await cluster().skein("run", ...flags, "--", "sleep", "9999");
    }
    // One at a time: a manager refuses expensive reads that would wait too long.
    const all = async () => {
      const found: number[] = [];
      for (const name of names) found.push(...(await pids(cluster(), name)));
      return found;
    };
    const before = await all();
    expect(before.length).to.equal(60);
    killProcess((await cluster().leader()).pids.manager, "SIGKILL");
    await pause(MARKED_DOWN_MS);
    await restart(cluster(), "worker-2");
    await pause(MARKED_DOWN_MS);
    expect(await all()).to.deep.equal(before);
    expect(cluster().taskPids(cluster().node("worker-2"))).to.include.members(before);
    expect((await cluster().request("GET /nodes/worker-2")).body).to.have.nested.property(
      "Status.State",
      "ready",
    );
  });
});

async function restart(cluster: LocalCluster, name: string): Promise<void> {
  const { worker } = cluster.node(name).pids;
  killProcess(worker, "SIGKILL");
  await cluster.seesEnd(worker);
  await cluster.skein("start", name);
}

async function pids(cluster: LocalCluster, service: string): Promise<readonly number[]> {
  return (await cluster.running(service)).map(getPid).toSorted((a, b) => a - b);
}
