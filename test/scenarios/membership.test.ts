/** Configuration changes in which one member at a time is lost or removed. */
import { raftId, term } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import { forceNewCluster } from "@skein/raft/force-new-cluster";
import type { MemberChange, RaftConfiguration, RaftEffect } from "@skein/raft/protocol";
import { computeQuorumValue, voteOutcome } from "@skein/raft/quorum";
import { createRaft } from "@skein/raft/raft";
import { expect } from "chai";
import { decodeConfiguration } from "../../packages/raft/src/membership.ts";
import { TestCluster } from "../../packages/raft/src/testing/test-cluster.ts";
import { ballot, heartbeat, TestMember } from "../../packages/raft/src/testing/test-member.ts";

const THREE = ["n1", "n2", "n3"];
const FIVE = ["n1", "n2", "n3", "n4", "n5"];

describe("scenarios: membership", () => {
  it("R43: a leader changes nothing before it committed in its own term", () => {
    const cluster = new TestCluster(["s1", "s2", "s3", "s4"]);
    const s1 = cluster.elect("s1");
    join(cluster, "s5");
    cluster.isolate("s1");
    expect(request(s1, { kind: "add-learner", id: raftId("s5"), ...somewhere })).to.equal(
      "appended",
    );
    s1.stall(1);
    const s2 = cluster.elect("s2");
    expect(s2.status.leading?.noopIndex).to.equal(s2.status.lastIndex);
    // `late` has not committed its no-op, so s1's change could still be committed instead.
    const late = new TestMember({ id: "s2", voters: ["s1", "s2", "s3", "s4"] });
    late.advance(1000);
    for (const from of ["s3", "s4"]) late.receive(from, buildGrant("pre-vote", 1));
    for (const from of ["s3", "s4"]) late.receive(from, buildGrant("vote", 1));
    expect(late.status.role).to.equal("leader");
    expect(request(late, { kind: "remove", id: raftId("s1") })).to.equal("not-ready");
    expect(request(s2, { kind: "remove", id: raftId("s1") })).to.equal("appended");
    cluster.settle();
    expect(s2.status.committedConfiguration.voters).to.deep.equal(["s2", "s3", "s4"]);
    cluster.heal();
    cluster.advance(3000);
    expect(cluster.leaders()).to.not.include("s1");
  });

  it("R44: a joint decision has a majority of both halves, for every set of responses", () => {
    const outgoing = ["n1", "n2", "n3"].map(raftId);
    const voters = ["n3", "n4", "n5"].map(raftId);
    const joint: RaftConfiguration = { voters, outgoing, learners: [], addresses: {} };
    for (let set = 0; set < 2 ** FIVE.length; set += 1) {
      const said = new Set(FIVE.filter((_, at) => (set >> at) % 2 === 1).map(raftId));
      const half = (ids: readonly string[]): boolean =>
        ids.filter((id) => said.has(raftId(id))).length * 2 > ids.length;
      const both = half(outgoing) && half(voters);
      expect(computeQuorumValue(joint, (id) => (said.has(id) ? 1 : 0)) === 1, `${set}`).to.equal(
        both,
      );
      const votes = new Map(FIVE.map((id) => [raftId(id), said.has(raftId(id))]));
      expect(voteOutcome(joint, votes), `${set}`).to.equal(both ? "won" : "lost");
    }
  });

  it("R45: one change at a time, also past a change of leader", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    cluster.isolate("n1");
    expect(request(n1, { kind: "demote", id: raftId("n3") })).to.equal("appended");
    expect(request(n1, { kind: "demote", id: raftId("n2") })).to.equal("change-pending");
    expect(request(n1, { kind: "describe", id: raftId("n2"), address: "b" })).to.equal(
      "change-pending",
    );
    cluster.heal();
    cluster.settle();
    cluster.advance(200);
    expect(n1.status.committedConfiguration.voters).to.deep.equal(["n1", "n2"]);
    expect(configurationsIn(n1).map((one) => one.outgoing?.length ?? 0)).to.deep.equal([3, 0]);
  });

  it("R46: a change that a new leader replaces is undone at once", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    cluster.isolate("n1");
    request(n1, { kind: "remove", id: raftId("n3") });
    expect(n1.status.configuration.outgoing).to.have.length(3);
    cluster.elect("n2");
    cluster.heal();
    cluster.advance(1000);
    expect(n1.status.role).to.equal("follower");
    expect(n1.status.configuration).to.not.have.property("outgoing");
    expect(n1.status.configuration.voters).to.deep.equal(THREE);
    expect(n1.all("configuration").at(-1)?.configuration.voters).to.deep.equal(THREE);
  });

  for (const reached of ["nobody", "the old majority", "everybody"] as const) {
    it(`R47: the leader dies while joint, its change at ${reached}`, () => {
      const cluster = new TestCluster(FIVE, {}, {});
      const n1 = cluster.elect("n1");
      cluster.advance(150);
      if (reached === "nobody") cluster.isolate("n1");
      if (reached === "the old majority") for (const to of ["n4", "n5"]) cluster.cut("n1", to);
      request(n1, { kind: "demote", id: raftId("n5") });
      const held = cluster.hold(({ message }) => message.kind === "append-response");
      while (cluster.packets.length > 0) {
        cluster.deliver(cluster.packets.shift() ?? held[0] ?? fail());
        cluster.hold(({ message }) => message.kind === "append-response");
      }
      cluster.heal();
      cluster.isolate("n1");
      cluster.advance(4000);
      const leader = cluster.leader();
      const { configuration, committedConfiguration } = leader.status;
      expect(leader.id).to.not.equal("n1");
      expect(configuration).to.equal(committedConfiguration);
      expect(configuration.outgoing).to.equal(undefined);
      expect(configuration.voters).to.have.length(reached === "nobody" ? 5 : 4);
      const left = configurationsIn(leader).filter((one) => one.outgoing === undefined);
      expect(left).to.have.length(reached === "nobody" ? 0 : 1);
      cluster.heal();
      cluster.advance(2000);
      expect(cluster.member("n1").status.configuration).to.deep.equal(configuration);
    });
  }

  it("R47: a transfer during a change still leaves the joint configuration exactly once", () => {
    const cluster = new TestCluster(FIVE);
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    request(n1, { kind: "demote", id: raftId("n5") });
    n1.step({ kind: "transfer", to: raftId("n2") });
    cluster.settle();
    cluster.advance(500);
    expect(cluster.leaders()).to.deep.equal(["n2"]);
    const left = configurationsIn(cluster.leader()).filter((one) => one.outgoing === undefined);
    expect(left).to.have.length(1);
  });

  it("R48: a voter that missed two additions causes no second leader in a term", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.isolate("n3");
    for (const id of ["n4", "n5"]) {
      join(cluster, id);
      request(n1, { kind: "add-learner", id: raftId(id), ...somewhere });
      cluster.advance(300);
      expect(request(n1, { kind: "promote", id: raftId(id) }), id).to.equal("appended");
      cluster.advance(300);
    }
    expect(n1.status.committedConfiguration.voters).to.have.length(5);
    cluster.isolate("n1");
    cluster.heal();
    cluster.isolate("n1");
    cluster.advance(5000);
    const terms = cluster.leaders().map((id) => cluster.member(id).status.term);
    expect(new Set(terms).size).to.equal(terms.length);
    expect(cluster.leader().id).to.not.equal("n1");
  });

  for (const voters of [2, 3]) {
    it(`R49: the leader of ${voters} removes itself, hands over and is done`, () => {
      const cluster = new TestCluster(THREE.slice(0, voters));
      const n1 = cluster.elect("n1");
      cluster.advance(150);
      expect(request(n1, { kind: "remove", id: raftId("n1") })).to.equal("appended");
      cluster.settle();
      expect(n1.status.role).to.equal("follower");
      cluster.advance(1000);
      expect(cluster.leaders()).to.have.length(1);
      expect(cluster.leader().id).to.not.equal("n1");
      const { voters: left, removed } = cluster.leader().status.committedConfiguration;
      expect(left).to.deep.equal(THREE.slice(1, voters));
      expect(removed).to.deep.equal(["n1"]);
    });
  }

  it("R50: a removed member campaigns in vain and is ignored", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.isolate("n3");
    cluster.advance(150);
    expect(request(n1, { kind: "remove", id: raftId("n3") })).to.equal("appended");
    cluster.advance(300);
    const before = n1.status.term;
    cluster.heal();
    cluster.advance(10_000);
    expect(cluster.leaders()).to.deep.equal(["n1"]);
    expect(n1.status.term).to.equal(before);
    const ignored = n1.status.messagesIgnored;
    n1.receive("n3", ballot("vote", 90, [90, 80], true));
    expect(n1.status).to.include({ term: before, messagesIgnored: ignored + 1 });
    n1.receive("n3", { kind: "heartbeat-response", term: term(before), round: 99_999 });
    expect(request(n1, { kind: "add-learner", id: raftId("n3"), ...somewhere })).to.equal(
      "removed-member",
    );
  });

  it("R51: a learner does not count for a quorum, but votes if it is asked", () => {
    const cluster = new TestCluster([...THREE, "n4"], { learners: ["n4"] });
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    for (const id of ["n2", "n3"]) cluster.isolate(id);
    n1.propose(7);
    cluster.settle();
    expect(n1.status.commit).to.be.below(n1.status.lastIndex);
    cluster.advance(1500);
    expect(cluster.leaders()).to.deep.equal([]);
    cluster.advance(5000);
    expect(cluster.member("n4").status).to.include({ role: "follower", term: 1 });
    const learner = new TestMember({ id: "n4", voters: THREE, learners: ["n4"] });
    learner.receive("n2", ballot("vote", 5, [9, 4]));
    expect(learner.takeKind("vote-response")).to.deep.include({ ...buildGrant("vote", 5) });
  });

  it("R51: promotion is rejected for a silent or lagging learner", () => {
    const cluster = new TestCluster(["n1", "n2"], { learners: ["n2"], voters: ["n1"] });
    const n1 = cluster.elect("n1");
    cluster.isolate("n2");
    cluster.advance(1000);
    expect(request(n1, { kind: "promote", id: raftId("n2") })).to.equal("not-caught-up");
    for (let token = 1; token <= 1100; token += 1) n1.propose(token);
    cluster.heal();
    n1.receive("n2", { kind: "heartbeat-response", term: n1.status.term, round: 1 });
    expect(request(n1, { kind: "promote", id: raftId("n2") })).to.equal("not-caught-up");
    cluster.advance(500);
    expect(request(n1, { kind: "promote", id: raftId("n2") })).to.equal("appended");
    cluster.advance(300);
    expect(n1.status.committedConfiguration.voters).to.deep.equal(["n1", "n2"]);
    expect(request(n1, { kind: "demote", id: raftId("n2") })).to.equal("appended");
    cluster.advance(300);
    expect(request(n1, { kind: "remove", id: raftId("n1") })).to.equal("last-voter");
  });

  it("R51: a voter is not demoted while too few of the other voters respond", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.isolate("n3");
    cluster.advance(1500);
    expect(request(n1, { kind: "demote", id: raftId("n2") })).to.equal("would-lose-quorum");
    expect(request(n1, { kind: "remove", id: raftId("n3") })).to.equal("appended");
    cluster.advance(200);
    expect(n1.status.committedConfiguration.voters).to.deep.equal(["n1", "n2"]);
  });

  it("R52: an id that was removed never comes back", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    request(n1, { kind: "remove", id: raftId("n3") });
    cluster.advance(300);
    expect(request(n1, { kind: "add-learner", id: raftId("n3"), ...somewhere })).to.equal(
      "removed-member",
    );
    n1.receive("n3", heartbeat(99));
    expect(n1.status.role).to.equal("leader");
  });
});

describe("scenarios: force-new-cluster", () => {
  it("R54: keeps its log, removes the other members, and ignores them from then on", () => {
    const cluster = new TestCluster(THREE);
    const n1 = cluster.elect("n1");
    cluster.advance(150);
    cluster.isolate("n3");
    n1.propose(1);
    cluster.settle();
    cluster.isolate("n1");
    n1.propose(2);
    const before = n1.crash();
    const forced = forceNewCluster(before, raftId("n1"));
    expect(forced.removed).to.deep.equal(["n2", "n3"]);
    expect(forced.keptTo).to.equal(before.entries.at(-1)?.index);
    // No acknowledged write may be lost: the whole log is kept, followed by the new entry.
    expect(forced.recovered.entries.slice(0, -1)).to.deep.equal(before.entries);
    expect(forced.hardState.term).to.be.above(before.hardState.term);
    const alone = new TestMember({ id: "n1" });
    const survivor = createRaft({
      id: alone.id,
      recovered: forced.recovered,
      random: { below: () => 0, id: () => "x" },
      now: instant(0),
    });
    survivor.step(instant(0), { kind: "wake" });
    survivor.step(instant(1), { kind: "wake" });
    survivor.step(instant(1), { kind: "persisted", upTo: survivor.status().persistsIssued });
    expect(survivor.status().role).to.equal("leader");
    survivor.step(instant(2), { kind: "persisted", upTo: survivor.status().persistsIssued });
    const { commit, lastIndex, term: led } = survivor.status();
    expect(commit).to.equal(lastIndex);
    for (const from of ["n2", "n3"].map(raftId)) {
      const message = ballot("vote", led + 50, [99, led + 49], true);
      survivor.step(instant(3), { kind: "receive", from, message });
      const append = { kind: "heartbeat", term: term(led + 60), commit, round: 1 } as const;
      survivor.step(instant(3), { kind: "receive", from, message: append });
    }
    expect(survivor.status()).to.include({ role: "leader", term: led, commit });
  });
});

const somewhere = { nodeId: "node", address: "127.0.1.9:2377" } as const;

/** Requests the change. Returns "appended" or the reason for the refusal. */
function request(member: TestMember, change: MemberChange): string {
  const effects = member.step({ kind: "change", token: 9, change });
  const response = effects.find(
    (effect): effect is Extract<RaftEffect, { readonly token: number }> =>
      effect.kind === "appended" || effect.kind === "change-refused",
  );
  return response?.kind === "change-refused" ? response.reason : (response?.kind ?? "nothing");
}

/** Adds a member with an empty log and an empty configuration. */
function join(cluster: TestCluster, id: string): void {
  cluster.add(new TestMember({ id, voters: [] }, cluster.now));
}

function buildGrant(kind: "vote" | "pre-vote", atTerm: number) {
  return { kind: `${kind}-response`, term: term(atTerm), granted: true } as const;
}

/** The configurations in a member's log. */
function configurationsIn(member: TestMember): readonly RaftConfiguration[] {
  return member.raft
    .log()
    .entries.filter((entry) => entry.kind === "config")
    .map((entry) => {
      const decoded = decodeConfiguration(entry);
      if (!decoded.ok) throw new Error(decoded.error.reason);
      return decoded.value;
    });
}

function fail(): never {
  throw new Error("no packet");
}
