import { nodeId, raftId } from "@skein/common/ids";
import { type NodeDescription } from "@skein/common/model/node";
import { expect } from "chai";
import { DispatcherHarness, hello } from "./harness.testing.ts";

const INSTALLED = { namespaces: ["live-restore"] };
const RELAYED = { ...INSTALLED, dataAddress: "w1:4789 via m1:2377" };
const OVERDUE = "down: did not reconnect after its restart";
const SILENT = "down: proxy silent for 5 s while the worker was away";
const EXITED = "down: worker process exited: connection refused";

function join(stage: DispatcherHarness, connection: number, more: Partial<NodeDescription>): void {
  const message = hello("w1");
  stage.connect(connection, "w1");
  stage.send(connection, { ...message, description: { ...message.description, ...more } });
  stage.send(connection, { kind: "taken", version: 1 });
}

function staged(more: Partial<NodeDescription>): DispatcherHarness {
  const stage = new DispatcherHarness();
  join(stage, 1, more);
  stage.dataPorts.set("w1", "answered");
  return stage;
}

function announce(stage: DispatcherHarness): void {
  stage.send(1, { kind: "leaving", restarting: true, backWithinMs: 60_000 });
}

function expectDownAfter(stage: DispatcherHarness, ms: number, state: string): void {
  stage.advance(ms - 1);
  expect(stage.state("w1")).to.equal("ready");
  stage.advance(1);
  expect(stage.state("w1")).to.equal(state);
}

describe("an announced restart (D14)", () => {
  const cases = [
    ["a data plane process", INSTALLED, "answered", 60_000, OVERDUE],
    ["a data plane process", INSTALLED, "refused", 5000, SILENT],
    ["a data plane process", INSTALLED, "unknown", 5000, SILENT],
    ["a thread", {}, "refused", 60_000, OVERDUE],
    ["a thread", {}, "unknown", 5000, SILENT],
    ["a relayed node", RELAYED, "unknown", 60_000, OVERDUE],
  ] as const;
  for (const [kind, more, outcome, ms, state] of cases) {
    it(`of ${kind} is honoured for ${ms} ms if its data port's dials end as ${outcome}`, () => {
      const stage = staged(more);
      stage.dataPorts.set("w1", outcome);
      announce(stage);
      stage.close(1);
      expectDownAfter(stage, ms, state);
    });
  }

  it("survives a gap in the responses, and ends 5 s after the last one", () => {
    const stage = staged(INSTALLED);
    announce(stage);
    stage.close(1);
    for (const outcome of ["refused", "answered", "unknown", "answered"] as const) {
      stage.dataPorts.set("w1", outcome);
      stage.advance(4000);
    }
    stage.dataPorts.delete("w1");
    expectDownAfter(stage, 5000, SILENT);
  });

  it("ends if the machine goes off before the session has closed", () => {
    const stage = staged(INSTALLED);
    announce(stage);
    stage.dataPorts.set("w1", "unknown");
    expectDownAfter(stage, 3000 + 5000, SILENT);
  });

  it("of the previous leader ends too if its machine is off", () => {
    const stage = staged(INSTALLED);
    const manager = { raftId: "r1", address: "w1:2377" };
    stage.change((cluster) => {
      cluster.join("m1", { role: "manager" });
      cluster.apply({ kind: "register-manager", nodeId: nodeId("m1"), manager });
    });
    stage.changeLeader(raftId("r1"));
    stage.advance(5000);
    expect(stage.state("m1")).to.equal(SILENT);
  });
});

describe("an announced restart, after a change of leader", () => {
  function expectExitAfterTwoRefusals(stage: DispatcherHarness): void {
    for (const ms of [1000, 250]) {
      stage.advance(ms);
      stage.probed("w1", "refused");
    }
    expect(stage.state("w1")).to.equal(EXITED);
  }

  const cases = [
    ["a data plane process", INSTALLED, "answered", 60_000, OVERDUE],
    ["a thread", {}, "refused", 60_000, OVERDUE],
    ["a machine that is off", INSTALLED, "unknown", 5000, SILENT],
  ] as const;
  for (const [kind, more, outcome, ms, state] of cases) {
    it(`is honoured for ${ms} ms with ${kind}`, () => {
      const stage = staged(more);
      stage.dataPorts.set("w1", outcome);
      announce(stage);
      stage.close(1);
      stage.advance(2000);
      stage.changeLeader();
      expectDownAfter(stage, ms, state);
    });
  }

  it("is forgotten once the worker is back", () => {
    const stage = staged({});
    announce(stage);
    stage.close(1);
    join(stage, 2, {});
    stage.changeLeader();
    expectExitAfterTwoRefusals(stage);
  });

  it("does not apply to a newer session, if it is stored late", () => {
    const stage = staged({});
    stage.commitsAtOnce = false;
    announce(stage);
    const [late] = stage.open.splice(0);
    stage.commitsAtOnce = true;
    stage.close(1);
    join(stage, 2, {});
    stage.change((cluster) => cluster.apply((late ?? expect.fail("no proposal")).command));
    stage.changeLeader();
    expectExitAfterTwoRefusals(stage);
  });

  for (const isStored of [false, true]) {
    it(`does not undo a shutdown that is ${isStored ? "stored" : "proposed"}`, () => {
      const stage = staged({});
      stage.commitsAtOnce = isStored;
      stage.send(1, { kind: "leaving", restarting: false, backWithinMs: 0 });
      announce(stage);
      while (stage.open.length > 0) stage.commit();
      expect(stage.state("w1")).to.equal("down: worker was stopped");
    });
  }
});

describe("a worker that crashed", () => {
  function crash(stage: DispatcherHarness): void {
    stage.close(1);
    stage.probed("w1", "refused");
  }

  it("has 15 s to return while its data plane responds", () => {
    const stage = staged(INSTALLED);
    crash(stage);
    expectDownAfter(stage, 15_000, EXITED);
    expect(stage.cluster.node("w1").status.cause).to.equal("ended");
  });

  it("is not probed any more once it is back", () => {
    const stage = staged(INSTALLED);
    crash(stage);
    stage.advance(10_000);
    expect(stage.state("w1")).to.equal("ready");
    join(stage, 2, INSTALLED);
    expect(stage.advance(2000).join()).not.to.include("probe");
  });

  it("has that time under a new leader too", () => {
    const stage = staged(INSTALLED);
    stage.changeLeader();
    for (const ms of [1000, 250]) {
      stage.advance(ms);
      stage.probed("w1", "refused");
    }
    expectDownAfter(stage, 15_000, EXITED);
  });

  it("is down at once if its data plane has ended too", () => {
    const stage = staged(INSTALLED);
    stage.dataPorts.set("w1", "refused");
    crash(stage);
    expect(stage.state("w1")).to.equal(EXITED);
  });

  it("is down after 5 s if its data plane is silent", () => {
    const stage = staged(INSTALLED);
    stage.dataPorts.set("w1", "unknown");
    crash(stage);
    expectDownAfter(stage, 5000, SILENT);
  });

  it("is down at once if nothing will start it again, as in a local cluster", () => {
    const stage = staged({});
    crash(stage);
    expect(stage.state("w1")).to.equal(EXITED);
  });
});
