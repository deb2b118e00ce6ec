import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { joinNode } from "../../../store/testing.ts";
import { listAssignments } from "../../dispatcher/assignments.ts";
import { JOB, mounting } from "../cluster.testing.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS, withStandby } from "./cluster.testing.ts";
import { reconcileVolumeSets } from "./controller.ts";
import { explainNoCoverage } from "./groups.ts";
import { planBackup, planDiscard, planPromote, planSnapshot } from "./requests.ts";
import { explainUnpromotable, STANDBY_DOWN_MS_MAX } from "./standbys.ts";

const HOUR = 60 * MINUTE;
const listSets = ({ view }: SetCluster): readonly string[] =>
  view.volumeSets
    .list()
    .map(({ volumes, slots, owner }) => `${volumes.join()} ${slots.join()} ${owner?.nodeId}`)
    .sort();

describe("the members of a set", () => {
  it("are none, and cost no timer, in a cluster that asks for none", () => {
    const cluster = new SetCluster().start("w1", "db", "data").work();
    expect(cluster.decide(reconcileVolumeSets)).to.deep.equal({ commands: [] });
    expect(listSets(cluster)).to.deep.equal([]);
  });

  it("are a replica's volumes, and those of replicas that share one", () => {
    const cluster = new SetCluster().start("w1", "db", "data wal", SNAPSHOTS);
    cluster.start("w1", "dump", "data:ro dumps").start("w2", "other", "files").work();
    expect(listSets(cluster)).to.deep.equal(["data,dumps,wal db.1,dump.1 w1"]);
  });

  it("follow the services: a merge keeps both snapshots, and a split makes a new set", () => {
    const cluster = withStandby().start("w1", "web", "files", SNAPSHOTS).work();
    const { id } = cluster.set();
    const other = cluster.set("files").standby?.id;
    cluster.start("w1", "both", "data files").work();
    expect(listSets(cluster)).to.deep.equal(["data,files both.1,db.1,web.1 w1"]);
    expect(cluster.set().id).to.equal(id);
    expect(cluster.set().standby?.volumes).to.deep.equal(["data", "files"]);
    expect(cluster.set().retired.map((copy) => [copy.id, copy.discard])).to.deep.equal([
      [other, undefined],
    ]);
    cluster.drop("both");
    cluster.work();
    expect(cluster.view.volumeSets.size).to.equal(2);
    expect(cluster.set().id).to.equal(id);
    expect(cluster.set("files").standby?.snapshot).to.not.equal(undefined);
  });

  it("keep their standby when the service is removed, and go on after a rename", () => {
    const cluster = withStandby();
    const { id, standby } = cluster.set();
    cluster.drop("db");
    expect(
      cluster
        .work()
        .pass(2 * HOUR)
        .jobs(),
    ).to.deep.equal([]);
    cluster.add("pg", "data", SNAPSHOTS);
    cluster.work();
    expect([cluster.set().id, cluster.set().standby?.id]).to.deep.equal([id, standby?.id]);
    expect(cluster.set().standby?.snapshot?.takenAt).to.equal(cluster.context.wall);
  });

  it("follow a disk that joins again as another node", () => {
    const cluster = withStandby();
    const { directories, standby } = cluster.set();
    cluster.removeNode("w1");
    cluster.settle();
    cluster.put("w3", "data", directories[0]?.identity);
    cluster.work();
    expect(listSets(cluster)).to.deep.equal(["data db.1 w3"]);
    expect([cluster.set().epoch, cluster.set().standby?.id]).to.deep.equal([2, standby?.id]);
  });
});

describe("the last good snapshot (S4, S5)", () => {
  const losses: Record<string, (cluster: SetCluster) => void> = {
    "is missing": (cluster) => cluster.lose("w1", "data"),
    "has another identity": (cluster) => cluster.put("w1", "data"),
    "was removed": (cluster) => {
      cluster.change("db", { replicas: 0 });
      cluster.converge();
      cluster.lose("w1", "data", true);
    },
    "is on a removed node": (cluster) => cluster.removeNode("w1"),
  };
  for (const [name, lose] of Object.entries(losses)) {
    it(`is neither overwritten nor deleted if the directory ${name}`, () => {
      const cluster = withStandby();
      const { standby } = cluster.set();
      lose(cluster);
      expect(cluster.pass(HOUR).jobs()).to.deep.equal([]);
      expect(cluster.set().snapshotFailure?.error).to.match(/missing|removed/);
      const { index } = cluster.view;
      expect(cluster.pass(HOUR).view.index).to.equal(index);
      cluster.change("db", { labels: { "skein.placement.volumes": "stay" } });
      expect(cluster.work().set().standby).to.deep.equal(standby);
    });
  }

  const replacements: Record<string, (cluster: SetCluster) => void> = {
    "restores an archive over it": (cluster) => cluster.put("w1", "data", undefined, true),
    "gives it up, and the task starts empty": (cluster) => {
      cluster.down("w1");
      cluster.apply({ kind: "retire-volume", name: "data", nodeId: nodeId("w1") });
      cluster.put(cluster.where("db") ?? "", "data");
    },
    "moves it with an older CLI": (cluster) => {
      cluster.change("db", { replicas: 0 });
      cluster.converge();
      cluster.put("w3", "data");
      cluster.apply({
        kind: "retire-volume",
        name: "data",
        nodeId: nodeId("w1"),
        to: nodeId("w3"),
      });
      cluster.change("db", { replicas: 1 });
    },
  };
  for (const [name, replace] of Object.entries(replacements)) {
    it(`is retired, and can be promoted, if the user ${name}`, () => {
      const cluster = withStandby();
      const { id, standby } = cluster.set();
      replace(cluster);
      const set = cluster.work().set();
      expect([set.id, set.epoch]).to.deep.equal([id, 2]);
      expect(set.standby?.id).to.not.equal(standby?.id);
      expect(set.retired.map((copy) => [copy.id, copy.discard])).to.deep.equal([
        [standby?.id, undefined],
      ]);
      expect(cluster.ask(planPromote(cluster.context, DATA, { copyId: standby?.id }))).to.equal(
        undefined,
      );
      expect(cluster.work().where("db")).to.equal("w2");
    });
  }

  it("is deleted on request only when it gets no more snapshots", () => {
    const cluster = withStandby();
    const id = cluster.set().standby?.id ?? "";
    expect(cluster.ask(planDiscard(cluster.context, DATA, id))).to.contain("remove the label");
    cluster.drop("db");
    expect(cluster.ask(planDiscard(cluster.context, DATA, id))).to.equal(undefined);
    const first = cluster.job("discard").id;
    cluster.finish("discard", { error: "read-only" });
    expect(cluster.jobs()).to.deep.equal([]);
    cluster.ask(planDiscard(cluster.context, DATA, id));
    expect(cluster.job("discard").id).to.not.equal(first);
    expect(listSets(cluster.work())).to.deep.equal([]);
  });
});

describe("a standby's node", () => {
  it("meets the service's constraints if one does, and is otherwise any other", () => {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS);
    cluster.change("db", { task: { constraints: ["node.hostname!=w2"] } });
    expect(cluster.work().set().standby?.nodeId).to.equal("w3");
    cluster.change("db", { task: { constraints: ["node.hostname==w1"] } });
    expect(cluster.work().set().standby?.nodeId).to.equal("w3");
  });

  it("has the platform of the service's image if one does, and is otherwise reported", () => {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS);
    const setArchitecture = (name: string) => {
      const { id, description, status } = cluster.node(name);
      cluster.apply({
        ...joinNode(name, status.session),
        nodeId: id,
        description: { ...description, architecture: "aarch64" },
      });
    };
    setArchitecture("w2");
    cluster.change("db", { task: { platforms: ["linux/amd64"] } });
    expect(cluster.work().set().standby?.nodeId).to.equal("w3");
    expect(explainUnpromotable(cluster.view, cluster.set())).to.equal(undefined);
    setArchitecture("w3");
    expect(explainUnpromotable(cluster.view, cluster.work().set())).to.deep.equal({
      cause: "the image lacks the platform of w3",
      updates: "service",
      args: "--image IMAGE db",
    });
  });

  it("is the owner while it is alone, until a new node has a snapshot", () => {
    const cluster = new SetCluster();
    for (const name of ["w2", "w3"]) cluster.removeNode(name);
    expect(cluster.start("w1", "db", "data", SNAPSHOTS).work().set().standby?.nodeId).to.equal(
      "w1",
    );
    cluster.join("old");
    expect(cluster.pass(1).jobs()).to.deep.equal([]);
    cluster.up("w4");
    expect(cluster.pass(1).jobs()).to.deep.equal(["w1 capture snapshot"]);
    expect(cluster.set().standby?.nodeId).to.equal("w1");
    cluster.finish("capture");
    expect([cluster.set().standby?.nodeId, ...cluster.jobs()]).to.deep.equal(["w4", "w1 discard"]);
  });

  it("is replaced when it is removed, or has missed snapshots for ten minutes", () => {
    const cluster = withStandby();
    cluster.down("w2");
    expect(cluster.pass(10 * MINUTE - 1).set().nextStandby).to.equal(undefined);
    expect(cluster.set().snapshotFailure?.error).to.equal("node w2 is down");
    expect(cluster.pass(1).work().set().standby?.nodeId).to.equal("w3");
    // The old snapshot may be needed as long as the owner is down.
    cluster.down("w1");
    expect(cluster.pass(1).jobs()).to.deep.equal([]);
    cluster.up("w1");
    cluster.up("w2");
    cluster.removeNode("w3");
    const { standby, retired } = cluster.work().set();
    expect([standby?.nodeId, retired]).to.deep.equal(["w2", []]);
  });

  it("may be down for an hour while no snapshot is due", () => {
    const cluster = withStandby({ labels: { "skein.snapshot.schedule": "0 0 1 7 *" } });
    cluster.down("w2");
    expect(cluster.pass(STANDBY_DOWN_MS_MAX - 1).set().nextStandby).to.equal(undefined);
    expect(cluster.pass(1).set().nextStandby?.nodeId).to.equal("w3");
  });

  it("makes the owner's task wait for a leader after a reboot", () => {
    const cluster = withStandby().start("w1", "web", "files");
    const marked = listAssignments(cluster.view, nodeId("w1")).filter((one) => one.hasStandby);
    expect(marked.map(({ serviceName }) => serviceName)).to.deep.equal(["db"]);
  });
});

describe("captures", () => {
  it("follow the schedule, a request, and verify once a week", () => {
    const cluster = withStandby();
    const waitMs = 5 * MINUTE - (cluster.context.wall % (5 * MINUTE));
    expect(cluster.pass(waitMs - 1).jobs()).to.deep.equal([]);
    expect(cluster.decide(reconcileVolumeSets).again).to.equal(cluster.now + 1);
    expect(cluster.pass(1).job("capture")).to.not.have.property("verifies");
    cluster.ask(planSnapshot(cluster.context, DATA));
    cluster.finish("capture");
    expect(cluster.jobs()).to.deep.equal(["w1 capture snapshot"]);
    expect(
      cluster
        .work()
        .pass(7 * 24 * HOUR)
        .job("capture"),
    ).to.include({ verifies: true });
    cluster.finish("capture", { warning: "a block was damaged" });
    expect(
      cluster
        .pass(5 * MINUTE)
        .work()
        .set().captures?.warning?.error,
    ).to.equal("a block was damaged");
  });

  it("are repeated under a new ID, later after each failure", () => {
    const cluster = new SetCluster().start("w1", "db", "data", {
      labels: { "skein.snapshot.schedule": "@daily" },
    });
    const ids = new Set([cluster.pass(0).job("capture").id]);
    for (const waitMs of [15_000, 30_000, 60_000]) {
      cluster.finish("capture", { error: "the pause is too long" });
      expect(cluster.pass(waitMs - 1).jobs()).to.deep.equal([]);
      ids.add(cluster.pass(1).job("capture").id);
    }
    expect(ids.size).to.equal(4);
    expect(cluster.work().set().snapshotFailure).to.equal(undefined);
  });

  it("follow each successful run of a job", () => {
    const cluster = new SetCluster().start("w1", "dump", "data", { ...JOB, ...SNAPSHOTS }).work();
    cluster.report(cluster.task("dump", 0).id, { state: "complete", at: 77 });
    expect(cluster.pass(1).jobs()).to.deep.equal(["w1 capture snapshot"]);
    expect(cluster.work().jobs()).to.deep.equal([]);
  });
});

describe("off-site backups of sets", () => {
  it("send a standby after its first snapshot, and then on the plan's schedule", () => {
    const cluster = new SetCluster().start("w1", "db", "data", SNAPSHOTS);
    cluster.backUp();
    expect(cluster.pass(0).jobs()).to.deep.equal(["w1 capture snapshot"]);
    cluster.finish("capture");
    expect(cluster.job("backup")).to.include({ standbyId: cluster.set().standby?.id });
    expect(
      cluster
        .work()
        .pass(5 * MINUTE)
        .work()
        .set().offsite?.savedAt,
    ).to.be.below(cluster.context.wall);
    expect(cluster.pass(HOUR).work().set().offsite?.takenAt).to.equal(cluster.context.wall);
    cluster.ask(planBackup(cluster.context, DATA));
    expect(cluster.jobs()).to.deep.equal(["w2 backup"]);
  });

  it("send volumes in place while nothing writes, and say why others are left out", () => {
    const cluster = new SetCluster().start("w1", "db", "data").start("w2", "dump", "dumps", JOB);
    cluster.start("w3", "web", "files:ro").backUp();
    expect(cluster.pass(0).jobs()).to.deep.equal(["w3 backup"]);
    cluster.work().report(cluster.task("dump", 0).id, { state: "complete" });
    expect(cluster.pass(0).jobs()).to.deep.equal(["w2 backup"]);
    const reasons = cluster.view.volumes
      .list()
      .flatMap((copy) => explainNoCoverage(cluster.view, copy) ?? []);
    expect(reasons).to.have.length(1);
    expect(reasons[0]).to.contain(
      "service db writes to its volumes; run: skein backup --coverage all",
    );
  });

  it("keep their retention when the service is removed, but not when its label is", () => {
    const labels = { ...SNAPSHOTS.labels, "skein.snapshot.keep": "52w" };
    const [dropped, changed] = [withStandby({ labels }), withStandby({ labels })];
    for (const cluster of [dropped, changed]) cluster.backUp();
    dropped.work().drop("db");
    dropped.work().pass(HOUR);
    expect(dropped.job("backup")).to.include({ keep: "52w" });
    changed.work().change("db", SNAPSHOTS);
    changed.work().ask(planBackup(changed.context, DATA));
    expect(changed.job("backup")).to.include({ keep: "24h,7d,4w" });
  });

  it("send a volume at once when it joins a set", () => {
    const cluster = withStandby();
    cluster.backUp();
    cluster.work().start("w1", "both", "data files");
    cluster.work(() => cluster.jobs().includes("w2 backup"));
    expect(cluster.job("backup")).to.have.property("volumes").with.length(2);
  });

  it("leave out a volume with driver options", () => {
    const { task } = mounting("nas", "data:ro");
    const mounts = (task.process.mounts ?? []).map((mount) => ({
      ...mount,
      options: { device: "/srv" },
    }));
    const cluster = new SetCluster().start("w1", "nas", "data", {
      task: { process: { ...task.process, mounts } },
    });
    cluster.backUp();
    expect(listSets(cluster.work())).to.deep.equal([]);
  });
});
