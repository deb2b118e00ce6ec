/** A scheduled job starts by the real clock. test/sim has the elections and the wrong clocks. */
import { startCluster } from "@skein/cli/library";
import type { TestCluster } from "@skein/cli/library/declarations";
import { expect } from "chai";
import { until } from "../support/wait.ts";

describe("a scheduled job", function () {
  this.timeout(180_000);
  let cluster: TestCluster;
  before(async () => {
    cluster = await startCluster({ managers: 1, workers: 1 });
  });
  after(() => cluster?.stop());

  it("runs when its minute begins, and not before", async () => {
    const due = Math.ceil(Date.now() / 60_000) * 60;
    await cluster.skein("run", "--name=clock", "--schedule=* * * * *", "--", "date", "+at %s");
    await until(120_000, "a run has ended", async () => {
      return (await cluster.tasks("clock")).some(({ Status }) => Status.State === "complete");
    });
    const [, seconds] = /at (\d+)/.exec(await cluster.skein("logs", "clock")) ?? [];
    expect(Number(seconds)).to.be.at.least(due);
  });
});
