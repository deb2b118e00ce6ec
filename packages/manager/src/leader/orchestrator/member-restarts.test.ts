import { expect } from "chai";
import { MEMBER_RESTART_MS } from "./member-restarts.ts";
import { restartTasks } from "./restart.ts";
import { type ServiceShape, SmallCluster, taskSpec } from "./small-cluster.testing.ts";

const UNHEALTHY = { unhealthy: true, error: "unhealthy: 3 checks failed in a row: no" } as const;

/** Three members on a node each, which have all just failed their check. */
function failing(shape: ServiceShape = {}, source = "data", historyLimit = 5): SmallCluster {
  const cluster = new SmallCluster(historyLimit);
  for (const name of ["w1", "w2", "w3"]) cluster.join(name);
  const mounts = [{ kind: "volume", source, target: "/data", readOnly: false } as const];
  const task = { process: { ...taskSpec().process, mounts }, maxReplicasPerNode: 1, ...shape.task };
  cluster.create("db", { replicas: 3, ...shape, task });
  cluster.converge();
  cluster.advance(600_000);
  for (const { id } of cluster.tasks("db")) cluster.report(id, { state: "running", ...UNHEALTHY });
  cluster.settle();
  return cluster;
}

/** The slots whose task runs, and is not being stopped. */
function kept(cluster: SmallCluster): readonly number[] {
  cluster.settle();
  return cluster
    .tasks("db")
    .filter(({ desired, status }) => desired === "running" && status.state === "running")
    .map(({ slot }) => slot)
    .sort();
}

function end(cluster: SmallCluster, slot: number): void {
  cluster.report(cluster.task("db", slot).id, { state: "failed", ...UNHEALTHY });
  cluster.settle();
}

function pass(cluster: SmallCluster, slot: number): void {
  cluster.report(cluster.task("db", slot).id, { state: "running", inRotation: true });
}

describe("unhealthy members (O27)", () => {
  const kinds: Record<string, () => SmallCluster> = {
    "a replicated service": () => failing(),
    "a global service": () => failing({ mode: { kind: "global" } }),
    "a service with a volume per node": () => failing({}, "data-{{.Node.ID}}"),
    "a cluster without task history": () => failing({}, "data", 0),
  };
  for (const [what, build] of Object.entries(kinds)) {
    it(`of ${what} restart once the previous one is healthy, or after a minute`, () => {
      const cluster = build();
      expect(kept(cluster)).to.deep.equal([2, 3]);
      end(cluster, 1);
      expect(kept(cluster)).to.deep.equal([2, 3]);
      pass(cluster, 1);
      expect(kept(cluster)).to.deep.equal([1, 3]);

      end(cluster, 2);
      expect(cluster.decide(restartTasks).again).to.equal(cluster.now + MEMBER_RESTART_MS);
      cluster.advance(MEMBER_RESTART_MS - 1);
      // A successor that never passes its check does not begin the minute again.
      end(cluster, 2);
      cluster.changeLeader();
      expect(kept(cluster)).to.deep.equal([1, 3]);
      cluster.advance(1);
      expect(kept(cluster)).to.deep.equal([1]);
    });
  }

  it("wait a minute for one that does not end", () => {
    const cluster = failing();
    cluster.advance(MEMBER_RESTART_MS - 1);
    cluster.changeLeader();
    expect(kept(cluster)).to.deep.equal([2, 3]);
    cluster.advance(1);
    expect(kept(cluster)).to.deep.equal([3]);
  });

  it("wait for one that recovered just as it was stopped", () => {
    const cluster = failing();
    cluster.report(cluster.task("db", 1).id, { state: "shutdown" });
    expect(kept(cluster)).to.deep.equal([2, 3]);
  });

  for (const hasEnded of [false, true]) {
    it(`do not wait for one whose node went down ${hasEnded ? "after" : "before"} its end`, () => {
      const cluster = failing();
      const { nodeId = "" } = cluster.task("db", 1);
      if (hasEnded) end(cluster, 1);
      cluster.down(nodeId);
      expect(kept(cluster)).to.deep.equal([3]);
    });
  }

  it("each get their turn, although the first keeps failing", () => {
    const cluster = failing();
    end(cluster, 1);
    pass(cluster, 1);
    cluster.report(cluster.task("db", 1).id, { state: "running", ...UNHEALTHY });
    expect(kept(cluster)).to.deep.equal([1, 3]);
    end(cluster, 2);
    pass(cluster, 2);
    expect(kept(cluster)).to.deep.equal([1, 2]);
  });

  it("stay if they recover while they wait", () => {
    const cluster = failing();
    for (const slot of [2, 3]) pass(cluster, slot);
    cluster.converge();
    expect([1, 2, 3].map((slot) => cluster.slot("db", slot).generation)).to.deep.equal([2, 1, 1]);
  });

  it("are not all stopped for good under the restart condition none (O20)", () => {
    const cluster = failing({ task: { restart: { condition: "none" } } });
    end(cluster, 1);
    cluster.advance(10 * MEMBER_RESTART_MS);
    expect(kept(cluster)).to.deep.equal([2, 3]);
  });

  it("do not wait if there is only one, however often it fails", () => {
    const cluster = failing({ replicas: 1 });
    expect(kept(cluster)).to.deep.equal([]);
    end(cluster, 1);
    pass(cluster, 1);
    cluster.report(cluster.task("db", 1).id, { state: "running", ...UNHEALTHY });
    expect(kept(cluster)).to.deep.equal([]);
  });
});
