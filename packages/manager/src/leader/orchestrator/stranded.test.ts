import type { UpdateConfig } from "@skein/common/model/service";
import { expect } from "chai";
import { buildMajorityWaiver } from "../../api/majority-waiver.ts";
import { findServiceProblems } from "../../api/status/service-problems.ts";
import { VOLUME_WAIT_MS_DEFAULT } from "../../store/limits.ts";
import { VolumeCluster } from "../volumes/cluster.testing.ts";
import { checkDependency } from "./dependencies.ts";
import { MEMBER_REPORT_MS } from "./majority.ts";
import { getRollout } from "./rollout.ts";
import { isServing, isTaskLive, isTaskWanted } from "./slot-state.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

const ROLLS_BACK = { ...UPDATE_DEFAULTS, failureAction: "rollback" } as const;
const HEALTHY = { name: "app", condition: "service_healthy" };

class Servers extends VolumeCluster {
  /** The fewest tasks that served at once since the last release. */
  servingMin = Number.POSITIVE_INFINITY;

  /** One replica on each node, with a volume unless the service is global. */
  constructor(replicas: number | "global", update: Partial<UpdateConfig> = {}) {
    super();
    const shape = { update: { ...ROLLS_BACK, ...update } };
    if (replicas === "global") this.create("app", { ...shape, mode: { kind: "global" } });
    else {
      for (let n = 4; n <= replicas; n += 1) this.join(`w${n}`);
      this.add("app", "data", { ...shape, replicas, task: { maxReplicasPerNode: 1 } });
    }
    this.pass(10_000);
  }

  get rollout() {
    return getRollout(this.view, this.service("app"), this.now);
  }
  get versions(): string {
    const slots = this.view.slotsOfService(this.service("app").id);
    return slots.map(({ slot }) => this.task("app", slot).spec.forceUpdate).join("");
  }

  override oblige(): void {
    const serving = this.tasks("app").filter(
      (task) => isTaskWanted(task) && isServing(task) && isTaskLive(this.view, task),
    );
    this.servingMin = Math.min(this.servingMin, serving.length);
    super.oblige();
  }
  pass(milliseconds: number): void {
    for (const step of [0, milliseconds, 10_000]) {
      this.advance(step);
      this.converge();
    }
  }
  release(forceUpdate = 1): void {
    this.servingMin = Number.POSITIVE_INFINITY;
    this.change("app", { task: { forceUpdate } });
  }
  lose(slot: number): string {
    const node = this.task("app", slot).nodeId ?? "";
    this.down(node);
    return node;
  }
  crash(slot: number): void {
    this.report(this.task("app", slot).id, { state: "failed", error: "exit 1" });
    this.settle();
  }
}

describe("an update while a node is down", () => {
  it("completes a global service with a warning, and reaches the node later (O25)", () => {
    const sim = new Servers("global");
    const node = sim.lose(1);
    const old = sim.task("app", 1);
    sim.release();
    sim.pass(600_000);
    expect(sim.versions).to.equal("011");
    expect(sim.task("app", 1)).to.equal(old);
    const warning = `a task waits for node ${node}, which is down`;
    expect(sim.rollout).to.include({ state: "complete", ready: 2, desired: 2, warning });

    sim.join(node, { session: "s2" });
    sim.pass(0);
    expect(sim.versions).to.equal("111");
    expect(sim.rollout).to.deep.equal({ state: "complete", ready: 3, desired: 3, completed: 0 });
  });

  it("goes on if the node is lost while its new task starts", () => {
    const sim = new Servers("global");
    sim.release();
    sim.settle();
    sim.lose(1);
    sim.pass(600_000);
    expect(sim.service("app").updateStatus?.state).to.equal("completed");
    expect(sim.versions).to.equal("111");
  });

  it("is not undone if the late task fails", () => {
    const sim = new Servers("global");
    const node = sim.lose(1);
    sim.release();
    sim.pass(600_000);
    sim.join(node, { session: "s2" });
    sim.settle();
    sim.oblige();
    sim.settle();
    sim.crash(1);
    sim.pass(0);
    expect(sim.versions).to.equal("111");
    expect(sim.service("app").updateStatus?.state).to.equal("completed");
  });

  it("still reports a rollback after the node has caught up with it", () => {
    const sim = new Servers("global");
    sim.release();
    while (sim.versions !== "110") {
      sim.oblige();
      sim.settle();
    }
    const node = sim.lose(1);
    sim.crash(2);
    sim.pass(0);
    expect(sim.versions).to.equal("100");
    expect(sim.service("app").updateStatus?.state).to.equal("rollback_completed");

    sim.join(node, { session: "s2" });
    sim.pass(0);
    expect(sim.versions).to.equal("000");
    expect(sim.rollout).to.include({ state: "failed", cause: "rolled-back" });
  });

  it("counts replicas as healthy without the one whose volume is there", () => {
    const sim = new Servers(3);
    const warning = `app.2 waits for node ${sim.lose(2)}, which is down`;
    for (const waitMs of [0, VOLUME_WAIT_MS_DEFAULT]) {
      sim.pass(waitMs);
      expect(sim.rollout).to.include({ state: "complete", ready: 2, desired: 3, warning });
      expect(checkDependency(sim.view, HEALTHY, 0)).to.equal(undefined);
    }
  });

  it("does not excuse a service that has no other replica", () => {
    const sim = new Servers(1);
    sim.lose(1);
    sim.pass(0);
    expect(sim.rollout).to.include({ state: "blocked", cause: "node-down" });
    expect(checkDependency(sim.view, HEALTHY, 0)?.text).to.equal("app to be healthy (0 of 1)");
  });

  it("replaces a replica whose new version drops the volume", () => {
    const sim = new Servers(2);
    sim.lose(1);
    const { mounts: _mounts, ...process } = sim.service("app").spec.task.process;
    sim.change("app", { task: { process } });
    sim.pass(0);
    expect(sim.rollout).to.deep.equal({ state: "complete", ready: 2, desired: 2, completed: 0 });
  });
});

describe("an update of replicas with their own volumes", () => {
  for (const downMs of [0, VOLUME_WAIT_MS_DEFAULT]) {
    it(`waits for a replica that was lost ${downMs} ms before, and then goes on (O26)`, () => {
      const sim = new Servers(3);
      const node = sim.lose(3);
      sim.pass(downMs);
      sim.release();
      sim.pass(3_600_000);
      expect(sim.versions).to.match(/^00/);
      expect(sim.rollout).to.include({ state: "blocked", cause: "majority" });
      expect(checkDependency(sim.view, HEALTHY, 0)).to.equal(undefined);

      sim.join(node, { session: "s2" });
      sim.pass(MEMBER_REPORT_MS);
      sim.pass(0);
      expect([sim.versions, sim.servingMin]).to.deep.equal(["111", 2]);
      expect(sim.rollout.state).to.equal("complete");
    });
  }

  it("goes on one by one after the command that it advises, for this update only", () => {
    const sim = new Servers(3);
    sim.lose(3);
    sim.release();
    sim.pass(0);
    const [problem] = findServiceProblems(sim.view, sim.service("app"), sim.now);
    expect(problem).to.include({ kind: "update-waiting", severity: "warning" });
    expect(problem?.problem).to.include("1 of 3 replicas").and.include("app.3 waits for node");
    expect(problem?.remedy).to.match(/skein service update --ignore-majority app$/);

    const { specIndex } = sim.service("app");
    for (const _ of ["first", "repeated"]) {
      const waiver = buildMajorityWaiver(sim.view, sim.service("app"));
      sim.apply(waiver.ok ? waiver.value : expect.fail(waiver.error.message));
    }
    sim.pass(0);
    expect([sim.versions, sim.servingMin]).to.deep.equal(["110", 1]);
    expect(sim.rollout.state).to.equal("complete");
    expect(sim.service("app").specIndex).to.equal(specIndex);
    expect(buildMajorityWaiver(sim.view, sim.service("app")).ok).to.equal(false);

    sim.release(2);
    sim.pass(3_600_000);
    expect(sim.versions).to.match(/^11/);
    expect(sim.rollout).to.include({ state: "blocked", cause: "majority" });
  });

  it("does not believe a node's old reports when it returns", () => {
    const sim = new Servers(3);
    const node = sim.lose(3);
    sim.release();
    sim.pass(0);
    sim.join(node, { session: "s2" });
    sim.settle();
    expect(sim.versions).to.equal("000");
    sim.report(sim.task("app", 3).id, { state: "failed", machineLost: true });
    sim.settle();
    expect(sim.versions).to.equal("001");
  });

  it("begins with a replica that does not serve", () => {
    const sim = new Servers(3);
    sim.report(sim.task("app", 3).id, { state: "running", inRotation: false });
    sim.release();
    sim.settle();
    expect(sim.versions).to.equal("001");
    expect(sim.rollout.state).to.equal("progressing");
  });

  it("pauses at a failure that it would otherwise tolerate", () => {
    const sim = new Servers(3, { failureAction: "continue" });
    sim.release();
    sim.settle();
    sim.oblige();
    sim.settle();
    sim.crash(1);
    expect(sim.versions).to.equal("100");
    expect(sim.rollout).to.include({ state: "failed", cause: "update-paused" });
  });

  const UNHINDERED = [
    ["keeps its majority", 5, [5], "11110", 3],
    ["has no majority to lose", 3, [2, 3], "100", 0],
    ["has two replicas", 2, [2], "10", 0],
    ["has all its replicas", 3, [], "111", 2],
  ] as const;
  for (const [what, replicas, lost, versions, servingMin] of UNHINDERED) {
    it(`does not wait if the service ${what}`, () => {
      const sim = new Servers(replicas);
      for (const slot of lost) sim.lose(slot);
      sim.release();
      sim.pass(0);
      expect([sim.versions, sim.servingMin]).to.deep.equal([versions, servingMin]);
      expect(sim.rollout.state).to.equal("complete");
    });
  }
});
