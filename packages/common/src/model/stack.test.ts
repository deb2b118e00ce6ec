import { expect } from "chai";
import { isManualRollback, type StackRevision } from "./stack.ts";

const OLD: StackRevision = { number: 4, at: 0, note: "deployed", compose: "{}", files: [] };
const NEW: StackRevision = { ...OLD, started: { index: 1, time: 1 } };

describe("a stack's revision", () => {
  it("is a manual rollback by its field, whatever its note says", () => {
    expect(isManualRollback({ ...NEW, rolledBackTo: 2 })).to.equal(true);
    expect(isManualRollback({ ...NEW, note: "rolled back to 2" })).to.equal(false);
  });

  it("is one by its exact note if it is older than the field", () => {
    expect(isManualRollback({ ...OLD, note: "rolled back to 2" })).to.equal(true);
    expect(isManualRollback({ ...OLD, note: "rolled back to 2 columns" })).to.equal(false);
  });
});
