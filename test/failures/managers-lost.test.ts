/** Most or all managers are killed. Acknowledged writes survive, and refusals say why. */

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fieldAt, textAt } from "@skein/cli/api/json-path";
import { killProcess } from "@skein/common/system/process/kill";
import { readTaskMarkers } from "@skein/common/system/process/task-marks";
import { expect } from "chai";
import type { LocalCluster, LocalClusterNode } from "../support/local-cluster.ts";
import { pause, timeUntil, until } from "../support/wait.ts";
import { failures } from "./support/load.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";
import { getPid, listRespondingTasks, loadOn, nodeWithTask, runWeb, WEB } from "./support/web.ts";
import { configNames, Writes } from "./support/writes.ts";

describe("managers lost", function managersLost() {
  this.timeout(60_000);
  const cluster = useCluster(3, 2);

  it("all killed at once under writes: what was acknowledged is there, ports serve", async () => {
    const web = await runWeb(cluster(), { replicas: 2 });
    const load = loadOn(cluster(), web);
    const writes = new Writes(cluster(), "burst");
    await until(30_000, "writes are acknowledged", () => writes.acknowledged.length > 100);
    const killed = cluster().managers();
    killManagers(killed);
    const acknowledged = await writes.stop();
    await pause(1000);
    await cluster().seesEnd(...killed.map(({ pids }) => pids.manager));
    for (const { name } of cluster().managers()) await cluster().skein("start", name);
    const tookMs = await timeUntil(15_000, "a write after the restart", () => writes.one());
    recordMeasurement("3 managers killed and started -> write accepted", `${tookMs} ms`);
    const kept = await configNames(cluster());
    expect(
      acknowledged.filter((name) => !kept.has(name)),
      "lost",
    ).to.deep.equal([]);
    recordMeasurement(
      "acknowledged before all managers were killed",
      `${acknowledged.length} writes, all kept`,
    );
    expect(failures(await load.atLeast(100))).to.deep.equal([]);
  });

  it("every restarted manager applies the whole log", async () => {
    for (const node of cluster().managers()) {
      await timeUntil(20_000, `${node.name} has applied everything`, async () => {
        const { body } = await cluster().request("GET /skein/v1/status", { node });
        return (
          fieldAt(body, "applied") === fieldAt(body, "commit") &&
          fieldAt(body, "quorum", "voters") === 3
        );
      });
    }
  });

  it("two of three killed: writes and reads fail with a reason, status responds", async () => {
    const [survivor, ...others] = cluster().managers();
    if (survivor === undefined) throw new Error("there is no manager");
    const writes = new Writes(cluster(), "minority", survivor);
    await pause(500);
    killManagers(others);
    const since = performance.now();
    const response = await cluster().writeConfig("without-quorum", survivor);
    const tookMs = Math.round(performance.now() - since);
    recordMeasurement(
      "write without quorum -> answer",
      `${tookMs} ms: ${String(response.message)}`,
    );
    expect(response.status).to.equal(500);
    expect(String(response.message)).to.match(
      /does not have a leader|outcome unknown .*request id \w+/,
    );
    await writes.stop();
    await expectNoLeaderErrors(cluster(), survivor);
    await expectMarkedStale(cluster(), survivor);
    for (const { name } of others) await cluster().skein("start", name);
    await timeUntil(15_000, "a write after the restart", () => writes.one());
    const kept = await configNames(cluster());
    expect(
      writes.acknowledged.filter((name) => !kept.has(name)),
      "lost",
    ).to.deep.equal([]);
    expect(
      writes.refused.filter((name) => kept.has(name)),
      "refused but there",
    ).to.deep.equal([]);
  });

  it("a task that crashes without a majority comes back with its secret, and stays", async () => {
    const file = join(cluster().stateDir, "key.txt");
    writeFileSync(file, "hush");
    await cluster().skein("secret", "create", "key", file);
    const script = `echo "key: $(cat "$SKEIN_SECRETS_DIR/key")"; exec ${WEB.join(" ")}`;
    const options = { name: "solo", replicas: 1, flags: ["--secret", "key"] };
    const web = await runWeb(cluster(), { ...options, command: ["sh", "-c", script] });
    const [task] = await cluster().running("solo");
    const [id, { address }] = [textAt(task, "ID"), await nodeWithTask(cluster(), "solo")];
    const lost = cluster().managers();
    killManagers(lost);
    await cluster().seesEnd(...lost.map(({ pids }) => pids.manager));
    // The server is a child of that process, and answers until the node has ended it too.
    const pids = cluster()
      .taskPids()
      .filter((pid) => readTaskMarkers(pid).has(`SKEIN_TASK_ID=${id}`));
    expect(pids).not.to.deep.equal([]);
    killProcess(getPid(task), "SIGKILL");
    await until(
      10_000,
      "the task has ended",
      () => !pids.some((pid) => existsSync(`/proc/${pid}`)),
    );
    await until(20_000, "the task answers again", async () => {
      return (await listRespondingTasks(web.port, address, 1)).has(id);
    });
    for (const { name } of lost) await cluster().skein("start", name);
    const why = "restarted by its node without a leader after exit code 137";
    await until(20_000, "service ps explains the restart", async () => {
      return (await cluster().skein("service", "ps", "--no-trunc", "solo")).includes(why);
    });
    expect(await cluster().skein("explain", "solo")).to.include(`solo.1 was ${why}`);
    expect((await cluster().tasks("solo")).map((one) => textAt(one, "ID"))).to.deep.equal([id]);
    expect((await cluster().skein("service", "logs", "solo")).match(/key: hush/g)).to.have.length(
      2,
    );
  });
});

/** Checks that, without a quorum, reads and writes fail within the client's timeout and say why. */
async function expectNoLeaderErrors(cluster: LocalCluster, node: LocalClusterNode): Promise<void> {
  const since = performance.now();
  const [write, read] = await Promise.all([
    cluster.writeConfig("still-without-quorum", node),
    cluster.request("GET /services", { node }),
  ]);
  recordMeasurement("without a leader: write and read refused after", ms(since));
  for (const { status, message } of [write, read]) {
    expect(status, "dockerd's own").to.equal(500);
    expect(String(message)).to.match(/does not have a leader/);
  }
}

async function expectMarkedStale(cluster: LocalCluster, node: LocalClusterNode): Promise<void> {
  const ping = await cluster.request("GET /_ping", { node });
  expect(ping.status).to.equal(200);
  for (const path of ["/version", "/info"]) {
    expect((await cluster.request(`GET ${path}`, { node })).status, path).to.equal(200);
  }
  const status = await cluster.request("GET /skein/v1/status", { node });
  expect(fieldAt(status.body, "stale")).to.equal(true);
  const output = await cluster.attempt("status");
  expect(output.code, output.err).to.equal(0);
  expect(output.out)
    .to.match(/no leader/)
    .and.match(/1 of 3 managers/)
    .and.match(/out of date/);
}

function killManagers(nodes: readonly LocalClusterNode[]): void {
  for (const { pids } of nodes)
    if (pids.manager !== undefined) killProcess(pids.manager, "SIGKILL");
}

function ms(since: number): string {
  return `${Math.round(performance.now() - since)} ms`;
}
