import { must } from "@skein/common/assert";
import { expect } from "chai";
import { findSetProblems } from "../../../api/volumes/set-status/problems.ts";
import { listSetRecoveries } from "../../../api/volumes/set-status/recovery.ts";
import { describeColdStart } from "../../scheduler/awaited-nodes.ts";
import { markDamaged } from "./attempts.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS, withStandby } from "./cluster.testing.ts";
import { reconcileVolumeSets } from "./controller.ts";
import { isMovedByDrain } from "./holds.ts";
import { planBackup, planCancel, planMove, planPromote, planRestore } from "./requests.ts";
import { writeSets } from "./rows.ts";

const HOUR = 60 * MINUTE;
const ALL = { "skein.backup.coverage": "all" };
const STAY = { "skein.placement.volumes": "stay" };
const IGNORED = { labels: { ...STAY, "skein.backup.uncovered": "ignore" } };
const FULL = { error: "the disk is full", isStandbyFault: true } as const;
const stored = { location: "here", repositoryId: "first", volumes: ["data"], bytes: 1 };

const listProblems = ({ view, context }: SetCluster) =>
  findSetProblems(view, view.services.list(), context.wall);

function backedUp(cluster: SetCluster, labels = {}): SetCluster {
  cluster.backUp(labels);
  return cluster.pass(0);
}

describe("an automatic standby", () => {
  it("covers a later service on the backup's schedule, and changes no drain", () => {
    const cluster = backedUp(new SetCluster(), ALL).start("w1", "db", "data").work();
    expect(cluster.set().offsite?.takenAt).to.equal(cluster.context.wall);
    expect(isMovedByDrain(cluster.view, cluster.set())).to.equal(false);
    expect(cluster.pass(HOUR).jobs()).to.deep.equal(["w1 capture snapshot"]);
    expect(cluster.job("capture")).to.include({ isAutomatic: true });
    cluster.finish("capture");
    expect(cluster.jobs()).to.deep.equal(["w2 backup"]);
  });

  it("begins in a cluster with backups only when the user switches", () => {
    const cluster = backedUp(new SetCluster()).start("w1", "db", "data").work();
    expect(cluster.view.volumeSets.size).to.equal(0);
    expect(cluster.configure(ALL).pass(0).jobs()).to.deep.equal(["w1 capture snapshot"]);
  });

  it("is left out only if every writer opts out", () => {
    const cluster = backedUp(new SetCluster(), ALL).start("w1", "cache", "data", IGNORED).work();
    expect(cluster.view.volumeSets.size).to.equal(0);
    expect(cluster.start("w1", "db", "data").work().set().standby?.nodeId).to.equal("w2");
  });

  it("continues the standby of a label that is removed", () => {
    const cluster = backedUp(withStandby(), ALL).work();
    const id = cluster.set().standby?.id;
    cluster.change("db", { labels: STAY });
    const { standby } = cluster.pass(HOUR).work().set();
    expect([standby?.id, standby?.snapshot?.takenAt]).to.deep.equal([id, cluster.context.wall]);
  });

  it("covers a standalone container's volume until that is removed", () => {
    const cluster = backedUp(new SetCluster(), ALL);
    cluster.put("w1", "data");
    cluster.pass(0).finish("backup", { error: "in use", writer: "container db" });
    expect(cluster.set().offsiteFailure).to.equal(undefined);
    cluster.finish("capture");
    expect(cluster.jobs()).to.deep.equal(["w2 backup"]);
    cluster.work().lose("w1", "data", true);
    expect(listProblems(cluster.pass(2 * HOUR))).to.deep.equal([]);
    expect(listProblems(cluster.pass(7 * 24 * HOUR))[0]?.kind).to.equal("retired-copy");
  });
});

describe("a standby that fails", () => {
  function failTwice(cluster: SetCluster, result: { error: string } = FULL): SetCluster {
    for (const _ of [1, 2]) cluster.pass(5 * MINUTE).finish("capture", result);
    return cluster;
  }

  it("moves, and the old one goes only when the new one is whole", () => {
    const cluster = failTwice(withStandby()).pass(3 * HOUR);
    expect(cluster.set().nextStandby?.nodeId).to.equal("w3");
    expect(cluster.jobs()).to.deep.equal(["w1 capture snapshot"]);
    cluster.finish("capture");
    expect(cluster.jobs()).to.include("w2 discard");
  });

  it("is tried again after an hour if no node has taken a first snapshot", () => {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS);
    for (const _ of ["w2", "w3", "w1"]) failTwice(cluster);
    expect(cluster.pass(HOUR).work().set().standby?.nodeId).to.equal("w2");
  });

  it("stays if the owner is at fault", () => {
    expect(failTwice(withStandby(), { error: "too slow" }).set().nextStandby).to.equal(undefined);
  });

  it("moves to the owner's disk only while backups go off site", () => {
    const cluster = failTwice(failTwice(withStandby()));
    expect(cluster.set().nextStandby).to.equal(undefined);
    expect(backedUp(cluster).set().nextStandby?.nodeId).to.equal("w1");
    expect(cluster.work().pass(HOUR).work().set().standby?.nodeId).to.equal("w2");
  });

  it("leaves a reserved node, and is reported if it cannot", () => {
    const cluster = withStandby();
    for (const name of ["w2", "w3"]) {
      const { id, version, spec } = cluster.node(name);
      const reserved = {
        ...spec,
        availability: "pause",
        labels: { "skein.reserved": "true" },
      } as const;
      cluster.apply({ kind: "update-node", nodeId: id, version, spec: reserved });
      cluster.work();
    }
    expect(listProblems(cluster)[0]?.remedy).to.contain("--availability active w3");
  });

  it("is reported if a constraint bars its promotion", () => {
    const cluster = withStandby();
    cluster.change("db", { task: { constraints: ["node.hostname==w1"] } });
    expect(listProblems(cluster.work())[0]?.remedy).to.contain("--constraint-rm");
    cluster.down("w1");
    const [first] = listSetRecoveries(cluster.view, cluster.set(), 0);
    expect(first?.command).to.match(/--constraint-rm .* && skein volume promote/);
  });
});

describe("an older disk", () => {
  const snapshot = { takenAt: 1, pauseMs: 1, bytes: 1, sequences: { dir1: 7 } };
  const OLDER = { error: "it is older", isOutdated: true } as const;

  it("is looked for when the owner returns, and leaves a standby to promote", () => {
    const cluster = withStandby().pass(5 * MINUTE);
    cluster.finish("capture", { snapshot });
    const { standby, epoch } = cluster.set();
    cluster.down("w1");
    expect(cluster.pass(0).set().snapshotFailure).to.equal(undefined);
    cluster.up("w1");
    expect(cluster.pass(0).job("capture")).to.deep.include({ sequences: { dir1: 7 } });
    cluster.finish("capture", OLDER);
    expect(cluster.work().set().epoch).to.equal(epoch + 1);
    expect(listProblems(cluster).map(({ kind }) => kind)).to.deep.equal(["volume-outdated"]);
    cluster.ask(planPromote(cluster.context, DATA, { copyId: standby?.id }));
    expect(cluster.work().where("db")).to.equal("w2");
    expect(listProblems(cluster).map(({ kind }) => kind)).to.deep.equal(["volume-writes-lost"]);
  });

  it("is looked for once after a quick reboot, and not after a new session", () => {
    const cluster = withStandby();
    cluster.up("w1");
    expect(cluster.pass(0).jobs()).to.deep.equal([]);

    const { id, description, status } = cluster.node("w1");
    const session = must(status.session, "a session");
    cluster.apply({
      kind: "describe-node",
      nodeId: id,
      session,
      description: { ...description, hostKey: "next" },
    });
    cluster.pass(0).finish("capture");
    expect([cluster.jobs(), listProblems(cluster)]).to.deep.equal([[], []]);
  });

  it("is looked for after a cold start, once both nodes have returned", () => {
    const cluster = withStandby();
    const coldStart = describeColdStart(cluster.view, cluster.context.now);
    const decide = () => cluster.run((context) => reconcileVolumeSets({ ...context, coldStart }));
    for (const name of ["w1", "w2"]) {
      decide();
      expect([cluster.jobs(), listProblems(cluster)]).to.deep.equal([[], []]);
      cluster.up(name);
    }
    decide();
    expect(cluster.jobs()).to.deep.equal(["w1 capture snapshot"]);
  });

  it("waits for a standby that returns later, and fails no snapshot", () => {
    const cluster = withStandby();
    for (const name of ["w1", "w2"]) cluster.down(name);
    cluster.pass(0).up("w1");
    expect(cluster.pass(0).set().snapshotFailure).to.equal(undefined);
    cluster.up("w2");
    expect(cluster.pass(0).jobs()).to.deep.equal(["w1 capture snapshot"]);
  });

  it("ends a move, and keeps the standby that was its target", () => {
    const cluster = withStandby();
    const id = cluster.set().standby?.id;
    cluster.ask(planMove(cluster.context, DATA));
    cluster.finish("capture", OLDER);
    expect(cluster.work().where("db")).to.equal("w1");
    expect(cluster.set().retired[0]).to.include({ id, isNewer: true });
  });
});

describe("a retired copy", () => {
  const source = { repository: "r", volumes: [{ from: "data", to: "data" }] };
  const causes = {
    restore: ({ context }: SetCluster) => planRestore(context, DATA, { source }),
    move: ({ context }: SetCluster) => planMove(context, DATA),
    promotion: ({ context }: SetCluster) => planPromote(context, DATA),
  };
  for (const [name, plan] of Object.entries(causes)) {
    for (const isCancelled of [false, true]) {
      it(`${isCancelled ? "stays if its return is cancelled" : "returns"} after a ${name}`, () => {
        const cluster = withStandby();
        const old = cluster.set().directories;
        cluster.ask(plan(cluster));
        const { directories, retired } = cluster.work().set();
        expect(
          cluster.ask(planPromote(cluster.context, DATA, { copyId: retired[0]?.id })),
        ).to.equal(undefined);
        cluster.work(() => cluster.phase() === "installing");
        if (isCancelled) cluster.ask(planCancel(cluster.context, DATA));
        const after = cluster.work().set();
        expect([after.directories, ...after.retired.map(({ volumes }) => volumes)]).to.deep.equal(
          isCancelled ? [directories, old] : [old, directories],
        );
        expect(cluster.where("db")).to.equal(after.owner?.nodeId);
      });
    }
  }
});

describe("a set's backup", () => {
  function saved(labels = {}): SetCluster {
    const cluster = backedUp(withStandby(), labels);
    cluster.finish("backup", { stored });
    return cluster;
  }
  function passUntilBackup(cluster: SetCluster, milliseconds: number): SetCluster {
    cluster.pass(milliseconds).finish("capture");
    return cluster;
  }

  it("starts although captures follow each other without a gap", () => {
    const cluster = saved().pass(HOUR);
    expect(passUntilBackup(cluster, 20 * MINUTE).jobs()).to.deep.equal([
      "w1 capture snapshot",
      "w2 backup",
    ]);
  });

  it("waits for a capture that began after the request", () => {
    const cluster = saved()
      .pass(5 * MINUTE)
      .configure({ "skein.backup.offsite-request": "now" });
    expect(passUntilBackup(cluster, 0).jobs()).to.deep.equal(["w1 capture snapshot"]);
    expect(passUntilBackup(cluster, 0).job("backup")).to.include({ isRequested: true });
  });

  it("does not answer a request that came while it ran", () => {
    const cluster = passUntilBackup(saved(), HOUR);
    expect(cluster.job("backup")).not.to.have.property("isRequested");
    cluster.ask(planBackup(cluster.context, DATA));
    cluster.finish("backup");
    expect(cluster.job("backup")).to.include({ isRequested: true });
  });

  it("follows a capture that succeeds late", () => {
    const cluster = saved().pass(HOUR);
    cluster.finish("capture", { error: "too slow" });
    cluster.finish("backup", { snapshot: must(cluster.set().standby?.snapshot, "a snapshot") });
    expect(passUntilBackup(cluster, 20_000).jobs()).to.deep.equal(["w2 backup"]);
  });

  it("fails if the standby's own disk has gone back in time", () => {
    const cluster = passUntilBackup(saved(), HOUR);
    cluster.finish("backup", { snapshot: { takenAt: 1, pauseMs: 1, bytes: 1 } });
    expect(cluster.set().offsiteFailure?.error).to.contain("lost its newest snapshot");
    expect(cluster.jobs()).to.deep.equal(["w1 capture snapshot"]);
  });

  it("is checked daily on a rarer schedule, and repeated if the check fails", () => {
    const cluster = saved({ "skein.backup.offsite": "0 0 1 7 *" });
    const { offsite } = cluster.set();
    expect(passUntilBackup(cluster, 25 * HOUR).job("backup")).to.include({
      checksOnly: true,
      verifies: true,
    });
    cluster.finish("backup", { stored });
    expect(cluster.set().offsite).to.deep.equal(offsite);
    passUntilBackup(cluster, 25 * HOUR).finish("backup", { error: "damaged" });
    expect(passUntilBackup(cluster, 5 * MINUTE).job("backup"))
      .to.include({ verifies: true })
      .and.not.have.property("checksOnly");
  });

  it("reads everything after a verification has found damage", () => {
    const cluster = saved();
    cluster.apply(writeSets(markDamaged(cluster.set(), "damaged", cluster.context.wall)));
    expect(passUntilBackup(cluster, 5 * MINUTE).job("backup")).to.include({
      verifies: true,
      readsAll: true,
    });
  });

  it("reports a new repository as lost history, but not a new destination", () => {
    const cluster = saved();
    const moved = { ...stored, location: "there", repositoryId: "second" };
    passUntilBackup(cluster, HOUR).finish("backup", { stored: moved });
    expect(cluster.set().offsiteLoss).to.equal(undefined);
    passUntilBackup(cluster, HOUR).finish("backup", {
      stored: { ...moved, repositoryId: "third" },
    });
    expect(cluster.set().offsiteLoss?.error).to.contain("vanished");
  });
});
