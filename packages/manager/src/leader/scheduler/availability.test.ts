import type { NodeSpec } from "@skein/common/model/node";
import { expect } from "chai";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { explainMissingTasks } from "../../api/status/unavailable-nodes.ts";
import { findOutages } from "../../store/outage.ts";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { acceptsNewTask } from "./availability.ts";

const LABELS = { "skein.reserved": "true", zone: "a" };
const ON_MANAGER = { constraints: ["node.role == manager"] };

function createCluster(spec: Partial<NodeSpec> = {}): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("m1", { role: "manager", availability: "pause", labels: LABELS, ...spec });
  cluster.join("w1");
  return cluster;
}

function listNodes(cluster: SmallCluster, name: string): readonly (string | undefined)[] {
  cluster.converge();
  const wanted = cluster.tasks(name).filter(({ desired }) => desired === "running");
  return wanted.map(({ nodeId }) => nodeId);
}

describe("a reserved node", () => {
  const selecting = [
    ...["node.role==manager", "node.role != worker", "node.id==m1", "node.hostname in (M1, w1)"],
    ...["node.labels.zone==a", "node.labels.zone exists", "node.id==w1 || node.id==m1"],
  ];
  const others = [
    ...["node.role in (manager, worker)", "node.hostname!=w1", "node.labels.zone!=b"],
    ...["node.labels.disk not exists", "node.platform.os==linux", "node.id==w1 || node.id!=w2"],
  ];
  for (const text of [...selecting, ...others]) {
    const isSelected = selecting.includes(text);
    it(`is ${isSelected ? "" : "not "}selected by ${text}`, () => {
      const cluster = createCluster();
      expect(acceptsNewTask(cluster.node("m1"), [text])).to.equal(isSelected);
    });
  }

  it("runs the replicated and global services that select it, and no others", () => {
    const cluster = createCluster();
    const mode = { kind: "global" } as const;
    cluster.create("proxy", { replicas: 2, task: ON_MANAGER });
    cluster.create("agent", { mode, task: ON_MANAGER });
    cluster.create("web", { replicas: 2 });
    cluster.create("logs", { mode });
    const nodes = ["proxy", "agent", "web", "logs"].map((name) => listNodes(cluster, name));
    expect(nodes).to.deep.equal([["m1", "m1"], ["m1"], ["w1", "w1"], ["w1"]]);
  });

  it("gives up a task that no longer selects it", () => {
    const cluster = createCluster();
    cluster.create("proxy", { task: ON_MANAGER });
    cluster.create("agent", { mode: { kind: "global" }, task: ON_MANAGER });
    cluster.converge();
    for (const name of ["proxy", "agent"]) {
      cluster.change(name, { task: { constraints: [] } });
      expect(listNodes(cluster, name)).to.deep.equal(["w1"]);
    }
    expect(cluster.slot("proxy", 1).reason).to.equal("node m1 is reserved");
  });

  it("takes nothing when drained, or without the label", () => {
    const drained = createCluster({ availability: "drain" });
    for (const cluster of [drained, createCluster({ labels: {} })]) {
      cluster.create("proxy", { task: ON_MANAGER });
      expect(listNodes(cluster, "proxy")).to.deep.equal([undefined]);
    }
  });

  it("does not count in an outage", () => {
    const cluster = createCluster();
    cluster.join("m2", { role: "manager", availability: "pause", labels: LABELS });
    cluster.join("w2");
    cluster.advance(1000);
    for (const name of ["w1", "w2"]) cluster.down(name);
    expect([...findOutages(cluster.view).keys()]).to.deep.equal(["w1", "w2"]);
  });
});

describe("a service whose only nodes are drained", () => {
  const remedy = "skein node update --availability active m1";

  it("has the command that activates one as its remedy", () => {
    const cluster = createCluster({ availability: "drain" });
    cluster.create("proxy", { task: ON_MANAGER });
    cluster.converge();
    const [found] = findServiceProblems(cluster.view, cluster.service("proxy"), cluster.now);
    expect(found?.problem).to.match(/no suitable node .*; m1 could run it, but is drained$/);
    expect(found?.remedy).to.equal(remedy);
  });

  it("says so if it is global, and has no task", () => {
    const cluster = createCluster({ availability: "drain" });
    cluster.create("agent", { mode: { kind: "global" }, task: ON_MANAGER });
    cluster.converge();
    expect(explainMissingTasks(cluster.view, cluster.service("agent"))).to.deep.equal([
      { object: "service agent", problem: "no task: m1 could run it, but is drained", remedy },
    ]);
  });
});
