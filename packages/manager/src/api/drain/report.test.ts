import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import { type NodeDescription } from "@skein/common/model/node";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { expect } from "chai";
import { on } from "../../leader/volumes/cluster.testing.ts";
import { DATA, SetCluster, withStandby } from "../../leader/volumes/sets/cluster.testing.ts";
import {
  completeMigration,
  drainNode,
  startMigration,
} from "../../leader/volumes/sets/migrations.testing.ts";
import { planMove } from "../../leader/volumes/sets/requests.ts";
import { describeVolumeSet } from "../volumes/set-status/listing.ts";
import { findSetProblems } from "../volumes/set-status/problems.ts";
import { buildDrainReport } from "./report.ts";
import { findDrainProblems } from "./tasks.ts";

const STOP = "skein service update --force migrate";

/** The outcome, and then one line per item. A manager's name ends in "!" if it does not respond. */
function report(
  cluster: SetCluster,
  name = "w1",
  managers: readonly string[] = [],
): readonly string[] {
  const { view, now, wall } = cluster.context;
  const members = managers.map((id) => {
    return { raftId: id, nodeId: id, address: "", voter: true, answers: !id.endsWith("!") };
  });
  const describeSet = (set: VolumeSet) => describeVolumeSet(view, set, { wall, progress: [] });
  const { outcome, items } = buildDrainReport(
    { view, now, members, describeSet },
    cluster.node(name),
  );
  return [outcome, ...items.map(({ effect, text }) => `${effect}: ${text}`)];
}

function describeNodes(
  cluster: SetCluster,
  names: readonly string[],
  change: Partial<NodeDescription>,
): void {
  for (const name of names) {
    const { id, description, status } = cluster.node(name);
    const session = must(status.session, "a session");
    cluster.apply({
      kind: "describe-node",
      nodeId: id,
      session,
      description: { ...description, ...change },
    });
  }
}

describe("the report about a drain", () => {
  it("goes on through every phase of a volume's move, and is then safe", () => {
    const cluster = withStandby();
    cluster.setNode("w1", { availability: "drain" });
    expect(report(cluster)).to.include("pending: volume data starts moving when its turn comes");

    for (const phase of ["copying", "stopping", "finishing", "installing"]) {
      cluster.work(() => cluster.phase() === phase);
      expect(report(cluster), phase).to.include.members([
        "draining",
        "pending: volume data is moving to w2",
      ]);
    }

    expect(report(cluster.work())).to.deep.equal([
      "safe",
      "none: a retired copy of volume data stays",
    ]);
  });

  it("shows a manual move on both nodes, which are not drained", () => {
    const cluster = withStandby();
    cluster.ask(planMove(cluster.context, DATA, { to: nodeId("w2") }));
    const expected = ["not-drained", "pending: volume data is moving to w2"];
    expect([report(cluster), report(cluster, "w2")]).to.deep.equal([expected, expected]);
  });

  it("waits until a task has stopped, and its replacement runs", () => {
    const cluster = new SetCluster();
    cluster.create("web");
    cluster.converge();
    const node = must(cluster.task("web", 1).nodeId, "a node");
    expect(report(drainNode(cluster, node), node)).to.deep.equal([
      "draining",
      "pending: web.1 serves until its replacement does, which is assigned",
      "pending: web.1 is starting on another node",
    ]);
    expect(report(cluster.work(), node)).to.deep.equal(["safe"]);
  });

  it("names a task that no other node can run", () => {
    const cluster = new SetCluster();
    cluster.create("web", on("w1"));
    drainNode(cluster.work()).pass(3_600_000).work();
    expect(report(cluster).join("\n")).to.match(
      /^unavailable\nunavailable: web.1 runs on no other node: no suitable/,
    );
  });

  it("says why a volume stays", () => {
    const findReason = (cluster: SetCluster) => {
      const lines = report(drainNode(cluster).work());
      expect(lines[0]).to.equal("unavailable");
      return lines.find((line) => line.includes("volume data stays, and db cannot run without it"));
    };
    expect(findReason(new SetCluster().start("w1", "db", "data"))).to.contain(
      "skein.placement.drain is wait",
    );

    const pinned = withStandby();
    pinned.change("db", on("w1"));
    expect(findReason(pinned)).to.contain("its move failed: no node can take volume data");

    const lost = withStandby();
    lost.down("w1");
    expect(findReason(lost)).to.contain("node w1 is down");
  });

  it("allows a standby to go off, unless the volume's own node is down", () => {
    const cluster = drainNode(withStandby(), "w2");
    expect(report(cluster, "w2")).to.deep.equal([
      "safe",
      "none: the standby of volume data stays, and gets no snapshots while the node is off",
    ]);

    cluster.down("w1");
    expect(report(cluster, "w2").join("\n")).to.match(/^unavailable\n.*may have the last copy/);
  });

  for (const [managers, outcome] of [
    ["w2", "safe"],
    ["w1", "no-quorum"],
    ["w1 w2", "no-quorum"],
    ["w1 w2 w3", "safe"],
    ["w1 w2 w3!", "no-quorum"],
  ] as const) {
    it(`is ${outcome} for w1 with the managers ${managers}`, () => {
      expect(report(drainNode(new SetCluster()), "w1", managers.split(" "))[0]).to.equal(outcome);
    });
  }

  it("counts every node of the machine", () => {
    const cluster = drainNode(new SetCluster());
    describeNodes(cluster, ["w1", "w2"], { hostKey: "shared" });
    expect(report(cluster)).to.deep.equal([
      "unavailable",
      "unavailable: node w2 runs on the same machine, and is not drained",
    ]);

    expect(report(drainNode(cluster, "w2"))[0]).to.equal("safe");
    expect(report(cluster, "w1", ["w1", "w2", "w3"])[0]).to.equal("no-quorum");
  });

  it("judges a node of a local cluster on its own, and says that the machine must stay on", () => {
    const cluster = drainNode(new SetCluster());
    describeNodes(cluster, ["w1", "w2"], {
      hostKey: "shared",
      namespaces: ["local-files"],
    });
    expect(report(cluster, "w1", ["w2"])).to.deep.equal([
      "safe",
      "none: its machine must stay on for the local cluster's other nodes: w2",
    ]);
  });

  it("says at once how to stop a migration that it waits for, as the status does", () => {
    const cluster = drainNode(startMigration(withStandby())).work();
    const findProblems = () => {
      const { view, now, wall } = cluster.context;
      return [
        ...findDrainProblems(view, cluster.node("w1"), now),
        ...findSetProblems(view, [], wall),
      ];
    };
    expect(report(cluster)[1])
      .to.contain("db.1 stays, waiting for the migration")
      .and.contain(STOP);
    expect(
      findProblems().map((found) => [found.kind, JSON.stringify(found).includes(STOP)]),
    ).to.deep.equal([
      ["drain-waiting", true],
      ["volume-operation-stuck", true],
    ]);

    expect(report(completeMigration(cluster))[0]).to.equal("safe");
    expect(findProblems()).to.deep.equal([]);
  });
});
