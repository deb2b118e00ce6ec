import { taskId } from "@skein/common/ids";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import { DispatcherHarness, status } from "./harness.test.ts";

const PORT = { protocol: "tcp", targetPort: 3000, publishedPort: 8080, mode: "ingress" } as const;

/** 100 nodes with sessions, just after a broadcast of members. `sent` is what w1 gets from now. */
function staged() {
  const stage = new DispatcherHarness();
  for (let at = 1; at <= 100; at += 1) stage.join(at, `w${at}`);
  stage.advance(10);
  const sent: MessageToWorker[] = [];
  stage.receive = (connection, message) => {
    if (connection === 1) sent.push(message);
  };
  return { stage, sent, kinds: () => sent.map(({ kind }) => kind).join(" ") };
}

describe("the dispatcher of a large cluster", () => {
  it("sends the nodes that join within a pause in one message", () => {
    const { stage, sent } = staged();
    for (let at = 101; at <= 105; at += 1) {
      stage.join(at, `w${at}`);
      stage.advance(100);
    }
    expect(sent.map((message) => message.kind === "members" && message.put.length)).to.eql([5]);
  });

  it("pauses after a broadcast, then sends routes and waiting members before assignments", () => {
    const { stage, kinds } = staged();
    stage.join(101, "w101");
    stage.change((cluster) => {
      cluster.create("web", { replicas: 101, ports: [PORT] });
      cluster.settle();
    });
    stage.advance(49);
    expect(kinds()).to.equal("");
    stage.advance(1);
    expect(kinds()).to.equal("routes members assignments");
  });

  it("limits the status commands in flight, and proposes the rest in order of arrival", () => {
    const { stage } = staged();
    stage.commitsAtOnce = false;
    const reports = [{ taskId: taskId("t"), status: status("running") }];
    for (let at = 100; at >= 1; at -= 1) stage.send(at, { kind: "status", sequence: 1, reports });
    stage.advance(100);
    expect(stage.open).to.have.lengthOf(64);
    stage.commit();
    expect(stage.open.at(-1)?.command).to.include({ nodeId: "w36" });
    while (stage.open.length > 0) stage.commit();
    stage.advance(20);
    expect(stage.open).to.have.lengthOf(35);
  });

  it("builds the complete tables once for all nodes that reconnect", () => {
    const { stage } = staged();
    stage.changeLeader();
    const tables = new Set<MessageToWorker>();
    stage.receive = (_connection, message) => {
      if (message.kind === "routes" || message.kind === "members") tables.add(message);
    };
    for (let at = 1; at <= 5; at += 1) {
      stage.join(at, `w${at}`);
      stage.advance(100);
    }
    expect(tables.size).to.equal(2);
  });

  it("spreads reconnects, and delays a new leader's probes and deadlines to match", () => {
    const { stage, sent } = staged();
    stage.send(1, { kind: "heartbeat" });
    expect(sent).to.deep.equal([{ kind: "heartbeat", reconnectSpreadMs: 1500 }]);
    stage.changeLeader();
    expect(stage.advance(3999)).to.deep.equal([]);
    expect(stage.advance(7000)).to.have.lengthOf(100);
    expect(stage.state("w1")).to.equal("ready");
    stage.advance(1);
    expect(stage.state("w1")).to.equal("down: silent for 11 s after a change of leader");
  });

  it("waits longer only for a node that may be reconnecting", () => {
    const { stage } = staged();
    stage.close(1);
    stage.close(2);
    stage.probed("w2", "refused");
    expect(stage.state("w2")).to.match(/^down/);
    stage.advance(3000);
    expect([stage.state("w1"), stage.state("w3")]).to.deep.equal(["ready", "down: silent for 3 s"]);
    stage.advance(6000);
    expect(stage.state("w1")).to.equal("down: silent for 9 s");
  });
});
