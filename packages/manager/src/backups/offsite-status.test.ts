import { must } from "@skein/common/assert";
import type { OffsiteReport } from "@skein/common/model/backup-schedule";
import { expect } from "chai";
import { listServiceWarnings } from "../api/service-warnings.ts";
import { findOffsiteProblems, findRetiredDataProblems } from "../api/status/offsite-problems.ts";
import { MINUTE, SetCluster, SNAPSHOTS } from "../leader/volumes/sets/cluster.testing.ts";
import {
  findLastUpload,
  hashSets,
  isUploadDue,
  readOffsitePlan,
} from "../store/backups/offsite-plan.ts";
import { describeOffsite } from "./offsite-status.ts";

const HOUR = 60 * MINUTE;
const ALL = { "skein.backup.coverage": "all" };
const OFF = { "skein.backup.offsite": "off" };
const STORED = { location: "l", repositoryId: "r", volumes: ["files"], bytes: 7 };

class BackedUpCluster extends SetCluster {
  constructor() {
    super();
    this.backUp();
  }
  get isDue(): boolean {
    const plan = readOffsitePlan(this.view);
    return plan !== undefined && isUploadDue(this.view, plan, this.context.wall);
  }
  upload(node: string, more: Partial<NonNullable<OffsiteReport["saved"]>> = {}): this {
    const { view, wall: at } = this.context;
    const settings = readOffsitePlan(view)?.id ?? "";
    const saved = {
      settings,
      at,
      index: view.index,
      sets: hashSets(view),
      verifiedAt: at,
      ...more,
    };
    this.apply({
      kind: "report-offsite",
      nodeId: this.node(node).id,
      offsite: { settings, saved },
    });
    return this;
  }
  problems(): readonly string[] {
    return findOffsiteProblems(this.view, this.context.wall).map(
      (one) => `${one.kind} ${one.subject}`,
    );
  }
  status() {
    const input = {
      ...this.context,
      leader: "",
      reachable: new Map(),
      findProgress: () => undefined,
    };
    return describeOffsite(this.view, input);
  }
  request(): this {
    return this.configure({ "skein.backup.offsite-request": `r${this.view.index}` });
  }
  /** Lets w1 find data in these mounts of `db`. */
  findData(...names: string[]): this {
    const { id: nodeId, description, status } = this.node("w1");
    const serviceId = must(this.view.serviceByName("db"), "db").id;
    const mounts = names.map((name) => ({ name, serviceId }));
    const session = must(status.session, "a session");
    this.apply({ kind: "describe-node", nodeId, session, description: { ...description, mounts } });
    return this;
  }
  /** The warnings of an update of `db`. */
  warn(given: Record<string, string>, task = {}): string {
    const before = must(this.view.serviceByName("db"), "db").spec;
    const { "skein.snapshot.schedule": _schedule, ...kept } = before.labels;
    const spec = { ...before, labels: { ...kept, ...given }, task: { ...before.task, ...task } };
    return listServiceWarnings(this.view, [{ before, spec }]).join();
  }
  volumes(): readonly string[] {
    return this.status().volumes.map(({ name, state }) => `${name} ${state}`);
  }
}

describe("the cluster's off-site backup", () => {
  it("is due at first, on the schedule, and when there is a set that it does not list", () => {
    const cluster = new BackedUpCluster();
    expect([cluster.isDue, cluster.upload("w1").isDue]).to.deep.equal([true, false]);
    cluster.start("w1", "db", "data", SNAPSHOTS).work();
    expect([cluster.isDue, cluster.upload("w2").isDue]).to.deep.equal([true, false]);
    expect(cluster.pass(HOUR).isDue).to.equal(true);
  });

  it("is the latest by the store's index, and never one of another cluster", () => {
    const cluster = new BackedUpCluster();
    cluster.upload("w1", { at: cluster.context.wall + 99 * HOUR }).upload("w2");
    cluster.upload("w3", { settings: "other.1.", at: 1 });
    expect(findLastUpload(cluster.view)?.at).to.equal(cluster.context.wall);
  });
});

describe("the problems of off-site backups", () => {
  it("show a failure at once, and the age when it has lasted", () => {
    const cluster = new BackedUpCluster().start("w1", "web", "files:ro").work().upload("w1");
    expect([cluster.problems(), cluster.volumes()]).to.deep.equal([[], ["files ok"]]);
    cluster.pass(HOUR).finish("backup", { error: "Access Denied" });
    expect(cluster.problems()).to.deep.equal(["offsite-failed files"]);
    expect(cluster.volumes()).to.deep.equal(["files failed"]);
    const overdue = ["offsite-overdue cluster", "offsite-overdue files"];
    expect(cluster.pass(2 * HOUR).problems()).to.include.members(overdue);
    expect(cluster.work().upload("w1").problems()).to.deep.equal([]);
  });

  it("count from the data's time while snapshots fail, although backups succeed", () => {
    const cluster = new BackedUpCluster().start("w1", "db", "data", SNAPSHOTS).work();
    const snapshot = { takenAt: cluster.context.wall, pauseMs: 1, bytes: 1 };
    cluster.pass(4 * HOUR).finish("capture", { error: "the pause reached its limit" });
    cluster.finish("backup", { snapshot });
    expect(cluster.upload("w1").problems()).to.deep.equal(["offsite-overdue data"]);
  });

  it("show what a check has found", () => {
    const cluster = new BackedUpCluster().start("w1", "web", "files:ro").pass(0);
    cluster.finish("backup", { warning: "the repository did not pass its check" });
    expect(cluster.problems()).to.deep.equal(["offsite-fault files"]);
  });

  it("name a volume that is not covered, unless its service accepts that", () => {
    const cluster = new BackedUpCluster().start("w1", "db", "data");
    cluster.start("w2", "cache", "keys", { labels: { "skein.backup.uncovered": "ignore" } }).work();
    expect(cluster.volumes()).to.deep.equal(["data uncovered", "keys uncovered"]);
    expect(cluster.problems()).to.deep.equal(["volume-uncovered data"]);
  });
});

describe("the state of a volume's backup", () => {
  it("is ok only if the snapshot has the volume", () => {
    const cluster = new BackedUpCluster().start("w1", "web", "files:ro more:ro").pass(0);
    cluster.finish("backup", { stored: STORED });
    const [files, more] = cluster.status().volumes;
    expect(files).to.include({ state: "ok", bytes: 7 });
    expect(more).to.include({ state: "failed" }).and.not.have.property("takenAt");
    expect(cluster.problems()).to.deep.equal(["offsite-failed more"]);
  });

  it("stays ok during a check, and names lost history for a week", () => {
    const cluster = new BackedUpCluster().configure({ "skein.backup.offsite": "0 0 29 2 *" });
    cluster.start("w1", "web", "files:ro").pass(0).finish("backup", { stored: STORED });
    expect(cluster.pass(26 * HOUR).job("backup")).to.include({ checksOnly: true });
    expect(cluster.volumes()).to.deep.equal(["files ok"]);
    cluster.finish("backup", { stored: { ...STORED, repositoryId: "new" } });
    expect(cluster.status().volumes[0])
      .to.include({ state: "failed" })
      .and.not.have.property("takenAt");
    cluster.pass(MINUTE).work().upload("w1");
    expect(cluster.status().volumes[0]?.reason).to.include("lost history");
    expect(cluster.problems()).to.deep.equal(["offsite-fault files"]);
    expect(
      cluster
        .pass(168 * HOUR)
        .work()
        .problems(),
    ).to.deep.equal([]);
  });

  it("is uncovered with a foreign writer, and never failed while it gets a standby", () => {
    const cluster = new BackedUpCluster().start("w1", "web", "files:ro").pass(0);
    cluster.finish("backup", { error: "box could write", writer: "box" });
    expect([cluster.volumes(), cluster.problems()]).to.deep.equal([
      ["files uncovered"],
      ["volume-uncovered files"],
    ]);
    const seen = new Set<string>();
    cluster
      .configure(ALL)
      .work(() => !seen.add([...cluster.volumes(), ...cluster.problems()].join()));
    expect([...seen]).to.deep.equal(["files pending", "files ok"]);
  });

  it("is pending from a request until the new snapshot is sent, despite earlier failures", () => {
    const cluster = new BackedUpCluster().start("w1", "db", "data", SNAPSHOTS).work();
    cluster.pass(HOUR).finish("capture", { error: "too slow" });
    cluster.finish("backup", { error: "Access Denied" });
    expect(cluster.volumes()).to.deep.equal(["data failed"]);
    const seen = new Set<string>();
    cluster.request().work(() => !seen.add(cluster.volumes().join()));
    expect([...seen]).to.deep.equal(["data pending", "data ok"]);
    expect(cluster.status().volumes[0]).to.include({ standbyAt: cluster.context.wall });
  });

  it("is pending until the node has reported the volume", () => {
    const cluster = new BackedUpCluster().configure(ALL);
    cluster.add("db", "data");
    cluster.converge();
    expect(cluster.volumes()).to.deep.equal(["data pending"]);
  });
});

describe("the coverage of backups", () => {
  it("stays labeled in a cluster that has had backups", () => {
    const cluster = new BackedUpCluster().configure(OFF);
    expect(cluster.status().coverage).to.equal("unset");
    expect(cluster.request().status().coverage).to.equal("labeled");
  });

  it("decides which update ends the backups", () => {
    const cluster = new BackedUpCluster().start("w1", "db", "data", SNAPSHOTS);
    expect(cluster.warn({})).to.include("off-site backups");
    expect(cluster.configure(ALL).warn({})).to.include(" ends").and.not.include("backups");
    expect(cluster.warn({ "skein.backup.uncovered": "ignore" })).to.include("ignore ends");
    expect(cluster.warn({ "skein.backup.uncovered": "/a" })).not.to.include("backups");
  });

  it("names an anonymous volume with data, also while they are off", () => {
    const cluster = new BackedUpCluster().configure(OFF).start("w1", "db", "data");
    expect(cluster.findData("db:/a", "/srv").problems()).to.deep.equal(["volume-anonymous db:/a"]);
    expect(cluster.warn({})).to.equal("");
    expect(cluster.warn({}, { forceUpdate: 1 })).to.include("db:/a on w1 is lost");
    expect(cluster.warn({ "skein.backup.uncovered": "/a" }, { forceUpdate: 1 })).to.equal("");
  });

  it("names the data that the ended tasks of a service left, except a cache", () => {
    const labels = { "skein.backup.uncovered": "/cache" };
    const cluster = new BackedUpCluster().start("w1", "db", "data", { labels });
    const { id: nodeId, description, status } = cluster.node("w1");
    const retiredMounts = ["db:/a", "db:/cache", "removed:/a"];
    const session = must(status.session, "a session");
    cluster.apply({
      kind: "describe-node",
      nodeId,
      session,
      description: { ...description, retiredMounts },
    });
    const problems = findRetiredDataProblems(cluster.view);
    expect(problems.map(({ subject }) => subject)).to.deep.equal(["db:/a"]);
    expect(problems[0]?.remedy).to.include("skein volume promote db.a --copy ID");
  });

  it("keeps the named volumes of a service that accepts the loss of some paths", () => {
    const labels = { "skein.backup.uncovered": "/a, /srv/a" };
    const cluster = new BackedUpCluster().configure(ALL).start("w1", "db", "data", { labels });
    cluster.work().findData("db:/a", "/srv/a", "/srv/b");
    expect(cluster.problems()).to.deep.equal(["volume-uncovered /srv/b"]);
    expect(cluster.volumes()).to.include("data ok").and.include("db:/a uncovered");
  });
});
