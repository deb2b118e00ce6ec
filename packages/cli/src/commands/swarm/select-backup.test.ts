import { expect } from "chai";
import { type BackupChoice, selectClusterSnapshot } from "./select-backup.ts";

/** "b<a@7" is a backup of cluster b, which was restored from a, at second 7. */
function select(backups: string, choice: BackupChoice = {}): string {
  const snapshots = backups.split(" ").map((id) => {
    const [line = "", second] = id.split("@");
    const [clusterId = "", ...restoredFrom] = line.split("<");
    return { id, clusterId, clusterName: "shop", restoredFrom, takenAt: Number(second) * 1000 + 5 };
  });
  const chosen = selectClusterSnapshot(
    snapshots.sort((a, b) => b.takenAt - a.takenAt),
    choice,
  );
  return chosen.ok ? chosen.value.id : chosen.error;
}

describe("the choice of a cluster's backup", () => {
  it("is the newest of one line of restores, also with a gap in it", () => {
    expect(select("a@1 a@2")).to.equal("a@2");
    expect(select("a@1 b<a@2 c<b<a@3")).to.equal("c<b<a@3");
    expect(select("a@1 c<b<a@3")).to.equal("c<b<a@3");
  });

  for (const [what, backups] of [
    ["are unrelated", "a@1 b@2"],
    ["ran side by side", "a@1 b<a@2 a@3 b<a@4"],
    ["are copies of one original", "c@1 a<c@2 b<c@3"],
  ] as const) {
    it(`is left to the user if clusters ${what}`, () => {
      for (const choice of [{}, { backupTime: 1000 }]) {
        expect(select(backups, choice)).to.match(
          /several clusters.*\n {2}b .*\n {2}a .*--backup-cluster/s,
        );
      }
      expect(select(backups, { backupCluster: "a" })).to.match(/^a/);
    });
  }

  it("goes back to a time as it is printed, and into earlier clusters", () => {
    const backups = "a@1 a@2 b<a@4 b<a@5";
    expect(select(backups, { backupTime: 4000 })).to.equal("b<a@4");
    expect(select(backups, { backupTime: 3999 })).to.equal("a@2");
    expect(select(backups, { backupTime: 999 })).to.include(
      "oldest backup is of 1970-01-01T00:00:01Z",
    );
  });

  it("prefers the chosen cluster to an original that ran on", () => {
    expect(select("a@1 b<a@2 a@3", { backupCluster: "b" })).to.equal("b<a@2");
  });

  it("rejects an ID that is unknown or ambiguous", () => {
    for (const backupCluster of ["x", "a"]) {
      expect(select("ab@1 ac@2", { backupCluster })).to.include(
        "is not the ID of one of the clusters",
      );
    }
  });
});
