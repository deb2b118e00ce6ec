/** Lease rules that matter only at exact timings, which random faults rarely hit. */
import { nodeId, taskId } from "@skein/common/ids";
import { fail, ok } from "@skein/common/result";
import type { LeaseResponse } from "@skein/common/wire/dispatch-messages";
import { Lessor, leaseWaitMs } from "@skein/manager/leader/lessor";
import type { ReadCallback } from "@skein/manager/replication/reads";
import type { Command } from "@skein/manager/store/command";
import type { ClusterView } from "@skein/manager/store/view";
import { LeasedEngine } from "@skein/worker/agent/leased-engine";
import { AgentTask } from "@skein/worker/agent/task";
import { assignment } from "@skein/worker/agent/testing";
import { expect } from "chai";
import { SimClock } from "../sim/sim-clock.ts";
import { SimRandom } from "../sim/sim-random.ts";
import { SimEngine, SimMachine } from "../sim/world/sim-engine.ts";
import { SimWatchdog } from "../sim/world/sim-watchdog.ts";

const LEASE_MS = 5000;
const ID = taskId("one");
const ASSIGNED = assignment(ID, {
  process: { labels: { "skein.singleton.lease": `${LEASE_MS}ms` } },
});

/** A new leader whose proposals never commit. */
function leader(state = "running", desired = "running") {
  const clock = new SimClock();
  const task = { ...ASSIGNED, id: ID, desired, status: { state } };
  const view = {
    index: 7,
    tasks: { list: () => [task], get: () => task },
    services: { get: () => undefined },
  } as unknown as ClusterView;
  const reads: ReadCallback[] = [];
  const proposed: Command[] = [];
  const lessor = new Lessor({
    view,
    clock,
    linearize: (done) => reads.push(done),
    propose: (command) => proposed.push(command),
  });
  const ask = (read: Parameters<ReadCallback>[0] = ok(undefined), from = ASSIGNED.nodeId) => {
    const responses: LeaseResponse[] = [];
    lessor.request(from, { kind: "lease", askedAt: 0, tasks: [ID] }, (one) => responses.push(one));
    reads.pop()?.(read);
    return responses.flatMap(({ granted }) => granted).length === 1;
  };
  return { clock, proposed, ask };
}

/** Starts a singleton whose only lease grant comes `lateMs` after the request. */
function worker(lateMs: number) {
  const clock = new SimClock();
  const machine = new SimMachine();
  const task = new AgentTask(ID, clock.wall());
  task.assign(ASSIGNED);
  const engine = new SimEngine(machine, clock.process(), new SimRandom(1));
  const watchdog = new SimWatchdog(clock, (id) => machine.end(id, 137));
  const leased = new LeasedEngine(
    { engine, watchdog, clock },
    { task: () => task },
    () => undefined,
  );
  leased.onEvent(({ kind }) => kind === "prepared" && leased.start(ID));
  leased.prepare({
    taskId: ID,
    name: "one",
    argv: [],
    env: {},
    stopSignal: "SIGTERM",
    stopGraceMs: 0,
  });
  clock.runFor(lateMs);
  expect(machine.processes.size).to.equal(0);
  const granted = [{ taskId: ID, leaseMs: LEASE_MS }];
  leased.applyResponse({ kind: "leased", askedAt: 0, index: 7, granted, revoked: [] });
  return { clock, machine };
}

describe("a lease", () => {
  it("is granted only after a majority has confirmed the leader (G1)", () => {
    expect(leader().ask()).to.equal(true);
    expect(leader().ask(fail({ code: "no-quorum", message: "" }))).to.equal(false);
  });

  it("is awaited in full by a new leader, then refused before its end is stored (G2, G3)", () => {
    const { clock, proposed, ask } = leader();
    clock.runFor(leaseWaitMs(LEASE_MS) - 1);
    expect(proposed.length).to.equal(0);
    clock.runFor(1);
    expect(proposed.length).to.equal(1);
    expect(ask()).to.equal(false);
  });

  it("goes only to the task's node, after its first report (G4)", () => {
    expect(leader("assigned").ask()).to.equal(false);
    expect(leader().ask(ok(undefined), nodeId("other"))).to.equal(false);
  });

  it("is renewed while the task stops, but not for ever", () => {
    const { clock, proposed, ask } = leader("running", "shutdown");
    while (clock.now() < 120_000 && ask()) clock.runFor(1000);
    expect(clock.now()).to.be.within(10_000, 60_000);
    clock.runFor(leaseWaitMs(LEASE_MS));
    expect(proposed.length).to.equal(1);
  });

  it("counts from the request, not from the answer (H1)", () => {
    const { clock, machine } = worker(LEASE_MS - 1000);
    clock.runFor(999);
    expect(machine.running().length).to.equal(1);
    clock.runFor(1);
    expect(machine.running().length).to.equal(0);
  });

  it("lets no program begin once it has run out (H2)", () => {
    const { clock, machine } = worker(LEASE_MS);
    machine.began = () => expect.fail("it began");
    clock.runFor(1000);
    expect(machine.processes.get(ID)?.exitCode).to.equal(137);
  });

  it("guards a container from its first process until its start fails (H2, H3)", () => {
    const clock = new SimClock();
    const engine = new SimEngine(new SimMachine(), clock.process(), new SimRandom(1));
    const task = new AgentTask(ID, clock.wall());
    task.assign(ASSIGNED);
    const guarded: number[] = [];
    const set = (_id: unknown, deadline: number) => void guarded.push(deadline);
    const watchdog = { now: () => clock.now(), deadline: () => undefined, set };
    const leased = new LeasedEngine(
      { engine, watchdog, clock },
      { task: () => task },
      () => undefined,
    );
    const seen: string[] = [];
    leased.onEvent(({ kind }) => seen.push(kind));
    leased.adopt(() => seen.push("adopted"));
    engine.tell({ kind: "settled", taskId: ID });
    clock.runFor(10);
    expect(seen).to.deep.equal(["adopted", "settled"]);
    leased.prepare({ taskId: ID, name: "", argv: [], env: {}, stopSignal: "", stopGraceMs: 0 });
    const granted = [{ taskId: ID, leaseMs: LEASE_MS }];
    leased.applyResponse({ kind: "leased", askedAt: 0, index: 7, granted, revoked: [] });
    engine.tell({ kind: "spawned", taskId: ID });
    engine.tell({ kind: "rejected", taskId: ID, error: "no such program" });
    clock.runFor(LEASE_MS);
    expect(guarded).to.deep.equal([LEASE_MS]);
  });
});
