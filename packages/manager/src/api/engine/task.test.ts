import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { taskToEngine } from "./task.ts";

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080, mode: "ingress" } as const;

describe("a task as Docker's clients see it", () => {
  const shown = (cluster: SmallCluster): object => {
    const { Status, DesiredState } = Object(taskToEngine(cluster.task("web", 1), cluster.view));
    return { state: Status.State, desired: DesiredState };
  };

  it("is starting while an update waits until it is in rotation", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { ports: [PORT] });
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "running" });
    expect(shown(cluster)).to.deep.equal({ state: "running", desired: "running" });
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.settle();
    cluster.oblige();
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "running" });
    expect(shown(cluster)).to.deep.equal({ state: "starting", desired: "running" });
    cluster.advance(301_000);
    cluster.settle();
    expect(cluster.service("web").updateStatus?.state).to.equal("paused");
    expect(shown(cluster)).to.deep.equal({ state: "running", desired: "running" });
  });

  it("has the desired state shutdown once it has ended for good", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { task: { restart: { condition: "none" } } });
    cluster.converge();
    cluster.report(cluster.task("web", 1).id, { state: "failed" });
    cluster.settle();
    expect(shown(cluster)).to.deep.equal({ state: "failed", desired: "shutdown" });
  });
});
