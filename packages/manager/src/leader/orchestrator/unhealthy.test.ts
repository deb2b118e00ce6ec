import type { Task } from "@skein/common/model/task";
import { expect } from "chai";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";

const ERROR = "unhealthy: 3 checks failed in a row: no database";
const UPDATE = { parallelism: 1, delayMs: 0, monitorMs: 5000, maxFailureRatioMilli: 0 };

function running(replicas: number, shape: ServiceShape = {}) {
  const cluster = new SmallCluster();
  cluster.join("w1");
  cluster.create("web", { replicas, ...shape });
  cluster.converge();
  cluster.advance(60_000);
  return cluster;
}

function failCheck(cluster: SmallCluster, { id }: Task) {
  cluster.report(id, { state: "running", inRotation: true, unhealthy: true, error: ERROR });
}

/** Plays the agent while the check fails: new tasks never pass it, and stopped ones fail. */
function failNewTasks(cluster: SmallCluster, rounds: number) {
  for (let round = 0; round < rounds; round += 1) {
    cluster.settle();
    cluster.advance(30_000);
    cluster.settle();
    for (const { id, status, desired, nodeId } of cluster.tasks("web")) {
      const isStopped = status.state === "running" && desired === "shutdown";
      if (nodeId === undefined || (status.state !== "assigned" && !isStopped)) continue;
      cluster.report(id, { state: "failed", unhealthy: true, error: ERROR });
    }
  }
  cluster.settle();
}

const kept = (cluster: SmallCluster) =>
  cluster
    .tasks("web")
    .filter((task) => task.desired === "running" && task.status.state === "running");

describe("an unhealthy task", () => {
  it("runs until its replacement passes the check", () => {
    const cluster = running(3);
    const sick = cluster.task("web", 1);
    failCheck(cluster, sick);
    cluster.settle();
    expect(cluster.describe("web").slice(0, 2)).to.deep.equal([
      "web.1 w1 running",
      "web.1 w1 assigned",
    ]);
    expect(cluster.slot("web", 1).reason).to.equal(ERROR);
    cluster.oblige();
    cluster.settle();
    expect(cluster.view.tasks.get(sick.id)?.desired).to.equal("shutdown");
  });

  it("is not stopped when all replicas fail, and one replacement is tried at a time (O19)", () => {
    const cluster = running(4, { task: { restart: { condition: "any", maxAttempts: 2 } } });
    const originals = cluster.tasks("web");
    for (const task of originals) failCheck(cluster, task);
    failNewTasks(cluster, 12);
    expect(kept(cluster)).to.have.length(4);
    const tried = cluster.view
      .slotsOfService(cluster.service("web").id)
      .filter(({ generation }) => generation > 1);
    expect(tried.map(({ generation }) => generation)).to.deep.equal([14]);
    for (const { id } of originals) cluster.report(id, { state: "running", inRotation: true });
    cluster.converge();
    const current = [1, 2, 3, 4].map((slot) => cluster.task("web", slot).id);
    expect(current).to.deep.equal(originals.map(({ id }) => id));
  });

  it("is replaced like all its siblings if they really hang", () => {
    const cluster = running(4);
    for (const task of cluster.tasks("web")) failCheck(cluster, task);
    cluster.converge();
    expect(kept(cluster).map(({ generation }) => generation)).to.deep.equal([2, 2, 2, 2]);
  });

  const withoutReplacement: Record<string, ServiceShape> = {
    "its replacement finds no room": { task: { reservedNanoCpus: 1e9 } },
    "its restart condition is none": { task: { restart: { condition: "none" } } },
  };
  for (const [when, shape] of Object.entries(withoutReplacement)) {
    it(`is stopped if ${when}, but half of the replicas keep running (O20)`, () => {
      const cluster = running(4, shape);
      for (const [index, task] of cluster.tasks("web").entries()) {
        failCheck(cluster, task);
        failNewTasks(cluster, 2);
        expect(kept(cluster)).to.have.length(Math.max(2, 3 - index));
      }
    });
  }

  const stoppedFirst: Record<string, [number, ServiceShape]> = {
    "a single replica": [1, {}],
    "a stop-first service": [
      2,
      { update: { ...UPDATE, failureAction: "pause", order: "stop-first" } },
    ],
  };
  for (const [what, [replicas, shape]] of Object.entries(stoppedFirst)) {
    it(`of ${what} is stopped, and replaced when it has ended`, () => {
      const cluster = running(replicas, shape);
      const originals = cluster.tasks("web");
      for (const task of originals) failCheck(cluster, task);
      cluster.settle();
      const desired = cluster.tasks("web").map((task) => task.desired);
      expect(desired).to.deep.equal(Array(replicas).fill("shutdown"));
      cluster.report(cluster.task("web", 1).id, { state: "failed", unhealthy: true, error: ERROR });
      cluster.settle();
      expect(cluster.slot("web", 1)).to.include({ generation: 2, failures: 1, reason: ERROR });
    });
  }

  const twoAttempts: ServiceShape = { task: { restart: { condition: "any", maxAttempts: 2 } } };

  it("uses up no restart attempts once its version has been healthy", () => {
    const cluster = running(1, twoAttempts);
    failCheck(cluster, cluster.task("web", 1));
    failNewTasks(cluster, 12);
    cluster.advance(30_000);
    cluster.converge();
    expect(kept(cluster)).to.have.length(1);
    cluster.report(cluster.task("web", 1).id, { state: "failed" });
    cluster.advance(30_000);
    cluster.converge();
    expect(kept(cluster), "after a crash that follows the outage").to.have.length(1);
  });

  it("uses them up if its version never passed the check", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", twoAttempts);
    failNewTasks(cluster, 6);
    expect(cluster.task("web", 1)).to.include({ generation: 3 });
    expect(cluster.task("web", 1).status.state).to.equal("failed");
  });

  it("of a new version fails the update", () => {
    const cluster = running(3);
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.converge();
    failCheck(cluster, cluster.task("web", 1));
    cluster.settle();
    expect(cluster.service("web").updateStatus?.state).to.equal("paused");
  });

  it("is replaced by an update that fixes all replicas", () => {
    const cluster = running(3);
    for (const task of cluster.tasks("web")) failCheck(cluster, task);
    failNewTasks(cluster, 2);
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.converge();
    cluster.advance(5000);
    cluster.converge();
    expect(cluster.service("web").updateStatus?.state).to.equal("completed");
    expect(kept(cluster).map(({ spec }) => spec.forceUpdate)).to.deep.equal([1, 1, 1]);
  });
});
