import { raftId } from "@skein/common/ids";
import { expect } from "chai";
import { computeBaseSlackMs, RAFT_CONTACT_SLACK_WINDOW_MS } from "./slack.ts";
import { ballot, electedMember, grant, heartbeat, TestMember } from "./testing/test-member.ts";

function waitMs(member: TestMember): number {
  return (member.raft.wakeAt() ?? 0) - member.now;
}

/** Lets the election timeout expire and grants the pre-vote. */
function campaign(member: TestMember): void {
  member.advance(0);
  member.advance(waitMs(member));
  member.receive("n2", grant("pre-vote", member.status.term + 1));
  expect(member.status.role).to.equal("candidate");
}

function follower(): TestMember {
  const member = new TestMember({ term: 1 });
  member.receive("n2", heartbeat(1));
  return member;
}

describe("election slack (T1)", () => {
  it("keeps a candidate waiting for its own slow vote, and then for the others'", () => {
    const member = new TestMember({ autoPersist: false });
    campaign(member);
    member.advance(2000);
    member.persist();
    member.advance(4000);
    member.receive("n2", grant("vote", 1));
    expect(member.status).to.include({ role: "leader", term: 1 });
  });

  it("grows with each election that too few voters respond to, up to its limit", () => {
    const member = new TestMember();
    const waits = Array.from({ length: 6 }, () => {
      campaign(member);
      return waitMs(member);
    });
    expect(waits[0]).to.be.at.most(1000);
    expect(waits[1]).to.be.above(2 * (waits[0] ?? 0));
    expect(waits[5]).to.be.within(10_000, 21_000);
  });

  it("ends with a leader, so the next election has the usual timeouts", () => {
    const member = new TestMember();
    for (let round = 0; round < 4; round += 1) campaign(member);
    member.receive("n2", heartbeat(member.status.term));
    expect(waitMs(member)).to.be.at.most(1000);
    member.step({ kind: "peer-gone", peer: raftId("n2") });
    expect(waitMs(member)).to.be.at.most(50);
    campaign(member);
    expect(waitMs(member)).to.be.at.most(250);
  });

  it("does not grow with split votes, or while a majority is away", () => {
    const member = new TestMember();
    member.advance(60_000);
    for (let round = 0; round < 5; round += 1) {
      campaign(member);
      member.receive("n2", grant("vote", member.status.term, false));
      expect(waitMs(member)).to.be.at.most(1000);
    }
  });
});

describe("a lost vote", () => {
  const LINKED = { kind: "peer-linked", peer: raftId("n2") } as const;

  /** Its log is longer than an empty one, and its last elections got no response. */
  function waitingCandidate(): TestMember {
    const member = new TestMember({ term: 1, log: [1] });
    for (let round = 0; round < 6; round += 1) campaign(member);
    expect(waitMs(member)).to.be.at.least(10_000);
    member.take();
    return member;
  }

  it("is requested again when the voter campaigns with a shorter log", () => {
    const member = waitingCandidate();
    const { term } = member.status;
    member.receive("n2", ballot("pre-vote", term + 1, [0, 0]));
    expect(member.takeKind("vote")).to.deep.equal([ballot("vote", term, [1, 1])]);

    member.receive("n2", grant("vote", term));
    expect(member.status).to.include({ role: "leader", term });
  });

  it("is requested again on a new link, from that voter alone", () => {
    const member = waitingCandidate();
    member.step(LINKED);
    expect(member.take().map(({ to, message }) => [to, message])).to.deep.equal([
      ["n2", ballot("vote", member.status.term, [1, 1])],
    ]);
  });

  it("is not requested from a voter that has responded, or that may win itself", () => {
    const member = waitingCandidate();
    const { term } = member.status;
    member.receive("n3", ballot("pre-vote", term + 1, [1, 1]));
    member.receive("n2", grant("vote", term, false));
    member.step(LINKED);
    member.step({ kind: "peer-linked", peer: raftId("stranger") });
    expect(member.takeKind("vote")).to.deep.equal([]);
  });
});

describe("contact slack (T2)", () => {
  it("grows while the leader is late, and ends when it is on time again", () => {
    const member = follower();
    const slacks = Array.from({ length: 4 }, () => {
      member.advance(1800);
      member.receive("n2", heartbeat(1));
      return member.status.contactSlackMs;
    });
    expect(slacks).to.deep.equal([500, 1500, 1800, 1800]);
    expect(waitMs(member)).to.be.above(1800);
    for (let ms = 0; ms < RAFT_CONTACT_SLACK_WINDOW_MS; ms += 100) {
      member.advance(100);
      member.receive("n2", heartbeat(1));
    }
    expect(waitMs(member)).to.be.at.most(1000);
  });

  it("grows when a replaced leader turns out to be alive, but not when it crashed (T3)", () => {
    const member = follower();
    member.advance(1200);
    member.receive("n3", ballot("vote", 2, [0, 0]));
    member.receive("n3", heartbeat(2));
    expect(member.status.contactSlackMs).to.equal(0);
    member.receive("n2", heartbeat(1));
    expect(member.status.contactSlackMs).to.equal(500);
  });

  it("does not grow after an outage", () => {
    const member = follower();
    member.advance(20_000);
    member.receive("n2", heartbeat(1));
    expect(member.status.contactSlackMs).to.equal(0);
  });

  it("does not delay the campaign after the leader's process has ended (T3)", () => {
    const member = follower();
    member.advance(900);
    member.receive("n2", heartbeat(1));
    member.step({ kind: "peer-gone", peer: raftId("n2") });
    expect(waitMs(member)).to.be.at.most(50);
  });

  it("keeps a leader whose quorum was late before, but not forever", () => {
    const leader = electedMember();
    for (const silenceMs of [0, 900, 1400]) {
      leader.advance(silenceMs);
      const { term } = leader.status;
      leader.receive("n2", { kind: "heartbeat-response", term, round: 0 });
      expect(leader.status.role).to.equal("leader");
    }
    leader.advance(2500);
    expect(leader.status.role).not.to.equal("leader");
  });
});

describe("base slack (T4)", () => {
  it("grows with the number of nodes, up to its limit", () => {
    expect([99, 100, 1000, 5000].map(computeBaseSlackMs)).to.deep.equal([0, 300, 3000, 3000]);
  });

  it("lengthens the wait for a silent leader, but not for one whose process has ended", () => {
    const member = follower();
    member.step({ kind: "base-slack", slackMs: 3000 });
    member.receive("n2", heartbeat(1));
    expect(waitMs(member)).to.be.within(3500, 4000);
    member.step({ kind: "peer-gone", peer: raftId("n2") });
    expect(waitMs(member)).to.be.at.most(50);
  });
});
