import { expect } from "chai";
import { DRAIN_OVERLAP_MS_MAX, UPDATE_PENDING_MS_MAX } from "../../limits.ts";
import { enforceConstraints } from "./enforce.ts";
import { SmallCluster } from "./small-cluster.testing.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

function placed(): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("w1", { labels: { zone: "a" } });
  cluster.create("web", { task: { constraints: ["node.labels.zone==a"] } });
  cluster.converge();
  return cluster;
}

describe("enforce", () => {
  it("ends and replaces a task whose node lost the label", () => {
    const cluster = placed();
    cluster.join("w2", { labels: { zone: "A" } });
    cluster.setNode("w1", { labels: {} });
    cluster.converge();
    const reason = "node w1 no longer satisfies node.labels.zone==a";
    expect(cluster.slot("web", 1).reason).to.equal(reason);
    expect(cluster.describe("web")).to.deep.equal([
      "web.1 w1 shutdown wanted=shutdown",
      "web.1 w2 running",
    ]);
  });

  it("checks tasks against the service's current constraints", () => {
    const cluster = placed();
    cluster.join("w2", { labels: { zone: "b" } });
    cluster.change("web", { task: { constraints: ["node.labels.zone==b"] } });
    cluster.converge();
    expect(cluster.task("web", 1).nodeId).to.equal("w2");
  });

  it("keeps tasks serving for a while if no node meets the constraints, and says why", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    cluster.change("web", { task: { constraints: ["node.labels.zome==a"] } });
    cluster.converge();
    const serving = ["web.1 w1 running", "web.1 - pending", "web.2 w1 running", "web.2 - pending"];
    expect(cluster.describe("web")).to.deep.equal(serving);
    expect(cluster.task("web", 1).status.error).to.match(/constraints not satisfied on 1 node/);
    cluster.advance(DRAIN_OVERLAP_MS_MAX);
    cluster.converge();
    expect(cluster.describe("web")[0]).to.equal("web.1 w1 shutdown wanted=shutdown");
  });

  it("keeps a stop-first task until its replacement has a node, and never runs both", () => {
    const cluster = placed();
    cluster.change("web", {
      update: UPDATE_DEFAULTS,
      task: { constraints: ["node.labels.zone==b"] },
    });
    cluster.converge();
    cluster.advance(DRAIN_OVERLAP_MS_MAX - 1);
    cluster.converge();
    expect(cluster.describe("web")).to.deep.equal([
      "web.1 w1 running",
      "web.1 - pending wanted=ready",
    ]);

    cluster.join("w2", { labels: { zone: "b" } });
    cluster.settle();
    expect(cluster.describe("web")).to.deep.equal([
      "web.1 w1 running wanted=shutdown",
      "web.1 w2 assigned wanted=ready",
    ]);
    cluster.converge();
    expect(cluster.describe("web")[1]).to.equal("web.1 w2 running");
  });

  it("lets an update give up in time on a held replacement that no node matches", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    const update = { ...UPDATE_DEFAULTS, delayMs: 5000, failureAction: "rollback" } as const;
    cluster.create("web", { replicas: 2, update });
    cluster.converge();
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.converge();
    cluster.change("web", { task: { forceUpdate: 1, constraints: ["node.labels.zome==a"] } });
    cluster.converge();
    expect(cluster.describe("web")).to.include("web.1 - pending wanted=ready");

    cluster.advance(UPDATE_PENDING_MS_MAX - 1);
    cluster.converge();
    expect(cluster.service("web").updateStatus?.state).to.equal("updating");
    cluster.advance(1);
    cluster.converge();
    expect(cluster.service("web").updateStatus?.state).to.match(/^rollback_/);
    expect(cluster.describe("web")).to.include.members(["web.1 w1 running", "web.2 w1 running"]);
  });

  it("returns to one task per slot when the constraints are corrected", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web");
    cluster.converge();
    cluster.change("web", { task: { constraints: ["node.labels.zome==a"] } });
    cluster.converge();
    cluster.change("web", { task: { constraints: [] } });
    cluster.converge();
    const running = cluster.tasks("web").filter(({ status }) => status.state === "running");
    expect(running).to.have.length(1);
  });

  it("leaves a task alone that still fits new constraints", () => {
    const cluster = placed();
    cluster.change("web", { task: { constraints: ["node.role==worker"] } });
    cluster.converge();
    expect(cluster.describe("web")).to.deep.equal(["web.1 w1 running"]);
  });

  it("moves replicas beyond a limit that was lowered, and none when it is raised", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { replicas: 3 });
    cluster.converge();
    cluster.join("w2");
    cluster.change("web", { task: { maxReplicasPerNode: 2 } });
    cluster.converge();
    expect(cluster.slot("web", 3).reason).to.equal("node w1 runs more than 2 replicas");
    const settled = cluster.describe("web");
    expect(settled).to.deep.equal([
      "web.1 w1 running",
      "web.2 w1 running",
      "web.3 w1 shutdown wanted=shutdown",
      "web.3 w2 running",
    ]);
    cluster.change("web", { task: { maxReplicasPerNode: 5 } });
    cluster.converge();
    expect(cluster.describe("web")).to.deep.equal(settled);
  });

  for (const availability of ["pause", "drain"] as const) {
    it(`ignores the tasks of a node whose availability is ${availability}`, () => {
      const cluster = placed();
      cluster.setNode("w1", { labels: {}, availability });
      expect(cluster.decide(enforceConstraints).commands).to.deep.equal([]);
    });
  }
});
