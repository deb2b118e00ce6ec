import type { ProbeOutcome } from "@skein/common/api/site";
import { expect } from "chai";
import { EntryWindow } from "./entry-window.ts";

describe("the window of an entry", () => {
  /** Polls once a second for 20 s. */
  function visit(perSecond: number): EntryWindow {
    const window = new EntryWindow();
    for (let at = 1; at <= 20; at += 1)
      window.addSample(at * 1000, [{ requests: perSecond, failures: 0 }]);
    return window;
  }

  function isSettledBy(...outcomes: ProbeOutcome[]): boolean {
    const window = new EntryWindow();
    outcomes.forEach((outcome, version) => window.startProbe(version)(outcome));
    window.addSample(0, []);
    return window.isSettledByProbes(window.read(0));
  }

  it("has the last 5 s of a busy entry", () => {
    expect(visit(10).read(0).requests).to.equal(60);
    expect(visit(10).isBusy(20_000)).to.equal(true);
  });

  it("reaches back until it has eight requests, but no more than 10 s", () => {
    expect(visit(1).read(0).requests).to.equal(8);
    expect(visit(1).isBusy(20_000)).to.equal(false);
    expect(visit(0.5).read(0).requests).to.equal(5.5);
  });

  it("counts a stalled request as failed while it waits", () => {
    expect(visit(0).read(2)).to.deep.equal({ requests: 2, failures: 2 });
  });

  it("needs no further probe once each version has answered, or if none gives evidence", () => {
    expect(isSettledBy("answered", "answered")).to.equal(true);
    expect(isSettledBy("unknown")).to.equal(true);
    expect(isSettledBy("answered", "failed")).to.equal(false);
    expect(isSettledBy()).to.equal(false);
  });
});
