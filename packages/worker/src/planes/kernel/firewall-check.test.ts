import { expect } from "chai";
import { FirewallCheck } from "./firewall-check.ts";

const FAULT = { check: "firewall", problem: "drops", remedy: "allow" };

describe("the check of the host's firewall", () => {
  let check: FirewallCheck;
  beforeEach(() => {
    check = new FirewallCheck();
    check.count({ offered: 9, passed: 5 });
  });

  it("probes only after new drops, and seldom if they are intended", () => {
    expect(check.isProbeDue(0)).to.equal(true);
    check.probed(0, undefined);
    check.count({ offered: 20, passed: 16 });
    check.count({ offered: 1, passed: 1 });
    expect(check.isProbeDue(300_000)).to.equal(false);

    check.count({ offered: 2, passed: 1 });
    expect([299_999, 300_000].map((now) => check.isProbeDue(now))).to.deep.equal([false, true]);
  });

  it("keeps its fault through new rules and silence, and probes again", () => {
    check.probed(0, FAULT);
    check.count({ offered: 0, passed: 0 });
    expect(check.faults()).to.deep.equal([FAULT]);
    expect([29_999, 30_000].map((now) => check.isProbeDue(now))).to.deep.equal([false, true]);
  });

  it("repeats a probe that could not run", () => {
    check.postpone(0);
    expect([29_999, 30_000].map((now) => check.isProbeDue(now))).to.deep.equal([false, true]);
  });

  it("ends its fault once all connections pass", () => {
    check.probed(0, FAULT);
    check.count({ offered: 11, passed: 6 });
    expect(check.faults()).to.deep.equal([FAULT]);
    check.count({ offered: 12, passed: 7 });
    expect(check.faults()).to.deep.equal([]);
  });
});
