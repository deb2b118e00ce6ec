import { raftId, term } from "@skein/common/ids";
import { expect } from "chai";
import { RAFT_IDLE_AFTER_ROUNDS } from "./heartbeat.ts";
import { TestCluster } from "./testing/test-cluster.ts";
import { accepted, electedMember, type TestMember } from "./testing/test-member.ts";

const PEERS = ["n2", "n3"];

describe("an idle raft leader", () => {
  it("sends heartbeats every 175 ms, and wakes for nothing else", () => {
    const leader = idleLeader();
    expect(Array.from({ length: 20 }, () => nextRound(leader))).to.deep.equal(Array(20).fill(175));
  });

  it("returns to 100 ms after a write", () => {
    const leader = idleLeader();
    leader.propose(1);
    leader.persist();
    for (const peer of PEERS) leader.receive(peer, accepted(1, 2));
    leader.advance(20);
    nextRound(leader);
    expect(nextRound(leader)).to.equal(100);
  });

  it("returns to 100 ms when one peer misses a round", () => {
    const leader = idleLeader();
    const waits = [nextRound(leader, ["n2"]), nextRound(leader), nextRound(leader)];
    expect(waits).to.deep.equal([175, 175, 100]);
  });

  it("returns to 100 ms when its timer was late", () => {
    const leader = idleLeader();
    leader.stall(175 + 60);
    nextRound(leader);
    expect(nextRound(leader)).to.equal(100);
  });

  it("wakes once a second without peers, and within 100 ms once it has one", () => {
    const cluster = new TestCluster(["n1"]);
    cluster.elect("n1");
    cluster.advance(5000);
    const leader = cluster.leader();
    const sleepMs = (): number => (leader.raft.wakeAt() ?? 0) - leader.now;
    leader.advance(sleepMs());
    expect(sleepMs()).to.equal(1000);
    const change = { kind: "add-learner", id: raftId("n2"), nodeId: "n2", address: "" } as const;
    leader.step({ kind: "change", token: 1, change });
    expect(sleepMs()).to.be.at.most(100);
  });

  it("steps down one second after the last response", () => {
    const leader = idleLeader();
    leader.advance(999);
    expect(leader.status.role).to.equal("leader");
    leader.advance(1);
    expect(leader.status.role).to.equal("follower");
  });

  it("stays leader when only one member considers it dead, at any point of the interval", () => {
    for (let phaseMs = 0; phaseMs < 175; phaseMs += 7) {
      const cluster = new TestCluster(["n1", ...PEERS]);
      cluster.elect("n1");
      cluster.advance(5000 + phaseMs);
      cluster.member("n2").step({ kind: "peer-gone", peer: raftId("n1") });
      cluster.advance(1500);
      expect(cluster.leaders(), `after ${phaseMs} ms`).to.deep.equal(["n1"]);
      expect(cluster.leader().status.term).to.equal(1);
    }
  });
});

function idleLeader(): TestMember {
  const leader = electedMember();
  for (const peer of PEERS) leader.receive(peer, accepted(1, 1));
  leader.advance(20);
  for (let round = 0; round <= RAFT_IDLE_AFTER_ROUNDS; round += 1) nextRound(leader);
  return leader;
}

/** Wakes the leader once, which must start a round. Returns how long it slept. */
function nextRound(leader: TestMember, responding = PEERS): number {
  leader.take();
  const sleptMs = Math.max(0, (leader.raft.wakeAt() ?? 0) - leader.now);
  leader.advance(sleptMs);
  const [{ round } = expect.fail("no heartbeat")] = leader.takeKind("heartbeat");
  for (const peer of responding) {
    leader.receive(peer, { kind: "heartbeat-response", term: term(1), round });
  }
  return sleptMs;
}
