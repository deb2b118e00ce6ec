/**
 * All managers stay down for a while. Workers gossip about changes, so published ports and DNS
 * names stay current on every node.
 */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { textAt } from "@skein/cli/api/json-path";
import { killProcess, killProcessGroup } from "@skein/common/system/process/kill";
import { expect } from "chai";
import { findFreePort } from "../support/free-port.ts";
import type { LocalClusterNode } from "../support/local-cluster.ts";
import { taskDirectory } from "../support/task-directory.ts";
import { timeUntil, until } from "../support/wait.ts";
import { failures, withoutCaughtBy } from "./support/load.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import {
  addresses,
  getPid,
  listRespondingTasks,
  loadOn,
  nodeWithTask,
  runWeb,
  WEB,
} from "./support/web.ts";

/**
 * The time for routes and DNS to follow a change. It is generous, because the machine may be busy.
 * The measured times are printed.
 */
const FOLLOWS_MS = 15_000;

describe("every manager gone", function managersGone() {
  this.timeout(90_000);
  const cluster = useCluster(3, 3);
  const on = ["--network", "back"];
  /** The tasks of `web`, as the managers last reported them. */
  let tasks: readonly { readonly id: string; readonly node: string; readonly pid: number }[] = [];
  let web = { name: "web", port: 0 };
  let late = 0;
  let victim: LocalClusterNode | undefined;

  const idsWithout = (...gone: readonly (string | undefined)[]): readonly string[] =>
    tasks.filter(({ id, node }) => !gone.includes(node) && !gone.includes(id)).map(({ id }) => id);
  const directory = taskDirectory("gate");
  const gate = join(directory, "gate");
  after(() => rmSync(directory, { recursive: true }));

  before(async () => {
    await cluster().skein("network", "create", "back");
    // The killed task must stay ended, so each task fails when its node starts it again.
    const once = `mkdir ${directory}/$SKEIN_TASK_ID && exec ${WEB.join(" ")}`;
    web = await runWeb(cluster(), { flags: on, command: ["sh", "-c", once] });
    late = await findFreePort();
    // This task starts listening only once the gate file exists.
    const listen = `require("http").createServer((q, a) => a.end("(late)")).listen(3000)`;
    const watch = `const t = setInterval(() => {
      if (require("fs").existsSync("${gate}")) { clearInterval(t); ${listen} }
    }, 50)`;
    const published = ["--publish", `${late}:3000`, ...on, "--detach"];
    await cluster().skein("run", "--name", "late", ...published, "--", "node", "-e", watch);
    await until(10_000, "late runs", async () => (await cluster().running("late")).length === 1);
    const running = await cluster().running("web");
    tasks = running.map((task) => ({
      id: textAt(task, "ID"),
      node: textAt(task, "NodeID"),
      pid: getPid(task),
    }));
    victim = await nodeWithTask(cluster(), "web");
    for (const { pids } of cluster().managers()) killProcess(pids.manager, "SIGKILL");
  });

  it("a worker is killed: its task leaves every node's routes and DNS", async () => {
    const load = loadOn(cluster(), web);
    const from = performance.now();
    load.avoid(victim?.address ?? "");
    killProcess(victim?.pids.worker, "SIGKILL");
    const kill = { from, to: performance.now() };
    await follow("a worker killed", idsWithout(victim?.id));
    expect(failures(withoutCaughtBy(kill, await load.atLeast(60)))).to.deep.equal([]);
  });

  it("the worker restarts: its surviving task returns to routes and DNS", async () => {
    await cluster().skein("start", victim?.name ?? "");
    await follow("it started again", idsWithout());
  });

  it("a task ends: it leaves routes and DNS, and no request fails", async () => {
    const load = loadOn(cluster(), web);
    const ended = tasks.find(({ node }) => node !== victim?.id);
    const from = performance.now();
    killProcessGroup(ended?.pid, "SIGKILL");
    const kill = { from, to: performance.now() };
    await follow("a task ended", idsWithout(ended?.id));
    expect(failures(withoutCaughtBy(kill, await load.atLeast(60)))).to.deep.equal([]);
  });

  it("the agent of the ended task restarts: the task stays out of rotation", async () => {
    const ended = tasks.find(({ node }) => node !== victim?.id);
    const node = cluster().node(ended?.node ?? "");
    killProcess(node.pids.worker, "SIGKILL");
    await until(20_000, "it is gone", () => cluster().node(node.name).pids.worker === undefined);
    await cluster().skein("start", node.name);
    await follow("its agent started anew", idsWithout(ended?.id));
  });

  it("a task that starts listening now enters routes and DNS on every node", async () => {
    writeFileSync(gate, "");
    const tookMs = await timeUntil(FOLLOWS_MS, "late answers everywhere", async () => {
      for (const node of living()) {
        if (!(await listRespondingTasks(late, node.address, 1)).has("late")) return false;
        if ((await addresses(node, "tasks.late")).length !== 1) return false;
      }
      return true;
    });
    recordMeasurement(
      "without managers: a task in rotation for the first time -> everywhere",
      `${tookMs} ms`,
    );
  });

  it("a worker's socket still serves its gossip view", async () => {
    const [node] = living().filter(({ role }) => role === "worker");
    const response = await cluster().request(
      "GET /skein/v1/gossip",
      node === undefined ? {} : { node },
    );
    expect(response.status).to.equal(200);
    expect(textAt(response.body, "node", "id")).to.equal(node?.id);
  });

  it("the managers come back: missing tasks are replaced", async () => {
    for (const { name } of cluster().managers()) await cluster().skein("start", name);
    await until(30_000, "three tasks of web run", async () => {
      return (
        (
          await cluster()
            .running("web")
            .catch(() => [])
        ).length === 3
      );
    });
  });

  /** Waits until every live node routes to exactly `ids` and resolves as many addresses. */
  async function follow(what: string, ids: readonly string[]): Promise<void> {
    const tookMs = await timeUntil(FOLLOWS_MS, `${ids.join(" ")} serve`, async () => {
      for (const node of living()) {
        const answered = [...(await listRespondingTasks(web.port, node.address, 9))].toSorted();
        if (answered.join() !== ids.toSorted().join()) {
          throw new Error(`${node.name} has ${answered.join(" ")}`);
        }
        const count = (await addresses(node, "tasks.web")).length;
        if (count !== ids.length) throw new Error(`${node.name} names ${count}`);
      }
      return true;
    });
    recordMeasurement(
      `without managers: ${what} -> ports and names follow everywhere`,
      `${tookMs} ms`,
    );
  }

  function living(): readonly LocalClusterNode[] {
    return cluster()
      .nodes()
      .filter(({ pids }) => pids.worker !== undefined);
  }
});
