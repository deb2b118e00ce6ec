import type { NodeConfig } from "@skein/common/model/node-config";
import { expect } from "chai";
import { SmallCluster, taskSpec } from "../../leader/orchestrator/small-cluster.testing.ts";
import { observeCluster } from "../alerts/observe.ts";
import { buildClusterStatus } from "./cluster-status.ts";
import { SLOW_START_MS } from "./slow-starts.ts";

const TEXT = "db.1 has been starting for over a minute: its last health check failed: no primary";
const CHECK = { test: ["check"], intervalMs: 30_000, timeoutMs: 1000, retries: 3 };

/** Without `startPeriodMs`, the check is the image's. */
function starting(startPeriodMs?: number, replicas = 1): SmallCluster {
  const cluster = new SmallCluster();
  cluster.join("w1");
  const health = startPeriodMs === undefined ? {} : { health: { ...CHECK, startPeriodMs } };
  cluster.create("db", { replicas, task: { process: { ...taskSpec().process, ...health } } });
  cluster.settle();
  for (const { id } of cluster.tasks("db")) {
    cluster.report(id, { state: "starting", pid: 7, output: "no primary" });
  }
  return cluster;
}

function report({ view, now }: SmallCluster, afterMs = 0) {
  const status = buildClusterStatus({
    config: { nodeId: "w1", name: "w1", local: {} } as NodeConfig,
    view,
    now: (now + afterMs) as typeof now,
    raft: {
      role: "leader",
      term: 1,
      leader: { nodeId: "w1", address: "127.0.1.1:2377" },
      reachable: new Map(),
      quorum: { voters: 1, contact: 1 },
      commit: 1,
      applied: 1,
    },
    stale: false,
    missingBundles: [],
  });
  const alerts = observeCluster(status, view).problems.filter(({ subject }) => subject === "db");
  return {
    notes: status.notes?.map(({ note }) => note),
    alerts: alerts.map(({ kind, problem }) => `${kind}: ${problem}`),
  };
}

describe("a task that has been starting for a minute", () => {
  const NOTHING = { notes: [], alerts: [] };
  const NOTE = { notes: [TEXT], alerts: [] };
  const PROBLEM = { notes: [], alerts: [`task-not-serving: ${TEXT}`] };

  it("is a note within its start period, and a problem after it", () => {
    const cluster = starting(3_600_000);
    const times = [SLOW_START_MS - 1, SLOW_START_MS, 3_599_999, 3_600_000];
    expect(times.map((ms) => report(cluster, ms))).to.deep.equal([NOTHING, NOTE, NOTE, PROBLEM]);
  });

  it("is no problem in its first minute, even without a start period", () => {
    const times = [SLOW_START_MS - 1, SLOW_START_MS];
    expect(times.map((ms) => report(starting(0), ms))).to.deep.equal([NOTHING, PROBLEM]);
  });

  it("stays a note if only its image knows the start period", () => {
    expect(report(starting(), 3_600_000)).to.deep.equal(NOTE);
  });

  it("keeps its minute when the output changes", () => {
    const cluster = starting(3_600_000);
    cluster.advance(SLOW_START_MS);
    cluster.report(cluster.task("db", 1).id, { state: "starting", pid: 7, output: "no leader" });
    expect(report(cluster).notes).to.deep.equal([TEXT.replace("primary", "leader")]);
  });

  it("is one line for all replicas", () => {
    const { notes } = report(starting(3_600_000, 3), SLOW_START_MS);
    expect(notes).to.deep.equal([TEXT.replace("db.1", "db.1 (and 2 more)")]);
  });

  it("is not reported once it runs, or its node is down", () => {
    const [passed, lost] = [starting(0), starting(3_600_000)];
    passed.converge();
    lost.down("w1");
    expect(report(passed, SLOW_START_MS)).to.deep.equal(NOTHING);
    expect(report(lost, SLOW_START_MS)).to.deep.equal(NOTHING);
  });
});
