import { must } from "@skein/common/assert";
import { taskId } from "@skein/common/ids";
import type { PortSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { SmallCluster } from "../orchestrator/small-cluster.testing.ts";
import { scheduleTasks } from "./schedule.ts";

const HOST_PORT: PortSpec = { protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "host" };

function cluster(...names: readonly string[]): SmallCluster {
  const state = new SmallCluster();
  for (const name of names) state.join(name);
  return state;
}

/** The number of the service's assigned tasks on each node. */
function load(on: SmallCluster, name = "web"): Readonly<Record<string, number>> {
  const counts: Record<string, number> = {};
  for (const { nodeId, status } of on.tasks(name)) {
    if (nodeId === undefined || status.state !== "assigned") continue;
    counts[nodeId] = (counts[nodeId] ?? 0) + 1;
  }
  return counts;
}

function error(on: SmallCluster, slot = 1): string | undefined {
  return on.task("web", slot).status.error;
}

describe("schedule", () => {
  it("spreads the tasks of a service evenly", () => {
    const state = cluster("w1", "w2", "w3");
    state.create("web", { replicas: 7 });
    state.settle();
    expect(Object.values(load(state)).sort()).to.deep.equal([2, 2, 3]);
  });

  it("prefers the node with the fewest tasks overall where the service has none", () => {
    const state = cluster("w1", "w2", "w3");
    state.create("other", { replicas: 2 });
    state.settle();
    state.create("web");
    state.settle();
    const taken = new Set(state.tasks("other").map(({ nodeId }) => nodeId));
    expect(taken.has(state.task("web", 1).nodeId)).to.equal(false);
  });

  it("begins with different nodes for different services", () => {
    const first = new Set<string | undefined>();
    for (let index = 0; index < 10; index += 1) {
      const state = cluster("w1", "w2", "w3", "w4");
      state.create(`service${index}`);
      state.settle();
      first.add(state.task(`service${index}`, 1).nodeId);
    }
    expect(first.size).to.be.greaterThan(2);
  });

  it("divides by label first, then by node; a missing label is a branch of its own", () => {
    const state = new SmallCluster();
    state.join("a1", { labels: { zone: "a" } });
    state.join("a2", { labels: { zone: "a" } });
    state.join("a3", { labels: { zone: "a" } });
    state.join("b1", { labels: { zone: "b" } });
    state.join("c1");
    state.create("web", { replicas: 9, task: { spread: ["node.labels.zone"] } });
    state.settle();
    expect(load(state)).to.deep.equal({ a1: 1, a2: 1, a3: 1, b1: 3, c1: 3 });
  });

  it("spreads over node attributes as well as labels", () => {
    const state = cluster("w1", "w2");
    state.join("m1", { role: "manager" });
    state.create("web", { replicas: 4, task: { spread: ["node.role"] } });
    state.settle();
    expect(load(state)).to.deep.equal({ m1: 2, w1: 1, w2: 1 });
  });

  it("divides by two labels in turn", () => {
    const state = new SmallCluster();
    for (const [name, zone, rack] of [
      ["n1", "a", "1"],
      ["n2", "a", "1"],
      ["n3", "a", "2"],
      ["n4", "b", "1"],
    ] as const) {
      state.join(name, { labels: { zone, rack } });
    }
    state.create("web", { replicas: 8, task: { spread: ["node.labels.zone", "rack"] } });
    state.settle();
    expect(load(state)).to.deep.equal({ n1: 1, n2: 1, n3: 2, n4: 4 });
  });

  it("puts a node last after this version has recently failed on it five times", () => {
    const state = cluster("w1", "w2");
    state.create("web", { replicas: 5, task: { constraints: ["node.id==w1"] } });
    state.settle();
    for (const task of state.tasks("web")) state.report(task.id, { state: "failed" });
    state.change("web", { task: { constraints: [] } });
    state.settle();
    expect(load(state)).to.deep.equal({ w2: 5 });
    state.advance(300_000);
    state.change("web", { replicas: 9 });
    state.settle();
    expect(load(state)).to.deep.equal({ w1: 4, w2: 5 });
  });

  it("books resources until the task has ended, wanted or not", () => {
    const state = cluster("w1");
    const task = { reservedNanoCpus: 2_000_000_000 };
    state.create("web", { replicas: 2, task });
    state.converge();
    state.create("more", { replicas: 1, task });
    state.settle();
    state.change("web", { replicas: 1 });
    state.settle();
    expect(state.task("more", 1).status.state).to.equal("pending");
    state.oblige();
    state.settle();
    expect(state.task("more", 1).status.state).to.equal("assigned");
  });

  it("gives pending tasks the constraints the service has now", () => {
    const state = cluster("w1");
    state.create("web", { task: { constraints: ["node.id==w2"] } });
    state.settle();
    state.change("web", { task: { constraints: ["node.id==w1"] } });
    state.settle();
    expect(state.task("web", 1).nodeId).to.equal("w1");
  });

  it("places held tasks too, so that they can prepare", () => {
    const state = cluster("w1");
    state.create("web", { task: { restart: { condition: "any", delayMs: 5000 } } });
    state.converge();
    state.report(state.task("web", 1).id, { state: "failed" });
    state.settle();
    expect(state.describe("web").at(-1)).to.equal("web.1 w1 assigned wanted=ready");
  });

  it("places at most 1,000 tasks a run, the longest waiting first", () => {
    const state = cluster("w1");
    state.create("web", { replicas: 600 });
    state.create("more", { replicas: 600 });
    state.run((context) => ({
      commands: context.view.services.list().map(({ id, taskIndex }) => ({
        kind: "fill-slots",
        serviceId: id,
        items: Array.from({ length: 600 }, (_, index) => ({
          slot: index + 1,
          generation: 0,
          taskId: taskId(`${id}${index}`),
          taskIndex,
          desired: "running",
          failures: 0,
        })),
      })),
    }));
    const sizes = () =>
      state.run(scheduleTasks).map((item) => item.kind === "assign-tasks" && item.items.length);
    expect(sizes()).to.deep.equal([500, 500]);
    expect(sizes()).to.deep.equal([200]);
    expect(sizes()).to.deep.equal([]);
  });
});

describe("the scheduler's explanation", () => {
  it("says that there is no node at all", () => {
    const state = cluster();
    state.create("web");
    state.settle();
    expect(error(state)).to.equal("no suitable node");
  });

  it("lists each reason with its number of nodes, most first, with Docker's text", () => {
    const state = new SmallCluster();
    state.join("small", { cpus: 1 });
    state.join("large");
    state.join("larger");
    state.join("paused", { availability: "pause" });
    state.join("drained", { availability: "drain" });
    state.join("dead");
    state.down("dead");
    const task = { reservedNanoCpus: 2_000_000_000, constraints: ["node.labels.x==y"] };
    state.create("web", { task });
    state.settle();
    expect(error(state)).to.equal(
      "no suitable node (3 nodes not available for new tasks; " +
        "scheduling constraints not satisfied on 2 nodes; insufficient resources on 1 node)",
    );
    expect(state.decide(scheduleTasks)).to.deep.equal({ commands: [] });
  });

  it("names host ports in use", () => {
    const state = cluster("w1");
    state.create("web", { replicas: 2, ports: [HOST_PORT] });
    state.settle();
    expect(load(state)).to.deep.equal({ w1: 1 });
    const text = "no suitable node (host-mode port already in use on 1 node)";
    expect(error(state, 2)).to.equal(text);
  });

  it("names the limit of replicas per node", () => {
    const state = cluster("w1", "w2");
    state.create("web", { replicas: 5, task: { maxReplicasPerNode: 2 } });
    state.settle();
    expect(load(state)).to.deep.equal({ w1: 2, w2: 2 });
    expect(error(state, 5)).to.equal("no suitable node (max replicas per node limit exceed)");
  });

  it("is rewritten only when the reason changes", () => {
    const state = cluster("w1");
    state.setNode("w1", { availability: "pause" });
    state.create("web");
    state.settle();
    expect(error(state)).to.equal("no suitable node (1 node not available for new tasks)");
    state.join("w2", { availability: "pause" });
    state.settle();
    expect(error(state)).to.equal("no suitable node (2 nodes not available for new tasks)");
    expect(state.decide(scheduleTasks)).to.deep.equal({ commands: [] });
    state.setNode("w2", { availability: "active" });
    state.settle();
    expect(state.task("web", 1).nodeId).to.equal("w2");
  });
});

describe("generic resources", () => {
  it("are given by name or by number, and to nobody twice", () => {
    const cluster = new SmallCluster();
    cluster.join("w1", { labels: { "skein.generic.gpu": "a, b", "skein.generic.slot": "3" } });
    cluster.create("train", { replicas: 3, task: { generic: { gpu: 1, slot: 1 } } });
    cluster.converge();
    const given = cluster.tasks("train").flatMap(({ generic }) => {
      return generic === undefined ? [] : [`${generic["gpu"]} ${generic["slot"]}`];
    });
    expect(given.sort()).to.deep.equal(["a 1", "b 1"]);
    const waiting = cluster.tasks("train").filter(({ status }) => status.state === "pending");
    expect(waiting.map(({ status }) => status.error)).to.deep.equal([
      "no suitable node (insufficient resources on 1 node)",
    ]);
  });

  it("are free again when the task that held them has ended", () => {
    const cluster = new SmallCluster();
    cluster.join("w1", { labels: { "skein.generic.gpu": "a" } });
    cluster.create("one", { task: { generic: { gpu: 1 } } });
    cluster.converge();
    cluster.create("two", { task: { generic: { gpu: 1 } } });
    cluster.converge();
    expect(cluster.task("two", 1).status.state).to.equal("pending");
    cluster.change("one", { replicas: 0 });
    cluster.converge();
    expect(cluster.task("two", 1).generic).to.deep.equal({ gpu: "a" });
  });

  it("limits keep tasks from nodes that cannot enforce them", () => {
    const cluster = new SmallCluster();
    cluster.join("w1");
    cluster.create("web", { task: { limitMemoryBytes: 1_000_000_000 } });
    cluster.converge();
    expect(cluster.task("web", 1).status.error).to.equal(
      "no suitable node (limits cannot be enforced on 1 node)",
    );
  });

  it("a task that no node can run gets the first node's cause, within the length limit", () => {
    const state = cluster("w2", "w1");
    const report = (name: string, remedy: string): void => {
      const { id, description, status } = state.node(name);
      const faults = [{ check: "cgroups", problem: "no cgroup", remedy }];
      const node = { nodeId: id, session: must(status.session, "a session") };
      state.apply({ kind: "describe-node", ...node, description: { ...description, faults } });
      state.converge();
    };
    state.create("web", { task: { limitMemoryBytes: 1_000_000_000 } });
    report("w2", "x".repeat(1024));
    expect(error(state)).to.have.length(1024);
    report("w1", "Run: fix");
    expect(error(state)).to.equal(
      "no suitable node (limits cannot be enforced on 2 nodes): on w1, no cgroup. Run: fix",
    );
  });
});
