/** A test fixture for deciders: a store with a few nodes, services and cooperative fake agents. */

import { assert, must } from "@skein/common/assert";
import type { NodeId, ServiceId, TaskId } from "@skein/common/ids";
import { clusterId, logIndex, nodeId, serviceId, sessionId } from "@skein/common/ids";
import type { DownCause, Node, NodeSpec } from "@skein/common/model/node";
import type { Service, ServiceSpec, TaskSpec } from "@skein/common/model/service";
import { type Slot, slotKey, type Task, type TaskStatus } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { Result } from "@skein/common/result";
import { type StoreTime, storeTime } from "@skein/common/time";
import type { RestorePlan } from "@skein/common/wire/backup";
import type { Command, CommandError, CommandResult } from "../../store/command.ts";
import { COMMAND_VERSION } from "../../store/command-version.ts";
import type {
  ColdStart,
  ControllerContext,
  ControllerDecision,
  ControllerFunction,
} from "../../store/decision.ts";
import { rebaseSnapshot } from "../../store/rebase.ts";
import { createStore } from "../../store/store.ts";
import type { ClusterView, RowChange } from "../../store/view.ts";
import { controllers } from "../controllers.ts";

/** No cluster needs this many rounds to settle, unless controllers undo each other's work. */
const ROUNDS_MAX = 200;

export interface ServiceShape extends Partial<Omit<ServiceSpec, "task">> {
  readonly replicas?: number;
  readonly task?: Partial<TaskSpec>;
}

export class SmallCluster {
  #store = createStore();
  #index = 0;
  #ids = 0;
  readonly #version: number;
  now: StoreTime = storeTime(1000);
  /** How far the leader's wall clock is ahead of the store's replicated clock, in ms. */
  wallAhead = 5_000_000;
  changes: RowChange[] = [];
  coldStart: ColdStart | undefined;
  /** Those of the nodes that join. */
  capabilities = ["mounts"];

  constructor(taskHistoryLimit = 5, commandVersion = COMMAND_VERSION, taskPool = "10.64.0.0/16") {
    this.#version = commandVersion;
    this.#store.onChange((changes) => this.changes.push(...changes));
    const cluster = {
      id: clusterId("cluster"),
      name: "default",
      plane: "loopback" as const,
      taskPool,
      taskHistoryLimit,
    };
    this.apply({ kind: "init-cluster", cluster, managers: [] });
  }

  get view(): ClusterView {
    return this.#store.view;
  }
  get context(): ControllerContext {
    const { view, now, newId, coldStart } = this;
    return { view, now, wall: this.wallAhead + now, newId, coldStart };
  }
  readonly newId = (): string => {
    this.#ids += 1;
    return `id${String(this.#ids).padStart(5, "0")}`;
  };

  apply(command: Command): void {
    const result = this.try(command);
    assert(result.ok, `${command.kind}: ${result.ok ? "" : result.error.message}`);
  }
  /** Applies a command that may be refused. */
  try(command: Command): Result<CommandResult, CommandError> {
    this.#index += 1;
    const envelope = {
      version: Math.max(this.#version, this.view.cluster?.clusterVersion ?? 0),
      time: this.now,
      wall: this.wallAhead + this.now,
      command,
    };
    return this.#store.apply(logIndex(this.#index), envelope);
  }
  advance(milliseconds: number): void {
    this.now = storeTime(this.now + milliseconds);
  }

  /**
   * Simulates a new leader that has only the snapshot. If all managers were `restarted`, the
   * store's replicated clock resumes from the last committed time.
   */
  changeLeader(restarted = false): void {
    const next = createStore();
    const restored = next.restore(logIndex(this.#index), this.#store.snapshot());
    assert(restored.ok, "the snapshot restores");
    next.onChange((changes) => this.changes.push(...changes));
    this.#store = next;
    if (restarted) this.now = this.view.time;
  }

  /** Becomes the cluster that is restored from a backup of this one. */
  restore(plan: RestorePlan): void {
    const state = rebaseSnapshot(this.#store.snapshot(), plan);
    assert(state.ok && this.#store.restore(plan.index, state.value).ok, "the backup restores");
    this.#index = plan.index;
  }

  join(
    name: string,
    options: Partial<NodeSpec> & { cpus?: number; session?: string } = {},
  ): NodeId {
    const { cpus = 4, session = "s1", labels, ...spec } = options;
    const id = nodeId(name);
    this.apply({
      kind: "join-node",
      nodeId: id,
      role: spec.role ?? "worker",
      name,
      availability: spec.availability ?? "active",
      description: { ...description(name, cpus), namespaces: this.capabilities },
      session: sessionId(`${name}-${session}`),
    });
    if (labels !== undefined) this.setNode(name, { labels });
    return id;
  }
  node(name: string): Node {
    return must(this.view.nodes.get(nodeId(name)), name);
  }
  setNode(name: string, change: Partial<NodeSpec>): void {
    const { id, version, spec } = this.node(name);
    this.apply({ kind: "update-node", nodeId: id, version, spec: { ...spec, ...change } });
  }
  down(name: string, message = "silent for 3 s", cause?: DownCause): void {
    const status = { state: "down", message, ...(cause === undefined ? {} : { cause }) } as const;
    this.apply({ kind: "set-node-state", nodeId: nodeId(name), ...status });
  }

  create(name: string, shape: ServiceShape = {}): ServiceId {
    const id = serviceId(name);
    this.apply({ kind: "create-service", serviceId: id, spec: serviceSpec(name, shape) });
    return id;
  }
  /** Changes the spec, as a client would: `task` is merged into the task spec. */
  change(name: string, shape: ServiceShape): void {
    const { id, version, spec } = this.service(name);
    const { replicas, task, ...rest } = shape;
    const mode = replicas === undefined ? spec.mode : ({ kind: "replicated", replicas } as const);
    const next: ServiceSpec = { ...spec, mode, ...rest, task: { ...spec.task, ...task } };
    this.apply({ kind: "update-service", serviceId: id, version, spec: next, rollback: false });
  }
  service(name: string): Service {
    return must(this.view.services.get(serviceId(name)), name);
  }

  slot(name: string, slot: number): Slot {
    return must(this.view.slots.get(slotKey(serviceId(name), slot)), `${name}.${slot}`);
  }
  /** The slot's current task. */
  task(name: string, slot: number): Task {
    const id = must(this.slot(name, slot).taskId, `task of ${name}.${slot}`);
    return must(this.view.tasks.get(id), id);
  }
  tasks(name: string): readonly Task[] {
    return this.view.tasksOfService(serviceId(name));
  }

  decide(decide: ControllerFunction): ControllerDecision {
    return decide(this.context);
  }
  /** Runs the decider, applies its commands and returns them. */
  run(decide: ControllerFunction): readonly Command[] {
    const { commands } = decide(this.context);
    for (const command of commands) this.apply(command);
    return commands;
  }
  /** Runs every controller until none decides anything more. */
  settle(): void {
    this.settleWithout("");
  }
  settleWithout(name: string): void {
    const running = controllers.filter((one) => one.name !== name);
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const decided = running.map(({ decide }) => this.run(decide).length);
      if (decided.every((count) => count === 0)) return;
    }
    assert(false, `not settled after ${ROUNDS_MAX} rounds`);
  }

  report(id: TaskId, status: Partial<TaskStatus> & Pick<TaskStatus, "state">): void {
    const task = must(this.view.tasks.get(id), id);
    const full: TaskStatus = { at: 0, message: "", ...status };
    const items = [{ taskId: id, status: full }];
    const node = must(task.nodeId, `node of ${id}`);
    this.apply({ kind: "report-tasks", nodeId: node, items });
  }
  /** Makes the agents of all ready nodes bring their tasks to the desired state immediately. */
  oblige(): void {
    for (const task of this.view.tasks.list()) {
      const { nodeId: on, desired, status } = task;
      if (on === undefined || isTerminal(status.state)) continue;
      if (this.view.nodes.get(on)?.status.state !== "ready") continue;
      if (desired === "shutdown" || desired === "remove") {
        this.report(task.id, { state: "shutdown" });
      } else if (desired === "running" && status.state !== "running") {
        this.report(task.id, { state: "running", inRotation: true });
      } else if (desired === "ready" && status.state === "assigned") {
        this.report(task.id, { state: "ready" });
      }
    }
  }
  /** Runs controllers and agents in turn until neither has anything to do. */
  converge(): void {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const before = this.view.index;
      this.settle();
      this.oblige();
      if (this.view.index === before) return;
    }
    assert(false, `not converged after ${ROUNDS_MAX} rounds`);
  }

  /** One line per task, oldest first: "web.1 w1 running", plus any other desired state. */
  describe(name: string): readonly string[] {
    return [...this.tasks(name)]
      .sort((a, b) => a.slot - b.slot || a.generation - b.generation)
      .map(({ slot, nodeId: on, status, desired }) => {
        const asked = desired === "running" ? "" : ` wanted=${desired}`;
        return `${name}.${slot} ${on ?? "-"} ${status.state}${asked}`;
      });
  }
}

export function taskSpec(shape: Partial<TaskSpec> = {}): TaskSpec {
  const process = { image: "host", command: [], args: ["sleep"], env: [], labels: {} };
  return { process, constraints: [], spread: [], forceUpdate: 0, ...shape };
}

export function serviceSpec(name: string, shape: ServiceShape): ServiceSpec {
  const { replicas = 1, task, ...rest } = shape;
  return {
    name,
    labels: {},
    task: taskSpec(task),
    mode: { kind: "replicated", replicas },
    endpointMode: "vip",
    ports: [],
    engine: "{}",
    ...rest,
  };
}

function description(name: string, cpus: number): Node["description"] {
  return {
    hostname: name,
    architecture: "x86_64",
    os: "linux",
    nanoCpus: cpus * 1_000_000_000,
    memoryBytes: 8 * 1024 ** 3,
    engineVersion: "1",
    address: "127.0.1.1",
    controlAddress: `${name}:7946`,
    dataAddress: `${name}:4789`,
    hostKey: "host",
    namespaces: ["mounts"],
  };
}
