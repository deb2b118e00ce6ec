/** The leader is partitioned from its followers, and returns. */

import { fieldAt, numberAt, textAt } from "@skein/cli/api/json-path";
import { expect } from "chai";
import { until } from "../support/wait.ts";
import { recordMeasurement, useCluster } from "./support/suite.ts";

describe("leader cut off", function leaderCutOff() {
  this.timeout(60_000);
  const cluster = useCluster(3, 0);

  it("a leader without followers rejects writes; the others elect another and write", async () => {
    const leader = await cluster().leader();
    const other = cluster()
      .managers()
      .find((node) => node.id !== leader.id);
    if (other === undefined) throw new Error("there is one manager only");
    expect((await cluster().writeConfig("before", leader)).status).to.equal(201);
    await cluster().skein("partition", leader.name, "/", "rest");
    const since = performance.now();
    await until(10_000, "a write through the majority", async () => {
      return (await cluster().writeConfig("during", other)).status !== 500;
    });
    recordMeasurement(
      "leader cut off -> write accepted by the others",
      `${Math.round(performance.now() - since)} ms`,
    );
    const [read, write] = await Promise.all([
      cluster().request("GET /configs", { node: leader }),
      cluster().writeConfig("in-vain", leader),
    ]);
    for (const { status, message } of [read, write]) {
      expect(status, String(message)).to.equal(500);
      expect(String(message)).to.match(/does not have a leader|outcome unknown/);
    }
    const status = await cluster().request("GET /skein/v1/status", { node: leader });
    expect(fieldAt(status.body, "stale")).to.equal(true);
  });

  it("after healing, the old leader follows and has the writes that it missed", async () => {
    await cluster().skein("heal");
    for (const node of cluster().managers()) {
      await until(10_000, `${node.name} serves reads`, async () => {
        const { status, body } = await cluster().request("GET /configs", { node });
        if (status !== 200) return false;
        const names = Array.isArray(body) ? body.map((one) => textAt(one, "Spec", "Name")) : [];
        expect(names, node.name)
          .to.include.members(["before", "during"])
          .and.not.include("in-vain");
        return true;
      });
      const { body } = await cluster().request("GET /skein/v1/status", { node });
      expect(numberAt(body, "quorum", "voters")).to.equal(3);
    }
  });
});
