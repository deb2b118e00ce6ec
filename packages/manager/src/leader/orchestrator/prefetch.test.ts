import { must } from "@skein/common/assert";
import { bundleId } from "@skein/common/ids";
import type { NodeDescription } from "@skein/common/model/node";
import type { Task } from "@skein/common/model/task";
import { expect } from "chai";
import fc from "fast-check";
import { explainNodeEligibility } from "../../api/explain/placement.ts";
import { UPDATE_PENDING_MS_MAX, UPDATE_ROOM_WAIT_MS } from "../../limits.ts";
import { listAssignments } from "../dispatcher/assignments.ts";
import { listPrefetchingNodes } from "./prefetch.ts";
import { getRollout } from "./rollout.ts";
import { isTaskWanted } from "./slot-state.ts";
import { type ServiceShape, SmallCluster, taskSpec } from "./small-cluster.testing.ts";
import { UPDATE_DEFAULTS } from "./update-config.ts";

const NODES = ["a", "b", "c"];
const NO_ROOM = { state: "rejected", error: "no room", errorCode: "disk-full" } as const;
const digest = (version: number) => `sha256:${String(version).repeat(64)}`;
const isNew = ({ spec }: Task) => spec.process.image.endsWith(digest(2));

/** The service `web` runs version 1 of a bundle. */
class BundleCluster extends SmallCluster {
  constructor(nodes: readonly string[], shape: ServiceShape = {}) {
    super();
    for (const name of nodes) {
      this.join(name);
      this.setDescription(name, { namespaces: ["mounts", "leases"] });
    }
    const bundle = { kind: "put-bundle", bundleId: bundleId("web"), bytes: 1, by: "" } as const;
    for (const version of [1, 2]) this.apply({ ...bundle, digest: digest(version) });
    const process = { ...taskSpec(shape.task).process, image: `bundle:web@${digest(1)}` };
    this.create("web", { ...shape, task: { ...shape.task, process } });
  }

  setDescription(name: string, change: Partial<NodeDescription>): void {
    const { id: nodeId, status, description: old } = this.node(name);
    const { diskReserve: _reserve, ...description } = old;
    const session = must(status.session, "a session");
    this.apply({
      kind: "describe-node",
      nodeId,
      session,
      description: { ...description, ...change },
    });
  }

  /** Starts the update to version 2. */
  release(): void {
    this.converge();
    const { process } = this.service("web").spec.task;
    this.change("web", { task: { process: { ...process, image: `bundle:web@${digest(2)}` } } });
    this.converge();
  }

  /** The next `count` nodes respond. Those in `short` have no room. */
  prefetch(short: readonly string[], count = NODES.length): void {
    const service = this.service("web");
    const items = listPrefetchingNodes(this.view, service)
      .slice(0, count)
      .map(({ id }) => ({ nodeId: id, ...(short.includes(id) && { error: "no room" }) }));
    if (items.length === 0) return;
    this.apply({
      kind: "report-prefetch",
      serviceId: service.id,
      specIndex: service.specIndex,
      items,
    });
  }

  refuse(slot = 1): void {
    this.settle();
    this.report(this.task("web", slot).id, NO_ROOM);
    this.advance(1000);
    this.settle();
  }

  mayUseReserve(): boolean {
    const { id, nodeId } = this.task("web", 1);
    const assignments = listAssignments(this.view, must(nodeId, "a node"));
    return assignments.some(({ taskId, mayUseReserve }) => taskId === id && mayUseReserve);
  }

  get rollout() {
    return getRollout(this.view, this.service("web"), this.now);
  }
}

const { process } = taskSpec();
/** `free`: any node takes all tasks. `apart`: a node takes one. `tied`: a task keeps its node. */
const SHAPES: Record<string, readonly ["free" | "apart" | "tied", ServiceShape]> = {
  "stop-first": ["free", {}],
  "start-first": ["free", { update: { ...UPDATE_DEFAULTS, order: "start-first" } }],
  "blue-green": ["free", { update: { ...UPDATE_DEFAULTS, order: "blue-green" } }],
  "a singleton": [
    "free",
    { replicas: 1, task: { process: { ...process, labels: { "skein.singleton.lease": "10s" } } } },
  ],
  "a host port": [
    "apart",
    { ports: [{ protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "host" }] },
  ],
  "a reservation": ["apart", { task: { reservedNanoCpus: 3e9 } }],
  "one replica per node": ["apart", { task: { maxReplicasPerNode: 1 } }],
  "a volume": [
    "tied",
    {
      labels: { "skein.placement.volumes": "stay" },
      task: {
        process: { ...process, mounts: [{ kind: "volume", source: "data", target: "/data" }] },
      },
    },
  ],
  "a global service": ["tied", { mode: { kind: "global" } }],
};

describe("an update with nodes that cannot unpack (O24)", () => {
  const runs = fc.record({
    replicas: fc.integer({ min: 1, max: 3 }),
    short: fc.subarray(NODES),
    parallelism: fc.integer({ min: 0, max: 2 }),
    failureAction: fc.constantFrom("pause", "rollback", "continue"),
    electionAt: fc.nat(8),
  });

  for (const [name, [freedom, shape]] of Object.entries(SHAPES)) {
    it(`loses no replica, and ends: ${name}`, () => {
      const property = fc.property(runs, ({ replicas, short, electionAt, ...settings }) => {
        const update = { ...UPDATE_DEFAULTS, ...shape.update, ...settings };
        const cluster = new BundleCluster(NODES, { replicas, ...shape, update });
        cluster.release();
        const old = cluster.tasks("web");

        for (let step = 0; step < 16; step += 1) {
          const tasks = cluster.tasks("web");
          if (step < NODES.length) expect(tasks.filter(isTaskWanted)).to.deep.equal(old);
          for (const task of tasks.filter(isNew)) expect(short).not.to.include(task.nodeId);
          if (step === electionAt) cluster.changeLeader();
          cluster.prefetch(short, 1);
          cluster.advance(3000);
          cluster.converge();
          for (const { slot } of old)
            expect(cluster.task("web", slot).status.state).to.equal("running");
        }

        const fits = {
          free: short.length < NODES.length,
          apart: old.length <= NODES.length - short.length,
          tied: old.every(({ nodeId = "" }) => !short.includes(nodeId)),
        }[freedom];
        expect(old.some(isNew)).to.equal(false);
        expect(cluster.rollout.state).to.equal(fits ? "complete" : "failed");
        if (fits) expect(cluster.service("web").prefetched).to.equal(undefined);
        else expect(cluster.rollout.reason).to.match(/no node can start .*on [abc], no room/);
      });
      fc.assert(property, { numRuns: 25 });
    });
  }

  it("restarts the old version meanwhile, and goes on when the update is sent again", () => {
    const cluster = new BundleCluster(["a"]);
    cluster.release();
    for (const state of ["progressing", "failed"]) {
      cluster.advance(60_000);
      cluster.report(cluster.task("web", 1).id, { state: "failed" });
      cluster.converge();
      expect(cluster.rollout.state).to.equal(state);
      expect(cluster.tasks("web").some(isNew)).to.equal(false);
      expect(cluster.mayUseReserve()).to.equal(true);
      cluster.prefetch(["a"]);
    }

    cluster.change("web", {});
    cluster.prefetch([]);
    cluster.converge();
    expect(isNew(cluster.task("web", 1))).to.equal(true);
  });

  it("does not wait for a node that is down", () => {
    const cluster = new BundleCluster(["a", "b"]);
    cluster.release();
    cluster.prefetch([], 1);
    cluster.down("b");
    cluster.converge();
    expect(isNew(cluster.task("web", 1))).to.equal(true);
  });

  it("stops no task on the only node if its disk is full, even with the same bundle", () => {
    const cluster = new BundleCluster(["a"]);
    cluster.converge();
    cluster.setDescription("a", { diskFull: true });
    cluster.change("web", { task: { forceUpdate: 1 } });
    cluster.converge();
    expect(cluster.describe("web")).to.deep.equal(["web.1 a running"]);
    expect(cluster.rollout.reason).to.include("on a, the disk is full");
  });
});

describe("a stop-first update whose successor finds no node (O24)", () => {
  const hostPort = (publishedPort: number): ServiceShape => ({
    ports: [{ protocol: "tcp", targetPort: 80, publishedPort, mode: "host" }],
  });
  const TOO_LARGE = { task: { reservedNanoCpus: 5e9 } };

  /** Node `a` has 4 CPUs. It runs `web`, and `other`, which has port 81 and one CPU. */
  function start(shape: ServiceShape = {}): SmallCluster {
    const cluster = new SmallCluster();
    cluster.join("a");
    cluster.create("other", { ...hostPort(81), task: { reservedNanoCpus: 1e9 } });
    cluster.create("web", shape);
    cluster.converge();
    return cluster;
  }

  function wait(cluster: SmallCluster, durationMs = 3 * UPDATE_ROOM_WAIT_MS): string | undefined {
    cluster.converge();
    for (let passedMs = 0; passedMs < durationMs; passedMs += UPDATE_ROOM_WAIT_MS) {
      cluster.advance(UPDATE_ROOM_WAIT_MS);
      cluster.converge();
    }
    return cluster.service("web").updateStatus?.state;
  }

  const obstacles: readonly (readonly [string, ServiceShape, ServiceShape?])[] = [
    ["constraints not satisfied", { task: { forceUpdate: 1, constraints: ["node.labels.x==y"] } }],
    ["insufficient resources", { task: { reservedNanoCpus: 3.5e9 } }],
    ["unsupported platform", { task: { forceUpdate: 1, platforms: ["linux/s390x"] } }],
    ["host-mode port already in use", hostPort(81)],
    ["insufficient resources on 1 node", TOO_LARGE, { mode: { kind: "global" } }],
  ];
  for (const [reason, change, shape] of obstacles) {
    it(`keeps the task, and pauses: ${reason}`, () => {
      const cluster = start(shape);
      cluster.change("web", change);
      expect(wait(cluster, UPDATE_ROOM_WAIT_MS)).to.equal("paused");
      expect(cluster.describe("web")).to.deep.equal(["web.1 a running"]);
      expect(cluster.service("web").updateStatus?.cause).to.equal("successor");
      expect(cluster.service("web").updateStatus?.reason).to.include(reason);
    });
  }

  it("rolls back without replacing the task", () => {
    const cluster = start({ update: { ...UPDATE_DEFAULTS, failureAction: "rollback" } });
    cluster.change("web", TOO_LARGE);
    expect(wait(cluster)).to.equal("rollback_completed");
    expect(cluster.describe("web")).to.deep.equal(["web.1 a running"]);
  });

  it("restarts the old version while the update is paused", () => {
    const cluster = start();
    cluster.change("web", TOO_LARGE);
    wait(cluster, 60_000);
    cluster.report(cluster.task("web", 1).id, { state: "failed" });
    wait(cluster);
    expect(cluster.describe("web").at(-1)).to.equal("web.1 a running");
  });

  it("counts what the old task releases, and what earlier successors take", () => {
    const update = { ...UPDATE_DEFAULTS, parallelism: 0 };
    const cluster = start({ replicas: 2, update, task: { reservedNanoCpus: 1e9 } });
    cluster.change("web", { task: { reservedNanoCpus: 2e9 } });
    expect(wait(cluster)).to.equal("paused");
    const running = cluster.tasks("web").filter(({ status }) => status.state === "running");
    expect(running.map(({ spec }) => spec.reservedNanoCpus)).to.have.members([1e9, 2e9]);
  });

  it("lets two services swap their ports, one command after the other", () => {
    const cluster = start(hostPort(80));
    cluster.change("web", hostPort(81));
    cluster.converge();
    cluster.advance(1000);
    cluster.change("other", hostPort(80));
    expect(wait(cluster)).to.equal("completed");
  });

  it("replaces a task that does not serve anyway", () => {
    const cluster = start();
    cluster.report(cluster.task("web", 1).id, { state: "running", inRotation: false });
    cluster.change("web", TOO_LARGE);
    cluster.converge();
    expect(cluster.task("web", 1).status.state).to.equal("pending");
  });

  for (const returns of [true, false]) {
    it(`waits for a node that is down, and ${returns ? "returns" : "stays away"}`, () => {
      const cluster = start();
      cluster.join("b", { cpus: 8 });
      cluster.down("b");
      cluster.change("web", TOO_LARGE);
      expect(wait(cluster, UPDATE_PENDING_MS_MAX - UPDATE_ROOM_WAIT_MS)).to.equal("updating");
      expect(cluster.describe("web")).to.deep.equal(["web.1 a running"]);

      if (returns) cluster.join("b", { cpus: 8, session: "s2" });
      expect(wait(cluster)).to.equal(returns ? "completed" : "paused");
    });
  }
});

describe("a node without room", () => {
  const job: ServiceShape = {
    mode: { kind: "replicated-job", completions: 1, concurrent: 1 },
    task: { restart: { condition: "none" } },
  };

  it("gets no job that another node can run", () => {
    for (const spare of NODES) {
      const cluster = new BundleCluster(NODES, job);
      for (const name of NODES)
        if (name !== spare) cluster.setDescription(name, { diskReserve: true });
      cluster.settle();
      expect(cluster.task("web", 0).nodeId).to.equal(spare);
    }
  });

  it("fails a job or an update only when every node has refused", () => {
    const updated = new BundleCluster(NODES, SHAPES["start-first"]?.[1]);
    updated.release();
    updated.prefetch([]);
    for (const [slot, cluster] of [new BundleCluster(NODES, job), updated].entries()) {
      for (const _ of NODES) {
        cluster.refuse(slot);
        expect(cluster.rollout.state).not.to.equal("failed");
      }
      cluster.refuse(slot);
      expect(cluster.rollout.state).to.equal("failed");
    }
  });

  it("is ruled out from its refusal until it has room, and explain says so", () => {
    const cluster = new BundleCluster(["a"]);
    cluster.setDescription("a", { diskReserve: true });
    cluster.settle();
    expect(cluster.mayUseReserve()).to.equal(false);
    cluster.refuse();
    const [row] = explainNodeEligibility(cluster.view, cluster.task("web", 1), cluster.now);
    expect(row?.reason).to.include("it unpacks nothing new");

    cluster.setDescription("a", {});
    cluster.converge();
    expect(cluster.task("web", 1).status.state).to.equal("running");
  });

  it("restarts the running version, which may use the reserve", () => {
    const cluster = new BundleCluster(["a"]);
    cluster.converge();
    cluster.setDescription("a", { diskReserve: true });
    cluster.report(cluster.task("web", 1).id, { state: "failed" });
    cluster.converge();
    expect(cluster.task("web", 1).status.state).to.equal("running");
    expect(cluster.mayUseReserve()).to.equal(true);
  });
});
