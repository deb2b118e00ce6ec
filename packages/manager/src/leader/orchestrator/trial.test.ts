import type { UpdateConfig } from "@skein/common/model/service";
import { addStoreTime } from "@skein/common/time";
import { expect } from "chai";
import { port } from "../../store/testing.ts";
import { listRoutes } from "../dispatcher/routes.ts";
import { getRollout } from "./rollout.ts";
import { SmallCluster } from "./small-cluster.testing.ts";
import { TrialCounter } from "./trial-counter.ts";
import { describeEvidence, getChance, isClearlyWorse, NO_EVIDENCE } from "./trial-evidence.ts";
import { superviseUpdates } from "./update.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

const TRIAL_MS = 20_000;
const CRASH = { state: "failed", error: "task: non-zero exit (1)" } as const;
const SERVING = { state: "running", inRotation: true } as const;

/** A service whose update has begun. Its first new task has a node, but has not started. */
class Web extends SmallCluster {
  constructor(
    replicas: number,
    config: Partial<UpdateConfig> = {},
    trial: object = { trialMs: TRIAL_MS },
  ) {
    super();
    for (const name of ["w1", "w2", "w3", "w4"]) this.join(name);
    const update: UpdateConfig = { ...UPDATE_DEFAULTS, order: "start-first", ...config };
    this.create("web", { replicas, update, ports: [port(8080, 80)] });
    this.pass(0);
    this.pass(60_000);

    const { id: serviceId, version, spec: old } = this.service("web");
    const spec = { ...old, task: { ...old.task, forceUpdate: 1 } };
    this.apply({ kind: "update-service", serviceId, version, spec, rollback: false, ...trial });
    this.settle();
  }

  pass(milliseconds: number): this {
    this.advance(milliseconds);
    this.converge();
    return this;
  }
  /** The versions of the running tasks: "0001". */
  get versions(): string {
    const running = this.tasks("web").filter(
      ({ desired, status }) => desired === "running" && status.state === "running",
    );
    return running
      .map(({ spec }) => spec.forceUpdate)
      .sort()
      .join("");
  }
  get state() {
    return this.service("web").updateStatus?.state;
  }
  get rollout() {
    return getRollout(this.view, this.service("web"), this.now);
  }
  tell(status: Parameters<SmallCluster["report"]>[1], slot = 1): this {
    this.report(this.task("web", slot).id, status);
    this.settle();
    return this;
  }
  /** Each new task fails ten requests, and each old task answers ten. */
  failRequests(): this {
    const rows = this.tasks("web").map(({ id, spec }) => ({
      task: id,
      requests: 10,
      ...(spec.forceUpdate ? { failed: 10, errors: 10 } : { answered: 10 }),
    }));
    const counter = new TrialCounter();
    counter.count(this.view, this.now, new Map([["w1", []]]));
    for (const command of counter.count(this.view, this.now, new Map([["w1", rows]])))
      this.apply(command);
    return this.pass(0);
  }
}

describe("an update without a trial", () => {
  it("fails if a task dies before it has served, however late", () => {
    const web = new Web(1, {}, {}).tell({ state: "running" }).pass(8000).tell(CRASH);
    expect(web.state).to.equal("paused");
  });

  it("counts the monitor period and the overlap from the entry into rotation", () => {
    const web = new Web(1, {}, {}).tell({ state: "running" }).pass(7000).tell(SERVING).pass(4999);
    expect([web.versions, web.state]).to.deep.equal(["01", "updating"]);
    expect(web.tell(CRASH).state).to.equal("paused");
  });

  it("ends although a slot keeps crashing after its monitor period", () => {
    const web = new Web(2, { delayMs: 10_000 }, {}).pass(0);
    for (let round = 0; round < 3; round += 1) {
      web.advance(6000);
      web.tell(CRASH).pass(1000);
    }
    expect(web.state).to.equal("completed");
  });
});

describe("a trial", () => {
  for (const [order, during] of [
    ["start-first", "0001"],
    ["stop-first", "001"],
  ] as const) {
    it(`holds the other slots under ${order}, whatever the parallelism`, () => {
      const web = new Web(3, { order, parallelism: 0 }).pass(0).pass(TRIAL_MS - 1);
      expect(web.versions).to.equal(during);
      expect(web.rollout.trial).to.include({ elapsedMs: TRIAL_MS - 1 });
      expect(web.pass(1).pass(5000).versions).to.equal("111");
      expect(web.rollout.state).to.equal("complete");
    });
  }

  it("fails by a late crash, and keeps the old task", () => {
    const web = new Web(1).pass(0).pass(19_000).tell(CRASH).pass(0).pass(60_000);
    expect([web.versions, web.state]).to.deep.equal(["01", "paused"]);
  });

  it("fails by errors, and takes the traffic from the new task", () => {
    const web = new Web(3).pass(0).failRequests();
    expect(web.rollout.reason).to.include("10 of 10 requests failed, against 0 of 30");
    const [route] = listRoutes(web.view);
    expect(route?.backends).to.have.length(3);
    expect(route?.suspects?.map(({ taskId }) => taskId)).to.deep.equal([web.task("web", 1).id]);
  });

  it("leaves what follows a failure to the failure action", () => {
    const end = (failureAction: UpdateConfig["failureAction"]) =>
      new Web(2, { failureAction }).pass(0).failRequests().pass(5000).versions;
    expect([end("rollback"), end("continue")]).to.deep.equal(["00", "11"]);
  });

  for (const order of ["stop-first", "blue-green"] as const) {
    it(`only reports errors if no old task serves, as with one ${order} replica`, () => {
      const web = new Web(1, { order })
        .pass(0)
        .failRequests()
        .pass(TRIAL_MS - 1);
      expect(web.state).to.equal("updating");
      expect(web.pass(1).state).to.equal("completed");
      expect(web.rollout.trial?.seen).to.equal(
        "10 of 10 requests failed, with no old task to compare",
      );
    });
  }

  it("survives lost nodes, and replaces an old task with the old version", () => {
    const web = new Web(3).pass(0).pass(15_000);
    for (const slot of [1, 2]) web.down(web.task("web", slot).nodeId ?? "", "", "stopped");
    web.pass(0).pass(TRIAL_MS - 1);
    expect([1, 2, 3].map((slot) => web.task("web", slot).spec.forceUpdate)).to.deep.equal([
      1, 0, 0,
    ]);
    expect(web.pass(1).pass(5000).state).to.equal("completed");
  });

  it("gives the new version to an old task that keeps crashing", () => {
    const web = new Web(2).pass(0);
    expect(web.tell(CRASH, 2).pass(0).versions).to.equal("001");
    expect(web.tell(CRASH, 2).pass(0).versions).to.equal("011");
  });

  it("survives a health check that fails on both versions for a while", () => {
    const web = new Web(3).pass(0);
    const tasks = web.tasks("web").toReversed();
    for (const status of [{ ...SERVING, unhealthy: true as const }, SERVING]) {
      for (const { id } of tasks) {
        web.report(id, status);
        web.settle();
      }
    }
    expect(web.pass(0).pass(TRIAL_MS).pass(5000).state).to.equal("completed");
  });

  it("fails if the replacement of an unhealthy task becomes unhealthy too", () => {
    const web = new Web(1)
      .pass(0)
      .tell({ ...CRASH, unhealthy: true })
      .pass(0);
    expect(web.state).to.equal("updating");
    expect(web.tell({ ...SERVING, unhealthy: true }).state).to.equal("paused");
  });

  it("passes a worker that exits with 0 every few seconds", () => {
    const web = new Web(1).pass(0);
    for (let round = 0; round < 3; round += 1)
      web.pass(8000).tell({ state: "complete" }).pass(1000);
    expect(web.state).to.equal("completed");
  });

  it("starts again under a new leader, and when a paused update is resumed", () => {
    const web = new Web(2).pass(0).pass(15_000);
    expect(
      superviseUpdates({ ...web.context, now: addStoreTime(web.now, 5000), leaderSince: web.now }),
    ).to.deep.equal({ commands: [], again: web.now + TRIAL_MS });

    web
      .failRequests()
      .pass(60_000)
      .change("web", { labels: { note: "" } });
    expect(web.pass(0).pass(TRIAL_MS - 1).versions).to.equal("001");
    expect(web.pass(1).pass(5000).state).to.equal("completed");
  });

  it("takes no time without replicas", () => {
    expect(new Web(0).rollout.state).to.equal("complete");
  });
});

describe("the evidence of a trial", () => {
  const tally = (failures: number, requests: number) => ({ failures, requests });

  it("has the chances of Fisher's tea experiment", () => {
    expect(getChance(tally(4, 4), tally(0, 4))).to.be.closeTo(1 / 70, 1e-12);
    expect(getChance(tally(3, 4), tally(1, 4))).to.be.closeTo(17 / 70, 1e-12);
  });

  for (const [next, old, isWorse, text] of [
    [tally(0, 0), tally(0, 2), false, "no HTTP requests to judge"],
    [tally(3, 3), tally(0, 9), false, "3 of 3 requests failed, too few requests to judge"],
    [tally(4, 4), tally(0, 12), true, "4 of 4 requests failed, against 0 of 12"],
    [tally(20, 20), tally(55, 60), false, "against 55 of 60"],
    [tally(4000, 100_000), tally(0, 300_000), false, "4000 of 100000"],
    [tally(60_000, 100_000), tally(150_000, 300_000), true, "60000 of 100000"],
  ] as const) {
    it(`${isWorse ? "fails" : "passes"} with ${text}`, () => {
      const evidence = { ...NO_EVIDENCE, new: next, old };
      expect(isClearlyWorse(evidence)).to.equal(isWorse);
      expect(describeEvidence(evidence)).to.include(text);
    });
  }
});
