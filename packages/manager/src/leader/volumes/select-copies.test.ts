import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { buildVolumeRules } from "./assignment.ts";
import { on, VolumeCluster } from "./cluster.testing.ts";

describe("the choice among a volume's copies", () => {
  let cluster: VolumeCluster;
  beforeEach(() => {
    cluster = new VolumeCluster();
  });

  it("lets a renamed replica wait rather than take its sibling's copy", () => {
    cluster.runOn("w1", "db", "data");
    cluster.change("db", { replicas: 2 });
    const sibling = cluster.where("db", 2) ?? "";
    cluster.drop("db");
    cluster.add("pg", "data", on(sibling));
    expect(cluster.where("pg")).to.contain("waiting for volume data on w1 (does not meet");
  });

  it("gives a renamed replica the copy that was used last", () => {
    cluster.add("old", "data", on("w1"));
    cluster.converge();
    cluster.runOn("w2", "db", "data");
    for (const name of ["old", "db"]) cluster.drop(name);
    cluster.add("pg", "data");
    expect(cluster.where("pg")).to.equal("w2");
  });

  it("waits for the copy of a global task whose start was never reported", () => {
    cluster.add("agent", "data", { mode: { kind: "global" }, ...on("w2") });
    cluster.settle();
    cluster.setNode("w2", { availability: "pause" });
    cluster.add("db", "data");
    cluster.settle();
    expect(cluster.task("db", 1).status.error).to.contain("waiting for volume data on w2");
    cluster.removeNode("w2");
    expect(cluster.where("db")).to.equal("waiting for volume data on w2 (the node was removed)");
  });

  it("tells a further replica that its only node has lost the directory", () => {
    cluster.add("db", "data", on("w2"));
    cluster.converge();
    cluster.disk("w2", {});
    cluster.change("db", { replicas: 2 });
    expect(cluster.where("db", 2)).to.contain("data on w2 (its directory is missing there)");
  });

  it("keeps a task off the old copy if a restore overtakes its placement", () => {
    const [from, to] = [nodeId("w2"), nodeId("w3")];
    cluster.runOn("w2", "db", "data");
    cluster.setNode("w2", { availability: "drain" });
    cluster.converge();
    cluster.setNode("w2", { availability: "active" });
    cluster.disk("w3", { found: [{ name: "data", identity: "new", hasData: true }] });
    cluster.apply({ kind: "retire-volume", name: "data", nodeId: from, to });
    const items = [{ taskId: cluster.task("db", 1).id, nodeId: from }];
    cluster.apply({ kind: "assign-tasks", items });
    const task = cluster.task("db", 1);
    expect(task.nodeId).to.equal(from);
    expect(cluster.view.volumes.get("data/w2")).to.include({ isRetired: true });
    const { requiredVolumes } = buildVolumeRules(cluster.view, task, from);
    expect(requiredVolumes).to.deep.equal([{ name: "data", identity: "new" }]);
  });
});

describe("replicas that share their files", () => {
  const labels = { "skein.update.volumes": "shared" };
  const countNodes = (cluster: VolumeCluster) =>
    new Set([1, 2, 3].map((slot) => cluster.where("web", slot))).size;

  it("start on one node, and stay there when they are scaled", () => {
    const cluster = new VolumeCluster();
    cluster.add("web", "uploads cache", { labels, replicas: 2 });
    const node = cluster.where("web");
    cluster.change("web", { replicas: 3 });
    expect([2, 3].map((slot) => cluster.where("web", slot))).to.deep.equal([node, node]);
  });

  it("wait for the node with the files instead of starting on an empty copy", () => {
    const cluster = new VolumeCluster();
    cluster.runOn("w2", "web", "uploads", { labels });
    cluster.down("w2");
    cluster.change("web", { replicas: 2 });
    expect(cluster.where("web", 2)).to.match(/^waiting for volume uploads on w2/);
  });

  it("take the copies that they had under the service's former name", () => {
    const cluster = new VolumeCluster();
    cluster.add("old", "uploads", { replicas: 3 });
    const nodes = [1, 2, 3].map((slot) => cluster.where("old", slot));
    cluster.drop("old");
    cluster.converge();
    cluster.add("web", "uploads", { labels, replicas: 3 });
    expect([1, 2, 3].map((slot) => cluster.where("web", slot))).to.deep.equal(nodes);
  });

  it("spread if their placement says so, or if an earlier release created the service", () => {
    for (const [version, volume, shape] of [
      [13, "uploads", { labels }],
      [undefined, "uploads{{.Task.Slot}}", { labels }],
      [undefined, "uploads", { labels, task: { maxReplicasPerNode: 1 } }],
      [undefined, "uploads", { labels: { ...labels, "skein.placement.strategy": "spread" } }],
      [undefined, "uploads", { labels: { ...labels, "skein.placement.volumes": "failover" } }],
    ] as const) {
      const cluster = new VolumeCluster(version);
      cluster.add("web", volume, { ...shape, replicas: 3 });
      expect(countNodes(cluster), JSON.stringify([version, volume, shape])).to.equal(3);
    }
  });
});
