/** The scenario of `npm run bench -- scale`, at a small size. */
import { expect } from "chai";
import { ScaleCluster } from "../support/scale/scale-cluster.ts";

describe("three managers with 20 hosted nodes", function () {
  this.timeout(300_000);
  let cluster: ScaleCluster;

  before(async () => {
    const services = { services: 4, replicas: 20, routed: 2, updated: 1 };
    cluster = new ScaleCluster({
      nodes: 20,
      lost: 2,
      ...services,
      gossips: false,
      limitMs: 90_000,
    });
    await cluster.up();
  });
  after(() => cluster.down());

  it("keep all tasks when the leader dies, replace those of lost nodes, and update", async () => {
    await cluster.joinNodes();
    await cluster.runTasks();
    const term = await cluster.readTerm();
    await cluster.killLeader();
    expect(await cluster.readTerm()).to.be.above(term);
    expect(await cluster.counts()).to.include({ tasksStarted: 80, tasksStopped: 0 });
    await cluster.loseNodes();
    expect(await cluster.counts()).to.include({ tasksStarted: 88, tasksStopped: 0 });
    await cluster.rollOutUpdate();
    expect(await cluster.counts()).to.include({ tasksStarted: 108, tasksStopped: 20 });
    expect(await cluster.countFalselyDown()).to.equal(0);
  });
});
