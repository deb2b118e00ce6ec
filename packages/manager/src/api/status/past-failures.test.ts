import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { findPastFailures } from "./past-failures.ts";

describe("failures that a service has recovered from", () => {
  const update = {
    parallelism: 1,
    delayMs: 0,
    monitorMs: 5000,
    maxFailureRatioMilli: 0,
    failureAction: "rollback",
    order: "stop-first",
  } as const;
  let cluster: SmallCluster;
  beforeEach(() => {
    cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { replicas: 1, update });
    cluster.converge();
  });

  const problems = () =>
    findPastFailures(cluster.view, cluster.service("web"), cluster.now).map(
      ({ kind, problem }) => `${kind}: ${problem}`,
    );
  const wait = (milliseconds: number) => {
    cluster.advance(milliseconds);
    cluster.converge();
  };
  const crash = (error = "exit 1") => {
    cluster.report(cluster.task("web", 1).id, { state: "failed", error });
    cluster.converge();
    wait(60_000);
  };

  it("reports an automatic rollback until the next update, but not a requested one", () => {
    cluster.change("web", { update, task: { forceUpdate: 1 } });
    cluster.converge();
    crash();
    expect(problems()).to.deep.equal([
      "update-failed: its last update failed and was rolled back: exit 1",
    ]);
    const { id: serviceId, version, spec } = cluster.service("web");
    cluster.apply({ kind: "update-service", serviceId, version, spec, rollback: true });
    cluster.converge();
    wait(60_000);
    expect(cluster.service("web").updateStatus?.state).to.equal("rollback_completed");
    expect(problems()).to.deep.equal([]);
  });

  it("reports a task that crashes every minute", () => {
    wait(60_000);
    crash();
    crash();
    expect(problems()).to.deep.equal([]);
    crash();
    expect(problems()).to.deep.equal([
      "crash-loop: web.1 failed at least 3 times in 10 minutes: exit 1",
    ]);
    wait(600_000);
    expect(problems()).to.deep.equal([]);
  });

  it("does not report a task whose machine loses power every minute", () => {
    wait(60_000);
    for (let cuts = 0; cuts < 3; cuts += 1)
      crash("task: non-zero exit (137): its machine went off");
    expect(problems()).to.deep.equal([]);
  });
});
