import type { TaskSpec } from "@skein/common/model/service";
import type { TaskState } from "@skein/common/model/task-state";
import { expect } from "chai";
import { describeDeferredReplacement } from "../../api/explain/task-problem.ts";
import { describeJob } from "../../api/status/job-summary.ts";
import { JOB_NODE_WAIT_MS_DEFAULT } from "../../limits.ts";
import { runScheduledJobs } from "./cron.ts";
import { reconcileJobs } from "./job.ts";
import { summarizeJobRun } from "./job-run.ts";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";

const HOUR = 3_600_000;
const JOB = { kind: "replicated-job", completions: 3, concurrent: 2 } as const;

function cluster(): SmallCluster {
  const sim = new SmallCluster();
  for (const name of ["w1", "w2"]) sim.join(name);
  return sim;
}

/** Ends every running task of the job. */
function finish(sim: SmallCluster, state: TaskState = "complete", on?: string): number {
  const busy = sim
    .tasks("job")
    .filter(({ status, nodeId }) => status.state === "running" && (on ?? nodeId) === nodeId);
  for (const { id } of busy) sim.report(id, { state });
  return busy.length;
}

describe("jobs", () => {
  it("run `completions` tasks in total and `concurrent` at a time, then stop (J1, J2)", () => {
    const sim = cluster();
    sim.create("job", { mode: JOB });
    sim.converge();
    expect(finish(sim)).to.equal(2);
    sim.converge();
    expect(finish(sim)).to.equal(1);
    sim.converge();
    expect(sim.decide(reconcileJobs).commands).to.deep.equal([]);
    expect(sim.tasks("job").map(({ status }) => status.state)).to.deep.equal(
      Array.from({ length: 3 }, () => "complete"),
    );
    expect(
      sim
        .tasks("job")
        .map(({ slot }) => slot)
        .sort(),
    ).to.deep.equal([0, 1, 2]);
  });

  it("have exactly the requested number of tasks after scaling, complete or not (J1)", () => {
    const sim = cluster();
    sim.create("job", { mode: { ...JOB, completions: 4 } });
    sim.converge();
    finish(sim);
    sim.converge();
    for (const [completions, slots] of [
      [3, [0, 1, 2]],
      [1, [0]],
      [3, [0, 1, 2]],
    ] as const) {
      sim.change("job", { mode: { ...JOB, completions } });
      sim.converge();
      expect(sim.view.slotsOfService(sim.service("job").id).map(({ slot }) => slot)).to.eql(slots);
      const kept = sim.tasks("job").filter(({ desired }) => desired !== "remove");
      expect(kept.map(({ slot }) => slot).sort()).to.eql(slots);
    }
    expect(sim.task("job", 0).status.state).to.equal("complete");
  });

  it("retry a failed task but not a completed one under condition any", () => {
    const sim = cluster();
    sim.create("job", { mode: { ...JOB, completions: 1, concurrent: 1 } });
    sim.converge();
    finish(sim, "failed");
    sim.converge();
    finish(sim);
    sim.converge();
    expect(sim.task("job", 0).status.state).to.equal("complete");
    expect(sim.tasks("job").length).to.equal(2);
  });

  it("run again when changed or forced, and remove the tasks of the previous run", () => {
    const sim = cluster();
    sim.create("job", { mode: JOB });
    sim.converge();
    sim.change("job", { task: { forceUpdate: 1 } });
    sim.converge();
    expect(sim.service("job").job?.iteration).to.equal(1);
    const wanted = sim.tasks("job").filter(({ desired }) => desired === "running");
    expect(wanted.map(({ iteration }) => iteration)).to.deep.equal([1, 1]);
  });

  it("of the global kind complete once on every node, and on one that joins", () => {
    const sim = cluster();
    sim.create("job", { mode: { kind: "global-job" } });
    sim.converge();
    expect(finish(sim)).to.equal(2);
    sim.join("w3");
    sim.converge();
    expect(finish(sim)).to.equal(1);
    sim.converge();
    expect(finish(sim)).to.equal(0);
  });
});

function running(sim: SmallCluster): readonly string[] {
  return sim
    .tasks("job")
    .filter(({ desired, status }) => desired === "running" && status.state === "running")
    .map(({ iteration, nodeId }) => `run ${iteration} on ${nodeId}`)
    .sort();
}

function started(shape: ServiceShape = {}): SmallCluster {
  const sim = cluster();
  sim.create("job", { mode: { ...JOB, completions: 2 }, ...shape });
  sim.converge();
  expect(running(sim)).to.deep.equal(["run 0 on w1", "run 0 on w2"]);
  return sim;
}

function change(sim: SmallCluster, task: Partial<TaskSpec> = { reservedNanoCpus: 1 }): void {
  sim.change("job", { task });
  sim.converge();
}

function wait(sim: SmallCluster, milliseconds: number): void {
  sim.advance(milliseconds);
  sim.converge();
}

describe("a job that is changed while it runs (J4)", () => {
  for (const mode of [{ ...JOB, completions: 2 }, { kind: "global-job" }] as const) {
    it(`starts again when the last task of a ${mode.kind} has ended`, () => {
      const sim = started({ mode });
      change(sim);
      sim.changeLeader();
      sim.report(sim.task("job", 0).id, { state: "failed" });
      wait(sim, HOUR);
      expect(running(sim)).to.have.length(1);
      const { state, awaited } = summarizeJobRun(sim.view, sim.service("job"));
      expect([state, awaited.length]).to.deep.equal(["waiting", 1]);
      finish(sim);
      sim.converge();
      expect(running(sim)).to.deep.equal(["run 1 on w1", "run 1 on w2"]);
    });

    it(`lets a ${mode.kind} finish on a node that its new constraints rule out`, () => {
      const sim = started({ mode });
      change(sim, { constraints: ["node.hostname==w2"] });
      expect(running(sim)).to.deep.equal(["run 0 on w1", "run 0 on w2"]);
    });
  }

  it("runs only the newest of several changes", () => {
    const sim = started();
    change(sim);
    change(sim, { reservedNanoCpus: 2 });
    finish(sim);
    sim.converge();
    expect(running(sim)).to.deep.equal(["run 2 on w1", "run 2 on w2"]);
  });

  it("stops its tasks if the change is forced, or the label says so", () => {
    const forced = started();
    change(forced);
    change(forced, { forceUpdate: 1 });
    expect(running(forced)).to.deep.equal(["run 2 on w1", "run 2 on w2"]);
    const labelled = started({ labels: { "skein.job.on-change": "replace" } });
    change(labelled);
    expect(running(labelled)).to.deep.equal(["run 1 on w1", "run 1 on w2"]);
  });

  it("waits for a silent node only for the stated time", () => {
    const sim = started();
    change(sim);
    finish(sim, "complete", "w2");
    sim.down("w1");
    wait(sim, JOB_NODE_WAIT_MS_DEFAULT - 1);
    expect(running(sim)).to.deep.equal(["run 0 on w1"]);
    expect(sim.decide(reconcileJobs).again).to.equal(sim.now + 1);
    wait(sim, 1);
    expect(running(sim)).to.deep.equal(["run 1 on w2", "run 1 on w2"]);
  });
});

describe("a job whose node is down (J5)", () => {
  const moved = (sim: SmallCluster) =>
    running(sim).filter((text) => text.endsWith("w2")).length > 1;

  it("starts elsewhere after five minutes, and says so meanwhile", () => {
    const sim = started();
    sim.down("w1");
    wait(sim, JOB_NODE_WAIT_MS_DEFAULT - 60_000);
    expect(moved(sim)).to.equal(false);
    const texts = sim
      .tasks("job")
      .map((task) => describeDeferredReplacement(sim.view, task, sim.now));
    expect(texts.join()).to.match(/not replaced for another (1m|60).*may still be running/);
    wait(sim, 60_000);
    expect(moved(sim)).to.equal(true);
  });

  it("runs once if the node returns", () => {
    const sim = started();
    sim.down("w1");
    wait(sim, 12_000);
    sim.join("w1", { session: "s2" });
    finish(sim);
    wait(sim, HOUR);
    expect(sim.tasks("job").map(({ status }) => status.state)).to.eql(["complete", "complete"]);
  });

  it("runs again once a shutdown has stopped it, whatever its limit on attempts", () => {
    const sim = started({ task: { restart: { condition: "on-failure", maxAttempts: 1 } } });
    const lines = () => sim.describe("job").filter((line) => !line.includes("w1"));
    sim.down("w1", "worker was stopped", "stopped");
    sim.converge();
    expect(lines().join()).to.include("ready wanted=ready");
    finish(sim, "shutdown", "w1");
    sim.converge();
    for (const state of ["failed", "complete"] as const) {
      expect(finish(sim, state)).to.equal(2);
      wait(sim, 1000);
    }
    expect(lines().filter((line) => line.includes("complete"))).to.have.length(2);
  });

  it("does not wait with a wait of 0s, after a shutdown, or on a drained node", () => {
    const sims = [started({ labels: { "skein.placement.wait": "0s" } }), started(), started()];
    sims[0]?.down("w1");
    sims[1]?.down("w1", "it stopped", "stopped");
    if (sims[1] !== undefined) finish(sims[1], "shutdown", "w1");
    sims[2]?.down("w1");
    sims[2]?.setNode("w1", { availability: "drain" });
    for (const sim of sims) sim.converge();
    expect(sims.map(moved)).to.deep.equal([true, true, true]);
  });
});

const SCHEDULE = { cron: "@hourly", missed: "latest", overlap: "skip" } as const;

function scheduled(schedule: Partial<typeof SCHEDULE> | object = {}): SmallCluster {
  const sim = cluster();
  sim.create("job", { mode: { ...JOB, concurrent: 0, schedule: { ...SCHEDULE, ...schedule } } });
  sim.converge();
  return sim;
}

describe("scheduled jobs", () => {
  it("wait for their time, and run once for each (K1)", () => {
    const sim = scheduled();
    expect(sim.tasks("job")).to.deep.equal([]);
    sim.advance(HOUR);
    sim.converge();
    expect(finish(sim)).to.equal(3);
    sim.converge();
    sim.advance(HOUR);
    sim.converge();
    expect(finish(sim)).to.equal(3);
    expect(sim.service("job").job?.iteration).to.equal(1);
  });

  it("check again at least every 30 s, since the clock may be set", () => {
    const sim = scheduled();
    expect((sim.decide(runScheduledJobs).again ?? 0) - sim.now).to.equal(30_000);
  });

  it("run the newest of several missed times, and only that (K2)", () => {
    const sim = scheduled();
    sim.advance(5 * HOUR + 1_800_000);
    sim.converge();
    expect(sim.service("job").job).to.include({ iteration: 0 });
    expect(finish(sim)).to.equal(3);
  });

  it("skip missed times under `missed: skip`, and say so", () => {
    const sim = scheduled({ missed: "skip" });
    sim.advance(HOUR + 1_800_000);
    sim.converge();
    expect(sim.tasks("job")).to.deep.equal([]);
    expect(sim.service("job").job?.skipped).to.equal("missed");
  });

  it("skip a time while the previous run is active, or replace that run", () => {
    const sim = scheduled();
    sim.advance(HOUR);
    sim.converge();
    sim.advance(HOUR);
    sim.converge();
    expect(sim.service("job").job).to.include({
      iteration: 0,
      skipped: "the previous run is still active",
    });
    const replaced = scheduled({ overlap: "replace" });
    replaced.advance(HOUR);
    replaced.converge();
    replaced.advance(HOUR);
    replaced.converge();
    expect(replaced.service("job").job?.iteration).to.equal(1);
  });

  for (const hours of [0, 3]) {
    it(`do not repeat their last run after ${hours} hours at scale 0 (J2)`, () => {
      const sim = cluster();
      const mode = { ...JOB, completions: 1, schedule: SCHEDULE };
      sim.create("job", { mode });
      wait(sim, HOUR);
      expect(finish(sim)).to.equal(1);
      const { startedAt } = sim.service("job").job ?? {};

      sim.change("job", { mode: { ...mode, completions: 0 } });
      wait(sim, hours * HOUR);
      expect(sim.service("job").job).to.include({ startedAt });
      const { job } = describeJob(sim.view, sim.service("job"), sim.context.wall);
      expect(job).to.include({ total: 0 }).and.not.have.property("next");

      sim.change("job", { mode });
      sim.converge();
      expect(finish(sim)).to.equal(0);
      wait(sim, HOUR);
      expect(finish(sim)).to.equal(1);
    });
  }

  it("stop their running task at scale 0, and complete that run when resumed", () => {
    const sim = scheduled({});
    const { mode } = sim.service("job").spec;
    wait(sim, HOUR);
    sim.change("job", { mode: { ...JOB, completions: 0, schedule: SCHEDULE } });
    sim.converge();
    expect(finish(sim)).to.equal(0);
    sim.change("job", { mode });
    sim.converge();
    expect(finish(sim)).to.equal(3);
  });

  /** Fails the task of the next run until it is not retried, or 30 times. */
  function countAttempts(sim: SmallCluster): number {
    wait(sim, HOUR);
    let attempts = 0;
    for (; attempts < 30 && finish(sim, "failed") > 0; attempts += 1) wait(sim, 30_000);
    return attempts;
  }

  function failing(shape: ServiceShape): SmallCluster {
    const sim = cluster();
    sim.create("job", { mode: { ...JOB, completions: 1, schedule: SCHEDULE }, ...shape });
    return sim;
  }

  it("are retried ten times in each run, whatever the window", () => {
    const sim = failing({ task: { restart: { condition: "any", windowMs: 1000 } } });
    expect([countAttempts(sim), countAttempts(sim)]).to.deep.equal([11, 11]);
    expect(summarizeJobRun(sim.view, sim.service("job")).state).to.equal("failed");
  });

  it("are retried as often as the user says, in each run", () => {
    const sim = failing({ task: { restart: { condition: "any", maxAttempts: 2 } } });
    expect([countAttempts(sim), countAttempts(sim)]).to.deep.equal([3, 3]);
    expect(countAttempts(failing({ labels: { "skein.job.retries": "unlimited" } }))).to.equal(30);
  });

  it("run nothing twice when the wall clock is set back", () => {
    const sim = scheduled();
    sim.advance(HOUR);
    sim.converge();
    const { context } = sim;
    expect(runScheduledJobs({ ...context, wall: context.wall - HOUR }).commands).to.deep.equal([]);
  });

  it("run once even if two leaders make the same decision", () => {
    const sim = scheduled();
    sim.advance(HOUR);
    const { commands } = sim.decide(runScheduledJobs);
    expect(commands.length).to.equal(1);
    for (const command of [...commands, ...commands]) sim.apply(command);
    sim.converge();
    expect(sim.service("job").job?.iteration).to.equal(0);
    expect(sim.tasks("job").length).to.equal(3);
  });
});
