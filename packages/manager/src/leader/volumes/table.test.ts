import { nodeId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { expect } from "chai";
import { findVolumeProblem, findVolumeRisks } from "../../api/volumes/problems.ts";
import { COMMAND_VERSION } from "../../store/command-version.ts";
import { listAssignments } from "../dispatcher/assignments.ts";
import { JOB, on, VolumeCluster } from "./cluster.testing.ts";

const data = (identity: string) => ({
  found: [{ name: "data", identity, hasData: true as const }],
});
const RETIRE = { kind: "retire-volume", name: "data", nodeId: nodeId("w2") } as const;

describe("the table of volumes", () => {
  let cluster: VolumeCluster;
  beforeEach(() => {
    cluster = new VolumeCluster();
  });
  const restart = (name: string) => cluster.report(cluster.task(name, 1).id, { state: "shutdown" });

  it("has the row and the label before the task starts", () => {
    cluster.add("db", "data", on("w2"));
    cluster.settle();
    expect(cluster.task("db", 1).status.state).to.equal("assigned");
    expect(cluster.view.volumes.get("data/w2")?.slots).to.deep.equal(["db.1"]);
    expect(cluster.node("w2").spec.labels).to.deep.equal({ "skein.volume.data": "db.1" });
    cluster.report(cluster.task("db", 1).id, { state: "rejected" });
    expect(cluster.view.volumes.list()).to.deep.equal([]);
  });

  it("puts all that share volumes, also through others, where their constraints allow", () => {
    cluster.add("a", "one");
    cluster.add("b", "two");
    cluster.add("c", "one two");
    cluster.add("d", "two", { ...JOB, ...on("w3") });
    const nodes = [...["a", "b", "c"].map((name) => cluster.where(name)), cluster.where("d", 0)];
    expect(nodes).to.deep.equal(["w3", "w3", "w3", "w3"]);
  });

  it("gives replicas a copy each, and the same ones after a rename", () => {
    cluster.add("db", "data", { replicas: 3 });
    const before = [1, 2, 3].map((slot) => cluster.where("db", slot));
    expect(before).to.have.members(["w1", "w2", "w3"]);
    cluster.drop("db");
    cluster.add("pg", "data", { replicas: 3 });
    expect([1, 2, 3].map((slot) => cluster.where("pg", slot))).to.deep.equal(before);
  });

  it("makes a service wait for files that a node had before, but not for an empty volume", () => {
    cluster.disk("w2", { found: [...data("a").found, { name: "empty", identity: "b" }] });
    cluster.setNode("w2", { availability: "drain" });
    cluster.add("db", "data");
    cluster.add("web", "empty");
    expect(cluster.where("db")).to.equal(
      "waiting for volume data on w2 (its availability is drain)",
    );
    expect(cluster.where("web")).to.be.oneOf(["w1", "w3"]);
  });

  it("runs a one-off command beside the first replica that is left", () => {
    cluster.add("db", "data", { replicas: 2 });
    cluster.setNode(cluster.where("db") ?? "", { availability: "drain" });
    cluster.converge();
    cluster.change("db", { replicas: 1 });
    const left = cluster.where("db", 2);
    cluster.add("db-run", "data", { ...JOB, labels: { "skein.one-off": "db" } });
    expect(cluster.where("db-run", 0)).to.equal(left);
  });

  it("does not use up restart attempts on a full disk or a missing volume", () => {
    cluster.add("db", "data", {
      task: { restart: { condition: "any", maxAttempts: 1, delayMs: 0 } },
    });
    const codes = ["disk-full", "volume-unavailable", "disk-full", "missing-file", "missing-file"];
    for (const errorCode of codes) {
      cluster.settle();
      cluster.report(cluster.task("db", 1).id, { state: "rejected", errorCode });
    }
    cluster.settle();
    expect(cluster.task("db", 1).generation).to.equal(codes.length);
  });

  describe("with a database on w2", () => {
    beforeEach(() => {
      cluster.runOn("w2", "db", "data");
      cluster.disk("w2", data("a"));
    });
    const remedy = () => findVolumeProblem(cluster.view, cluster.task("db", 1))?.remedy;

    it("tells the node which directory the task needs", () => {
      expect(listAssignments(cluster.view, nodeId("w2"))[0]).to.deep.include({
        requiredVolumes: [{ name: "data", identity: "a" }],
        exclusiveVolumes: true,
      });
    });

    it("runs a one-off command there, which leaves no claim", () => {
      cluster.add("db-run", "data", { ...JOB, labels: { "skein.one-off": "db" } });
      expect(cluster.where("db-run", 0)).to.equal("w2");
      expect(cluster.view.volumes.get("data/w2")?.slots).to.deep.equal(["db.1"]);
    });

    it("makes a second copy for a constraint only while the first has a user", () => {
      cluster.drop("db");
      cluster.add("pg", "data", on("w1"));
      expect(cluster.where("pg")).to.contain("waiting for volume data on w2 (does not meet");
      cluster.add("other", "data", on("w2"));
      expect(cluster.where("pg")).to.equal("w1");
    });

    for (const [what, report] of Object.entries({ gone: {}, "another one": data("b") })) {
      it(`waits while the directory is ${what}`, () => {
        cluster.disk("w2", report);
        restart("db");
        expect(cluster.where("db")).to.contain("its directory is missing there");
        expect(remedy()).to.contain("mount its disk again");
        cluster.disk("w2", data("a"));
        expect(cluster.where("db")).to.equal("w2");
      });
      it(`starts if the directory is ${what} by the user's command`, () => {
        restart("db");
        cluster.disk("w2", { ...report, removed: ["data"] });
        expect(cluster.where("db")).to.match(/^w\d$/);
      });
    }

    it("outlives the node, until a restored copy takes its place", () => {
      cluster.removeNode("w2");
      expect(cluster.where("db")).to.equal("waiting for volume data on w2 (the node was removed)");
      expect(remedy()).to.contain("skein volume forget --from w2 data");
      cluster.disk("w3", { ...data("b"), removed: ["data"] });
      cluster.apply({ ...RETIRE, to: nodeId("w3") });
      expect(cluster.where("db")).to.equal("w3");
      expect(cluster.view.volumes.list().map(({ id }) => id)).to.deep.equal(["data/w3"]);
    });

    for (const order of ["before", "after"]) {
      it(`follows the disk to a node that joined ${order} the old one was removed`, () => {
        if (order === "before") cluster.disk("w3", data("a"));
        cluster.removeNode("w2");
        if (order === "after") cluster.disk("w3", data("a"));
        expect(cluster.where("db")).to.equal("w3");
      });
    }

    it("refuses a move if a task uses the copy, or has used it since it was read", () => {
      const version = cluster.view.volumes.get("data/w2")?.version ?? 0;
      const move = () => cluster.try({ ...RETIRE, to: nodeId("w3"), version });
      expect(move()).to.have.nested.property("error.message", "volume data is in use by db.1");
      restart("db");
      cluster.converge();
      restart("db");
      expect(move()).to.have.nested.property("error.code", "volume-in-use");
    });

    it("keeps the copy when an update replaces the node's labels", () => {
      restart("db");
      cluster.setNode("w3", { labels: { "skein.volume.data": "db.1" } });
      cluster.setNode("w2", { labels: { zone: "a" } });
      expect(cluster.where("db")).to.equal("w2");
      expect(cluster.node("w2").spec.labels).to.deep.equal({
        zone: "a",
        "skein.volume.data": "db.1",
      });
      expect(cluster.node("w3").spec.labels).to.deep.equal({});
    });
  });

  it("follows labels that a user wrote under command version 17", () => {
    cluster = new VolumeCluster(FEATURES.shownVolumeLabels - 1);
    cluster.runOn("w2", "db", "data");
    restart("db");
    cluster.setNode("w3", { labels: { "skein.volume.data": "db.1" } });
    expect(cluster.where("db")).to.contain("must be on the same node");
    cluster.setNode("w2", { labels: {} });
    expect(cluster.where("db")).to.equal("w3");
    expect(cluster.view.volumes.get("data/w2")).to.include({ isRetired: true });
  });

  for (const version of [FEATURES.shownVolumeLabels - 1, FEATURES.shownVolumeLabels]) {
    it(`ties a running replica to a forgotten copy again in command version ${version}`, () => {
      cluster = new VolumeCluster(version);
      cluster.runOn("w2", "db", "data");
      cluster.apply(RETIRE);
      cluster.converge();
      expect(cluster.view.volumes.get("data/w2")).not.to.have.property("isRetired");
      expect(cluster.node("w2").spec.labels).to.deep.equal({ "skein.volume.data": "db.1" });
    });
  }

  it("is filled from labels and jobs at the upgrade, moves no task and reports a split", () => {
    cluster = new VolumeCluster(FEATURES.volumes - 1);
    // The tasks start only after the upgrade.
    const start = (node: string, name: string, volume: string, shape = {}): void => {
      cluster.add(name, volume, { ...shape, ...on(node) });
      cluster.settle();
    };
    start("w1", "web", "files");
    start("w2", "worker", "files");
    start("w3", "dump", "dumps", JOB);
    cluster.setNode("w1", { labels: { "skein.volume.old": "gone.1" } });
    const tasks = cluster.view.tasks.list().map(({ id }) => id);
    expect(cluster.view.volumes.size).to.equal(0);
    cluster.apply({ kind: "raise-version", version: COMMAND_VERSION });
    cluster.converge();
    expect(cluster.view.tasks.list().map(({ id }) => id)).to.deep.equal(tasks);
    const rows = cluster.view.volumes.list().map(({ id, slots }) => `${id} ${slots.join()}`);
    expect(rows).to.deep.equal([
      "dumps/w3 dump.0",
      "files/w1 web.1",
      "files/w2 worker.1",
      "old/w1 gone.1",
    ]);
    for (const name of ["web", "worker"]) cluster.change(name, { task: { constraints: [] } });
    const risks = findVolumeRisks(cluster.view, cluster.view.services.list());
    expect(risks.map(({ problem }) => problem)).to.deep.equal([
      "it is split, with separate files on w1 (web.1) and w2 (worker.1)",
    ]);
  });

  it("reports no split for the copies of replicas, also after scaling down", () => {
    cluster.add("web", "files", { replicas: 3 });
    for (const replicas of [3, 1]) {
      cluster.change("web", { replicas });
      cluster.converge();
      expect(findVolumeRisks(cluster.view, cluster.view.services.list())).to.deep.equal([]);
    }
  });
});
