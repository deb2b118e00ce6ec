import { expect } from "chai";
import { decideMoveMethod } from "./volume-move.ts";

/** The case, isDirect, isIdle, plannedVolumes, the method, and the method with an old manager. */
const TABLE = [
  ["an idle volume without a standby or a plan", true, true, undefined, "tar", "tar"],
  ["an idle volume with a standby", true, true, 1, "leader-and-delete", "leader-and-delete"],
  ["an idle set of two volumes with a standby", true, true, 2, "leader", "tar"],
  ["a volume that a container or an operation uses", true, false, undefined, "leader", "tar"],
  ["a used volume with --detach or without a node", false, false, undefined, "leader", undefined],
  ["an idle volume with --detach or without a node", false, true, 1, "leader", undefined],
] as const;

describe("the method of volume move", () => {
  for (const [name, isDirect, isIdle, plannedVolumes, method, oldMethod] of TABLE) {
    it(`is ${method} for ${name}`, () => {
      const facts = { isDirect, isIdle, plannedVolumes };
      expect(decideMoveMethod({ ...facts, canLeaderMove: true })).to.equal(method);
      expect(decideMoveMethod({ ...facts, canLeaderMove: false })).to.equal(oldMethod);
    });
  }
});
