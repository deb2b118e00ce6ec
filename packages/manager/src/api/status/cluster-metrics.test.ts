import { createMetrics } from "@skein/common/system/telemetry/metrics";
import { expect } from "chai";
import { SmallCluster } from "../../leader/orchestrator/small-cluster.testing.ts";
import { observeCluster } from "../alerts/observe.ts";
import { reportClusterMetrics } from "./cluster-metrics.ts";

function scrape({ view }: SmallCluster): string {
  const metrics = createMetrics();
  const certificates = [{ name: "site", notBefore: 0, notAfter: 5000 }];
  reportClusterMetrics(metrics, { problems: [], view, certificates });
  return metrics.text();
}

describe("the cluster's metrics", () => {
  it("give desired and running replicas, and the expiry of certificates", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { replicas: 2 });
    cluster.settle();
    cluster.report(cluster.task("web", 1).id, { state: "running" });
    expect(scrape(cluster).split("\n")).to.include.members([
      'skein_service_desired_replicas{service="web"} 2',
      'skein_service_running_replicas{service="web"} 1',
      'skein_certificate_expiry_timestamp_seconds{secret="site"} 5',
      'skein_certificate_lifetime_seconds{secret="site"} 5',
    ]);
  });

  it("keep a job's last success while later runs are incomplete", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    const schedule = { cron: "* * * * *", missed: "latest", overlap: "replace" } as const;
    const mode = { kind: "replicated-job", completions: 2, concurrent: 2, schedule } as const;
    cluster.create("job", { mode });
    const lastSuccess = () => /last_success\S+ (\d+)/.exec(scrape(cluster))?.[1];
    const complete = (slot: number, at: number) =>
      cluster.report(cluster.task("job", slot).id, { state: "complete", at });
    const runAgain = () => {
      cluster.advance(60_000);
      cluster.converge();
    };
    runAgain();
    complete(0, 7000);
    expect(lastSuccess()).to.equal("0");
    const { undecided } = observeCluster({ problems: [], nodes: [] }, cluster.view);
    expect(undecided, "no alert is resolved during a run").to.deep.equal(["service job"]);
    complete(1, 9000);
    expect(lastSuccess()).to.equal("9");
    runAgain();
    complete(0, 70_000);
    runAgain();
    expect(lastSuccess()).to.equal("9");
    complete(0, 130_000);
    complete(1, 131_000);
    cluster.change("job", { mode, task: { forceUpdate: 1 } });
    cluster.converge();
    expect(cluster.service("job").job?.succeededAt).to.equal(131_000);
    expect(lastSuccess()).to.equal("131");
  });
});
