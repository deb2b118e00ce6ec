import type { OffsiteReport } from "@skein/common/model/backup-schedule";
import { expect } from "chai";
import { findOffsiteProblems } from "../api/status/offsite-problems.ts";
import { MINUTE, SetCluster, SNAPSHOTS } from "../leader/volumes/sets/cluster.test.ts";
import {
  findLastUpload,
  hashSets,
  isUploadDue,
  readOffsitePlan,
} from "../store/backups/offsite-plan.ts";
import { describeOffsite } from "./offsite-status.ts";

const HOUR = 60 * MINUTE;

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
  volumes(): readonly string[] {
    const input = {
      ...this.context,
      leader: "",
      reachable: new Map(),
      findProgress: () => undefined,
    };
    return describeOffsite(this.view, input).volumes.map(({ name, state }) => `${name} ${state}`);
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
