/** Two members that have declared each other dead find each other again, whatever is lost. */
import type { GossipMessage } from "@skein/common/wire/gossip-messages";
import { expect } from "chai";
import type { GossipWorld } from "./gossip-world.ts";
import { settledWorld } from "./properties.ts";

/** Leaves the two without a link. */
function partition(seed: number): GossipWorld {
  const world = settledWorld(seed, 2);
  const [a, b] = [world.member(0), world.member(1)];
  world.fabric.cutOff(new Set([a]));
  world.settle(30_000);
  expect([world.believes(a, b), world.believes(b, a)]).to.deep.equal(["dead", "dead"]);
  return world;
}

describe("gossip of two members after a partition", function () {
  this.timeout(60_000);

  it("converges if both dial at once, and the duplicate link closes with unread messages", () => {
    for (let seed = 1; seed <= 40; seed += 1) {
      const world = partition(seed);
      // Slow handshakes overlap.
      for (const member of world.members) world.fabric.slow(member, 50 + world.random.below(250));
      world.fabric.heal();
      expect(world.untilEqual(8000), `seed ${seed}`).to.be.a("number");
    }
  });

  it("converges on the same link if all that follows the hellos is lost", () => {
    const world = partition(1);
    let isLosing = true;
    for (const member of world.members) {
      const receive = member.received.bind(member);
      member.received = (link: number, message: GossipMessage): void => {
        if (!isLosing || message.kind === "hello") receive(link, message);
      };
    }
    world.fabric.heal();
    world.settle(3000);
    isLosing = false;
    const listLinks = () => world.members.map(({ gossip }) => gossip.inspect().links.list());
    const links = listLinks();
    expect(world.difference()).to.be.a("string");
    expect(world.untilEqual(3000)).to.be.a("number");
    expect(listLinks()).to.deep.equal(links);
  });
});
