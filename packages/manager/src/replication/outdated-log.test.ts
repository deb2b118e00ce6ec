import { logIndex, term } from "@skein/common/ids";
import { expect } from "chai";
import { showsLostEntries } from "./outdated-log.ts";

describe("an outdated log", () => {
  const raft = { status: () => ({ term: term(3), lastIndex: logIndex(10) }) };
  const shows = (at: number, commit: number): boolean =>
    showsLostEntries({ term: term(at), commit: logIndex(commit) }, raft);

  it("is shown by a current leader's commit index beyond its end", () => {
    expect([shows(3, 11), shows(4, 11)]).to.deep.equal([true, true]);
    expect([shows(3, 10), shows(2, 11)]).to.deep.equal([false, false]);
  });
});
