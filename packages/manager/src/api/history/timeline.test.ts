import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { buildTimeline } from "./timeline.ts";

describe("the history of a service", () => {
  function drained(): SmallCluster {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web");
    cluster.converge();
    cluster.join("w2");
    cluster.setNode("w1", { availability: "drain" });
    cluster.converge();
    return cluster;
  }

  function listTexts({ view, changes }: SmallCluster, part: string): readonly string[] {
    const entries = buildTimeline(view, changes, { object: "web", limit: 100 });
    return entries.map(({ text }) => text).filter((text) => text.includes(part));
  }

  it("says why a task stops, not why it once started", () => {
    const cluster = drained();
    cluster.join("w3");
    cluster.setNode("w2", { availability: "drain" });
    cluster.converge();
    expect(listTexts(cluster, "desired running -> shutdown")).to.deep.equal([
      "update, desired running -> shutdown, on w1: node w1 is drained",
      "update, desired running -> shutdown, on w2: node w2 is drained",
    ]);
  });

  it("gives no earlier reason for a task that is scaled away", () => {
    const cluster = drained();
    cluster.change("web", { replicas: 0 });
    cluster.converge();
    expect(listTexts(cluster, "desired running -> remove")).to.deep.equal([
      "update, desired running -> remove, on w2",
    ]);
  });

  it("ends a version when the next one is written", () => {
    const cluster = drained();
    cluster.advance(60_000);
    const { id: serviceId, version, spec } = cluster.service("web");
    cluster.apply({
      kind: "update-service",
      serviceId,
      version,
      spec,
      rollback: false,
      historyMax: 5,
    });
    expect(cluster.service("web").history?.[0]?.until).to.equal(cluster.context.wall);
  });
});
