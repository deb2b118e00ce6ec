import { expect } from "chai";
import { GIVING_UP_MS_MIN, isGivingUp } from "./client-end.ts";

describe("a client's end", () => {
  const waiting = { hasTask: false, quietMs: 0, wasUnread: false };

  it("is a half-close if it comes with the request", () => {
    expect(isGivingUp({ ...waiting, quietMs: GIVING_UP_MS_MIN - 1 })).to.equal(false);
  });

  it("gives up a waiting request if it comes later, or may have lain unread", () => {
    expect(isGivingUp({ ...waiting, quietMs: GIVING_UP_MS_MIN })).to.equal(true);
    expect(isGivingUp({ ...waiting, wasUnread: true })).to.equal(true);
  });

  it("does not end a request that a task has", () => {
    expect(isGivingUp({ hasTask: true, quietMs: 60_000, wasUnread: true })).to.equal(false);
  });
});
