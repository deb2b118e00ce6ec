import type { LiveRaftStatus, LiveStreamLine, LiveTask } from "@skein/common/api/live";
import { listEvents, summarizeEvents } from "@skein/dashboard/model/events";
import { applyStateChange } from "@skein/dashboard/model/tables";
import { expect } from "chai";
import { DashboardModel } from "./model.ts";

const VOTERS = ["m1", "m2", "m3"];
const T = 1_000_000;

function raft(id: string, more: Partial<LiveRaftStatus> = {}): LiveRaftStatus {
  const numbers = { term: 1, commit: 3, applied: 3, first: 1, last: 3 };
  return { id, role: "follower", ready: false, leader: "m1", voters: VOTERS, ...numbers, ...more };
}

function task(slot: number, more: Partial<LiveTask> = {}): LiveTask {
  const row = { name: `web.${slot}`, id: `t${slot}`, service: "web", slot, node: "w1" };
  return { ...row, state: "running", version: 7, at: T, ...more };
}

const node = (name: string, role: "manager" | "worker") =>
  ({ name, role, address: "", state: "ready", availability: "active", at: T }) as const;

const web = {
  name: "web",
  mode: "replicated",
  running: 2,
  desired: 2,
  ports: [80],
  version: 9,
  taskVersion: 7,
  image: "host",
  rollout: { state: "complete", desired: 2, ready: 2, completed: 0 } as const,
};

const ROWS: Pick<LiveStreamLine, "nodes" | "services" | "tasks"> = {
  nodes: {
    m1: node("manager-1", "manager"),
    m2: node("manager-2", "manager"),
    m3: node("manager-3", "manager"),
    w1: node("worker-1", "worker"),
    w2: node("worker-2", "worker"),
  },
  services: { s1: web },
  tasks: { "s1.1": task(1), "s1.2": task(2) },
};

const LOG: NonNullable<LiveStreamLine["log"]> = { from: 1, plies: [[1, 3, 1, "create-service"]] };

/** Three managers have sent their first report. The first one leads. */
function started(local = true): DashboardModel {
  const model = new DashboardModel({ name: "one", local }, T);
  const leads = raft("m1", { role: "leader", ready: true });
  model.applyLine("m1", { at: T, whole: true, raft: leads, log: LOG }, T);
  model.applyLine("m2", { at: T, whole: true, raft: raft("m2"), log: LOG, ...ROWS }, T);
  model.applyLine("m3", { at: T, whole: true, raft: raft("m3"), log: LOG }, T);
  if (local) model.setLocals(locals(), T);
  model.tracker.takeChanges(T);
  return model;
}

const locals = (more: object = {}) =>
  ({ m1: "running", m2: "running", m3: "running", w1: "running", w2: "running", ...more }) as const;

/** What `/skein/v1/traffic` says of one node. */
const traffic = (wall: number, requests: number, failures = 0) => ({
  wall,
  nodes: [
    {
      id: "w2",
      traffic: {
        wall,
        services: [{ service: "web", codes: { "2xx": requests - failures, "5xx": failures } }],
      },
    },
  ],
});

describe("the dashboard's model", () => {
  it("merges the reports of all managers without duplicates", () => {
    const { cluster, managers, log, events, tasks, services } = started().tracker.state();
    expect(cluster).to.include({ leader: "m1", term: 1, voters: 3, answering: 3, commit: 3 });
    expect(log).to.deep.equal([[1, 3, 1, "create-service"]]);
    expect(managers["m1"]).to.include({ role: "leader", name: "manager-1", answers: true });
    expect(tasks["web.1"]).to.include({ node: "w1", version: services["web"]?.version });
    expect(events).to.deep.equal([]);
  });

  it("has no changes while nothing happens", () => {
    const model = started();
    model.applyLine("m2", { at: T + 1000 }, T + 1000);
    model.setLocals(locals(), T + 1000);
    expect(model.tracker.takeChanges(T + 1000)).to.equal(undefined);
  });

  it("gives changes that turn the previous state into the current one", () => {
    const model = started();
    const before = structuredClone(model.tracker.state());
    model.applyLine("m2", { at: T, tasks: { "s1.2": null, "s1.3": task(3) } }, T + 5);
    model.applyLine("m2", { at: T, raft: raft("m2", { last: 4 }) }, T + 5);
    const change = model.tracker.takeChanges(T + 5);
    expect(change?.rows?.tasks).to.have.keys("web.2", "web.3");
    expect(applyStateChange(before, change ?? expect.fail())).to.deep.equal(model.tracker.state());
  });

  it("marks the gap in the events after a time in which no manager responded", () => {
    const model = started(false);
    const countGaps = () =>
      model.tracker.state().events.filter(({ text }) => text.includes("may be missing")).length;
    for (const id of VOTERS) model.markSilent(id, T + 1000);
    expect(countGaps()).to.equal(0);
    for (const id of VOTERS) model.applyLine(id, { at: T + 9000, raft: raft(id) }, T + 9000);
    expect(countGaps()).to.equal(1);
  });

  it("counts the time without a leader, and the requests of that time alone", () => {
    const model = started();
    model.applyTraffic(traffic(T, 100), T);
    model.markSilent("m1", T + 1000);
    expect(model.tracker.cluster.leader).to.equal(undefined);
    model.setLocals(locals({ m1: "killed" }), T + 1010);
    const lost = { at: T + 1000, how: "killed", nodes: ["m1"], leaderLost: true };
    expect(model.tracker.loss).to.deep.include(lost);
    const role = { kind: "role", role: "leader", term: 2 } as const;
    const events = [{ ...role, ready: true, at: T + 1250 }];
    const leads = raft("m2", { role: "leader", ready: true, term: 2, leader: "m2" });
    model.applyLine("m2", { at: T, raft: leads, events }, T + 1260);
    expect(model.tracker.cluster).to.include({ leader: "m2", answering: 2 });
    expect(model.tracker.loss).to.include({ leader: "m2", term: 2, gapMs: 250 });
    expect(model.tracker.loss?.requests).to.equal(undefined);
    model.applyTraffic(traffic(T + 2000, 180, 8), T + 2000);
    expect(model.tracker.loss).to.include({ requests: 10, failed: 1 });
  });

  it("knows that the leader was lost, even if its successor reported first", () => {
    const model = started();
    const event = { kind: "role", role: "leader", term: 2, ready: true, at: T + 300 } as const;
    const leads = raft("m2", { role: "leader", ready: true, term: 2, leader: "m2" });
    model.applyLine("m2", { at: T, raft: raft("m2", { term: 2 }) }, T + 100);
    model.applyLine("m2", { at: T, raft: leads, events: [event] }, T + 310);
    model.setLocals(locals({ m1: "killed" }), T + 900);
    expect(model.tracker.loss).to.include({ at: T + 100, leaderLost: true, gapMs: 200 });
  });

  it("measures from the fault, even if the election ended before any report arrived", () => {
    const model = started();
    const event = { kind: "role", role: "leader", term: 2, ready: true, at: T + 300 } as const;
    const leads = raft("m2", { role: "leader", ready: true, term: 2, leader: "m2" });
    model.applyLine("m2", { at: T, raft: leads, events: [event] }, T + 900);
    model.setLocals(locals({ m1: "killed" }), T + 4000, { m1: T + 100 });
    expect(model.tracker.loss).to.include({ at: T + 100, leader: "m2", gapMs: 200 });
    expect(model.tracker.loss).not.to.have.property("countsFromDetection");
  });

  it("times a move from the partition, although a later poll notices the partition", () => {
    const model = started();
    const moved = task(1, { id: "t9", node: "w2", at: T + 3300 });
    model.applyLine("m2", { at: T, tasks: { "s1.1": moved } }, T + 3310);
    model.setLocals(locals({ w1: "cut" }), T + 3400, { w1: T });
    expect(model.tracker.loss).to.include({ at: T, how: "cut", moved: 1, movedMs: 3300 });
    expect(model.tracker.rows("nodes").get("w1")?.since).to.equal(T);
  });

  for (const [name, times] of [
    ["no time", {}],
    ["an earlier fault's time", { w1: T }],
  ] as const) {
    it(`counts from the detection of a fault that has ${name}`, () => {
      const model = started();
      model.setLocals(locals({ w1: "killed" }), T + 60_000, times);
      expect(model.tracker.loss).to.include({ at: T + 60_000, countsFromDetection: true });
    });
  }

  it("dates a fault that came before the page was opened", () => {
    const model = new DashboardModel({ name: "one", local: true }, T + 60_000);
    model.setLocals(locals({ w1: "killed" }), T + 60_000, { w1: T + 5 });
    model.applyLine("m2", { at: T, whole: true, raft: raft("m2"), ...ROWS }, T + 60_000);
    expect(model.tracker.rows("nodes").get("w1")?.since).to.equal(T + 5);
  });

  it("lists the recovery after a long outage, in the order in which it happened", () => {
    const model = started();
    model.setLocals(locals({ m1: "killed", m3: "cut", w1: "killed" }), T + 9, {
      m1: T + 1,
      m3: T + 3,
      w1: T + 2,
    });
    model.setLocals(locals({ m1: "killed", m3: "killed", w1: "killed" }), T + 5000);
    const event = { kind: "role", role: "leader", term: 2, ready: true, at: T + 25_000 } as const;
    const tasks = { "s1.1": task(1, { id: "t9", node: "w2", at: T + 26_000 }) };
    model.applyLine("m2", { at: T, tasks }, T + 26_000);
    model.applyLine("m2", { at: T, events: [event] }, T + 26_100);
    const shown = summarizeEvents(listEvents(model.tracker.state().events));
    expect(shown.map(({ text }) => text)).to.deep.equal([
      "web.1 moved from worker-1 to worker-2",
      "manager-2 became the leader, term 2",
      "manager-3 was killed",
      "manager-3 was cut off",
      "worker-1 was killed",
      "manager-1 was killed",
    ]);
  });

  it("does not date a kill from the time when the node became ready", () => {
    const opened = T + 86_400_000;
    const model = new DashboardModel({ name: "one", local: true }, opened);
    model.setLocals(locals({ w1: "killed" }), opened);
    model.applyLine("m2", { at: opened, whole: true, raft: raft("m2"), log: LOG, ...ROWS }, opened);
    const nodes = model.tracker.rows("nodes");
    expect([nodes.get("w1")?.since, nodes.get("w2")?.since]).to.deep.equal([opened, T]);
  });

  it("follows tasks to where they run again", () => {
    const model = started();
    model.setLocals(locals({ w1: "frozen" }), T + 10);
    const next = task(1, { id: "t9", node: "w2", at: T + 300 });
    model.applyLine("m2", { at: T, tasks: { "s1.1": { ...next, state: "starting" } } }, T + 310);
    expect(model.tracker.loss?.moved).to.equal(0);
    model.applyLine("m2", { at: T, tasks: { "s1.1": { ...next, at: T + 410 } } }, T + 420);
    expect(model.tracker.loss).to.deep.include({ how: "frozen", moved: 1, movedMs: 400 });
    const texts = model.tracker.state().events.map(({ text }) => text);
    expect(texts).to.deep.equal(["worker-1 was frozen", "web.1 moved from worker-1 to worker-2"]);
  });

  it("dates a move by the task that started last, in whatever order they are reported", () => {
    const model = started();
    model.setLocals(locals({ w1: "killed" }), T);
    const tasks = {
      "s1.1": task(1, { id: "t8", node: "w2", at: T + 900 }),
      "s1.2": task(2, { id: "t9", node: "w2", at: T + 400 }),
    };
    model.applyLine("m2", { at: T, tasks }, T + 1000);
    const steps = [{ ms: 900, text: "2 tasks run elsewhere" }];
    expect(model.tracker.loss).to.deep.include({ movedMs: 900, steps });
  });

  it("leaves a recovery as it is when a newer task leaves the restarted node", () => {
    const model = started();
    const report = (key: string, row: ReturnType<typeof task>) =>
      model.applyLine("m2", { at: T, tasks: { [key]: row } }, row.at);
    model.setLocals(locals({ w1: "killed" }), T);
    report("s1.1", task(1, { id: "t8", node: "w2", at: T + 831 }));
    model.setLocals(locals({}), T + 3000);
    report("s1.9", task(9, { id: "t9", node: "w1", at: T + 5000 }));
    report("s1.9", task(9, { id: "t10", node: "w2", at: T + 9400 }));
    expect(model.tracker.loss).to.deep.include({ moved: 1, movedMs: 831 });
  });

  it("records when the last node's gossip declared a node dead", () => {
    const model = started();
    const response = (by: string, state: string, sinceMs: number) => {
      return { node: { id: by }, members: [{ id: "w1", state, sinceMs }] };
    };
    model.setLocals(locals({ w1: "killed" }), T + 10);
    model.applyGossip([response("m1", "dead", 100), response("w2", "suspect", 50)], T + 300);
    expect(model.tracker.loss?.steps).to.deep.equal([]);
    model.applyGossip([response("m1", "dead", 300), response("w2", "dead", 90)], T + 500);
    const text = "gossip: worker-1 is dead";
    expect(model.tracker.loss?.steps).to.deep.equal([{ ms: 400, text }]);
    const changes = model.tracker
      .state()
      .verdicts.map(({ at, by, verdict }) => [at - T, by, verdict]);
    expect(changes).to.deep.equal([
      [200, "m1", "dead"],
      [250, "w2", "suspect"],
      [410, "w2", "dead"],
    ]);
  });

  it("reports no move when a task gets its slot back from its replacement", () => {
    const model = started();
    const replacement = task(1, { id: "new", node: "w2", state: "starting" });
    model.applyLine("m2", { at: T, tasks: { "s1.1": replacement } }, T);
    model.applyLine("m2", { at: T, tasks: { "s1.1": task(1) } }, T);
    const { tasks, events } = model.tracker.state();
    expect(tasks["web.1"]).to.include({ id: "t1" }).and.not.have.property("from");
    expect(events).to.deep.equal([]);
  });

  it("shows a node's delays until they end, also after its row has changed", () => {
    const model = started();
    model.setSlowNodes({ "worker-1": "disk +1s" });
    model.applyLine(
      "m2",
      { at: T, nodes: { w1: { ...node("worker-1", "worker"), state: "down" } } },
      T,
    );
    expect(model.tracker.state().nodes["w1"]).to.include({ state: "down", slow: "disk +1s" });
    model.setSlowNodes({});
    expect(model.tracker.state().nodes["w1"]).not.to.have.property("slow");
  });

  it("ignores a leader that is cut off", () => {
    const model = started();
    model.setLocals(locals({ m1: "cut" }), T);
    expect(model.tracker.cluster.leader).to.equal(undefined);
    model.setLocals(locals(), T + 1);
    expect(model.tracker.cluster.leader).to.equal("m1");
  });

  it("counts a remote node as lost when the managers mark it as down", () => {
    const model = started(false);
    const down = { ...node("worker-1", "worker"), state: "down" as const };
    model.applyLine("m2", { at: T, nodes: { w1: down } }, T + 50);
    expect(model.tracker.loss).to.include({ how: "lost", at: T + 50, leaderLost: false });
  });

  it("keeps a new service when an older one with the same name is removed", () => {
    const model = started();
    model.applyLine("m2", { at: T, services: { s2: web } }, T);
    model.applyLine("m2", { at: T, services: { s1: null } }, T);
    expect(model.tracker.state().services["web"]?.id).to.equal("s2");
    model.applyLine("m3", { at: T, whole: true, raft: raft("m3"), ...ROWS, services: {} }, T);
    expect(model.tracker.state().services).to.deep.equal({});
    expect(model.tracker.state().events.map(({ text }) => text)).to.deep.equal([
      "web was created",
      "web was removed",
    ]);
  });
});
