/** `skein chaos` on the smallest cluster. full/chaos-apps.test.ts has the complete runs. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { expect } from "chai";
import { until } from "../support/wait.ts";

const SLOW_STARTER = "setTimeout(() => http.createServer((_, to) => to.end()).listen(3000), 2000)";

describe("skein chaos", () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await startCluster({ workers: 1 });
    await cluster.run({ name: "web", command: ["node", "-e", SLOW_STARTER], port: 3000 });
  });
  after(() => cluster?.stop());

  it("reports an outage with its cause", async () => {
    const { passed, faults } = await cluster.chaos("web", { only: "kill-task", maxOutageMs: 500 });
    expect(passed).to.equal(false);
    expect(faults[0]).to.include({ result: "outage-too-long", cause: "web has one replica" });
    expect(faults[0]?.repeat).to.include("chaos web --only kill-task:web --max-outage 0.5s");
  });

  it("rejects an app that fails without a fault", async () => {
    const error = await cluster.chaos("web", { check: "echo broken; exit 3" }).catch(String);
    expect(error).to.include("fails without a fault (the check exited with 3: broken)");
  });

  it("leaves the user's own fault alone", async () => {
    await cluster.slow("worker-1", { linkMs: 1 });
    expect(await cluster.chaos("web").catch(String)).to.match(/has a fault\nRun: skein .* heal/);
    expect(await cluster.skein("heal")).to.include("removed the delays of worker-1");
  });

  it("undoes its fault after Ctrl-C, even if nobody reads its output", async () => {
    const task = (await cluster.tasks("web")).find(({ Status }) => Status.State === "running");
    const isFrozen = () => readProcessStat(task?.Status.ContainerStatus?.PID ?? 0)?.state === "T";
    const args = ["--host", cluster.host, "chaos", "web", "--only=freeze-node"];
    const child = spawn(process.execPath, ["packages/cli/bin/skein", ...args]);
    const exited = once(child, "exit");
    await until(60_000, "the task is frozen", isFrozen);

    child.stderr.destroy();
    child.kill("SIGINT");
    expect(await exited).to.eql([130, null]);
    expect(isFrozen()).to.equal(false);
  });
});
