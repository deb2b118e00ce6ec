/**
 * Shared setup for the failure suites. It builds once, always takes clusters down, prints the tail
 * of each node's log when a test fails, and prints the figures at the end.
 *
 * The tests of this folder start clusters as a user does, and then kill, freeze and partition their
 * processes. Meanwhile requests go to a published port, through 127.0.0.1 and every living node. A
 * failed request fails the test, unless a process that was killed had accepted it. A run prints the
 * recovery times that it saw; `npm run bench -- recovery` measures them.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { textAt } from "@skein/cli/api/json-path";
import { must } from "@skein/common/assert";
import { expect } from "chai";
import { LocalCluster, REPOSITORY } from "../../support/local-cluster.ts";
import { until } from "../../support/wait.ts";

const LOG_LINES_SHOWN = 25;

const measurements: string[] = [];
let shared: LocalCluster | undefined;

before(function build() {
  // `npm test` has built already. On another Node.js, a build would reinstall the dependencies.
  if (process.env["SKEIN_TEST_OUTCOME"] !== undefined) return;
  this.timeout(180_000);
  const built = spawnSync(process.execPath, ["scripts/bootstrap.mjs", "build"], {
    cwd: REPOSITORY,
    stdio: "inherit",
  });
  expect(built.status, "exit code of the build").to.equal(0);
});

after("the shared cluster goes down", () => shared && takeDown(shared));

after("figures", () => {
  if (measurements.length > 0)
    console.log(`\n  seen:\n${measurements.map((line) => `    ${line}\n`).join("")}`);
});

// An interrupted run must not leave a cluster behind either.
process.once("exit", () => {
  for (const cluster of LocalCluster.open) cluster.kill();
});

export function recordMeasurement(what: string, value: string): void {
  measurements.push(`${what}: ${value}`);
}

/** Starts a cluster before the enclosing `describe`, and checks afterwards that nothing is left. */
export function useCluster(managers: number, workers: number): () => LocalCluster {
  let cluster: LocalCluster | undefined;
  const get = (): LocalCluster => {
    if (cluster === undefined) throw new Error("the cluster is not up");
    return cluster;
  };
  before("up", async function up() {
    this.timeout(90_000);
    cluster = new LocalCluster();
    await cluster.up(managers, workers);
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state === "failed") showLogs(get());
  });
  after("down", function down() {
    this.timeout(60_000);
    return takeDown(get());
  });
  return get;
}

/**
 * Like `useCluster(1, 3)`, but one cluster serves all files of this process. It is for tests that
 * leave every node running and active. Their services are removed after each `describe`.
 */
export function useSharedCluster(): () => LocalCluster {
  const get = (): LocalCluster => must(shared, "the shared cluster");
  before("up", async function up() {
    this.timeout(90_000);
    if (shared !== undefined) return;
    shared = new LocalCluster();
    await shared.up(1, 3);
  });
  afterEach("logs of a failure", function logs() {
    if (this.currentTest?.state === "failed") showLogs(get());
  });
  after("remove the services", async () => {
    for (const service of await get().get("/services")) {
      await get().request(`DELETE /services/${textAt(service, "ID")}`);
    }
    await until(30_000, "no task is left", async () => {
      return get().taskPids().length + (await get().get("/tasks")).length === 0;
    });
  });
  return get;
}

async function takeDown(cluster: LocalCluster): Promise<void> {
  await cluster.down();
  expect(cluster.leftBehind(), "processes left behind").to.deep.equal([]);
  expect(existsSync(cluster.stateDir), "state directory left behind").to.equal(false);
}

function showLogs(cluster: LocalCluster): void {
  for (const node of cluster.nodes()) {
    const lines = existsSync(node.log) ? readFileSync(node.log, "utf8").trimEnd().split("\n") : [];
    console.log(`--- ${node.name} (${node.id}) ${JSON.stringify(node.pids)}`);
    for (const line of lines.slice(-LOG_LINES_SHOWN)) console.log(line);
  }
}
