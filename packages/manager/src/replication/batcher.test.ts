import { expect } from "chai";
import { Batcher } from "./batcher.ts";

describe("Batcher", () => {
  it("delivers an item that is alone at once, and the following ones together", () => {
    const later: (() => void)[] = [];
    const batches: (readonly number[])[] = [];
    const batcher = new Batcher<number>(
      (what) => later.push(what),
      (items) => batches.push(items),
    );
    batcher.add(1, true);
    batcher.add(2);
    batcher.add(3);
    expect(batches).to.deep.equal([[1]]);
    for (const run of later) run();
    expect(batches).to.deep.equal([[1], [2, 3]]);
  });
});
