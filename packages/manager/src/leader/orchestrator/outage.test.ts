import { expect } from "chai";
import { findOutageProblems } from "../../api/status/problems.ts";
import { NODE_RETURN_WAIT_MS } from "../../limits.ts";
import { OUTAGE_HOLD_MS } from "../../store/outage.ts";
import { describeColdStart } from "../scheduler/awaited-nodes.ts";
import { FALLBACK_REPORT_MS } from "./fallback.ts";
import { restartTasks } from "./restart.ts";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";

/** Two replicas of `web` on each of w1, w2, … */
function spread(nodes: number, shape: ServiceShape = {}) {
  const cluster = new SmallCluster();
  for (let n = 1; n <= nodes; n += 1) cluster.join(`w${n}`);
  cluster.create("web", { replicas: 2 * nodes, ...shape });
  cluster.converge();
  cluster.advance(60_000);
  return cluster;
}

function silence(cluster: SmallCluster, ...names: string[]) {
  for (const name of names) cluster.down(name, "silent for 3 s", "silent");
}

function comeBack(cluster: SmallCluster, name: string, afterMs = 1000) {
  cluster.advance(afterMs);
  cluster.join(name, { session: `s${cluster.view.index}` });
  cluster.converge();
  cluster.advance(FALLBACK_REPORT_MS);
  cluster.converge();
}

const wanted = (cluster: SmallCluster, name = "web") =>
  cluster.tasks(name).filter(({ desired }) => desired === "running");
const ids = (cluster: SmallCluster, name = "web") => wanted(cluster, name).map(({ id }) => id);
const places = (cluster: SmallCluster, name = "web") =>
  wanted(cluster, name).map(({ nodeId }) => nodeId ?? "-");

describe("most nodes go silent at once", () => {
  it("holds replacements back for five minutes, under any leader, and says so (O21)", () => {
    const cluster = spread(3);
    const before = ids(cluster);
    silence(cluster, "w1", "w2");
    const until = cluster.now + OUTAGE_HOLD_MS;
    cluster.converge();
    cluster.changeLeader();
    expect(ids(cluster)).to.deep.equal(before);
    expect(cluster.decide(restartTasks)).to.deep.equal({ commands: [], again: until });
    const { problem, remedy } = findOutageProblems(cluster.view, cluster.now)[0] ?? {};
    expect(problem).to.contain("2 of 3 nodes").and.to.contain("5 min");
    expect(remedy).to.contain("--availability drain w1");
    cluster.advance(OUTAGE_HOLD_MS);
    cluster.converge();
    expect(places(cluster)).to.deep.equal(Array(6).fill("w3"));
    expect(findOutageProblems(cluster.view, cluster.now)).to.deep.equal([]);
  });

  const atOnce: Record<string, (cluster: SmallCluster) => void> = {
    "half of the nodes are silent": (cluster) => silence(cluster, "w1", "w2"),
    "the workers' processes have ended": (cluster) => {
      for (const name of ["w1", "w2", "w3"]) cluster.down(name, "connection refused", "ended");
    },
    "the nodes went silent minutes apart": (cluster) => {
      for (const name of ["w1", "w2", "w3"]) {
        silence(cluster, name);
        cluster.advance(120_000);
      }
    },
    "the operator drains the silent nodes": (cluster) => {
      silence(cluster, "w1", "w2", "w3");
      for (const name of ["w1", "w2", "w3"]) cluster.setNode(name, { availability: "drain" });
    },
  };
  for (const [when, act] of Object.entries(atOnce)) {
    it(`replaces at once when ${when}`, () => {
      const cluster = spread(4);
      act(cluster);
      cluster.converge();
      const states = wanted(cluster).map(({ nodeId }) => cluster.node(String(nodeId)).status.state);
      expect(states).to.deep.equal(Array(8).fill("ready"));
    });
  }

  it("gives a service without a reachable replica exactly one", () => {
    const cluster = spread(2);
    cluster.join("w3");
    cluster.advance(1000);
    silence(cluster, "w1", "w2");
    cluster.converge();
    expect(places(cluster).filter((node) => node === "w3")).to.have.length(1);
    expect(wanted(cluster)).to.have.length(4);
  });

  it("gives it none that skein.placement.wait or a drained node would not get", () => {
    const cluster = spread(2, { labels: { "skein.placement.wait": "1m" } });
    cluster.create("api");
    cluster.converge();
    cluster.join("manager", { role: "manager", availability: "drain" });
    silence(cluster, "w1", "w2");
    cluster.converge();
    expect(cluster.tasks("web")).to.have.length(4);
    expect(places(cluster, "api")).to.include("-").and.to.not.include("manager");
  });

  const orders = [
    ["w1", "w2", "w3"],
    ["w3", "w2", "w1"],
    ["w2", "w3", "w1"],
  ];
  for (const order of orders) {
    it(`stops and moves nothing when the nodes go down one by one and return as ${order}`, () => {
      const cluster = spread(3);
      for (const name of ["a", "b", "c"]) cluster.create(name);
      cluster.converge();
      const all = () => ["web", "a", "b", "c"].flatMap((name) => ids(cluster, name));
      const before = all();
      for (const name of ["w1", "w2", "w3"]) {
        cluster.advance(300);
        silence(cluster, name);
        cluster.settle();
      }
      cluster.advance(20_000);
      for (const name of order) comeBack(cluster, name, 2000);
      expect(all()).to.deep.equal(before);
    });
  }

  it("stops nothing when a replacement was replaced too, and its node returns first", () => {
    const cluster = spread(4);
    const before = ids(cluster);
    // These nodes are already cut off, so none of them starts a replacement.
    silence(cluster, "w1");
    cluster.settle();
    const second = wanted(cluster).find(({ id }) => !before.includes(id))?.nodeId ?? "";
    const others = ["w2", "w3", "w4"].filter((name) => name !== second);
    silence(cluster, second);
    cluster.run(restartTasks);
    silence(cluster, ...others);
    cluster.settle();

    for (const name of [second, "w1", ...others]) comeBack(cluster, name);
    expect(ids(cluster)).to.deep.equal(before);
  });

  it("replaces the tasks of a node that does not return with the others", () => {
    const cluster = spread(3);
    silence(cluster, "w1", "w2", "w3");
    cluster.settle();
    comeBack(cluster, "w1");
    comeBack(cluster, "w2");
    expect(places(cluster)).to.include("w3");
    cluster.advance(NODE_RETURN_WAIT_MS);
    cluster.converge();
    expect(places(cluster).toSorted()).to.deep.equal(["w1", "w1", "w1", "w2", "w2", "w2"]);
  });
});

describe("a cold start", () => {
  /** The power failed. The managers are back and have found no worker yet. */
  function restarted() {
    const cluster = spread(3);
    cluster.changeLeader(true);
    cluster.coldStart = describeColdStart(cluster.view, cluster.now);
    cluster.advance(1300);
    for (const name of ["w1", "w2", "w3"]) cluster.down(name, "connection refused", "ended");
    cluster.settle();
    return cluster;
  }

  function boot(cluster: SmallCluster, name: string, afterMs: number) {
    cluster.advance(afterMs);
    cluster.join(name, { session: "rebooted" });
    for (const { id } of cluster.view.tasksOfNode(cluster.node(name).id))
      cluster.report(id, { state: "failed" });
    cluster.converge();
  }

  it("brings replicas back spread, even if the managers were a minute early", () => {
    const cluster = restarted();
    boot(cluster, "w2", 60_000);
    expect(cluster.describe("web").filter((line) => line.endsWith("w2 running"))).to.have.length(2);
    const waiting = wanted(cluster).find(({ nodeId }) => nodeId === undefined);
    expect(waiting?.status.error).to.match(/^waiting up to 10 s for w[13] to reconnect/);
    boot(cluster, "w1", 4000);
    boot(cluster, "w3", 4000);
    expect(places(cluster).toSorted()).to.deep.equal(["w1", "w1", "w2", "w2", "w3", "w3"]);
  });

  it("does not wait longer than 10 s for a node, nor at all for a new service", () => {
    const cluster = restarted();
    boot(cluster, "w1", 1000);
    cluster.create("new");
    cluster.converge();
    expect(places(cluster, "new")).to.deep.equal(["w1"]);
    cluster.advance(NODE_RETURN_WAIT_MS);
    cluster.converge();
    expect(places(cluster)).to.deep.equal(Array(6).fill("w1"));
  });

  it("does not delay the failover of a node that has returned and then dies", () => {
    const cluster = restarted();
    for (const name of ["w1", "w2", "w3"]) boot(cluster, name, 100);
    cluster.down("w1", "connection refused", "ended");
    cluster.converge();
    expect(places(cluster).toSorted()).to.deep.equal(["w2", "w2", "w2", "w3", "w3", "w3"]);
  });
});
