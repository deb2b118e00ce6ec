/**
 * Checks the properties of gossip at several cluster sizes. The long tier adds a run with 100
 * members. A run with 1,000 takes minutes: `SKEIN_GOSSIP_MEMBERS=1000 npm test -- FILE`.
 */

import { expect } from "chai";
import { IS_LONG } from "../../support/tier.ts";
import { PROPERTIES, settledWorld } from "./properties.ts";

const LARGE = Number(process.env["SKEIN_GOSSIP_MEMBERS"] ?? "0");
const USUAL = IS_LONG ? [3, 25, 100] : [3, 25];
const SIZES = LARGE > 0 ? [LARGE] : USUAL;
const SEED = Number(process.env["SKEIN_SIM_SEED"] ?? "1");

for (const size of SIZES) {
  describe(`gossip with ${size} members (seed ${SEED}: SKEIN_SIM_SEED=${SEED})`, function () {
    this.timeout(LARGE > 0 ? 3_600_000 : 900_000);
    for (const { says: title, check } of PROPERTIES) {
      it(title, () => {
        check(settledWorld(SEED, size), SEED);
      });
    }
  });
}

describe("gossip, the same seed twice", function () {
  this.timeout(900_000);
  it("does the same", () => {
    const churn = PROPERTIES.find(({ name }) => name === "churn");
    const run = (): string => {
      const world = settledWorld(SEED, 9);
      churn?.check(world, SEED);
      world.settle(3000);
      return `${world.clock.ran()} ${world.fabric.messages} ${world.difference() ?? "equal"}`;
    };
    expect(run()).to.equal(run());
  });
});
