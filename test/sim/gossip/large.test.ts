/**
 * Behaviour that only a large cluster shows: the broadcast tree (Plumtree), the loss of many
 * members at once, and an isolated member that suspects itself instead of the others.
 */

import { GOSSIP_TREE_THRESHOLD } from "@skein/common/limits";
import { computeRootHash } from "@skein/gossip/state";
import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { GossipWorld } from "./gossip-world.ts";

const SEED = 3;

function settled(size: number): GossipWorld {
  const world = new GossipWorld(SEED, size);
  world.admit();
  world.settle(3000);
  return world;
}

/** The average number of copies sent per write and per member. */
function copies(world: GossipWorld, writes: number): number {
  const before = world.fabric.deltas;
  const owner = world.member(1);
  for (let round = 0; round < writes; round += 1) {
    owner.submit({ kind: "write", key: "k", value: `${world.fabric.deltas} ${round}` });
    world.settle(200);
  }
  return (world.fabric.deltas - before) / writes / world.members.length;
}

describe("gossip above a hundred members", function () {
  this.timeout(900_000);

  it("sends a write along a tree: about one copy per member, not one per link", () => {
    const world = settled(GOSSIP_TREE_THRESHOLD + 10);
    copies(world, 10); // Warm-up: duplicates prune the redundant links.
    expect(copies(world, 10)).to.be.most(1.5);
    const lazy = world.members.map(({ gossip }) => gossip.inspect().tree.lazyCount());
    expect(lazy.filter((count) => count > 0).length).to.be.above(world.members.length / 2);
  });

  if (IS_LONG) {
    it("repairs the tree when members die, and reaches all members meanwhile", () => {
      const world = settled(GOSSIP_TREE_THRESHOLD + 10);
      copies(world, 10);
      for (const victim of world.members.slice(10, 25)) victim.kill();
      const owner = world.member(1);
      owner.submit({ kind: "write", key: "k", value: "during" });
      expect(world.untilAllSee(owner, "k", "during", 3000)).to.be.a("number");
      world.settle(3000);
      copies(world, 10);
      expect(copies(world, 10)).to.be.most(2);
    });
  }
});

describe("gossip when much is lost at once", function () {
  this.timeout(900_000);

  it("declares a dead rack in few changes, within two and a half seconds", () => {
    const world = settled(25);
    const changes: number[] = [];
    world.onChange = (by, { members }) => {
      if (members && by === world.member(20)) changes.push(world.clock.exactNow());
    };
    for (const victim of world.members.slice(0, 10)) victim.kill();
    for (const victim of world.members.slice(0, 10)) {
      expect(world.untilAllBelieveDead(victim, 2500)).to.be.a("number");
    }
    expect(changes.length, "changes that its readers heard of").to.be.below(10);
  });

  it("makes an isolated member doubt itself instead of declaring the majority dead", () => {
    const world = settled(25);
    world.fabric.cutOff(new Set([world.member(7)]));
    world.settle(30_000);
    const { verdicts: results, members } = world.member(7).gossip.inspect();
    expect(results.isIsolated()).to.equal(true);
    expect(members.liveCount()).to.be.above(12);
    expect(world.believes(world.member(3), world.member(7))).to.equal("dead");
    world.fabric.heal();
    expect(world.untilEqual(5000)).to.be.a("number");
    expect(world.member(7).gossip.inspect().verdicts.isIsolated()).to.equal(false);
  });
});

describe("a world that begins settled", function () {
  this.timeout(900_000);

  it("equals a world that settled by itself", () => {
    const cold = settled(30);
    const warm = new GossipWorld(SEED, 30, true);
    warm.settle(3000);
    for (const world of [cold, warm]) expect(world.difference()).to.equal(undefined);
    const rootAt = (world: GossipWorld) => computeRootHash(world.member(7).gossip.inspect());
    expect(rootAt(warm)).to.deep.equal(rootAt(cold));
    const links = (world: GossipWorld) => {
      return world.members.map(({ gossip }) => gossip.inspect().links.peers());
    };
    expect(links(warm)).to.deep.equal(links(cold));
    warm.member(3).kill();
    expect(warm.untilAllBelieveDead(warm.member(3), 1000)).to.be.a("number");
    warm.check();
  });
});
