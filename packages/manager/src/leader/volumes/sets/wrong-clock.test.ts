import { expect } from "chai";
import { MINUTE, type SetCluster, withStandby } from "./cluster.testing.ts";
import { isCoveredOffsite } from "./rows.ts";

const YEAR = 365 * 24 * 60 * MINUTE;

function shift(cluster: SetCluster, milliseconds: number): SetCluster {
  cluster.wallAhead += milliseconds;
  return cluster.pass(0);
}

describe("a set whose leader's clock was a year ahead", () => {
  it("takes a snapshot and a backup at once, and then follows its schedules", () => {
    const cluster = withStandby();
    cluster.backUp();
    shift(cluster.work(), YEAR).work();
    shift(cluster, -YEAR).work();
    const { wall } = cluster.context;
    const { standby, offsite } = cluster.set();
    expect([standby?.snapshot?.takenAt, offsite?.takenAt]).to.deep.equal([wall, wall]);
    expect(cluster.jobs()).to.deep.equal([]);
    expect(cluster.pass(5 * MINUTE).jobs()).to.deep.equal(["w1 capture snapshot"]);
  });

  it("gives up a hung snapshot of that time after the usual 48 hours", () => {
    const cluster = shift(shift(withStandby(), YEAR), -YEAR);
    const { id } = cluster.job("capture");
    expect(cluster.pass(47 * 60 * MINUTE).job("capture").id).to.equal(id);
    expect(cluster.pass(61 * MINUTE).set().snapshotFailure?.error).to.include("48 hours");
  });

  it("does not count a later snapshot as saved by the backup of that time", () => {
    const cluster = withStandby();
    cluster.backUp();
    shift(cluster.work(), YEAR).work();
    shift(cluster, -YEAR).finish("capture");
    const set = cluster.set();
    expect(set.offsite?.takenAt).to.be.above(YEAR);
    expect(isCoveredOffsite(set, set.standby?.snapshot?.takenAt ?? 0)).to.equal(false);
  });
});
