import { must } from "@skein/common/assert";
import { nodeId } from "@skein/common/ids";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { expect } from "chai";
import { describeVolumeSet } from "../../../api/volumes/set-status/listing.ts";
import { findSetProblems } from "../../../api/volumes/set-status/problems.ts";
import { markDamaged } from "./attempts.ts";
import { MINUTE, SetCluster, SNAPSHOTS } from "./cluster.testing.ts";
import { patchRow, retireStandby, retireStandbys, writeSets } from "./rows.ts";

const ONLY_COPY = "it may be the only copy of its data";

/** The service is removed. Its volumes have a standby, whose snapshot is off site. */
function createSaved(names = "data", shape = {}): SetCluster {
  const cluster = new SetCluster().start("w1", "db", names, shape);
  cluster.backUp({ "skein.backup.coverage": "all" });
  const { directories, volumes } = cluster.pass(0).set();
  const sequences = Object.fromEntries(directories.map(({ identity }) => [identity, 1]));
  const snapshot = { takenAt: cluster.context.wall, pauseMs: 1, bytes: 1, sequences };
  cluster.finish("capture", { snapshot });
  cluster.finish("backup", { stored: { location: "l", repositoryId: "r", volumes, bytes: 1 } });
  cluster.drop("db");
  cluster.converge();
  return cluster;
}

function listFates(cluster: SetCluster): readonly (string | undefined)[] {
  const { view } = cluster.pass(0);
  return view.volumeSets
    .list()
    .flatMap((set) => describeVolumeSet(view, set, { wall: 0, progress: [] }).retired)
    .map(({ isDiscarding, keptBecause }) => (isDiscarding ? "deleted" : keptBecause));
}

describe("the standby of a removed volume", () => {
  it("is deleted, and leaves no job and no problem", () => {
    const cluster = createSaved();
    cluster.lose("w1", "data", true);
    expect(cluster.pass(0).jobs()).to.deep.equal(["w2 discard"]);
    cluster.work().pass(8 * 24 * 60 * MINUTE);
    expect([cluster.jobs(), listFates(cluster)]).to.deep.equal([[], []]);
    expect(findSetProblems(cluster.view, [], cluster.context.wall)).to.deep.equal([]);
  });

  const asNewer = (before: VolumeSet): VolumeSet => {
    const set = retireStandbys(before, 0, "keep");
    return { ...set, retired: set.retired.map((copy) => ({ ...copy, isNewer: true })) };
  };
  const asBehind = (set: VolumeSet): VolumeSet =>
    patchRow(set, { offsite: set.offsite && { ...set.offsite, takenAt: set.offsite.takenAt - 1 } });
  const cases: readonly [string, (set: VolumeSet) => VolumeSet, string][] = [
    ["nothing is off site", (set) => patchRow(set, { offsite: undefined }), ONLY_COPY],
    ["the off-site snapshot is older", asBehind, ONLY_COPY],
    ["the repository is damaged", (set) => markDamaged(set, "damaged", 0), ONLY_COPY],
    ["the volume's disk went back in time", asNewer, "it is newer than the volume"],
  ];
  for (const [name, change, reason] of cases) {
    it(`stays if ${name}`, () => {
      const cluster = createSaved();
      cluster.apply(writeSets(change(cluster.set())));
      cluster.lose("w1", "data", true);
      expect(listFates(cluster)).to.deep.equal([reason]);
    });
  }

  /** The owner's clock is an hour ahead, and a retired standby has another snapshot of it. */
  function addRetired(set: VolumeSet, step: number): VolumeSet {
    const { standby, offsite } = set;
    const sent = must(standby?.snapshot, "a snapshot");
    const takenAt = sent.takenAt + 60 * MINUTE;
    const sequences = { [set.directories[0]?.identity ?? ""]: 1 + step };
    const snapshot = { ...sent, takenAt: takenAt + step, sequences };
    const other = { id: "other", nodeId: nodeId("w3"), nodeName: "w3", snapshot };
    return patchRow(set, {
      standby: standby && { ...standby, snapshot: { ...sent, takenAt } },
      offsite: offsite && { ...offsite, takenAt },
      retired: [...retireStandby(other, 0, "keep")],
    });
  }
  for (const [step, age, fate] of [
    [-1, "older", "deleted"],
    [1, "newer", ONLY_COPY],
  ] as const) {
    it(`is judged by sequence numbers if the clock is ahead and a retired one is ${age}`, () => {
      const cluster = createSaved();
      cluster.apply(writeSets(addRetired(cluster.set(), step)));
      cluster.lose("w1", "data", true);
      expect(listFates(cluster)).to.deep.equal([fate, fate]);
    });
  }

  it("stays if a label asked for it", () => {
    const cluster = createSaved("data", SNAPSHOTS);
    cluster.lose("w1", "data", true);
    expect(listFates(cluster)).to.deep.equal(["only an automatic standby goes with its volume"]);
  });

  for (const isForgotten of [false, true]) {
    it(`stays if the volume vanished, and was then ${isForgotten ? "given up" : "removed"}`, () => {
      const cluster = createSaved();
      cluster.lose("w1", "data");
      if (isForgotten) cluster.apply({ kind: "retire-volume", name: "data", nodeId: nodeId("w1") });
      cluster.lose("w1", "data", !isForgotten);
      expect(listFates(cluster)).to.deep.equal([ONLY_COPY]);
    });
  }

  it("stays if it has the files that the volume replaced", () => {
    const cluster = createSaved();
    cluster.put("w1", "data", "other", true);
    cluster.pass(0).lose("w1", "data", true);
    expect(listFates(cluster)).to.deep.equal([ONLY_COPY]);
  });

  it("goes with the last of its volumes", () => {
    const cluster = createSaved("data logs");
    cluster.lose("w1", "data", true);
    expect(listFates(cluster)).to.deep.equal(["it also holds logs"]);
    cluster.lose("w1", "logs", true);
    expect(listFates(cluster)).to.deep.equal(["deleted"]);
  });
});
