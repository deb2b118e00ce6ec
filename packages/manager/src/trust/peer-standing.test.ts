import { nodeId, raftId } from "@skein/common/ids";
import { expect } from "chai";
import { decideManagerClaim, type MemberKnowledge } from "./peer-standing.ts";

const ROWS: Readonly<Record<string, object>> = {
  manager: { spec: { role: "manager" } },
  leaving: { spec: { role: "worker" }, manager: {} },
  demoted: { spec: { role: "worker" } },
};

const FOLLOWER: MemberKnowledge = {
  // The cast is safe: the decision reads only these fields.
  view: { cluster: {}, nodes: { get: (id: string) => ROWS[id] } } as never,
  configuration: {
    voters: [raftId("r1")],
    learners: [],
    addresses: { r1: { nodeId: nodeId("promoted"), address: "" } },
    removed: [raftId("r0")],
  },
  isLeader: false,
  hasLeader: true,
  lastLeader: "leader",
};
const LEADER = { ...FOLLOWER, isLeader: true };
const LEADERLESS = { ...FOLLOWER, hasLeader: false };

function decide(known: MemberKnowledge, node: string, url = "/api", isSelfIssued = true) {
  return decideManagerClaim(known, { nodeId: nodeId(node), isSelfIssued, url });
}

describe("a self-issued certificate", () => {
  it("counts for a manager in the store or in Raft's configuration, and for the leader", () => {
    for (const node of ["manager", "leaving", "promoted", "leader"])
      expect(decide(FOLLOWER, node), node).to.equal("accepted");
  });

  it("is refused for a demoted or unknown node, on every path", () => {
    for (const url of ["/api", "/dispatch", "/ca/renew", "/relay", "/snapshot", "/raft?from=r9"]) {
      expect(decide(FOLLOWER, "demoted", url), url).to.equal("refused");
      expect(decide(FOLLOWER, "unknown", url), url).to.equal("refused");
    }
  });

  it("is final only at the leader, and only for a node without a row", () => {
    expect(decide(LEADER, "unknown")).to.equal("removed");
    expect(decide(LEADER, "demoted")).to.equal("refused");
  });

  it("lets a manager that missed a promotion vote, and nothing else", () => {
    expect(decide(LEADERLESS, "unknown", "/raft?from=r9")).to.equal("accepted");
    expect(decide(LEADERLESS, "unknown", "/raft")).to.equal("accepted");
    expect(decide(LEADERLESS, "unknown", "/api?/raft")).to.equal("refused");
    expect(decide(LEADERLESS, "unknown", "/snapshot")).to.equal("refused");
  });

  it("lets Raft tell a removed member so", () => {
    expect(decide(LEADER, "demoted", "/raft?from=r0")).to.equal("accepted");
    expect(decide(LEADER, "demoted", "/api?from=r0")).to.equal("refused");
    expect(decide(LEADER, "demoted", "/raft?from=r0?x")).to.equal("refused");
  });
});

describe("an ordinary manager's certificate of a node without a row", () => {
  it("is refused by the leader, but not by a follower, which may be behind", () => {
    expect(decide(LEADER, "unknown", "/dispatch", false)).to.equal("refused");
    expect(decide(FOLLOWER, "unknown", "/raft?from=r9", false)).to.equal("accepted");
  });
});
