import { nodeId, sessionId } from "@skein/common/ids";
import { expect } from "chai";
import { findClusterProblems, type RaftSummary } from "../../api/status/problems.ts";
import { findOutages } from "../../store/outage.ts";
import { describeNode, joinNode } from "../../store/testing.ts";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";

const LOCAL = ["w1", "w2"];

function startLocal(cluster: SmallCluster, name: string): void {
  const description = { ...describeNode(name), namespaces: ["local-files"] };
  const session = sessionId(`${name}-${cluster.view.index}`);
  cluster.apply({ ...joinNode(name), name, description, session });
}

/** Two replicas that may spread run on the local nodes. Then the idle machine `pi` joins. */
function createJoinedCluster(): SmallCluster {
  const cluster = new SmallCluster();
  for (const name of LOCAL) startLocal(cluster, name);
  cluster.create("web", { replicas: 2, labels: { "skein.stay-local": "false" } });
  cluster.converge();
  cluster.join("pi");
  cluster.advance(60_000);
  return cluster;
}

function stopNodes(cluster: SmallCluster, names: readonly string[]): void {
  for (const name of names) {
    cluster.down(name, "worker was stopped", "stopped");
    cluster.converge();
  }
}

function listNodes(cluster: SmallCluster, slots = [1, 2]): readonly string[] {
  return slots.map((slot) => cluster.task("web", slot).nodeId ?? "none").sort();
}

describe("a local cluster that is stopped", () => {
  it("starts nothing on a joined machine, and gets its replicas back", () => {
    const cluster = createJoinedCluster();
    stopNodes(cluster, LOCAL);
    cluster.changeLeader();
    cluster.advance(3_600_000);
    cluster.converge();
    expect(listNodes(cluster)).to.deep.equal(["none", "none"]);
    expect(cluster.task("web", 1).status.error).to.include("stopped local nodes do not start on 1");
    for (const name of LOCAL) startLocal(cluster, name);
    cluster.converge();
    expect(listNodes(cluster)).to.deep.equal(LOCAL);
    cluster.down("w1");
    cluster.converge();
    expect(listNodes(cluster), "a later failure").to.deep.equal(["pi", "w2"]);
  });

  it("gets its replicas back although no leader heard of the stop", () => {
    const cluster = createJoinedCluster();
    for (const slot of [1, 2]) cluster.report(cluster.task("web", slot).id, { state: "shutdown" });
    cluster.converge();
    expect(listNodes(cluster)).to.deep.equal(LOCAL);
  });

  it("holds back no other task of the service", () => {
    const cluster = createJoinedCluster();
    stopNodes(cluster, LOCAL);
    cluster.change("web", { replicas: 3 });
    cluster.converge();
    expect(listNodes(cluster, [1, 2, 3])).to.deep.equal(["none", "none", "pi"]);
  });

  it("gives its replicas up for a forced update", () => {
    const cluster = createJoinedCluster();
    stopNodes(cluster, LOCAL);
    cluster.change("web", { task: { forceUpdate: 1 } });
    for (let step = 0; step < 3; step += 1) {
      cluster.converge();
      cluster.advance(10_000);
    }
    expect(listNodes(cluster)).to.deep.equal(["pi", "pi"]);
  });

  it("gives its replicas up once its nodes are removed", () => {
    const cluster = createJoinedCluster();
    stopNodes(cluster, LOCAL);
    for (const name of LOCAL)
      cluster.apply({ kind: "remove-node", nodeId: nodeId(name), force: false });
    cluster.converge();
    expect(listNodes(cluster)).to.deep.equal(["pi", "pi"]);
  });
});

describe("the remedy for a node that is down", () => {
  const leader = { nodeId: "pi", address: "" };
  const quorum = { voters: 1, contact: 1 };
  const base = { role: "follower", term: 1, reachable: new Map(), quorum, commit: 1, applied: 1 };
  const listRemedies = ({ view }: SmallCluster, raft: RaftSummary = { ...base, leader }) =>
    findClusterProblems({ view, raft })
      .filter(({ kind }) => kind === "node-down" || kind === "no-majority")
      .map(({ remedy }) => remedy.split(", or remove")[0]);

  it("is a bare command while all nodes are local", () => {
    const cluster = new SmallCluster();
    for (const name of LOCAL) startLocal(cluster, name);
    cluster.down("w1");
    expect(listRemedies(cluster)).to.deep.equal(["skein start w1"]);
  });

  it("lists the local nodes to start in a field", () => {
    const cluster = createJoinedCluster();
    for (const name of ["w1", "pi"]) cluster.down(name);
    const reachable = new Map(["w1", "pi"].map((name) => [name, false]));
    const list = (raft: RaftSummary) =>
      findClusterProblems({ view: cluster.view, raft }).map((one) => [one.kind, one.nodesToStart]);
    expect(list({ ...base, leader })).to.deep.include(["node-down", ["w1"]]);
    expect(list({ ...base, leader })).to.deep.include(["node-down", undefined]);
    expect(list({ ...base, reachable })).to.deep.include(["no-majority", ["w1"]]);
  });

  it("names the machine and its command once another has joined", () => {
    const cluster = createJoinedCluster();
    for (const name of ["w1", "pi"]) cluster.down(name);
    const remedies = [
      "on the machine of skein up, run: skein start w1",
      "on pi, check the network and run: skein join",
    ];
    expect(listRemedies(cluster)).to.have.members(remedies);
    const reachable = new Map(["w1", "pi"].map((name) => [name, false]));
    const lost = { ...base, reachable, quorum: { voters: 3, contact: 1 } };
    expect(listRemedies(cluster, lost)).to.deep.equal([remedies.join("; ")]);
  });

  it("is skein up after skein down", () => {
    const cluster = createJoinedCluster();
    stopNodes(cluster, LOCAL);
    const remedy = "on the machine of skein up, run: skein up --detach";
    expect(listRemedies(cluster)).to.deep.equal([remedy, remedy]);
  });
});

describe("local nodes that go silent", () => {
  /** Returns where the replicas are. The local manager m1 has none. */
  function silence(names: readonly string[], role: "manager" | "worker"): readonly string[] {
    const cluster = createJoinedCluster();
    cluster.join("nuc", { role });
    for (const name of ["w3", "m1"]) startLocal(cluster, name);
    cluster.advance(60_000);
    for (const name of names) cluster.down(name, "silent for 3 s", "silent");
    cluster.converge();
    return listNodes(cluster);
  }

  it("count as one if their whole machine is lost", () => {
    expect(silence([...LOCAL, "w3", "m1"], "manager")).to.deep.equal(["nuc", "pi"]);
  });

  it("count singly while one of them is left, or no other machine has a manager", () => {
    const cluster = createJoinedCluster();
    for (const name of ["w3", "w4", "m1"]) startLocal(cluster, name);
    cluster.join("nuc", { role: "manager" });
    cluster.advance(60_000);
    for (const name of [...LOCAL, "w3", "w4"]) cluster.down(name, "silent for 3 s", "silent");
    expect(findOutages(cluster.view).size).to.equal(4);
    expect(silence([...LOCAL, "w3", "m1"], "worker")).to.include.oneOf(LOCAL);
  });
});
