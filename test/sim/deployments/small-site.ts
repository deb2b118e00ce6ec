/**
 * A stack on the real planner, store, controllers, routes, balancer, counters and watcher. Raft and
 * the network are left out, and the agents are fakes whose programs take time to boot and to stop.
 */
import { assert, must } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { isSupervised, type Stack } from "@skein/common/model/stack";
import type { Task, TaskStatus } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { controllers } from "@skein/manager/leader/controllers";
import { listRoutes } from "@skein/manager/leader/dispatcher/routes";
import { isTaskWanted } from "@skein/manager/leader/orchestrator/slot-state";
import { SmallCluster } from "@skein/manager/leader/orchestrator/small-cluster.testing";
import type { Command } from "@skein/manager/store/command";
import { SimClock } from "../sim-clock.ts";
import { type SimApp, SimIngress, type Visit } from "./ingress.ts";
import { type PolledCluster, SimPoller } from "./poller.ts";
import { planDeploy } from "./stack.ts";

/** The time from a write until the controllers, the agents and the routes have seen it. */
const REACTION_MS = 20;
const NODE_DOWN_AFTER_MS = 3000;
const SUPERVISION_MS_MAX = 600_000;

/** What a program will do. Times count from its start. */
export interface Program {
  /** Absent if it never listens. */
  readonly listensAfterMs?: number | undefined;
  readonly hasWrongPort?: boolean | undefined;
  /** It opens these at once, as for metrics. */
  readonly sidePorts?: readonly number[] | undefined;
  readonly exit?: { readonly afterMs: number; readonly code: number } | undefined;
  readonly stopMs: number;
  readonly writes?: boolean | undefined;
  readonly respond?: (visit: Visit) => ReturnType<SimApp>;
}

export interface SimProcess {
  readonly task: Task;
  readonly role: string;
  readonly version: number;
  readonly program: Program;
  accepts: boolean;
  state: "running" | "stopping" | "ended";
}

export type ProgramLoader = (role: string, version: number, site: SmallSite) => Program;

export class SmallSite implements PolledCluster {
  readonly clock = new SimClock();
  readonly cluster = new SmallCluster();
  readonly poller = new SimPoller(this);
  /** How often the stack went forward again. */
  forwards = 0;
  readonly #load: ProgramLoader;
  readonly #ingresses = new Map<string, SimIngress>();
  readonly #processes = new Map<TaskId, SimProcess>();
  readonly #startedAt = this.cluster.now;
  #wake: { readonly at: number; cancel(): void } | undefined;

  constructor(nodes: readonly string[], load: ProgramLoader) {
    this.#load = load;
    for (const name of nodes) this.#boot(name);
  }

  get stack(): Stack {
    return must(this.cluster.view.stacks.list()[0], "the stack");
  }

  /** Returns when the cluster no longer supervises the deployment, or any rollback of it. */
  deploy(file: object): void {
    const { view, newId } = this.cluster;
    const command = planDeploy(view, newId, file, this.poller.measureSite(view));
    this.#write(() => this.cluster.apply(command));
    const hasEnded = this.clock.runWhileNot(() => !isSupervised(this.stack), SUPERVISION_MS_MAX);
    assert(hasEnded, "the deployment and its supervision end");
  }

  /** The processes of a role that have not ended. */
  list(role: string): readonly SimProcess[] {
    return [...this.#processes.values()].filter((it) => it.role === role && it.state !== "ended");
  }

  /** The version of each process that a role has had, oldest first. */
  listStarts(role: string): readonly number[] {
    return [...this.#processes.values()].flatMap((it) => (it.role === role ? it.version : []));
  }

  exit(process: SimProcess, exitCode: number): void {
    const error = `task: non-zero exit (${exitCode})`;
    this.#end(process, exitCode ? { state: "failed", exitCode, error } : { state: "complete" });
  }

  /** Cuts a node's power for a while. */
  loseNode(name: string, forMs: number): void {
    this.#ingresses.delete(name);
    for (const process of this.#processes.values())
      if (process.task.nodeId === name) Object.assign(process, { state: "ended", accepts: false });

    this.clock.after(NODE_DOWN_AFTER_MS, () => this.#write(() => this.cluster.down(name)));
    this.clock.after(NODE_DOWN_AFTER_MS + forMs, () => this.#boot(name));
  }

  readonly respond: SimApp = (task, visit) => {
    const process = this.#processes.get(task);
    return process?.accepts ? process.program.respond?.(visit) : undefined;
  };

  getContext() {
    this.cluster.advance(this.#startedAt + this.clock.now() - this.cluster.now);
    return this.cluster.context;
  }

  listIngresses(): ReadonlyMap<string, SimIngress> {
    return this.#ingresses;
  }

  mayProbe(task: TaskId): boolean {
    return this.#processes.get(task)?.state === "running";
  }

  hasWritten({ id }: Service, index: number): boolean {
    return [...this.#processes.values()].some(
      ({ task, program }) => task.serviceId === id && task.taskIndex >= index && program.writes,
    );
  }

  propose(command: Command): void {
    this.#write(() => this.cluster.try(command));
  }

  #boot(name: string): void {
    this.#ingresses.set(name, new SimIngress(this.clock, name, this.respond));
    this.#write(() => this.cluster.join(name, { session: String(this.clock.now()) }));
  }

  #write(change: () => void): void {
    this.getContext();
    change();
    this.#wakeAfter(REACTION_MS);
  }

  #wakeAfter(delayMs: number): void {
    const at = this.clock.now() + delayMs;
    if (this.#wake !== undefined && this.#wake.at <= at) return;
    this.#wake?.cancel();
    this.#wake = { at, ...this.clock.after(delayMs, () => this.#react()) };
  }

  /** As on a leader, a controller runs only after a write, or at the time that it asked for. */
  #react(): void {
    const { cluster } = this;
    this.#wake = undefined;
    const context = this.getContext();
    for (const { decide } of controllers) {
      const { commands, again } = decide(context);
      for (const command of commands) this.#write(() => cluster.apply(command));
      this.forwards += commands.filter(isGoingForward).length;
      if (again !== undefined) this.#wakeAfter(Math.max(REACTION_MS, again - context.now));
    }

    const changes = cluster.changes.splice(0);
    if (changes.every(({ table }) => table === "stack")) return;
    const routes = listRoutes(cluster.view);
    for (const ingress of this.#ingresses.values()) ingress.setRoutes(routes);
    for (const task of cluster.view.tasks.list()) this.#reconcile(task);
  }

  #reconcile(task: Task): void {
    const { id, nodeId = "", desired, status } = task;
    if (!this.#ingresses.has(nodeId) || isTerminal(status.state)) return;

    const process = this.#processes.get(id);
    if (process?.state === "ended") this.#report(id, { state: "failed", machineLost: true });
    else if (process?.state === "running" && !isTaskWanted(task)) this.#stop(process);
    else if (process !== undefined) return;
    else if (!isTaskWanted(task)) this.#report(id, { state: "shutdown" });
    else if (desired === "running") this.#start(task);
    else if (status.state === "assigned") this.#report(id, { state: "ready" });
  }

  #start(task: Task): void {
    const env = Object.fromEntries(task.spec.process.env.map((row) => row.split("=")));
    const [role, version] = [env.ROLE, Number(env.V)];
    const program = this.#load(role, version, this);
    const process: SimProcess = { task, role, version, program, accepts: false, state: "running" };
    this.#processes.set(task.id, process);

    const inRotation = task.ports.length === 0;
    const { listensAfterMs, exit, sidePorts: listens } = program;
    const early = listens && { listens, ...(!inRotation && warnOfPort(listens)) };
    this.#report(task.id, { state: "running", ...(inRotation && { inRotation }), ...early });
    if (listensAfterMs !== undefined) this.clock.after(listensAfterMs, () => this.#listen(process));
    if (exit !== undefined) this.clock.after(exit.afterMs, () => this.exit(process, exit.code));
  }

  #listen(process: SimProcess): void {
    const { task, program, state } = process;
    if (state !== "running") return;
    process.accepts = !program.hasWrongPort;

    const inRotation = process.accepts || task.ports.length === 0;
    const listens = [process.accepts ? 3000 : 3001, ...(program.sidePorts ?? [])];
    const warning = warnOfPort(listens);
    const status = { state: "running", inRotation, listens, ...(!inRotation && warning) } as const;
    if (program.sidePorts === undefined || task.ports.length === 0)
      return this.#report(task.id, status);

    // A node sees the new port before it puts the task into rotation.
    this.#report(task.id, { state: "running", listens, ...warning });
    this.clock.after(100, () => process.state === "running" && this.#report(task.id, status));
  }

  #stop(process: SimProcess): void {
    process.state = "stopping";
    this.#report(process.task.id, { state: "running", inRotation: false });
    this.clock.after(process.program.stopMs, () => this.#end(process, { state: "shutdown" }));
  }

  #end(process: SimProcess, status: Partial<TaskStatus> & Pick<TaskStatus, "state">): void {
    if (process.state === "ended") return;
    process.state = "ended";
    process.accepts = false;
    this.#report(process.task.id, status);
  }

  #report(id: TaskId, status: Partial<TaskStatus> & Pick<TaskStatus, "state">): void {
    if (this.cluster.view.tasks.get(id)) this.#write(() => this.cluster.report(id, status));
  }
}

function warnOfPort(listens: readonly number[]) {
  return { warning: `it listens on port ${listens}`, warningCode: "wrong-address" };
}

function isGoingForward(command: Command): boolean {
  return command.kind === "end-release" && command.failure?.wentForward === true;
}
