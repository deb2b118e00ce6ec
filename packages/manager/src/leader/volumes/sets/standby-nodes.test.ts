import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { findOffsiteProblems } from "../../../api/status/offsite-problems.ts";
import { findSetProblems } from "../../../api/volumes/set-status/problems.ts";
import { listDataPlaces } from "../../../backups/data-list.ts";
import { DATA, MINUTE, SetCluster, SNAPSHOTS } from "./cluster.testing.ts";
import { listNodeJobs } from "./jobs.ts";
import { planDiscard, planMove, planPromote, planRestore } from "./requests.ts";

const HOUR = 60 * MINUTE;

function allow(cluster: SetCluster, ...nodes: string[]): SetCluster {
  const excluded = ["w1", "w2", "w3"].filter((name) => !nodes.includes(name));
  cluster.change("db", { task: { constraints: excluded.map((name) => `node.hostname!=${name}`) } });
  cluster.converge();
  return cluster;
}

/** `db` runs on w1, may run on these nodes, and has just got off-site backups. */
function begin(nodes: string[], shape = {}): SetCluster {
  const cluster = allow(new SetCluster().start("w1", "db", "data", shape), ...nodes);
  cluster.backUp({ "skein.backup.coverage": "all" });
  return cluster.pass(0);
}

function request(cluster: SetCluster): SetCluster {
  cluster.advance(1000);
  return cluster.configure({ "skein.backup.offsite-request": cluster.newId() }).pass(0);
}

function lose(cluster: SetCluster, node: string): SetCluster {
  cluster.down(node);
  return cluster.pass(0);
}

const item = ({ view, context }: SetCluster) => listDataPlaces(view, context.wall)[0]?.item;
const problems = ({ view, context }: SetCluster) =>
  findSetProblems(view, view.services.list(), context.wall);

function expectPresentBackup(cluster: SetCluster, standby: string): void {
  expect(item(cluster)?.state).to.equal("pending");
  expect(item(cluster.work())).to.include({ state: "ok", takenAt: cluster.context.wall });
  expect(cluster.set().standby?.nodeId).to.equal(standby);
}

describe("the node of an automatic standby (S11)", () => {
  it("is the owner while no other may run the service, and the status says why", () => {
    const cluster = begin(["w1"]);
    expectPresentBackup(cluster, "w1");
    expect(item(cluster)?.reason).to.contain("may run on no other node\nFor a second disk");
    expect(problems(cluster)).to.deep.equal([]);
    expect(allow(cluster, "w1", "w3").work().set().standby?.nodeId).to.equal("w3");
    expect(item(cluster)?.reason).to.equal(undefined);
  });

  it("is no node that takes no tasks", () => {
    const cluster = new SetCluster().start("w1", "db", "data");
    cluster.setNode("w2", { availability: "drain" });
    cluster.setNode("w3", { availability: "pause" });
    cluster.backUp({ "skein.backup.coverage": "all" });
    expectPresentBackup(cluster.pass(0), "w1");
  });

  it("changes when a constraint excludes it during the first copy", () => {
    const cluster = allow(begin(["w1", "w2"]), "w1");
    expect(cluster.jobs()).to.deep.equal(["w1 capture snapshot", "w2 discard"]);
    expectPresentBackup(cluster, "w1");
  });

  it("refuses the first copy if a constraint excludes it while the owner is silent", () => {
    const cluster = lose(begin(["w1", "w2"]), "w1");
    const listKinds = () => listNodeJobs(cluster.view, nodeId("w2")).map(({ kind }) => kind);
    expect(listKinds()).to.deep.equal(["receive"]);
    expect(allow(cluster, "w1").set().standby?.nodeId).to.equal("w2");
    expect(listKinds()).to.deep.equal([]);
  });

  it("changes from an excluded node to an allowed one that has its own copy", () => {
    const cluster = begin(["w1", "w2"]).work();
    cluster.put("w3", "data");
    expect(allow(cluster, "w1", "w3").work().set().standby?.nodeId).to.equal("w3");
  });

  it("is the owner after the only other allowed node has failed", () => {
    const cluster = begin(["w1", "w2"]).work();
    // This snapshot is not off site yet.
    request(cluster).finish("capture");
    for (const _ of [1, 2])
      request(cluster).finish("capture", { error: "EIO", isStandbyFault: true });
    cluster.finish("capture");
    expect(cluster.set().standby?.nodeId).to.equal("w1");
    expect(cluster.jobs()).to.deep.equal(["w1 backup"]);
    cluster.finish("backup");
    expect(cluster.jobs()).to.include("w2 discard");
  });

  it("is the new owner after a move that a constraint has forced", () => {
    const cluster = allow(begin(["w1", "w2"]).work(), "w2");
    expect(cluster.ask(planMove(cluster.context, DATA))).to.equal(undefined);
    const { owner, standby } = cluster.work().set();
    expect([owner?.nodeId, standby?.nodeId]).to.deep.equal(["w2", "w2"]);
  });

  it("stays once it has a snapshot, and is reported until the user discards it", () => {
    const cluster = allow(begin(["w1", "w2"]).work(), "w1");
    expectPresentBackup(request(cluster), "w2");
    const id = cluster.set().standby?.id ?? "";
    expect(problems(cluster)[0]?.problem).to.contain("where its tasks may not run: node w2");
    expect(problems(cluster)[0]?.remedy).to.match(/^add a node .* skein volume discard data/);
    expect(item(cluster)?.reason).not.to.contain("constraint-rm");

    expect(cluster.ask(planDiscard(cluster.context, DATA, id))).to.equal(undefined);
    const { standby, retired } = cluster.work().set();
    expect([standby?.nodeId, retired, problems(cluster)]).to.deep.equal(["w1", [], []]);
    expect(standby?.snapshot).not.to.equal(undefined);
  });

  it("does not limit a standby that a label asks for", () => {
    const cluster = begin(["w1"], SNAPSHOTS);
    expectPresentBackup(cluster, "w2");
    expect(item(cluster)?.reason).to.contain("\nadd a node that can run its tasks, or");
  });

  it("also limits a restore under another name", () => {
    const cluster = begin(["w1"]).work();
    const source = { repository: "r", volumes: [{ from: "data", to: "old" }] };
    cluster.ask(planRestore(cluster.context, DATA, { source }));
    expect(cluster.jobs()).to.deep.equal(["w1 restore"]);
  });
});

describe("a backup while the standby's node is down", () => {
  for (const [kind, shape] of [
    ["automatic", {}],
    ["labeled", SNAPSHOTS],
  ] as const) {
    it(`takes a snapshot on another node when it is due, with the standby ${kind}`, () => {
      const cluster = lose(begin(["w1", "w2", "w3"], shape).work(), "w2");
      // It is 23 minutes past the hour.
      expect(cluster.pass(5 * MINUTE).jobs()).to.deep.equal([]);
      const { offsite } = cluster
        .pass(32 * MINUTE)
        .work()
        .set();
      expect(offsite?.takenAt).to.equal(cluster.context.wall);
      expect(cluster.set().standby?.nodeId).to.equal("w3");
    });
  }

  it("copies nothing for a reboot between two backups", () => {
    const cluster = lose(begin(["w1", "w2", "w3"]).work(), "w2").pass(10 * MINUTE);
    expect(cluster.set().nextStandby).to.equal(undefined);
    cluster.up("w2");
    expect(cluster.pass(0).jobs()).to.deep.equal([]);
  });

  const moments: Record<string, (cluster: SetCluster) => void> = {
    "during the snapshot": () => {},
    "after it has failed the snapshot": (cluster) =>
      cluster.finish("capture", { error: "closed", isStandbyFault: true }),
    "during the upload": (cluster) => cluster.finish("capture"),
  };
  for (const [name, reach] of Object.entries(moments)) {
    for (const isFirst of [true, false]) {
      it(`succeeds if it dies ${name} of ${isFirst ? "the first" : "a later"} backup`, () => {
        const cluster = isFirst ? begin(["w1", "w2"]) : request(begin(["w1", "w2"]).work());
        reach(cluster);
        expect(item(cluster.pass(1000))?.state).to.equal("pending");
        expectPresentBackup(lose(cluster, "w2"), "w1");
      });
    }
  }

  for (const nodes of [["w1", "w2"], ["w1"]]) {
    it(`keeps the old standby, and returns to it, if the service may run on ${nodes}`, () => {
      const cluster = allow(begin(["w1", "w2"]).work(), ...nodes);
      const id = cluster.set().standby?.id;
      expectPresentBackup(request(lose(cluster, "w2")), "w1");
      expect(
        cluster
          .pass(2 * HOUR)
          .work()
          .jobs(),
      ).to.deep.equal([]);

      cluster.up("w2");
      expect(cluster.pass(0).jobs()).to.deep.equal(["w1 capture snapshot"]);
      const { standby, retired } = cluster.work().set();
      expect([standby?.id, retired]).to.deep.equal([id, []]);
      expect(standby?.snapshot?.takenAt).to.equal(cluster.context.wall);
    });
  }

  it("leaves the old standby to be promoted if the owner dies while it catches up", () => {
    const cluster = begin(["w1", "w2"]).work();
    const copyId = cluster.set().standby?.id;
    request(lose(cluster, "w2")).work().up("w2");
    lose(cluster.pass(0), "w1");
    cluster.ask(planPromote(cluster.context, DATA, { copyId, isOwnerOff: true }));
    expect(cluster.work().where("db")).to.equal("w2");
  });

  it("fails with the cause if the new snapshot fails, and then tries again", () => {
    const cluster = request(lose(begin(["w1", "w2"]).work(), "w2"));
    cluster.finish("capture", { error: "no room" });
    const reason = "node w2 is down, and a new snapshot failed: no room";
    expect(item(cluster)).to.include({ state: "failed", reason });
    expectPresentBackup(cluster.pass(MINUTE), "w1");
  });
});

describe("a backup while a volume's own node is down", () => {
  for (const nodes of [["w1"], ["w1", "w2"]]) {
    it(`fails for that volume alone, if it may run on ${nodes}`, () => {
      const cluster = begin(nodes).start("w3", "web", "files").work();
      const { view, context } = request(lose(cluster, "w1")).work();
      const [data, files] = listDataPlaces(view, context.wall).map((place) => place.item);
      expect(files).to.include({ state: "ok", takenAt: context.wall, nodeId: nodeId("w3") });
      expect(data?.state).to.equal("failed");
      expect(data?.reason).to.contain("node w1 is down\nbring w1 back");
      for (const { remedy } of findOffsiteProblems(view, context.wall)) {
        expect(remedy).to.contain("bring w1 back");
      }
    });
  }
});
