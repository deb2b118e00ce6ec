/** Two ordinary users of one machine, each with a local cluster that the other cannot see. */

import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { IS_CLOSED } from "../../support/closed-clone.ts";
import { LocalCluster } from "../../support/local-cluster.ts";

describe("the clusters of two users", function () {
  this.timeout(180_000);
  let clusters: readonly LocalCluster[] = [];
  after(() => Promise.all(clusters.map((cluster) => cluster.down())));

  it("both run when the second was made while the first was down (needs root)", async function () {
    needRoot(this);
    if (IS_CLOSED) skip(this, "it needs a clone that other users can read");
    // These ids lead to addresses far from those that other tests' clusters take.
    const first = new LocalCluster("user", 12_007);
    const second = new LocalCluster("user", 12_008);
    clusters = [first, second];
    await first.up(1, 0);
    expect((await first.writeConfig("kept")).status).to.equal(201);
    await first.skein("down");
    await second.up(1, 0);
    await first.skein("up", "--detach");
    expect(await first.get("/configs")).to.have.length(1);
    expect(await second.get("/configs")).to.deep.equal([]);
  });
});
