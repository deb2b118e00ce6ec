import { configId } from "@skein/common/ids";
import type { TaskSpec } from "@skein/common/model/service";
import { expect } from "chai";
import fc from "fast-check";
import { getRollout } from "./rollout.ts";
import { orderForRemoval } from "./scale-down.ts";
import { type ServiceShape, SmallCluster, taskSpec } from "./small-cluster.testing.ts";

const ZONE = { spread: ["node.labels.zone"] };

/** Runs replica N on the Nth of `nodes`. The letters of a node's name are its zone and rack. */
function runOn(nodes: readonly string[], shape: ServiceShape = {}, cluster = new SmallCluster()) {
  for (const name of new Set(nodes)) {
    cluster.join(name, { labels: { zone: name.charAt(0), rack: name.charAt(1) } });
  }
  cluster.create("web", { ...shape, replicas: nodes.length });
  cluster.settleWithout("scheduler");
  const items = nodes.map((name, at) => ({
    taskId: cluster.task("web", at + 1).id,
    nodeId: cluster.node(name).id,
  }));
  cluster.apply({ kind: "assign-tasks", items });
  cluster.oblige();
  return cluster;
}

function scale(cluster: SmallCluster, replicas: number): string {
  cluster.change("web", { replicas });
  cluster.converge();
  return cluster.describe("web").join(", ").replaceAll(" running", "");
}

function withProcess(change: Partial<TaskSpec["process"]>): ServiceShape {
  return { task: { process: { ...taskSpec().process, ...change } } };
}

describe("scaling down (O2)", () => {
  const grown = ["a1", "a1", "a3", "a3", "b2", "b2"];

  it("takes from the fullest node", () => {
    expect(scale(runOn(grown), 2)).to.equal("web.1 a1, web.3 a3");
  });

  it("takes from the fullest branch before the fullest node", () => {
    expect(scale(runOn(grown, { task: ZONE }), 2)).to.equal("web.1 a1, web.5 b2");
  });

  it("removes a task that does not serve first, even the only one of its zone", () => {
    const cluster = runOn(["b1", "a1", "a1"], { task: ZONE });
    cluster.report(cluster.task("web", 1).id, { state: "running", inRotation: false });
    expect(scale(cluster, 2)).to.equal("web.2 a1, web.3 a1");
  });

  const volume = { kind: "volume", source: "data", target: "/data" } as const;
  const bind = { kind: "bind", source: "/data", target: "/data" } as const;
  const numbered: Record<string, ServiceShape> = {
    "a volume": withProcess({ mounts: [volume] }),
    "data in a bind mount": {
      ...withProcess({ mounts: [bind] }),
      labels: { "skein.placement.binds": "/data" },
    },
    "the slot in its hostname": withProcess({ hostname: "mq-{{.Task.Slot}}" }),
    "the slot in a variable": withProcess({ env: ['FIRST={{if eq .Task.Slot "1"}}1{{end}}'] }),
    "the slot in its command": withProcess({ args: ["sh", "-c", "shard $SKEIN_TASK_SLOT"] }),
    binpack: { task: { strategy: "binpack" } },
  };
  for (const [name, shape] of Object.entries(numbered)) {
    it(`goes by number for a service with ${name}`, () => {
      expect(scale(runOn(grown, shape), 2)).to.equal("web.1 a1, web.2 a1");
    });
  }

  it("goes by number with a templated config, but not with a plain one", () => {
    const kept = [{ templating: "golang" }, {}].map((templating) => {
      const cluster = new SmallCluster();
      const spec = { name: "c", labels: {}, data: new Uint8Array(1), ...templating };
      cluster.apply({ kind: "create-config", configId: configId("c"), spec });
      const file = {
        kind: "config",
        id: "c",
        name: "c",
        target: "/c",
        uid: "0",
        gid: "0",
        mode: 0o444,
      } as const;
      return scale(runOn(grown, withProcess({ files: [file] }), cluster), 2);
    });
    expect(kept).to.deep.equal(["web.1 a1, web.2 a1", "web.1 a1, web.3 a3"]);
  });

  it("leaves gaps that an update and a rollout accept, and that scaling up fills", () => {
    const cluster = runOn(grown, { task: ZONE });
    scale(cluster, 2);
    cluster.changeLeader();
    cluster.change("web", { task: { forceUpdate: 1 } });
    for (let round = 0; round < 2; round += 1) {
      cluster.converge();
      cluster.advance(10_000);
    }
    expect(cluster.service("web").updateStatus?.state).to.equal("completed");
    const rollout = getRollout(cluster.view, cluster.service("web"), cluster.now);
    expect(rollout).to.include({ state: "complete", ready: 2 });

    scale(cluster, 4);
    const slots = cluster.view.slotsOfService(cluster.service("web").id);
    expect(slots.map(({ slot }) => slot)).to.deep.equal([1, 2, 3, 5]);
  });

  it("takes each slot from a fullest zone, rack and node, and keeps slot 1 to the end", () => {
    const name = fc.constantFrom("a11", "a12", "a21", "b11", "b21", "b22", "c11");
    const task = { spread: ["node.labels.zone", "node.labels.rack"] };
    const property = fc.property(fc.array(name, { minLength: 1, maxLength: 16 }), (nodes) => {
      const cluster = runOn(nodes, { task });
      const order = orderForRemoval(cluster.view, cluster.service("web")).map(({ slot }) => slot);
      expect(order.at(-1)).to.equal(1);

      const left = order.map((slot) => nodes[slot - 1] ?? "");
      const count = (node: string, level: number) =>
        left.filter((other) => other.startsWith(node.slice(0, level))).length;
      for (let node = left[0]; node !== undefined; left.shift(), node = left[0]) {
        for (const level of [1, 2, 3]) {
          const parent = node.slice(0, level - 1);
          const rivals = left.filter((other) => other.startsWith(parent));
          const most = Math.max(...rivals.map((other) => count(other, level)));
          expect(count(node, level)).to.equal(most);
        }
      }
    });
    fc.assert(property, { numRuns: 60 });
  });
});
