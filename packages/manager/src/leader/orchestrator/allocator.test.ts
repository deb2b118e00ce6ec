import { networkId } from "@skein/common/ids";
import type { Task } from "@skein/common/model/task";
import { expect } from "chai";
import { COMMAND_VERSION } from "../../store/command-version.ts";
import { allocateAddresses } from "./allocator.ts";
import { type ServiceShape, SmallCluster } from "./small-cluster.testing.ts";

function start(pool: string): SmallCluster {
  const cluster = new SmallCluster(5, COMMAND_VERSION, pool);
  cluster.join("w1");
  return cluster;
}

/** Returns the part of a task's spec that attaches to the new network. */
function createNetwork(cluster: SmallCluster, subnet: string) {
  const flags = { internal: false, attachable: false, encrypted: false };
  const spec = { name: "blue", labels: {}, options: {}, ...flags, subnet };
  cluster.apply({ kind: "create-network", networkId: networkId("blue"), spec });
  return { networks: [{ networkId: networkId("blue"), aliases: [] }] };
}

function failTask(cluster: SmallCluster, name: string, slot: number): void {
  cluster.report(cluster.task(name, slot).id, { state: "failed" });
  for (let round = 0; round < 2; round += 1) {
    cluster.advance(60_000);
    cluster.converge();
  }
}

function listGenerations(cluster: SmallCluster, name: string): readonly number[] {
  return cluster
    .tasks(name)
    .map(({ generation }) => generation)
    .sort((a, b) => a - b);
}

describe("a full address pool", () => {
  /** Five addresses. */
  const small = "10.64.0.0/29";

  function withHistory(shape: ServiceShape): SmallCluster {
    const cluster = start(small);
    cluster.create("web", shape);
    cluster.converge();
    for (let count = 0; count < 4; count += 1) failTask(cluster, "web", 1);
    expect(listGenerations(cluster, "web")).to.deep.equal([1, 2, 3, 4, 5]);
    return cluster;
  }

  it("gives the addresses of the oldest ended tasks to waiting tasks, and keeps the rest", () => {
    const cluster = withHistory({});
    cluster.create("api", { replicas: 2 });
    cluster.converge();
    expect(cluster.describe("api")).to.deep.equal(["api.1 w1 running", "api.2 w1 running"]);
    expect(listGenerations(cluster, "web")).to.deep.equal([3, 4, 5]);
  });

  it("restarts a task whose own history holds the other addresses", () => {
    const cluster = start(small);
    cluster.create("web", { replicas: 2 });
    cluster.converge();
    for (let count = 0; count < 6; count += 1) failTask(cluster, "web", 1);
    expect(cluster.task("web", 1)).to.deep.nested.include({ "status.state": "running" });
    expect(cluster.task("web", 1).generation).to.equal(7);
  });

  it("keeps the history that restart attempts are counted from (O14)", () => {
    const cluster = withHistory({ task: { restart: { condition: "any", maxAttempts: 7 } } });
    cluster.create("api");
    cluster.converge();
    expect(listGenerations(cluster, "web")).to.deep.equal([1, 2, 3, 4, 5]);
    expect(cluster.task("api", 1).status.error).to.equal(`no address available in ${small}`);
  });

  it("proposes nothing for a task whose network has room", () => {
    const cluster = start("10.64.0.0/20");
    const task = createNetwork(cluster, "10.64.8.0/24");
    cluster.create("filler", { replicas: 2048 });
    cluster.settle();
    cluster.create("web", { task });
    cluster.settleWithout("allocator");
    expect(cluster.task("web", 1).status.state).to.equal("new");
    expect(cluster.decide(allocateAddresses)).to.deep.equal({ commands: [] });
  });
});

describe("a network that ended tasks fill", () => {
  function churn(replicas: number): SmallCluster {
    const cluster = start("10.64.0.0/16");
    cluster.create("web", { replicas, task: createNetwork(cluster, "10.64.128.0/26") });
    cluster.converge();
    for (let count = 0; count < 5 * replicas; count += 1) {
      cluster.advance(20_000);
      cluster.report(cluster.task("web", 1 + (count % replicas)).id, { state: "failed" });
      cluster.converge();
    }
    return cluster;
  }

  it("makes no task wait for an address", () => {
    const cluster = churn(20);
    expect(cluster.task("web", 1).generation).to.equal(6);
    const states = cluster.changes.map(({ after }) => (after as Task | undefined)?.status?.state);
    expect(states).to.include("pending").and.not.include("new");
  });

  it("keeps the whole history while it has room", () => {
    expect(churn(10).tasks("web")).to.have.length(50);
  });
});
