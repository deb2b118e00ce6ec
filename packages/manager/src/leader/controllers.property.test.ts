/**
 * Checks two properties from random states. No controller repeats a decision once it is applied,
 * and together the controllers bring the cluster to the state that the services ask for.
 */
import type { TaskId } from "@skein/common/ids";
import type { UpdateConfig } from "@skein/common/model/service";
import { getReplicas } from "@skein/common/model/service-mode";
import type { TaskStatus } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { expect } from "chai";
import fc from "fast-check";
import { hasFallbackRecovered } from "../store/fallback.ts";
import { findStoreViolations } from "../store/invariants.ts";
import { controllers } from "./controllers.ts";
import { listRoutes } from "./dispatcher/routes.ts";
import { restartTasks } from "./orchestrator/restart.ts";
import type { RestartCondition } from "./orchestrator/restart-policy.ts";
import { canReplacePredecessor, isTaskLive, isUnhealthy } from "./orchestrator/slot-state.ts";
import { SmallCluster, taskSpec } from "./orchestrator/small-cluster.testing.ts";

const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 80, mode: "host" } as const;

const INGRESS = { protocol: "tcp", targetPort: 80, publishedPort: 81, mode: "ingress" } as const;

type Act =
  | { readonly kind: "scale"; readonly service: number; readonly to: number }
  | { readonly kind: "force" | "remove" | "constrain" | "rollback"; readonly service: number }
  | {
      readonly kind: "down" | "join" | "drain" | "activate" | "pause" | "label";
      readonly node: number;
    }
  | { readonly kind: "report"; readonly task: number; readonly state: TaskStatus["state"] }
  | { readonly kind: "check"; readonly task: number; readonly passes: boolean }
  | { readonly kind: "pass"; readonly milliseconds: number }
  | { readonly kind: "settle" | "oblige" };

const acts: fc.Arbitrary<Act> = fc.oneof(
  fc.record({ kind: fc.constant("scale" as const), service: fc.nat(1), to: fc.nat(4) }),
  fc.record({
    kind: fc.constantFrom("force", "remove", "constrain", "rollback"),
    service: fc.nat(1),
  }),
  fc.record({
    kind: fc.constantFrom("down", "join", "drain", "activate", "pause", "label"),
    node: fc.nat(2),
  }),
  fc.record({
    kind: fc.constant("report" as const),
    task: fc.nat(9),
    state: fc.constantFrom("ready", "running", "complete", "failed", "rejected", "shutdown"),
  }),
  fc.record({ kind: fc.constant("check" as const), task: fc.nat(9), passes: fc.boolean() }),
  fc.record({
    kind: fc.constant("pass" as const),
    milliseconds: fc.constantFrom(1, 250, 5000, 60_000, 600_000),
  }),
  fc.record({ kind: fc.constantFrom("settle", "oblige") }),
);

const settings = fc.record({
  order: fc.constantFrom("stop-first", "start-first", "blue-green"),
  failureAction: fc.constantFrom("pause", "continue", "rollback"),
  parallelism: fc.nat(2),
  delayMs: fc.constantFrom(0, 1000),
  condition: fc.constantFrom("any", "on-failure", "none"),
  maxAttempts: fc.constantFrom(0, 0, 2),
});
type Settings = typeof settings extends fc.Arbitrary<infer T> ? T : never;

function build({ condition, maxAttempts, ...update }: Settings): SmallCluster {
  const cluster = new SmallCluster();
  for (const name of ["n0", "n1", "n2"]) cluster.join(name);
  const config = { ...update, monitorMs: 5000, maxFailureRatioMilli: 0 };
  const task = { restart: { condition, maxAttempts } };
  const rollback: UpdateConfig = { ...config, order: "stop-first" };
  cluster.create("s0", { replicas: 3, update: config, rollback, task, ports: [INGRESS] });
  cluster.create("s1", { replicas: 1, ports: [PORT], task });
  return cluster;
}

function perform(cluster: SmallCluster, act: Act): void {
  if (act.kind === "pass") cluster.advance(act.milliseconds);
  else if (act.kind === "settle") cluster.settle();
  else if (act.kind === "oblige") cluster.oblige();
  else if (act.kind === "report") reportOne(cluster, act.task, act.state);
  else if (act.kind === "check") checkOne(cluster, act.task, act.passes);
  else if ("service" in act) changeService(cluster, act);
  else if ("node" in act) changeNode(cluster, act.kind, `n${act.node}`);
}

function reportOne(cluster: SmallCluster, index: number, state: TaskStatus["state"]): void {
  const there = cluster.view.tasks.list().filter(({ nodeId, status }) => {
    return nodeId !== undefined && !isTerminal(status.state);
  });
  const task = there[index % Math.max(1, there.length)];
  if (task !== undefined) cluster.report(task.id, { state, inRotation: state === "running" });
}

function checkOne(cluster: SmallCluster, index: number, passes: boolean): void {
  const running = cluster.view.tasks.list().filter(({ status }) => status.state === "running");
  const task = running[index % Math.max(1, running.length)];
  const status = { state: "running", inRotation: true } as const;
  if (task !== undefined) cluster.report(task.id, passes ? status : { ...status, unhealthy: true });
}

function changeService(
  cluster: SmallCluster,
  act: Extract<Act, { readonly service: number }>,
): void {
  const name = `s${act.service}`;
  const service = cluster.view.serviceByName(name);
  if (service === undefined) return;
  const { task } = service.spec;
  const constraints = task.constraints.length === 0 ? ["node.labels.a==b"] : [];
  if (act.kind === "scale") cluster.change(name, { replicas: act.to });
  else if (act.kind === "force")
    cluster.change(name, { task: { forceUpdate: task.forceUpdate + 1 } });
  else if (act.kind === "constrain") cluster.change(name, { task: { constraints } });
  else if (act.kind === "remove") cluster.apply({ kind: "remove-service", serviceId: service.id });
  else if (service.previousSpec !== undefined) {
    const { id: serviceId, version, spec } = service;
    cluster.apply({ kind: "update-service", serviceId, version, spec, rollback: true });
  }
}

type NodeAct = Extract<Act, { readonly node: number }>["kind"];

function changeNode(cluster: SmallCluster, kind: NodeAct, name: string): void {
  if (kind === "down") cluster.down(name);
  else if (kind === "join") cluster.join(name, { session: `s${cluster.view.index}` });
  else if (kind === "label") cluster.setNode(name, { labels: { a: "b" } });
  else if (kind === "activate") cluster.setNode(name, { availability: "active" });
  else cluster.setNode(name, { availability: kind });
}

/** Checks that every slot has a task, and normally only one that should run (O7 in retire.ts). */
function checkSlots(cluster: SmallCluster): void {
  expect(findStoreViolations(cluster.view)).to.deep.equal([]);
  for (const service of cluster.view.services.list()) {
    const slots = cluster.view.slotsOfService(service.id);
    const expected = service.removed === true ? 0 : getReplicas(service.spec.mode);
    expect(slots.length, `slots of ${service.id}`).to.equal(expected);
    const current = new Set(slots.map(({ taskId }) => taskId));
    expect(current.has(undefined), `a slot of ${service.id} without a task`).to.equal(false);
    for (const task of cluster.tasks(service.spec.name)) {
      if (current.has(task.id) || task.desired === "shutdown" || task.desired === "remove")
        continue;
      if (task.fallback) {
        const replacement = cluster.task(service.spec.name, task.slot);
        const isSettled =
          canReplacePredecessor(cluster.view, replacement) &&
          !hasFallbackRecovered(cluster.view, task);
        expect(isSettled, `${task.id} outlives its replacement's start`).to.equal(false);
        continue;
      }
      // The old task's node is drained, and the new task does not serve yet.
      const { servesUntil = 0 } = slots.find(({ slot }) => slot === task.slot) ?? {};
      if (servesUntil > cluster.now) continue;
      const { standby, standbyUntil = 0 } = service.traffic ?? {};
      if (task.taskIndex === standby && standbyUntil > cluster.now) continue;
      if (service.traffic !== undefined && task.taskIndex === service.traffic.taskIndex) continue;
      expect(service.spec.update?.order ?? "stop-first", `${task.id} was left behind`).to.equal(
        "start-first",
      );
      expect(task.status.state).to.equal("running");
    }
  }
}

/** Checks B1: a blue-green service routes traffic to only one version. */
function checkTraffic({ view }: SmallCluster): void {
  for (const { serviceId, backends } of listRoutes(view)) {
    if (view.services.get(serviceId)?.traffic === undefined) continue;
    const versions = new Set(backends.map(({ taskId }) => view.tasks.get(taskId)?.taskIndex));
    expect(versions.size, "versions that are served at once").to.be.at.most(1);
  }
}

/** Converges and jumps to the next deadline until none is left. Fails after 100 rounds. */
function passAllDeadlines(cluster: SmallCluster): void {
  for (let round = 0; round < 100; round += 1) {
    cluster.converge();
    const times = controllers.flatMap(({ decide }) => cluster.decide(decide).again ?? []);
    // Ignore far deadlines, such as the day after which a down node counts as lost.
    const next = Math.min(...times.filter((time) => time < cluster.now + 3_600_000));
    if (next === Number.POSITIVE_INFINITY) return;
    expect(next).to.be.greaterThan(cluster.now);
    cluster.advance(next - cluster.now);
  }
  expect.fail("deadlines without end");
}

/** Runs the restart supervisor, and checks O27 against the test's own record of its stops. */
function checkMemberStops(cluster: SmallCluster, stops: Map<TaskId, number>): void {
  const before = cluster.view.tasks.list();
  cluster.run(restartTasks);
  for (const task of before) {
    const isStopped =
      task.desired === "running" && cluster.view.tasks.get(task.id)?.desired !== "running";
    const node = task.nodeId && cluster.view.nodes.get(task.nodeId);
    const isForCheck = isUnhealthy(task) && node?.status.state === "ready";
    if (!isStopped || !isForCheck || task.serviceName !== "db") continue;
    for (const [id, at] of stops) {
      const { slot = 0, nodeId, generation = 0 } = cluster.view.tasks.get(id) ?? {};
      if (!nodeId || cluster.view.nodes.get(nodeId)?.status.state === "down") continue;
      const isBack = cluster
        .tasks("db")
        .some(
          (it) => it.slot === slot && it.generation > generation && it.runningSince !== undefined,
        );
      expect(isBack || cluster.now - at >= 60_000, `${task.id} stops after ${id}`).to.equal(true);
    }
    stops.set(task.id, cluster.now);
  }
}

describe("controllers (property)", () => {
  it("restart unhealthy members one at a time, and all of them in the end (O27)", () => {
    const faults = acts.filter(({ kind }) =>
      ["down", "join", "report", "pass", "oblige"].includes(kind),
    );
    const checks = fc.record({
      kind: fc.constant("check" as const),
      task: fc.nat(9),
      passes: fc.nat(4).map((n) => n === 0),
    });
    const scripts = fc.array(fc.oneof(faults, checks), { minLength: 10, maxLength: 40 });
    fc.assert(
      fc.property(fc.boolean(), scripts, (isGlobal, script) => {
        const cluster = new SmallCluster(100);
        for (const name of ["n0", "n1", "n2"]) cluster.join(name);
        const mounts = [
          { kind: "volume", source: "data", target: "/data", readOnly: false } as const,
        ];
        const task = { process: { ...taskSpec().process, mounts }, maxReplicasPerNode: 1 };
        cluster.create("db", { replicas: 3, task, ...(isGlobal && { mode: { kind: "global" } }) });
        cluster.converge();
        const stops = new Map<TaskId, number>();
        for (const act of script) {
          perform(cluster, act);
          checkMemberStops(cluster, stops);
          expect(
            cluster.decide(restartTasks).commands.filter(({ kind }) => kind === "set-desired"),
          ).to.deep.equal([]);
          cluster.settleWithout("restart");
        }
        passAllDeadlines(cluster);
        const left = cluster
          .tasks("db")
          .filter((it) => isUnhealthy(it) && isTaskLive(cluster.view, it));
        expect(left).to.deep.equal([]);
      }),
      { numRuns: 60 },
    );
  });

  it("decide nothing twice, and keep a task in every slot", () => {
    fc.assert(
      fc.property(settings, fc.array(acts, { maxLength: 40 }), (chosen, script) => {
        const cluster = build(chosen);
        for (const act of script) {
          perform(cluster, act);
          for (const { name, decide } of controllers) {
            const decided = cluster.run(decide);
            // A rollback's version is known only once it is stored, so a second run is needed.
            if (decided.some((item) => item.kind === "set-update-status" && item.rollback)) {
              cluster.run(decide);
            }
            checkTraffic(cluster);
            const text = `${name} again after ${act.kind}`;
            expect(cluster.decide(decide).commands, text).to.deep.equal([]);
          }
        }
        cluster.settle();
        checkSlots(cluster);
      }),
      { numRuns: 150 },
    );
  });

  it("bring every service to rest: running, waiting with a reason, or ended for good", () => {
    fc.assert(
      fc.property(settings, fc.array(acts, { maxLength: 30 }), (chosen, script) => {
        const cluster = build(chosen);
        for (const act of script) perform(cluster, act);
        passAllDeadlines(cluster);
        checkSlots(cluster);
        for (const task of cluster.view.tasks.list()) {
          const isHeld = task.desired === "ready" && !isTerminal(task.status.state);
          if (isHeld) expect.fail(`${task.id} is held for ever`);
          if (task.desired !== "running" || task.status.state !== "pending") continue;
          expect(task.status.error, `${task.id} waits`).to.match(/^no suitable node/);
        }
        for (const { updateStatus, removed } of cluster.view.services.list()) {
          if (removed === true) continue;
          expect(updateStatus?.state ?? "completed").to.match(/completed|paused/);
        }
      }),
      { numRuns: 150 },
    );
  });
});

const NODE_STATES = ["ready", "down", "drain", "removed"] as const;
const TASK_STATES = ["assigned", "running", "complete", "failed", "asked"] as const;

/** Two nodes and three tasks in every combination of states, with a third node to go to. */
function model(nodes: readonly string[], tasks: readonly string[], condition: RestartCondition) {
  const cluster = new SmallCluster();
  nodes.forEach((_, index) => cluster.join(`n${index}`));
  cluster.create("web", { replicas: tasks.length, task: { restart: { condition } } });
  cluster.settle();
  tasks.forEach((state, index) => {
    const { id } = cluster.task("web", index + 1);
    const requested = { taskId: id, desired: "shutdown", reason: "test" } as const;
    if (state === "asked") cluster.apply({ kind: "set-desired", items: [requested] });
    else if (state === "running") cluster.report(id, { state: "running", inRotation: true });
    else if (state === "complete" || state === "failed") cluster.report(id, { state });
  });
  nodes.forEach((state, index) => {
    const name = `n${index}`;
    if (state === "down") cluster.down(name);
    if (state === "drain") cluster.setNode(name, { availability: "drain" });
    if (state === "removed") {
      cluster.apply({ kind: "remove-node", nodeId: cluster.node(name).id, force: true });
    }
  });
  cluster.join("n9");
  return cluster;
}

describe("controllers (every small model)", () => {
  for (const condition of ["any", "on-failure", "none"] as const) {
    it(`bring three tasks on two nodes to rest under condition ${condition}`, () => {
      let round = 0;
      for (const nodes of pairs(NODE_STATES)) {
        for (const tasks of triples(TASK_STATES)) {
          const cluster = model(nodes, tasks, condition);
          // Start with a different controller each time, because the order must not matter.
          round += 1;
          controllers.forEach((_, index) => {
            const item = controllers[(index + round) % controllers.length];
            if (item === undefined) return;
            cluster.run(item.decide);
            expect(cluster.decide(item.decide).commands, item.name).to.deep.equal([]);
          });
          passAllDeadlines(cluster);
          checkSettled(cluster, tasks, condition);
        }
      }
    });
  }
});

function checkSettled(
  cluster: SmallCluster,
  tasks: readonly string[],
  condition: RestartCondition,
): void {
  checkSlots(cluster);
  tasks.forEach((state, index) => {
    const task = cluster.task("web", index + 1);
    const text = `${cluster.describe("web").join("; ")} (web.${index + 1} was ${state})`;
    if (condition === "any") expect(task.status.state, text).to.equal("running");
    if (condition === "on-failure" && state !== "complete") {
      expect(task.status.state, text).to.equal("running");
    }
    const isOver = state === "complete" || state === "failed";
    if (condition === "none" && isOver) expect(task.status.state, text).to.equal(state);
    if (task.status.state !== "running" || condition === "none") return;
    const { nodeId } = task;
    const node = nodeId === undefined ? undefined : cluster.view.nodes.get(nodeId);
    expect(node?.status.state, text).to.equal("ready");
    expect(node?.spec.availability, text).to.equal("active");
  });
}

function pairs<T>(values: readonly T[]): readonly (readonly T[])[] {
  return values.flatMap((a) => values.map((b) => [a, b]));
}
/**
 * Unordered triples of task states. Their order is not varied, because the node states that they
 * are combined with come in every order.
 */
function triples<T>(values: readonly T[]): readonly (readonly T[])[] {
  return values.flatMap((a, first) =>
    values.slice(first).flatMap((b, second) => values.slice(first + second).map((c) => [a, b, c])),
  );
}
