import { expect } from "chai";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { getRollout } from "./rollout.ts";
import { SmallCluster } from "./small-cluster.testing.ts";

function start(replicas: number, historyLimit = 5): SmallCluster {
  const cluster = new SmallCluster(historyLimit);
  for (const [name, zone] of Object.entries({ s1: "a", s2: "a", s3: "b" })) {
    cluster.join(name, { labels: { zone } });
  }
  cluster.create("web", { replicas, task: { spread: ["node.labels.zone"] } });
  return cluster;
}

/** Runs for some seconds, in which the program exits at once on the given nodes. */
function run(cluster: SmallCluster, seconds: number, broken = ["s3"]): void {
  for (let second = 0; second < seconds; second += 1) {
    cluster.converge();
    for (const { id, nodeId = "", status } of cluster.tasks("web")) {
      if (status.state !== "running" || !broken.includes(nodeId)) continue;
      cluster.report(id, { state: "failed", error: "exit 1" });
    }
    cluster.settle();
    cluster.advance(1000);
  }
}

describe("a program that fails only on the node of zone b", () => {
  // Up to four tasks are placed by a scan, and more by the tree.
  for (const replicas of [2, 4, 12]) {
    it(`reaches ${replicas} of ${replicas} in zone a (S3)`, () => {
      const cluster = start(replicas);
      run(cluster, 40);
      const rollout = getRollout(cluster.view, cluster.service("web"), cluster.now);
      expect(rollout).to.include({ state: "complete", ready: replicas });
    });
  }

  it("gets there with a short task history too", () => {
    const cluster = start(2, 2);
    run(cluster, 40);
    expect(cluster.describe("web").filter((line) => line.endsWith("running"))).to.have.length(2);
  });

  it("has that node named in the remedy and in the rollout", () => {
    const cluster = start(2);
    run(cluster, 3);
    const { view, now } = cluster;
    const problems = findServiceProblems(view, cluster.service("web"), now);
    expect(problems.find(({ kind }) => kind === "crash-loop")?.remedy).to.equal(
      "check node s3, since it fails only there: skein logs web",
    );
    expect(getRollout(view, cluster.service("web"), now).reason).to.match(/, only on node s3$/);
  });

  it("has no node named if it fails on others too", () => {
    const cluster = start(2);
    run(cluster, 3, ["s1", "s2", "s3"]);
    const problems = findServiceProblems(cluster.view, cluster.service("web"), cluster.now);
    expect(problems.find(({ kind }) => kind === "crash-loop")?.remedy).to.equal("skein logs web");
  });
});
