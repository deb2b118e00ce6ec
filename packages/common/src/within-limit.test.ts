import { expect } from "chai";
import { selectWithinLimit } from "./within-limit.ts";

describe("a selection within a limit", () => {
  it("keeps what is served, fills up with the first of the rest, and keeps the order", () => {
    const rows = [
      { served: [], max: 9, selected: [1, 2, 3, 4] },
      { served: [], max: 2, selected: [1, 2] },
      { served: [4, 7], max: 2, selected: [1, 4] },
      { served: [3, 4], max: 2, selected: [3, 4] },
      { served: [2, 3, 4], max: 2, selected: [2, 3] },
    ];
    for (const { served, max, selected } of rows) {
      expect(selectWithinLimit([1, 2, 3, 4], new Set(served), max)).to.deep.equal(selected);
    }
  });
});
