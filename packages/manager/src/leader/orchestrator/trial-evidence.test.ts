import { expect } from "chai";
import { findRefusal } from "./trial-evidence.ts";

describe("a version refuses what the old one served", () => {
  const judge = (requests: number, denied: number, missing: number, deniedBefore = 0) =>
    findRefusal(
      { requests, failures: 0, denied, missing },
      { requests: 100, failures: 0, denied: deniedBefore },
    );

  it("if it refuses nine requests in ten", () => {
    expect([judge(2, 0, 18), judge(3, 0, 18)]).to.deep.equal(["missing", undefined]);
  });

  it("unless that may be chance", () => {
    expect([judge(0, 2, 0), judge(0, 3, 0)]).to.deep.equal([undefined, "denied"]);
    expect([judge(0, 6, 0, 100), judge(0, 12, 0, 100)]).to.deep.equal([undefined, "denied"]);
  });

  it("and may have a login, unless nearly all of its refusals are 404", () => {
    expect([judge(0, 1, 19), judge(0, 5, 15)]).to.deep.equal(["missing", "denied"]);
  });
});
