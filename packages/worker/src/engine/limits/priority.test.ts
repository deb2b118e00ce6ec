import { expect } from "chai";
import { defaultOomScore } from "./priority.ts";

describe("the default OOM score of a task", () => {
  it("is above the agent's, and never below that of an ordinary program", () => {
    expect([-900, 0, 200, 999].map(defaultOomScore)).to.deep.equal([0, 500, 700, 1000]);
  });
});
