import { expect } from "chai";
import { affectsControllers } from "../leader/controllers.ts";
import { SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";
import { isSessionChange } from "./session-change.ts";

describe("a node's new session", () => {
  const changesOf = (act: (cluster: SmallCluster) => void, isDown = false) => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    if (isDown) cluster.down("w1");
    cluster.changes = [];
    act(cluster);
    return cluster.changes;
  };
  const reconnect = (cluster: SmallCluster) => cluster.join("w1", { session: "s2" });

  it("is recognized only if nothing else about the node changes", () => {
    const results = [
      changesOf(reconnect),
      changesOf(reconnect, true),
      changesOf((cluster) => cluster.join("w1", { session: "s2", cpus: 1 })),
      changesOf((cluster) => cluster.join("w2")),
      changesOf((cluster) => cluster.setNode("w1", { role: "manager" })),
    ].map((changes) => changes.map(isSessionChange));
    expect(results).to.deep.equal([[true], [false], [false], [false], [false]]);
  });

  it("runs no controller, except after a cold start", () => {
    expect(affectsControllers(changesOf(reconnect), false)).to.equal(false);
    expect(affectsControllers(changesOf(reconnect), true)).to.equal(true);
    expect(affectsControllers(changesOf(reconnect, true), false)).to.equal(true);
  });
});
