import type { ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { ChangedRowTracker } from "../../api/live/cluster-rows.ts";
import { getRollout } from "./rollout.ts";
import { type ServiceShape, SmallCluster, taskSpec } from "./small-cluster.testing.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

const JOB = { kind: "replicated-job", completions: 1, concurrent: 1 } as const;
const GLOBAL = { kind: "global" } as const;
const V2: Partial<TaskSpec> = { process: { ...taskSpec().process, env: ["V=2"] } };
const EXIT = "task: non-zero exit (1)";
const MINUTE = 60_000;

function cluster(historyLimit = 5): SmallCluster {
  const sim = new SmallCluster(historyLimit);
  for (const name of ["w1", "w2"]) sim.join(name);
  return sim;
}

function start(shape: ServiceShape, sim = cluster()): SmallCluster {
  sim.create("web", shape);
  pass(sim, 2000);
  return sim;
}

function pass(sim: SmallCluster, milliseconds: number): void {
  sim.converge();
  sim.advance(milliseconds);
  sim.converge();
}

function rollout(sim: SmallCluster, name = "web") {
  return getRollout(sim.view, sim.service(name), sim.now);
}

function crash(sim: SmallCluster, slot = 1, name = "web"): void {
  sim.report(sim.task(name, slot).id, { state: "failed", error: EXIT });
  sim.settle();
}

describe("the rollout of a service", () => {
  it("is complete once every replica has served for 2 s, and at once without replicas", () => {
    const sim = cluster();
    sim.create("web", { replicas: 2 });
    expect(rollout(sim)).to.include({ state: "progressing", ready: 0, desired: 2 });
    pass(sim, 1999);
    expect(rollout(sim)).to.include({ state: "progressing", ready: 2 });
    sim.advance(1);
    expect(rollout(sim)).to.deep.equal({ state: "complete", desired: 2, ready: 2, completed: 0 });
    sim.change("web", { replicas: 0 });
    expect(rollout(sim).state).to.equal("progressing");
    sim.settle();
    expect(rollout(sim)).to.include({ state: "complete", desired: 0 });
  });

  it("is not complete before the controllers have seen a change (R1)", () => {
    for (const task of [V2, { constraints: ["node.hostname==w2"] }]) {
      for (const shape of [{ replicas: 2 }, { mode: GLOBAL }]) {
        const sim = start(shape);
        sim.change("web", { task });
        expect(rollout(sim).state).to.equal("progressing");
      }
    }
  });

  it("progresses through long delays of an update, and through a long pull", () => {
    const sim = start({ replicas: 3, update: { ...UPDATE_DEFAULTS, delayMs: 10 * MINUTE } });
    sim.change("web", { task: V2 });
    pass(sim, 9 * MINUTE);
    expect(rollout(sim)).to.include({ state: "progressing", cause: "updating", ready: 1 });
    sim.create("big");
    sim.settle();
    sim.report(sim.task("big", 1).id, { state: "preparing" });
    sim.advance(59 * MINUTE);
    expect(rollout(sim, "big").state).to.equal("progressing");
    sim.advance(2 * MINUTE);
    expect(rollout(sim, "big")).to.include({ state: "blocked", cause: "slow-start" });
  });

  for (const historyLimit of [5, 1]) {
    it(`fails at a slot's third failure, with a task history of ${historyLimit}`, () => {
      for (const shape of [{}, { mode: GLOBAL }]) {
        const sim = start(shape, cluster(historyLimit));
        const states = [1, 2, 3].map(() => {
          pass(sim, 600);
          crash(sim);
          return rollout(sim).state;
        });
        expect(states).to.deep.equal(["blocked", "blocked", "failed"]);
        expect(rollout(sim).reason).to.match(/^web\.\w+ failed 3 times \(task: non-zero exit/);
        sim.change("web", { labels: { again: "1" } });
        expect(rollout(sim)).to.include({ state: "blocked", cause: "restarting" });
      }
    });
  }

  it("fails when the restart attempts are used up (R2)", () => {
    const sim = start({ task: { restart: { condition: "any", maxAttempts: 1 } } });
    crash(sim);
    sim.converge();
    crash(sim);
    const reason = `web.1 failed 2 times (${EXIT})`;
    expect(rollout(sim)).to.include({ state: "failed", cause: "task-ended", reason });
  });

  it("counts a clean exit as done only if the task is not meant to keep running", () => {
    const states = (["on-failure", "any"] as const).map((condition) => {
      const sim = start({ task: { restart: { condition } } });
      sim.report(sim.task("web", 1).id, { state: "complete" });
      return rollout(sim).state;
    });
    expect(states).to.deep.equal(["complete", "blocked"]);
  });

  it("is blocked without a node, but a global service needs none", () => {
    const task = { constraints: ["node.hostname==nowhere"] };
    expect(rollout(start({ task }))).to.include({ state: "blocked", cause: "no-node" });
    expect(rollout(start({ task, mode: GLOBAL }))).to.include({ state: "complete", desired: 0 });
    expect(rollout(start({ task, mode: { kind: "global-job" } })).state).to.equal("blocked");
  });

  it("of a global service leaves out a node that is down, but not all of them", () => {
    const sim = start({ mode: GLOBAL });
    sim.down("w1");
    expect(rollout(sim)).to.include({ state: "complete", desired: 1, ready: 1 });
    sim.down("w2");
    expect(rollout(sim).state).to.equal("blocked");
  });

  it("fails if the update is paused or rolled back, but not for a requested rollback", () => {
    const [paused, undone] = (["pause", "rollback"] as const).map((failureAction) => {
      const sim = start({});
      sim.change("web", { task: V2, update: { ...UPDATE_DEFAULTS, failureAction } });
      sim.converge();
      crash(sim);
      pass(sim, 5000);
      return sim;
    }) as [SmallCluster, SmallCluster];
    expect(rollout(paused)).to.include({ state: "failed", cause: "update-paused" });
    expect(rollout(undone)).to.include({ state: "failed", cause: "rolled-back" });
    expect(rollout(undone).reason).to.match(/^update rolled back due to .* \(task: non-zero exit/);
    expect(rollout(undone).current?.state).to.equal("complete");
    const { id: serviceId, version, spec } = paused.service("web");
    paused.apply({ kind: "update-service", serviceId, version, spec, rollback: true });
    pass(paused, 5000);
    expect(rollout(paused).state).to.equal("complete");
  });

  it("reaches the live stream when only time has changed it", () => {
    const sim = cluster();
    sim.create("web");
    sim.converge();
    const tracker = new ChangedRowTracker();
    tracker.takeAll(sim.view, sim.now);
    expect(tracker.take(sim.view, sim.now)).to.deep.equal({});
    sim.advance(2000);
    expect(tracker.take(sim.view, sim.now).services?.["web"]?.rollout?.state).to.equal("complete");
  });
});

describe("the rollout of a job", () => {
  it("progresses for as long as its task runs", () => {
    const sim = start({ mode: JOB });
    pass(sim, 600 * MINUTE);
    expect(rollout(sim).state).to.equal("progressing");
    sim.report(sim.task("web", 0).id, { state: "complete" });
    expect(rollout(sim)).to.include({ state: "complete", completed: 1 });
    sim.change("web", { task: V2 });
    expect(rollout(sim)).to.include({ state: "progressing", completed: 0 });
  });

  it("progresses while it waits for the task of an earlier run", () => {
    const sim = start({ mode: JOB });
    sim.change("web", { task: V2 });
    pass(sim, 600 * MINUTE);
    const reason = "waiting for web.0 of the earlier run to end";
    expect(rollout(sim)).to.include({ state: "progressing", cause: "running-job", reason });
    sim.report(sim.task("web", 0).id, { state: "complete" });
    expect(rollout(sim)).to.include({ state: "progressing", completed: 0 });
  });

  it("progresses while it waits for a silent node", () => {
    const sim = start({ mode: JOB });
    sim.down(sim.task("web", 0).nodeId ?? "");
    pass(sim, 1000);
    expect(rollout(sim)).to.include({ state: "progressing", cause: "node-down" });
  });

  it("fails at the third failure, however long each attempt ran", () => {
    const sim = start({ mode: JOB });
    for (let attempt = 0; attempt < 3; attempt += 1) {
      pass(sim, MINUTE);
      expect(rollout(sim).state).to.equal("progressing");
      crash(sim, 0);
    }
    expect(rollout(sim)).to.include({ state: "failed", reason: `web.0 failed 3 times (${EXIT})` });
  });

  it("is complete once a schedule is set", () => {
    const schedule = { cron: "@daily", missed: "latest", overlap: "skip" } as const;
    expect(rollout(start({ mode: { ...JOB, schedule } })).state).to.equal("complete");
  });
});

describe("a rollout that waits for a migration", () => {
  const dependsOn = "migrate=service_completed_successfully";
  const migration = { mode: JOB, task: { restart: { condition: "none" } } } as const;

  it("progresses before its first start while the migration does", () => {
    const sim = cluster();
    sim.create("migrate", migration);
    start({ labels: { "skein.depends_on": dependsOn } }, sim);
    pass(sim, 20 * MINUTE);
    expect(rollout(sim)).to.include({ state: "progressing", cause: "dependency" });
    crash(sim, 0, "migrate");
    expect(rollout(sim)).to.include({ state: "blocked", cause: "dependency" });
  });

  it("is not complete while its change is held, though the spec in force is", () => {
    const sim = start({});
    sim.create("migrate", migration);
    const { id: serviceId, version, spec: old } = sim.service("web");
    const spec: ServiceSpec = { ...old, task: { ...old.task, ...V2 } };
    const change = { spec, dependsOn, isStarted: true };
    sim.apply({ kind: "hold-service", serviceId, version, change });
    pass(sim, 20 * MINUTE);
    expect(rollout(sim)).to.include({ state: "progressing", cause: "held" });
    expect(rollout(sim).current?.state).to.equal("complete");
    crash(sim, 0, "migrate");
    expect(rollout(sim)).to.include({
      state: "blocked",
      reason: "waiting for migrate, which failed",
    });
  });

  it("is blocked in a cycle of dependencies", () => {
    const sim = cluster();
    sim.create("db", { labels: { "skein.depends_on": "web=service_healthy" } });
    start({ labels: { "skein.depends_on": "db=service_healthy" } }, sim);
    expect(rollout(sim)).to.include({ state: "blocked", cause: "dependency" });
  });
});
