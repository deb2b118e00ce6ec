import { nodeId, taskId } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import type { ClusterView } from "../../store/view.ts";
import { DisconnectedNodes } from "./absence.ts";
import { DispatcherHarness, status } from "./harness.testing.ts";
import { NodeTimeouts } from "./node-timeouts.ts";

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
    const spreads = { reconnectSpreadMs: 1500, firstSpreadMs: 500 };
    expect(sent).to.deep.equal([{ kind: "heartbeat", ...spreads, beatInMs: 490, quietMs: 0 }]);
    stage.changeLeader();
    expect(stage.advance(3999)).to.deep.equal([]);
    expect(stage.advance(7000)).to.have.lengthOf(100);
    expect(stage.state("w1")).to.equal("ready");
    stage.advance(1);
    expect(stage.state("w1")).to.equal("down: silent for 11 s after a change of leader");
  });

  it("asks for the heartbeats of all nodes at two moments of a period", () => {
    const { stage } = staged();
    const moments = new Set<number>();
    stage.receive = (_connection, message) => {
      if (message.kind === "heartbeat") moments.add((stage.now + (message.beatInMs ?? 0)) % 1000);
    };
    for (let at = 1; at <= 100; at += 1) {
      stage.send(at, { kind: "heartbeat" });
      stage.advance(7);
    }
    expect([...moments]).to.have.members([0, 500]);
  });

  it("offers quiet heartbeats for as long as followers wait for a silent leader anyway", () => {
    const offers = [50, 399, 400, 700, 2000].map((size) => {
      const view = { nodes: { size } } as ClusterView;
      return new NodeTimeouts(1000, () => 0, view).response(instant(0), 1, false)?.quietMs;
    });
    expect(offers).to.deep.equal([undefined, 0, 1000, 2000, 2000]);
  });

  it("counts a quiet heartbeat, and responds to it only to report its own lag", () => {
    const { stage, sent } = staged();
    for (let second = 0; second < 5; second += 1) {
      stage.send(1, { kind: "heartbeat", quiet: true });
      stage.advance(1000);
    }
    expect([stage.state("w1"), stage.state("w2")]).to.eql(["ready", "down: silent for 3 s"]);
    expect(sent.filter(({ kind }) => kind === "heartbeat")).to.deep.equal([]);
    stage.now = instant((stage.dispatcher.wakeAt() ?? 0) + 600);
    stage.send(1, { kind: "heartbeat", quiet: true });
    expect(sent.at(-1)).to.include({ kind: "heartbeat", lagMs: 600 });
  });

  it("visits no service for a node that reconnects without tasks", () => {
    const { stage } = staged();
    stage.changeLeader();
    let visits = 0;
    const { services } = stage.cluster.view;
    const { list } = services;
    services.list = () => {
      visits += 1;
      return list();
    };
    stage.join(1, "w1");
    expect(visits).to.equal(0);
  });

  it("visits the absent nodes for its next deadline only after one has changed", () => {
    const absent = new DisconnectedNodes();
    absent.restarting(nodeId("w1"), undefined, instant(5));
    absent.restarting(nodeId("w2"), undefined, instant(7));
    let visits = 0;
    const get = () => {
      visits += 1;
      return 7;
    };
    Object.defineProperty(absent.get(nodeId("w2")), "until", { get });
    expect([absent.wakeAt(), absent.wakeAt(), visits]).to.deep.equal([5, 5, 1]);
    absent.end(nodeId("w1"));
    expect([absent.wakeAt(), visits]).to.deep.equal([7, 2]);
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
