import { expect } from "chai";
import { put, REDIRECT, Talk } from "./harness.testing.ts";
import { assignment } from "./testing.ts";

describe("the agent of a large cluster", () => {
  it("delays its dials in a large cluster, but follows a redirect at once", () => {
    const talk = new Talk().running();
    talk.receive(1, { kind: "heartbeat", reconnectSpreadMs: 8000 });
    expect(talk.close(1)).to.deep.equal([]);
    expect([talk.wait(), talk.now]).to.deep.equal([["dial #2 m3"], 4000]);
    talk.feed({ kind: "opened", link: 2 });
    expect(talk.receive(2, { ...REDIRECT, leader: "m1" })).to.include("dial #3 m1");
  });

  it("dials the successor first and soon, and spreads later dials over more time", () => {
    const talk = new Talk().running();
    const pacing = { reconnectSpreadMs: 9000, firstSpreadMs: 1000, successor: "m1" };
    talk.receive(1, { kind: "heartbeat", ...pacing });
    const dials = [1, 2, 3, 4, 5, 6].map((link) => {
      talk.close(link);
      const lostAt = talk.now;
      const [dial] = talk.wait();
      const delayMs = talk.now - lostAt;
      if (link > 1) talk.now += 2000;
      return `+${delayMs} ${dial}`;
    });
    expect(dials).to.deep.equal([
      "+500 dial #2 m1",
      "+500 dial #3 m3",
      "+3038 dial #4 m1",
      "+4575 dial #5 m2",
      "+4650 dial #6 m3",
      "+4800 dial #7 m1",
    ]);
  });

  it("gives a handshake time to queue behind others, but only in a large cluster", () => {
    const [small, large] = [new Talk().live(), new Talk().live()];
    const end = { kind: "closed", reason: "gone" } as const;
    const dial = { kind: "dial", link: 2, address: "m3" };
    expect(small.step({ kind: "closed", link: 1, end })).to.deep.equal([dial]);
    large.receive(1, { kind: "heartbeat", reconnectSpreadMs: 9000 });
    large.close(1);
    large.now = 4500;
    expect(large.step({ kind: "wake" })).to.deep.equal([{ ...dial, handshakeTimeoutMs: 5000 }]);
  });

  it("sends heartbeats in the leader's phase, and none extra when that jitters", () => {
    const talk = new Talk().live();
    const times = [300, 300, 320, 320, 290, 290].map((phaseMs) => {
      const beatInMs = 1000 - ((1000 + talk.now - phaseMs) % 1000);
      talk.receive(1, { kind: "heartbeat", reconnectSpreadMs: 9000, beatInMs });
      talk.wait();
      return talk.now;
    });
    expect(times).to.deep.equal([1000, 1300, 2300, 3320, 4320, 5290]);
  });

  it("leaves after as many unanswered heartbeats when it sends quiet ones in between", () => {
    const talk = new Talk().live();
    talk.receive(1, { kind: "heartbeat", reconnectSpreadMs: 9000, quietMs: 60_000 });
    const sent = [1, 2, 3, 4, 5].flatMap(() => talk.wait());
    expect(sent).to.deep.equal([
      "send #1 quiet heartbeat",
      "send #1 quiet heartbeat",
      "send #1 heartbeat",
      "send #1 heartbeat",
      "close #1: the leader was silent for 5000 ms",
    ]);
  });

  it("sends no quiet heartbeat while it has a singleton", () => {
    const talk = new Talk().running({ process: { labels: { "skein.singleton.lease": "15s" } } });
    talk.receive(1, { kind: "heartbeat", reconnectSpreadMs: 9000, quietMs: 2000 });
    expect(talk.wait()).to.deep.equal(["send #1 heartbeat"]);
  });

  it("delays no dial while it has a singleton", () => {
    const singleton = { process: { labels: { "skein.singleton.lease": "15s" } } };
    const [earlier, later] = [new Talk().running(singleton), new Talk().live()];
    for (const talk of [earlier, later])
      talk.receive(1, { kind: "heartbeat", reconnectSpreadMs: 8000 });
    later.receive(1, put(1, assignment("t1", singleton)));
    for (const talk of [earlier, later]) expect(talk.close(1)).to.deep.equal(["dial #2 m3"]);
  });
});
