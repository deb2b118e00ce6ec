import { expect } from "chai";
import { describeServiceState, mayBeOutOfDate } from "./status-text.ts";

describe("the texts of status and top", () => {
  it("warn of old data only if the manager lacks a leader or a majority", () => {
    const leader = { nodeId: "m1", address: "", name: "manager-1" };
    const follower = { stale: true, leader, quorum: { voters: 3, contact: 2 } };
    expect(mayBeOutOfDate(follower)).to.equal(false);
    expect(mayBeOutOfDate({ ...follower, leader: null })).to.equal(true);
    expect(mayBeOutOfDate({ ...follower, quorum: { voters: 3, contact: 1 } })).to.equal(true);
  });

  it("do not show a full count as good in a crash loop or without a majority", () => {
    const rollout = { state: "complete", desired: 1, ready: 1, completed: 0 } as const;
    const web = { id: "s1", name: "web", running: 1, desired: 1, ports: [], rollout };
    expect([
      describeServiceState(web, false),
      describeServiceState({ ...web, problem: "crash-loop" }, false),
      describeServiceState(web, true),
    ]).to.deep.equal([
      { text: "1/1", isGood: true },
      { text: "1/1 (crash loop)", isGood: false },
      { text: "unknown (was 1/1)", isGood: false },
    ]);
  });
});
