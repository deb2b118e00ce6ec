import { getSetRepository } from "@skein/common/model/offsite";
import { expect } from "chai";
import { SetCluster } from "../leader/volumes/sets/cluster.testing.ts";
import { isSetDeleted, listExclusiveRepositories } from "./deleted-sets.ts";

function createBackedUp(): SetCluster {
  const cluster = new SetCluster();
  cluster.backUp();
  cluster.put("w1", "data");
  cluster.put("w2", "other");
  return cluster.pass(0).work();
}

const CASES: Record<string, readonly [boolean, (cluster: SetCluster) => void]> = {
  "the user has removed it": [true, (cluster) => cluster.lose("w1", "data", true)],
  "it is missing, as after a rebuild": [false, (cluster) => cluster.lose("w1", "data")],
  "its node is down": [false, (cluster) => cluster.down("w1")],
  "its node was removed": [
    false,
    (cluster) => cluster.apply({ kind: "remove-node", nodeId: cluster.node("w1").id, force: true }),
  ],
};

describe("a volume that is off site", () => {
  for (const [name, [isDeleted, change]] of Object.entries(CASES)) {
    it(`is ${isDeleted ? "deleted" : "not deleted"} if ${name}`, () => {
      const cluster = createBackedUp();
      change(cluster);
      expect(isSetDeleted(cluster.pass(0).view, cluster.set())).to.equal(isDeleted);
    });
  }

  it("does not own the repository of another set or cluster", () => {
    const cluster = createBackedUp();
    const locate = (id: string): string => getSetRepository(cluster.view.cluster?.id ?? "", id);
    const earlierRepositories = [
      locate(cluster.set("other").id),
      locate("merged"),
      "volumes/old/set",
    ];
    const set = { ...cluster.set(), earlierRepositories };
    expect(listExclusiveRepositories(cluster.view, set)).to.deep.equal([
      locate(set.id),
      locate("merged"),
    ]);
  });
});
