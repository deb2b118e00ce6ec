import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { listAssignments } from "../leader/dispatcher/assignments.ts";
import { type ServiceShape, SmallCluster } from "../leader/orchestrator/small-cluster.testing.ts";
import { resolveDrainTimeoutMs } from "./drain-timeout.ts";
import { port, serviceSpec } from "./testing.ts";

const { process: PROCESS } = serviceSpec("web").task;

/** A service in the middle of a stop-first update. Its old task has not ended. */
function updating(shape: ServiceShape = {}) {
  const cluster = new SmallCluster();
  cluster.join("w1");
  cluster.create("web", { replicas: 1, ports: [port(8080)], ...shape });
  cluster.converge();
  const old = cluster.task("web", 1);
  cluster.change("web", { task: { forceUpdate: 1 } });
  cluster.settle();
  const assigned = listAssignments(cluster.view, nodeId("w1"));
  const { drainTimeoutMs } = must(
    assigned.find(({ taskId }) => taskId === old.id),
    "the old task",
  );
  const latestStartMs = (cluster.slot("web", 1).startAt ?? 0) - cluster.now;
  return { cluster, old, times: [drainTimeoutMs, latestStartMs] };
}

describe("the wait for a task's open requests", () => {
  it("lasts at most the grace period, and the successor's latest start allows for it", () => {
    const task = { process: { ...PROCESS, stopGraceMs: 30_000 } };
    expect(updating({ task }).times).to.deep.equal([30_000, 70_000]);
  });

  it("is shortened by its label, but not lengthened", () => {
    const withLabel = (text: string) => updating({ labels: { "skein.drain-timeout": text } }).times;
    expect(withLabel("0s")).to.deep.equal([undefined, 20_000]);
    expect(withLabel("3s")).to.deep.equal([3000, 23_000]);
    expect(withLabel("1h")).to.deep.equal([10_000, 30_000]);
  });

  it("does not apply without a port", () => {
    expect(updating({ ports: [] }).times).to.deep.equal([undefined, 20_000]);
  });

  it("does not apply to a singleton", () => {
    const { cluster, old } = updating();
    const spec = {
      ...old.spec,
      process: { ...PROCESS, labels: { "skein.singleton.lease": "10s" } },
    };
    expect(resolveDrainTimeoutMs(cluster.view, { ...old, spec })).to.equal(0);
  });

  for (const mode of ["ingress", "host"] as const) {
    it(`fails no update while a successor waits for it (port in ${mode} mode)`, () => {
      const task = { process: { ...PROCESS, stopGraceMs: 400_000 } };
      const { cluster, old } = updating({ task, ports: [{ ...port(8080), mode }] });
      cluster.advance(790_000);
      cluster.settle();
      cluster.report(old.id, { state: "shutdown" });
      cluster.settle();
      expect(cluster.service("web").updateStatus?.state).to.equal("updating");
      cluster.advance(600_000);
      cluster.settle();
      expect(cluster.service("web").updateStatus?.state).to.equal("paused");
    });
  }
});
