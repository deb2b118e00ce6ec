import { nodeId, serviceId, taskId } from "@skein/common/ids";
import { instant } from "@skein/common/time";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { expect } from "chai";
import * as fc from "fast-check";
import type { EngineEvent } from "../engine/engine.ts";
import { DeadNodeOutbox } from "./dead-node-outbox.ts";
import { describeAgent } from "./describe.ts";
import { complete, put, REDIRECT, T1, Talk, WELCOME } from "./harness.testing.ts";
import type { AgentEffect, AgentInput } from "./protocol.ts";
import { assignment } from "./testing.ts";

describe("the agent's session", () => {
  it("sends hello, is welcomed, and sends a heartbeat each second", () => {
    const talk = new Talk();
    expect(talk.restore()).to.deep.equal(["dial #1 m2"]);
    expect(talk.feed({ kind: "opened", link: 1 })).to.deep.equal(["send #1 hello"]);
    expect(talk.receive(1, WELCOME)).to.deep.equal([]);
    expect(talk.wait()).to.deep.equal(["send #1 heartbeat"]);
    expect(talk.now).to.equal(1000);
    expect(talk.wait()).to.deep.equal(["send #1 heartbeat"]);
    expect(talk.now).to.equal(2000);
  });

  it("tries every manager at once, then pauses twice as long each time, up to 2 s", () => {
    const talk = new Talk();
    const times: string[] = [...talk.restore()];
    for (let link = 1; link <= 12; link += 1) {
      const at = talk.now;
      const dialled = [...talk.close(link)];
      while (dialled.length === 0) dialled.push(...talk.wait());
      times.push(`+${talk.now - at} ${dialled.join()}`);
    }
    expect(times).to.deep.equal([
      "dial #1 m2",
      "+0 dial #2 m3",
      "+0 dial #3 m1",
      "+38 dial #4 m2",
      "+75 dial #5 m3",
      "+150 dial #6 m1",
      "+300 dial #7 m2",
      "+600 dial #8 m3",
      "+1200 dial #9 m1",
      "+1500 dial #10 m2",
      "+1500 dial #11 m3",
      "+1500 dial #12 m1",
      "+1500 dial #13 m2",
    ]);
  });

  it("follows a redirect at once and learns the managers it names", () => {
    const talk = new Talk(["m1"]);
    talk.restore();
    talk.feed({ kind: "opened", link: 1 });
    const redirect: MessageToWorker = { ...REDIRECT, leader: "m9", managers: ["m9", "m8"] };
    expect(talk.receive(1, redirect)).to.deep.equal([
      "save managers m9,m8,m1",
      "close #1: redirected",
      "dial #2 m9",
    ]);
  });

  it("does not spin between managers that name each other", () => {
    const talk = new Talk(["m1", "m2"]);
    talk.restore();
    let dials = 0;
    for (let link = 1; talk.now < 10_000; link += 1) {
      talk.feed({ kind: "opened", link });
      const answer = talk.receive(link, { ...REDIRECT, leader: link % 2 === 0 ? "m1" : "m2" });
      if (!answer.some((line) => line.startsWith("dial"))) talk.wait();
      dials += 1;
    }
    expect(dials).to.be.within(100, 400);
  });

  it("retries soon while managers elect a leader", () => {
    const talk = new Talk();
    talk.restore();
    for (let link = 1; link < 20; link += 1) {
      const before = talk.now;
      talk.feed({ kind: "opened", link });
      if (talk.receive(link, REDIRECT).length === 1) talk.wait();
      expect(talk.now - before).to.be.at.most(200);
    }
  });

  it("dials at once when a steady session is lost, and reports every task", () => {
    const talk = new Talk().running();
    talk.now += 5000;
    expect(talk.close(1)).to.deep.equal(["dial #2 m3"]);
    expect(talk.feed({ kind: "opened", link: 2 })).to.deep.equal([
      "send #2 hello [t1 running in-rotation]",
    ]);
  });

  it("leaves a manager that does not respond to hello", () => {
    const talk = new Talk();
    talk.restore();
    talk.feed({ kind: "opened", link: 1 });
    expect(talk.wait().slice(0, 1)).to.deep.equal([
      "close #1: no response to hello within 2000 ms",
    ]);
    expect(talk.now).to.equal(2000);
  });

  it("leaves a leader that responded to heartbeats and fell silent", () => {
    const talk = new Talk().live();
    talk.wait();
    talk.receive(1, { kind: "heartbeat" });
    const effects: string[] = [];
    while (talk.now < 4000) effects.push(...talk.wait());
    expect(effects).to.deep.equal([
      "send #1 heartbeat",
      "send #1 heartbeat",
      "close #1: the leader was silent for 3000 ms",
      "dial #2 m3",
    ]);
  });

  it("never times out a leader that has never responded to a heartbeat", () => {
    const talk = new Talk().live();
    while (talk.now < 60_000) expect(talk.wait()).to.deep.equal(["send #1 heartbeat"]);
  });

  it("ignores messages from an old link", () => {
    const talk = new Talk().live();
    talk.now += 5000;
    talk.close(1);
    expect(talk.receive(1, complete(5, assignment("t1")))).to.deep.equal([]);
    expect(talk.close(1)).to.deep.equal([]);
    expect(describeAgent(talk.agent)).to.equal("");
  });

  it("reconnects when assignments or routes leave a gap", () => {
    for (const message of [
      put(7, assignment("t1")),
      {
        kind: "routes",
        complete: false,
        base: 3,
        version: 4,
        index: 4,
        put: [],
        remove: [],
      } as const,
    ]) {
      const talk = new Talk().live();
      talk.now += 2000;
      const effects = talk.receive(1, message);
      expect(effects[0]).to.match(
        /^close #1: \[link-rejected\] (assignments|routes) do not follow/,
      );
      expect(effects[1]).to.equal("dial #2 m3");
    }
  });

  it("hands the data plane the whole serving table at each change, and keeps it when alone", () => {
    const talk = new Talk().live();
    const route = (name: string) => ({ serviceId: serviceId(name), name, ports: [], backends: [] });
    const routes = { kind: "routes", base: 0, index: 1, remove: [] } as const;
    expect(
      talk.receive(1, { ...routes, complete: true, version: 1, put: [route("b"), route("a")] }),
    ).to.deep.equal(["learnt routes 0>1", "data-plane routes a,b"]);
    const next = { ...routes, complete: false, base: 1, version: 2, put: [], remove: ["a"] };
    expect(talk.receive(1, next)).to.deep.equal(["learnt routes 1>2", "data-plane routes b"]);
    talk.now += 2000;
    expect(talk.close(1)).to.deep.equal(["dial #2 m3"]);
  });

  it("passes member updates to gossip, and reconnects when one is missing", () => {
    const talk = new Talk().live();
    const members = { kind: "members", base: 0, put: [], remove: [], index: 7 } as const;
    expect(talk.receive(1, { ...members, complete: true, version: 1 })).to.deep.equal([
      "learnt members 0>1",
    ]);
    const gap = { ...members, complete: false, base: 4, version: 5 };
    expect(talk.receive(1, gap).some((line) => line.includes("do not follow"))).to.equal(true);
  });

  it("reports gossip's dead nodes to the leader, also to one that it finds soon after", () => {
    const talk = new Talk().live();
    const verdict = { kind: "verdict", nodeId: nodeId("w9"), evidence: "refused" } as const;
    expect(talk.feed(verdict)).to.deep.equal(["send #1 verdict w9 refused"]);
    const outbox = new DeadNodeOutbox();
    const sent: string[] = [];
    const at = (now: number, isLive: boolean) => ({
      turn: { now: instant(now), emit: (effect: AgentEffect) => sent.push(effect.kind) },
      leader: { isLive: () => isLive, link: () => 1 },
    });
    const alone = at(0, false);
    outbox.add(alone.turn, verdict, alone.leader);
    expect(sent).to.deep.equal([]);
    for (const now of [9000, 11_000]) outbox.welcomed(at(now, true).turn, at(now, true).leader);
    expect(sent).to.deep.equal(["send"]);
  });

  it("sends a changed node description while there is a session", () => {
    const talk = new Talk();
    expect(talk.feed({ kind: "described" })).to.deep.equal([]);
    talk.live();
    expect(talk.feed({ kind: "described" })).to.deep.equal(["send #1 description"]);
  });

  it("corrects a hello that was in flight when the node changed", () => {
    const talk = new Talk();
    talk.restore();
    talk.feed({ kind: "opened", link: 1 });
    expect(talk.feed({ kind: "described" })).to.deep.equal([]);
    expect(talk.receive(1, WELCOME)).to.include("send #1 description");
  });

  it("redials after a certificate renewal, whatever the state of the old link", () => {
    const talk = new Talk();
    talk.restore();
    expect(talk.feed({ kind: "reconnect" })).to.include("dial #2 m3");
    talk.feed({ kind: "opened", link: 2 });
    expect(talk.feed({ kind: "reconnect" })).to.include("dial #3 m1");
  });
});

describe("a task on the agent", () => {
  it("is accepted, prepared, started and run", () => {
    const talk = new Talk().live();
    expect(
      talk.receive(1, put(1, assignment("t1", { address: "10.65.0.5", ports: [80] }))),
    ).to.deep.equal([
      "save t1 want=running preparing",
      "prepare t1: sleep 100",
      "send #1 taken 1",
      "send #1 status 1 [t1 preparing]",
    ]);
    expect(talk.engine({ kind: "prepared", taskId: T1 })).to.deep.equal(["start t1"]);
    expect(talk.engine({ kind: "started", taskId: T1, pid: 7 })).to.deep.equal([
      "data-plane task t1 127.65.0.5 ports=80",
    ]);
    expect(talk.receive(1, { kind: "status-stored", sequence: 1 })).to.deep.equal([
      "send #1 status 2 [t1 running]",
    ]);
    talk.receive(1, { kind: "status-stored", sequence: 2 });
    expect(
      talk.feed({ kind: "data-plane", message: { kind: "in-rotation", taskId: T1 } }),
    ).to.deep.equal(["send #1 status 3 [t1 running in-rotation]"]);
  });

  it("waits in ready until it is desired to run", () => {
    const talk = new Talk().live();
    talk.receive(1, put(1, assignment("t1", { desired: "ready" })));
    expect(talk.engine({ kind: "prepared", taskId: T1 })).to.deep.equal([]);
    expect(talk.receive(1, put(2, assignment("t1", { desired: "running" })))).to.deep.equal([
      "save t1 want=running starting",
      "start t1",
      "send #1 taken 2",
    ]);
  });

  const ends: readonly (readonly [string, EngineEvent, string])[] = [
    ["complete on 0", exited(0, false), "complete exit=0"],
    ["failed on 1", exited(1, false), 'failed exit=1 "task: non-zero exit (1)"'],
    ["failed when killed", exited(137, false), 'failed exit=137 "task: non-zero exit (137)"'],
    ["shutdown when the engine was asked to stop", exited(143, true), "shutdown exit=143"],
  ];
  for (const [name, event, status] of ends) {
    it(`is ${name}`, () => {
      const talk = new Talk().running();
      expect(talk.engine(event)).to.include(`send #1 status 4 [t1 ${status}]`);
    });
  }

  it("is rejected before the start with the system's error, failed after", () => {
    const error = 'exec: "nosuch": executable file not found in $PATH';
    for (const [prepared, state] of [
      [false, "rejected"],
      [true, "failed"],
    ] as const) {
      const talk = new Talk().live();
      talk.receive(1, put(1, assignment("t1")));
      if (prepared) talk.engine({ kind: "prepared", taskId: T1 });
      talk.engine({ kind: "rejected", taskId: T1, error });
      expect(describeAgent(talk.agent)).to.equal(`t1 ${state} "${error}" want=running`);
    }
  });

  it("is rejected without the engine when its spec cannot be run", () => {
    const talk = new Talk().live();
    const effects = talk.receive(1, put(1, assignment("t1", { process: { image: "nginx" } })));
    expect(effects[0]).to.equal("save t1 want=running rejected");
    expect(effects.join()).to.include("not pinned to a digest by a manager");
    expect(effects.join()).to.not.include("prepare");
  });

  it("drains before the stop signal when it is in rotation", () => {
    const talk = new Talk().running({ address: "10.65.0.5", ports: [80] });
    talk.feed({ kind: "data-plane", message: { kind: "in-rotation", taskId: T1 } });
    talk.receive(1, { kind: "status-stored", sequence: 4 });
    const shutdown = assignment("t1", { desired: "shutdown" });
    expect(talk.receive(1, put(2, shutdown))).to.deep.equal([
      "save t1 want=shutdown running",
      "data-plane task t1 127.65.0.5 ports=80 draining",
      "send #1 taken 2",
      "send #1 status 5 [t1 running]",
    ]);
    const began = talk.now;
    expect(talk.wait()).to.deep.equal(["stop t1"]);
    expect(talk.now - began).to.equal(500);
    expect(talk.engine(exited(143, true))).to.deep.equal([
      "save t1 want=shutdown shutdown",
      "data-plane task-gone t1",
    ]);
  });

  it("is stopped at once when it serves nobody", () => {
    const talk = new Talk().running();
    expect(talk.receive(1, put(2, assignment("t1", { desired: "shutdown" })))).to.include(
      "stop t1",
    );
  });

  it("starts when earlier tasks have settled, unless it is stopped meanwhile", () => {
    const talk = new Talk().live();
    const all = ["t1", "t2", "t3", "t4"].map((name) => assignment(name));
    talk.receive(1, put(1, ...all));
    const started = all.flatMap((item) => talk.engine({ kind: "prepared", taskId: item.taskId }));
    expect(started.filter((effects) => effects.startsWith("start"))).to.deep.equal([
      "start t1",
      "start t2",
    ]);
    talk.receive(1, put(2, assignment("t3", { desired: "shutdown" })));
    talk.engine({ kind: "started", taskId: T1, pid: 7 });
    expect(talk.engine({ kind: "settled", taskId: T1 })).to.include("start t4");
  });

  it("is never started when it is no longer wanted before", () => {
    const talk = new Talk().live();
    talk.receive(1, put(1, assignment("t1", { desired: "ready" })));
    talk.receive(1, put(2, assignment("t1", { desired: "shutdown" })));
    expect(describeAgent(talk.agent)).to.equal("t1 shutdown want=shutdown");
    expect(talk.engine({ kind: "prepared", taskId: T1 })).to.deep.equal([]);
  });

  it("that was never seen and is not wanted is reported shutdown", () => {
    const talk = new Talk().live();
    const effects = talk.receive(1, put(1, assignment("t1", { desired: "remove" })));
    expect(effects).to.include("send #1 status 1 [t1 shutdown]");
  });

  it("never moves its desired state back: a late assignment does not revive it", () => {
    const talk = new Talk().running();
    talk.receive(1, put(2, assignment("t1", { desired: "shutdown" })));
    talk.receive(1, put(3, assignment("t1", { desired: "running" })));
    expect(describeAgent(talk.agent)).to.include("want=shutdown");
  });

  it("shows the port problem the data plane found, until it is in rotation", () => {
    const talk = new Talk().running({ address: "10.65.0.5", ports: [80] });
    const message = "web.1 listens on 0.0.0.0:8000";
    talk.feed({ kind: "data-plane", message: { kind: "warning", taskId: T1, message } });
    expect(describeAgent(talk.agent)).to.equal(`t1 running warning="${message}" want=running`);
    talk.feed({ kind: "data-plane", message: { kind: "in-rotation", taskId: T1 } });
    expect(describeAgent(talk.agent)).to.equal("t1 running in-rotation want=running");
    const reason = "connection refused";
    talk.feed({ kind: "data-plane", message: { kind: "out-of-rotation", taskId: T1, reason } });
    expect(describeAgent(talk.agent)).to.equal(`t1 running warning="${reason}" want=running`);
  });

  it("replaces a warning together with its code and ports", () => {
    const talk = new Talk().running({ address: "10.65.0.5", ports: [80, 81] });
    const partly = { kind: "in-rotation", taskId: T1, warning: "a", closedPorts: [81] } as const;
    talk.feed({ kind: "data-plane", message: partly });
    const coded = { warningCode: "partly-listening", warningPorts: [81] };
    expect(talk.agent.task(T1)?.status()).to.deep.include(coded);
    const taken = { kind: "warning", taskId: T1, message: "b", code: "port-taken" } as const;
    talk.feed({ kind: "data-plane", message: taken });
    const status = talk.agent.task(T1)?.status();
    expect([status?.warningCode, status?.warningPorts]).to.deep.equal(["port-taken", undefined]);
  });

  it("is stopped, then removed, when a complete set no longer has it", () => {
    const talk = new Talk().running();
    talk.now += 2000;
    talk.close(1);
    talk.feed({ kind: "opened", link: 2 });
    talk.receive(2, WELCOME);
    expect(talk.receive(2, complete(1))).to.include("stop t1");
    expect(talk.engine(exited(143, true))).to.deep.equal([
      "save t1 want=remove shutdown",
      "data-plane task-gone t1",
      "save forget t1",
      "remove t1",
    ]);
    expect(describeAgent(talk.agent)).to.equal("");
  });

  it("runs on while every manager is gone, and its end is reported to the next leader", () => {
    const talk = new Talk().running();
    talk.now += 2000;
    talk.close(1);
    for (let link = 2; link < 100; link += 1) if (talk.close(link).length === 0) talk.wait();
    expect(describeAgent(talk.agent)).to.equal("t1 running in-rotation want=running");
    talk.engine(exited(3, false));
    const link = 100;
    talk.feed({ kind: "opened", link });
    expect(talk.receive(link, WELCOME)).to.deep.equal([
      'send #100 status 4 [t1 failed exit=3 "task: non-zero exit (3)"]',
    ]);
  });
});

describe("statuses", () => {
  it("are sent again in the next session until a leader has stored them", () => {
    const talk = new Talk().live();
    talk.receive(1, put(1, assignment("t1")));
    talk.now += 2000;
    talk.close(1);
    talk.feed({ kind: "opened", link: 2 });
    expect(talk.receive(2, WELCOME)).to.deep.equal(["send #2 status 2 [t1 preparing]"]);
    expect(talk.receive(2, { kind: "status-stored", sequence: 1 })).to.deep.equal([]);
    expect(talk.agent.info().unreported).to.equal(1);
    talk.receive(2, { kind: "status-stored", sequence: 2 });
    expect(talk.agent.info().unreported).to.equal(0);
  });

  it("that are not stored make the agent leave a leader that sends nothing at all", () => {
    const talk = new Talk().live();
    talk.receive(1, put(1, assignment("t1")));
    const effects: string[] = [];
    while (talk.now < 8000) effects.push(...talk.wait());
    expect(effects).to.include("close #1: the leader was silent for 3000 ms");
  });

  it("may take long to be stored by a leader that responds to heartbeats (L5)", () => {
    const talk = new Talk().live();
    talk.receive(1, put(1, assignment("t1")));
    while (talk.now < 60_000) {
      expect(talk.wait()).to.deep.equal(["send #1 heartbeat"]);
      talk.receive(1, { kind: "heartbeat" });
    }
    talk.receive(1, { kind: "status-stored", sequence: 1 });
    expect(talk.agent.info().unreported).to.equal(0);
  });
});

describe("a restarted agent", () => {
  const record = (state: "preparing" | "failed", desired: "running" | "shutdown" = "running") => ({
    assignment: assignment("t1", { desired }),
    status: { state, at: 0, message: "old" } as const,
  });

  it("adopts running tasks and reports them in its hello", () => {
    const talk = new Talk();
    talk.restore([record("preparing")], [{ taskId: T1, state: "running", pid: 7 }]);
    expect(talk.feed({ kind: "opened", link: 1 })).to.deep.equal([
      "send #1 hello [t1 running in-rotation]",
    ]);
  });

  it("contacts no leader before it has restored its tasks, whatever its inputs", () => {
    const talk = new Talk();
    const message = { kind: "in-rotation", taskId: T1 } as const;
    expect(talk.feed({ kind: "data-plane", message })).to.deep.equal([]);
    expect(talk.feed({ kind: "reconnect" })).to.deep.equal([]);
    expect(talk.wait()).to.deep.equal([]);
    expect(talk.agent.wakeAt()).to.equal(undefined);
    expect(talk.restore([], [{ taskId: T1, state: "running", pid: 7 }])).to.include("dial #1 m2");
  });

  it("learns how a task ended meanwhile", () => {
    const talk = new Talk();
    talk.restore([record("preparing")], [{ taskId: T1, state: "exited", exitCode: 3 }]);
    expect(describeAgent(talk.agent)).to.include("failed exit=3");
  });

  it("knows that it was stopping the task which ended meanwhile", () => {
    const talk = new Talk();
    talk.restore(
      [record("preparing", "shutdown")],
      [{ taskId: T1, state: "exited", exitCode: 143 }],
    );
    expect(describeAgent(talk.agent)).to.equal("t1 shutdown exit=143 want=shutdown");
  });

  it("goes on stopping a task it was to stop", () => {
    const talk = new Talk();
    const effects = talk.restore(
      [record("preparing", "shutdown")],
      [{ taskId: T1, state: "running", pid: 7 }],
    );
    expect(effects).to.include("stop t1");
  });

  it("drains what the previous agent had in rotation before it stops it", () => {
    const talk = new Talk();
    const served = { address: "10.65.0.5", ports: [80] };
    const { status } = record("preparing");
    const records = [{ assignment: assignment("t1", served), status }];
    talk.restore(records, [{ taskId: T1, state: "running", pid: 7 }]);
    talk.feed({ kind: "opened", link: 1 });
    talk.receive(1, WELCOME);
    const effects = talk.receive(1, complete(1));
    expect(effects).to.include("data-plane task t1 127.65.0.5 ports=80 draining");
    expect(effects).to.not.include("stop t1");
    const later: string[] = [];
    while (talk.now < 500) later.push(...talk.wait());
    expect(later).to.include("stop t1");
  });

  it("prepares a task that never started", () => {
    expect(new Talk().restore([record("preparing")])).to.include("prepare t1: sleep 100");
  });

  it("keeps an end it recorded, whatever the engine finds", () => {
    const talk = new Talk();
    talk.restore([record("failed")], [{ taskId: T1, state: "exited", exitCode: 0 }]);
    expect(describeAgent(talk.agent)).to.equal("t1 failed want=running");
  });

  it("stops and removes a task nobody recorded and no leader wants", () => {
    const talk = new Talk();
    talk.restore([], [{ taskId: T1, state: "running", pid: 7 }]);
    talk.feed({ kind: "opened", link: 1 });
    talk.receive(1, WELCOME);
    expect(talk.receive(1, complete(1))).to.include("stop t1");
    expect(talk.engine(exited(143, true))).to.include("remove t1");
  });

  it("keeps a task nobody recorded when the leader wants it here", () => {
    const talk = new Talk();
    talk.restore([], [{ taskId: T1, state: "running", pid: 7 }]);
    talk.feed({ kind: "opened", link: 1 });
    talk.receive(1, WELCOME);
    const effects = talk.receive(
      1,
      complete(1, assignment("t1", { address: "10.65.0.5", ports: [80] })),
    );
    expect(effects).to.include("data-plane task t1 127.65.0.5 ports=80");
    expect(effects).to.not.include("stop t1");
  });
});

describe("a planned end", () => {
  it("stops the tasks, reports their end, and leaves", () => {
    const talk = new Talk().running();
    expect(talk.feed({ kind: "leave", keepTasks: false, backWithinMs: 0 })).to.deep.equal([
      "send #1 leaving",
      "stop t1",
      "send #1 status 4 [t1 running]",
    ]);
    talk.receive(1, { kind: "status-stored", sequence: 4 });
    expect(talk.receive(1, put(2, assignment("t2")))).to.deep.equal(["send #1 taken 2"]);
    expect(talk.engine(exited(143, true))).to.include("send #1 status 5 [t1 shutdown exit=143]");
    expect(talk.receive(1, { kind: "status-stored", sequence: 5 })).to.deep.equal([
      "close #1: agent is shutting down",
      "left",
    ]);
  });

  it("that comes before the agent knows its tasks ends them all the same", () => {
    const talk = new Talk();
    talk.feed({ kind: "leave", keepTasks: false, backWithinMs: 0 });
    expect(talk.restore([], [{ taskId: T1, state: "running", pid: 7 }])).to.include("stop t1");
    expect(talk.engine(exited(143, true))).to.include("left");
  });

  it("does not wait for a leader that does not store", () => {
    const talk = new Talk().running();
    talk.feed({ kind: "leave", keepTasks: false, backWithinMs: 0 });
    talk.engine(exited(143, true));
    const began = talk.now;
    let effects: readonly string[] = [];
    while (!effects.includes("left")) effects = talk.wait();
    expect(talk.now - began).to.equal(1000);
  });

  it("ends the tasks of a node that was removed, serves nothing, and stops dialling", () => {
    const talk = new Talk().running();
    const end = { kind: "forbidden", reason: "removed", cause: "removed" } as const;
    expect(talk.feed({ kind: "closed", link: 1, end })).to.deep.equal([
      "close #1: agent is shutting down",
      "data-plane routes ",
      "stop t1",
    ]);
    expect(talk.engine(exited(143, true))).to.include("left");
    expect(talk.agent.wakeAt()).to.equal(undefined);
  });

  it("keeps the tasks when it announces a return", () => {
    const talk = new Talk().running();
    const effects = talk.feed({ kind: "leave", keepTasks: true, backWithinMs: 60_000 });
    expect(effects).to.deep.equal([
      "send #1 leaving, back within 60000 ms",
      "close #1: agent is shutting down",
      "left",
    ]);
  });
});

describe("the agent under any sequence of inputs", () => {
  it("keeps its invariants and never throws", () => {
    fc.assert(
      fc.property(fc.array(anyMove(), { maxLength: 60 }), (moves) => {
        const talk = new Talk();
        talk.restore();
        let link = 1;
        for (const move of moves) {
          talk.now += move.afterMs;
          const effects = talk.step(move.input(link));
          for (const effect of effects) if (effect.kind === "dial") link = effect.link;
        }
      }),
      { numRuns: 500 },
    );
  });
});

interface Move {
  readonly afterMs: number;
  readonly input: (link: number) => AgentInput | { readonly kind: "wake" };
}

function anyMove(): fc.Arbitrary<Move> {
  const desired = fc.constantFrom("ready", "running", "shutdown", "remove" as const);
  const id = fc.constantFrom("t1", "t2", "t3");
  const task = fc
    .tuple(id, desired, fc.boolean())
    .map(([name, want, served]) =>
      assignment(name, { desired: want, ...(served ? { address: "10.65.0.5", ports: [80] } : {}) }),
    );
  const message = fc.oneof(
    fc.constant(WELCOME),
    fc.constant(REDIRECT),
    fc.array(task, { maxLength: 3 }).map((tasks) => complete(1, ...tasks)),
    fc.tuple(fc.integer({ min: 1, max: 3 }), task).map(([version, item]) => put(version, item)),
    fc
      .integer({ min: 1, max: 5 })
      .map((sequence) => ({ kind: "status-stored", sequence }) as const),
    fc.constant({ kind: "heartbeat" } as const),
  );
  const event = fc.tuple(id, fc.nat(7)).map(([name, which]) => anyEvent(name, which));
  const plane = fc
    .tuple(id, fc.constantFrom("in-rotation", "out-of-rotation" as const))
    .map(([name, kind]) => ({ kind, taskId: taskId(name), reason: "refused" }));
  const input = fc.oneof(
    { weight: 6, arbitrary: message.map((m) => (link: number) => received(link, m)) },
    { weight: 6, arbitrary: event.map((e) => () => ({ kind: "engine", event: e }) as const) },
    { weight: 2, arbitrary: plane.map((p) => () => ({ kind: "data-plane", message: p }) as const) },
    { weight: 2, arbitrary: fc.constant((link: number) => ({ kind: "opened", link }) as const) },
    { weight: 1, arbitrary: fc.constant((link: number) => closed(link)) },
    { weight: 3, arbitrary: fc.constant(() => ({ kind: "wake" }) as const) },
  );
  return fc.record({ afterMs: fc.nat(1500), input });
}

function anyEvent(name: string, which: number): EngineEvent {
  const id = taskId(name);
  const events: readonly EngineEvent[] = [
    { kind: "prepared", taskId: id },
    { kind: "started", taskId: id, pid: 9 },
    { kind: "settled", taskId: id },
    { kind: "rejected", taskId: id, error: "no" },
    { kind: "exited", taskId: id, exitCode: 1, stopped: false },
    { kind: "warning", taskId: id, message: "limit" },
    { kind: "checked", taskId: id, healthy: false, output: "no" },
    { kind: "checked", taskId: id, healthy: true, output: "" },
  ];
  return events[which] ?? { kind: "prepared", taskId: id };
}

function received(link: number, message: MessageToWorker): AgentInput {
  return { kind: "received", link, message };
}

function closed(link: number): AgentInput {
  return { kind: "closed", link, end: { kind: "closed", reason: "cut" } };
}

function exited(exitCode: number, stopped: boolean): EngineEvent {
  return { kind: "exited", taskId: T1, exitCode, stopped };
}
