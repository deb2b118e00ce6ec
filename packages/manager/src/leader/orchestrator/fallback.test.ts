import { expect } from "chai";
import { findStoreViolations } from "../../store/invariants.ts";
import { scheduleTasks } from "../scheduler/schedule.ts";
import { FALLBACK_REPORT_MS } from "./fallback.ts";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";

const ENDED = "worker process exited: connection refused";

/** web.1 runs on w1. The spare nodes join afterwards. */
function running(spare = ["w2", "w3"], shape: ServiceShape = {}) {
  const cluster = new SmallCluster();
  cluster.join("w1");
  cluster.create("web", shape);
  cluster.converge();
  for (const name of spare) cluster.join(name);
  cluster.advance(60_000);
  return cluster;
}

function comeBack(cluster: SmallCluster, name: string) {
  cluster.advance(100);
  cluster.join(name, { session: `s${cluster.view.index}` });
  cluster.settle();
  cluster.advance(FALLBACK_REPORT_MS);
  cluster.settle();
  expect(findStoreViolations(cluster.view)).to.deep.equal([]);
}

describe("the task of a node that is down", () => {
  it("stays wanted until its replacement serves (O17)", () => {
    const cluster = running(["w2"]);
    cluster.down("w1");
    cluster.settle();
    const { id } = cluster.task("web", 1);
    cluster.report(id, { state: "running" });
    cluster.advance(3_600_000);
    cluster.changeLeader();
    cluster.settle();
    expect(cluster.describe("web")).to.deep.equal(["web.1 w1 running", "web.1 w2 running"]);
    cluster.report(id, { state: "running", inRotation: true });
    cluster.settle();
    expect(cluster.describe("web")[0]).to.equal("web.1 w1 running wanted=shutdown");
  });

  it("keeps its slot if the node returns first, and the replacement is stopped (O18)", () => {
    const cluster = running(["w2"]);
    const { id } = cluster.task("web", 1);
    cluster.down("w1");
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "starting" });
    comeBack(cluster, "w1");
    expect(cluster.task("web", 1).id).to.equal(id);
    expect(cluster.slot("web", 1).reason).to.equal(
      "the task on w1 recovered before it was replaced",
    );
    cluster.converge();
    expect(cluster.describe("web")).to.deep.equal([
      "web.1 w2 shutdown wanted=shutdown",
      "web.1 w1 running",
    ]);
  });

  it("gets no replacement beside it when the only node's agent restarts", () => {
    const cluster = running([]);
    const { id } = cluster.task("web", 1);
    cluster.down("w1", ENDED, "ended");
    cluster.settle();
    cluster.join("w1", { session: "s2" });
    expect(cluster.decide(scheduleTasks).commands).to.deep.equal([]);
    comeBack(cluster, "w1");
    expect(cluster.tasks("web").map((task) => task.id)).to.deep.equal([id]);
  });

  it("does not displace its replacement if the returning node reports it dead", () => {
    const cluster = running(["w2"]);
    const original = cluster.task("web", 1).id;
    cluster.down("w1");
    cluster.settle();
    const replacement = cluster.task("web", 1).id;
    cluster.join("w1", { session: "s2" });
    cluster.settle();
    cluster.report(original, { state: "failed" });
    cluster.advance(FALLBACK_REPORT_MS);
    cluster.converge();
    expect(cluster.task("web", 1)).to.include({ id: replacement, desired: "running" });
  });

  it("outlives a replacement that fails, and one whose node goes down too", () => {
    const cluster = running(["w2", "w3", "w4", "w5"]);
    const { id } = cluster.task("web", 1);
    cluster.down("w1");
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "failed" });
    cluster.settle();
    const second = cluster.task("web", 1);
    cluster.down(String(second.nodeId));
    cluster.report(second.id, { state: "running", inRotation: true });
    cluster.settle();
    expect(cluster.view.tasks.get(id)?.desired).to.equal("running");
    comeBack(cluster, "w1");
    const wanted = cluster.tasks("web").filter(({ desired }) => desired === "running");
    expect(wanted.map((task) => task.id)).to.deep.equal([id]);
  });

  it("is updated in turn, not stopped at once, if the service changed meanwhile", () => {
    const cluster = running([], { replicas: 3 });
    cluster.down("w1", ENDED, "ended");
    cluster.settle();
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.settle();
    comeBack(cluster, "w1");
    const serving = cluster.describe("web").filter((line) => line.endsWith("w1 running"));
    expect(serving).to.have.length(2);
  });

  it("is not run again if it is a job's task and completed meanwhile", () => {
    const cluster = running([], {
      mode: { kind: "replicated-job", completions: 1, concurrent: 1 },
    });
    const { id } = cluster.task("web", 0);
    cluster.down("w1", ENDED, "ended");
    cluster.settle();
    cluster.join("w1", { session: "s2" });
    cluster.report(id, { state: "complete" });
    comeBack(cluster, "w1");
    expect(cluster.describe("web")).to.deep.equal(["web.0 w1 complete"]);
  });

  it("stays wanted in a start-first update until the new task serves", () => {
    const update = { parallelism: 1, delayMs: 0, monitorMs: 0, maxFailureRatioMilli: 0 };
    const shape: ServiceShape = {
      update: { ...update, failureAction: "pause", order: "start-first" },
    };
    const cluster = running(["w2"], shape);
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.settle();
    cluster.down("w1");
    cluster.settle();
    expect(cluster.describe("web")).to.deep.equal(["web.1 w1 running", "web.1 w2 assigned"]);
  });

  it("is stopped at once if its worker announced that it stops its tasks", () => {
    const cluster = running(["w2"]);
    cluster.down("w1", "worker was stopped", "stopped");
    cluster.settle();
    expect(cluster.describe("web")[0]).to.equal("web.1 w1 running wanted=shutdown");
  });

  it("is removed first when the service scales down", () => {
    const cluster = new SmallCluster();
    for (const name of ["w1", "w2"]) cluster.join(name);
    cluster.create("web", { replicas: 2, labels: { "skein.placement.wait": "1m" } });
    cluster.converge();
    cluster.down(String(cluster.task("web", 1).nodeId));
    cluster.change("web", { replicas: 1 });
    cluster.settle();
    expect(cluster.task("web", 2).desired).to.equal("running");
  });
});
