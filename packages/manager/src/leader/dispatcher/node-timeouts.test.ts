import { nodeId } from "@skein/common/ids";
import { FEATURES } from "@skein/common/model/features";
import { instant } from "@skein/common/time";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { DispatcherHarness, hello } from "./harness.testing.ts";

const GOSSIP = { kind: "verdict", nodeId: nodeId("w1"), evidence: "silent" } as const;

/** w1 has a session on connection 1. */
function staged(): DispatcherHarness {
  const stage = new DispatcherHarness(new SmallCluster(5, FEATURES.heartbeat));
  stage.join(1, "w1");
  stage.send(1, { kind: "taken", version: 1 });
  return stage;
}

function untilDown(stage: DispatcherHarness): number {
  const since = stage.now;
  while (stage.state("w1") === "ready" && stage.now < since + 100_000) stage.advance(50);
  return stage.now - since;
}

function setPeriod(stage: DispatcherHarness, heartbeatMs: number): void {
  const sealed = { key: "key", box: new Uint8Array(1) };
  const trust = {
    rootPem: "root",
    rootKey: sealed,
    workerSecret: sealed,
    managerSecret: sealed,
    certificateLifeMs: 1,
    longestLifeMs: 1,
    forceRotate: 0,
  };
  stage.change((cluster) => {
    const specIndex = cluster.view.cluster?.specIndex ?? 0;
    const settings = { labels: {}, taskHistoryLimit: 5, heartbeatMs };
    cluster.apply({ kind: "set-trust", specIndex, ...settings, trust });
  });
}

describe("a slow leader", () => {
  for (const [delayMs, connectedMs, returningMs] of [
    [0, 3000, 5000],
    [500, 4000, 9000],
    [60_000, 23_000, 25_000],
  ] as const) {
    it(`with a delay of ${delayMs} ms waits ${connectedMs} ms, or ${returningMs} if new`, () => {
      const [old, fresh] = [staged(), staged()];
      fresh.changeLeader();
      for (const stage of [old, fresh]) stage.delayMs = delayMs;
      expect([untilDown(old), untilDown(fresh)]).to.deep.equal([connectedMs, returningMs]);
    });
  }

  it("stops waiting when it is fast again", () => {
    const stage = staged();
    stage.delayMs = 5000;
    stage.advance(6000);
    stage.delayMs = 0;
    expect(untilDown(stage)).to.equal(250);
  });

  it("marks a node down at once on a refused connection", () => {
    const stage = staged();
    stage.delayMs = 5000;
    setPeriod(stage, 60_000);
    stage.close(1);
    stage.probed("w1", "refused");
    expect(stage.state("w1")).to.equal("down: worker process exited: connection refused");
  });

  it("takes a late hello as a sign of slow links", () => {
    const stage = staged();
    stage.changeLeader();
    stage.connect(2, "w2");
    stage.advance(400);
    stage.send(2, hello("w2"));
    expect(400 + untilDown(stage)).to.equal(5000 + 8 * 400);
  });

  it("adds its slack to a silence that gossip reports", () => {
    const stage = staged();
    stage.changeLeader();
    stage.delayMs = 250;
    stage.join(2, "w2");
    stage.send(2, GOSSIP);
    expect(untilDown(stage)).to.equal(2000);
  });

  it("reports its lag to workers for ten seconds", () => {
    const stage = staged();
    const received: MessageToWorker[] = [];
    stage.receive = (_connection, message) => void received.push(message);
    stage.advance(1000);
    stage.now = instant(3000 + 800);
    for (let second = 0; second <= 10; second += 1) {
      stage.send(1, { kind: "heartbeat" });
      stage.advance(1000);
    }
    expect(received.slice(-2)).to.deep.equal([
      { kind: "heartbeat", lagMs: 800 },
      { kind: "heartbeat" },
    ]);
  });

  for (const isConnected of [true, false]) {
    it(`that is always late finds a dead node, link open: ${isConnected}`, () => {
      const stage = staged();
      if (!isConnected) stage.close(1);
      while (stage.state("w1") === "ready" && stage.now < 120_000) {
        stage.now = instant((stage.dispatcher.wakeAt() ?? 0) + 600);
        stage.step({ kind: "wake" });
      }
      expect(stage.state("w1")).to.match(/^down: silent/);
    });
  }
});

describe("the heartbeat period", () => {
  it("reaches live sessions at once, and a node is down after three periods", () => {
    const stage = staged();
    const received: MessageToWorker[] = [];
    stage.receive = (_connection, message) => void received.push(message);
    stage.advance(2000);
    setPeriod(stage, 5000);
    expect(received.find(({ kind }) => kind === "welcome")).to.include({ heartbeatMs: 5000 });
    expect(untilDown(stage)).to.equal(15_000);
    expect(stage.state("w1")).to.equal("down: silent for 15 s");
  });

  it("counts from the change when it gets shorter", () => {
    for (const isConnected of [true, false]) {
      const stage = staged();
      setPeriod(stage, 8000);
      if (!isConnected) stage.close(1);
      stage.advance(7000);
      setPeriod(stage, 1000);
      expect(untilDown(stage)).to.equal(3000);
    }
  });

  it("lengthens the wait of a new leader, also when gossip reports silence", () => {
    const [alone, reported] = [staged(), staged()];
    for (const stage of [alone, reported]) {
      setPeriod(stage, 4000);
      stage.changeLeader();
    }
    reported.join(2, "w2");
    reported.send(2, GOSSIP);
    expect([untilDown(alone), untilDown(reported)]).to.deep.equal([20_000, 9000]);
  });
});
