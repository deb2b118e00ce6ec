import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { describeVolumeSet } from "../../../api/volumes/set-status/listing.ts";
import { reportSetMetrics } from "../../../api/volumes/set-status/metrics.ts";
import { findSetProblems } from "../../../api/volumes/set-status/problems.ts";
import { mounting } from "../cluster.testing.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS, withStandby } from "./cluster.testing.ts";
import { planDiscard, planMove, planPromote } from "./requests.ts";
import { RANKS, rankStandbyCandidate, type StandbyCandidate } from "./standby-rank.ts";

const DAY = 24 * 60 * MINUTE;
const STAY = { "skein.placement.volumes": "stay" };

const list = (cluster: SetCluster) =>
  describeVolumeSet(cluster.view, cluster.set(), { wall: cluster.context.wall, progress: [] });
const listProblems = ({ view, context }: SetCluster) =>
  findSetProblems(view, view.services.list(), context.wall).map(({ kind }) => kind);

function relabel(cluster: SetCluster, labels = {}): SetCluster {
  cluster.change("db", { labels: { ...STAY, ...labels } });
  return cluster.pass(0);
}

describe("an unused standby (S5)", () => {
  const causes: Record<string, (cluster: SetCluster) => void> = {
    "the label is removed": relabel,
    "the mount is removed": (cluster) => cluster.change("db", { task: mounting("db", "new").task }),
    "the service is removed": (cluster) => cluster.drop("db"),
    "only a service without the label is left": (cluster) =>
      cluster.start("w1", "web", "data").work().drop("db"),
  };
  for (const [name, cause] of Object.entries(causes)) {
    it(`stays until it is discarded, and counts as no protection, if ${name}`, () => {
      const cluster = withStandby();
      const id = cluster.set().standby?.id ?? "";
      cause(cluster);
      expect(cluster.work().pass(DAY).jobs()).to.deep.equal([]);
      const { standby, retired, movesOnDrain } = list(cluster);
      expect([standby, retired.length, movesOnDrain]).to.deep.equal([undefined, 1, false]);
      expect(retired[0]).to.include({ id, isUnused: true, isDiscarding: false });
      cluster.down("w2");
      expect(listProblems(cluster.pass(DAY))).to.deep.equal([]);
      cluster.up("w2");
      expect(listProblems(cluster.pass(6 * DAY))).to.deep.equal(["retired-copy"]);
      expect(cluster.ask(planDiscard(cluster.context, DATA, id))).to.equal(undefined);
      expect(cluster.job("discard")).to.deep.include({ standbyId: id, volumes: [] });
      expect(cluster.work().view.volumeSets.size).to.equal(0);
    });
  }

  it("has no gauge that would show it as stale", () => {
    const gauges: string[] = [];
    const gauge = (name: string, value: number) => gauges.push(`${name} ${value}`);
    reportSetMetrics({ gauge }, relabel(withStandby()).view);
    expect(gauges).to.deep.equal(["skein_volume_retired_copies 1"]);
  });

  it("is deleted if it has no snapshot, as is an unfinished successor", () => {
    const fresh = new SetCluster().start("w1", "db", "data", SNAPSHOTS).pass(0);
    expect(relabel(fresh).jobs()).to.deep.equal(["w2 discard"]);
    const cluster = withStandby();
    cluster.change("db", { task: { constraints: ["node.hostname!=w2"] } });
    expect(relabel(cluster.pass(0)).jobs()).to.deep.equal(["w3 discard"]);
    expect(cluster.work().set().standby?.nodeId).to.equal("w2");
  });

  it("is used again when the label returns, and is overdue only from then on", () => {
    const cluster = relabel(withStandby()).pass(DAY);
    const id = cluster.set().standby?.id;
    expect(listProblems(relabel(cluster, SNAPSHOTS.labels))).to.deep.equal([]);
    expect(listProblems(cluster.pass(DAY))).to.deep.equal(["snapshot-overdue"]);
    const { standby, retired } = list(cluster.work());
    expect([standby?.id, retired]).to.deep.equal([id, []]);
    expect(standby?.snapshot?.takenAt).to.equal(cluster.context.wall);
  });

  for (const to of ["w2", "w3"]) {
    it(`is unchanged by a move to ${to}`, () => {
      const cluster = relabel(withStandby()).pass(DAY);
      const { standby } = cluster.set();
      cluster.ask(planMove(cluster.context, DATA, { to: nodeId(to) }));
      expect([cluster.work().where("db"), cluster.set().standby]).to.deep.equal([to, standby]);
      expect(listProblems(cluster)).to.deep.equal([]);
    });
  }

  it("is offered with its age, after a newer off-site snapshot, and can be promoted", () => {
    const cluster = relabel(withStandby()).pass(30 * MINUTE);
    cluster.change("db", { replicas: 0 });
    cluster.backUp();
    cluster.work().down("w1");
    const [first, second] = list(cluster).recovery;
    expect(first?.source).to.contain("off-site");
    expect(second?.source).to.contain("the unused standby on w2 (30 min old)");
    cluster.ask(planPromote(cluster.context, DATA, { isOwnerOff: true }));
    expect(cluster.work().set().owner?.nodeId).to.equal("w2");
  });
});

describe("a volume that has just moved to its standby's node", () => {
  function moved(phase?: string): SetCluster {
    const cluster = withStandby().pass(MINUTE);
    cluster.ask(planMove(cluster.context, DATA));
    cluster.work(() => cluster.phase() === "installing").finish("install");
    return cluster.work(() => cluster.phase() === phase);
  }
  const promote = (cluster: SetCluster) =>
    cluster.ask(planPromote(cluster.context, DATA, { isOwnerOff: true }));

  for (const phase of ["starting", undefined]) {
    it(`is promoted to the files that the move left, ${phase ?? "after the move"}`, () => {
      const cluster = moved(phase);
      const old = cluster.set().retired[0]?.volumes;
      cluster.down("w2");
      expect(list(cluster).recovery[0]?.source).to.contain("the files that the move left on w1");

      expect([promote(cluster), promote(cluster)]).to.deep.equal([undefined, undefined]);
      expect(cluster.work().where("db")).to.equal("w1");
      expect(cluster.set().directories).to.deep.equal(old);
    });
  }

  it("is promoted to its new standby once that has a snapshot", () => {
    const cluster = moved().work();
    promote(cluster);
    expect(cluster.set().operation?.target?.id).to.equal(cluster.set().standby?.id);
  });

  it("is not promoted to files that a promotion gave up", () => {
    const cluster = withStandby();
    promote(cluster);
    cluster.work(() => cluster.phase() === undefined);
    expect(promote(cluster)).to.contain("has no standby with a snapshot");
  });
});

describe("the rank of a standby's node", () => {
  const healthy: StandbyCandidate = {
    isOwner: false,
    isHolder: false,
    isFailing: false,
    hasOffsiteBackups: false,
    isBarred: false,
    hasOwnCopy: false,
    isAdmitted: true,
  };
  const failingHolder = { isFailing: true, isHolder: true };
  const excluded = { isAdmitted: false, isBarred: true };
  const cases: readonly [string, Partial<StandbyCandidate>, keyof typeof RANKS][] = [
    ["a failing node with the last copy", failingHolder, "owner"],
    ["the same with backups", { ...failingHolder, hasOffsiteBackups: true }, "failing"],
    ["a failing owner", { ...failingHolder, isOwner: true }, "failing"],
    ["a failing node without a snapshot", { isFailing: true }, "failing"],
    ["the owner", { isOwner: true, hasOwnCopy: true }, "owner"],
    ["a node that the service cannot use", { isBarred: true }, "barred"],
    ["a node with its own copy", { hasOwnCopy: true }, "occupied"],
    ["an excluded node", { isAdmitted: false }, "unusable"],
    ["the same with the snapshot", { ...excluded, isHolder: true }, "barred"],
    ["an excluded owner", { ...excluded, isOwner: true }, "owner"],
    ["the standby's healthy node", { isHolder: true }, "allowed"],
    ["any other node", {}, "allowed"],
  ];
  for (const [name, candidate, rank] of cases) {
    it(`is "${rank}" for ${name}`, () => {
      expect(rankStandbyCandidate({ ...healthy, ...candidate })).to.equal(RANKS[rank]);
    });
  }
});
