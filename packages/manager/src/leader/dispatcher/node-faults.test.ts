import { expect } from "chai";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { DispatcherHarness, hello } from "./harness.testing.ts";

describe("the dispatcher", () => {
  it("stores a node's faults once the cluster's version allows it", () => {
    const stage = new DispatcherHarness(new SmallCluster(5, 1));
    const first = hello("w1");
    const faults = [{ check: "crun", problem: "crun is not installed", remedy: "Install it." }];
    stage.connect(1, "w1");
    stage.send(1, { ...first, description: { ...first.description, faults } });
    stage.join(2, "w2");
    const raise = (version: number): readonly string[] =>
      stage
        .change((cluster) => cluster.apply({ kind: "raise-version", version }))
        .filter((line) => line.includes("describe-node"));
    expect(raise(5)).to.deep.equal([]);
    expect(raise(6)).to.have.length(1);
  });
});
