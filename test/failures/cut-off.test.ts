/** Partitioned and frozen workers. To the rest of the cluster they look like dead nodes. */

import { textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import type { LocalCluster, LocalClusterNode } from "../support/local-cluster.ts";
import { eventually, pause, timeUntil, until } from "../support/wait.ts";
import { failures, slowest } from "./support/load.ts";
import { recordMeasurement, useSharedCluster } from "./support/suite.ts";
import {
  addresses,
  listRespondingTasks,
  loadOn,
  nodeWithTask,
  runWeb,
  type Web,
  waitForAllReplicas,
} from "./support/web.ts";

const WAIT_MS = 20_000;
/** Longer than all gossip and manager timeouts. Set `SKEIN_CUT_MS=30000` for a longer cut. */
const LONG_MS = Number(process.env["SKEIN_CUT_MS"] ?? 5000);

describe("cut off", function cutOff() {
  this.timeout(60_000);
  const cluster = useSharedCluster();
  let web: Web;
  before(() => cluster().skein("network", "create", "back"));

  it("a worker is replaced after 3 s of silence and still serves what it can reach", async () => {
    web = await runWeb(cluster());
    const lost = await nodeWithTask(cluster(), web.name);
    const own = (await cluster().running(web.name)).find(
      (task) => textAt(task, "NodeID") === lost.id,
    );
    const load = loadOn(cluster(), web);
    await pause(500);
    const since = performance.now();
    await cluster().skein("partition", lost.name, "/", "rest");
    await waitForAllReplicas(cluster(), web, 3, { except: lost.id });
    recordMeasurement("worker cut off -> 3 tasks answer elsewhere", ms(since));
    const answered = await listRespondingTasks(web.port, lost.address, 6);
    expect([...answered]).to.deep.equal([textAt(own, "ID")]);
    const sent = await load.atLeast(100);
    await waitUntilReplaced(cluster(), lost);
    await cluster().skein("heal");
    await comesBackEmpty(cluster(), lost);
    expect(failures(sent)).to.deep.equal([]);
    recordMeasurement("worker cut off -> slowest request", `${slowest(sent)} ms`);
  });

  it("healed after long: no node keeps a stale address or name", async () => {
    const service = await runWeb(cluster(), { name: "named", flags: ["--network", "back"] });
    const lost = await nodeWithTask(cluster(), service.name);
    const before = new Set(
      (await cluster().running(service.name)).map((task) => textAt(task, "ID")),
    );
    await cluster().skein("partition", lost.name, "/", "rest");
    const now = await waitForAllReplicas(cluster(), service, 3, { except: lost.id });
    await pause(LONG_MS);
    await waitUntilReplaced(cluster(), lost);
    await cluster().skein("heal");
    await eventually(WAIT_MS, "every node has the current routes and names", async () => {
      const [other] = cluster().managers();
      const names = other === undefined ? [] : await addresses(other, "tasks.named");
      expect(names).to.have.length(3);
      for (const node of cluster().nodes()) {
        expect(await addresses(node, "tasks.named"), node.name).to.deep.equal(names);
        const answered = await listRespondingTasks(service.port, node.address, 9);
        expect(answered.size, node.name).to.be.above(0);
        expect(now, node.name).to.include.members([...answered]);
      }
    });
    expect(
      now.some((task) => !before.has(task)),
      "a task was replaced meanwhile",
    ).to.equal(true);
    await comesBackEmpty(cluster(), lost);
  });

  it("a frozen machine's tasks are replaced; when resumed, it stops its copies", async () => {
    const frozen = await nodeWithTask(cluster(), web.name);
    const since = performance.now();
    await cluster().skein("pause", frozen.name);
    await until(WAIT_MS, "three tasks run elsewhere", async () => {
      return (await cluster().running(web.name, frozen.id)).length === 3;
    });
    recordMeasurement("machine frozen -> 3 tasks run elsewhere", ms(since));
    const living = cluster()
      .nodes()
      .filter((node) => node.id !== frozen.id);
    for (const { address } of living) {
      await waitForAllReplicas(cluster(), web, 3, { except: frozen.id, address });
    }
    await waitUntilReplaced(cluster(), frozen);
    await cluster().skein("resume", frozen.name);
    await comesBackEmpty(cluster(), frozen);
  });
});

/** A node that returns keeps each task whose replacement is not yet in rotation, of any service. */
async function waitUntilReplaced(cluster: LocalCluster, node: LocalClusterNode): Promise<void> {
  await until(WAIT_MS, `every task of ${node.name} is replaced`, async () => {
    const own = (await cluster.get("/tasks")).filter((task) => textAt(task, "NodeID") === node.id);
    return own.every((task) => textAt(task, "DesiredState") !== "running");
  });
}

/** Waits until the node is ready again and has stopped its replaced tasks. */
async function comesBackEmpty(cluster: LocalCluster, node: LocalClusterNode): Promise<void> {
  await until(15_000, `${node.name} is ready`, async () => {
    const nodes = await cluster.get("/nodes");
    const found = nodes.find((one) => textAt(one, "ID") === node.id);
    return textAt(found, "Status", "State") === "ready";
  });
  await timeUntil(10_000, "its copies have ended", () => cluster.taskPids(node).length === 0);
}

function ms(since: number): string {
  return `${Math.round(performance.now() - since)} ms`;
}
