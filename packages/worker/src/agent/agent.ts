/**
 * The agent's state machine: its session with the leader and the tasks of this node (swarmkit
 * agent/agent.go, worker.go). The shell performs its effects; the simulator runs it unchanged.
 *
 * A lost session, a lost quorum or an agent restart does not affect tasks. A task ends only by a
 * leader's assignment, by itself, or when this node shuts down on purpose. Without a leader, the
 * agent starts ended tasks again (local-restarts.ts).
 *
 * Invariants, checked by invariants.ts:
 *   A1. A task's record is handed to the database before the engine is called for the task.
 *   A2. A task absent from a complete assignment set is stopped and removed; nothing else forgets a
 *       task.
 *   A3. Every status reaches the outbox and stays there as S1 (status-outbox.ts) requires.
 *   A4. Once a leave has begun, no new task is accepted. A leave never finishes before `restore`.
 */

import { unreachable } from "@skein/common/assert";
import type { Machine, Wake } from "@skein/common/host/machine";
import { compareIds, type TaskId } from "@skein/common/ids";
import type { LinkCloseInfo } from "@skein/common/io/network";
import { formatLinkRejection } from "@skein/common/model/message-codes";
import type { ServiceRoute } from "@skein/common/model/routes";
import { isSingleton } from "@skein/common/model/singleton";
import type { TaskStatus } from "@skein/common/model/task";
import { passThroughValue } from "@skein/common/recording/draws";
import { earliest, type Instant } from "@skein/common/time";
import type { Assignment, MessageToWorker } from "@skein/common/wire/dispatch-messages";
import type { MessageFromDataPlane } from "../dataplane/protocol.ts";
import type { EngineEvent } from "../engine/engine.ts";
import { TASKS_MAX } from "../limits.ts";
import { DeadNodeOutbox } from "./dead-node-outbox.ts";
import { TaskFileCache } from "./file-values.ts";
import { buildWorkerHello } from "./hello.ts";
import { buildHostPortRoutes, hasHostPorts } from "./host-ports.ts";
import { LocalRestarts } from "./local-restarts.ts";
import type {
  AgentEffect,
  AgentInput,
  AgentOptions,
  AgentSessionInfo,
  GateInput,
  WaitingTask,
} from "./protocol.ts";
import { AgentSession } from "./session.ts";
import { AgentShutdown } from "./shutdown.ts";
import { TaskStartLimiter } from "./start-limiter.ts";
import { StatusOutbox } from "./status-outbox.ts";
import { AgentTask, type TaskContext } from "./task.ts";
import { toWarning } from "./task-warning.ts";
import { SessionStreams } from "./versions.ts";

type Received<K extends MessageToWorker["kind"]> = Extract<MessageToWorker, { readonly kind: K }>;

export class Agent implements Machine<AgentInput, AgentEffect> {
  private readonly options: AgentOptions;
  private readonly session: AgentSession;
  private readonly outbox = new StatusOutbox();
  private readonly byId = new Map<TaskId, AgentTask>();
  /** Tasks that have a timer, for a drain delay or a health check. */
  private readonly timed = new Set<AgentTask>();
  private readonly streams = new SessionStreams();
  private readonly verdicts = new DeadNodeOutbox();
  private routes = new Map<string, ServiceRoute>();
  private readonly files = new TaskFileCache();
  private readonly departure = new AgentShutdown();
  private readonly starts: TaskStartLimiter;
  /** Absent if turned off. */
  private readonly restarts: LocalRestarts | undefined;
  private left = false;
  private isOutdated = false; // The node's description changed after the last hello.

  constructor(options: AgentOptions) {
    this.options = options;
    this.session = new AgentSession(options.managers, options.random);
    this.starts = new TaskStartLimiter(options.startsMax);
    this.restarts = options.restartsLocally === true ? new LocalRestarts(this.byId) : undefined;
  }

  step(now: Instant, input: AgentInput | Wake): readonly AgentEffect[] {
    const effects: AgentEffect[] = [];
    if (this.left) return effects;
    const ctx: TaskContext = {
      now,
      wall: this.options.wall(),
      defaults: this.options.defaults,
      files: this.files.values,
      starts: this.starts,
      noted: this.options.noted ?? passThroughValue,
      holds: (task) => this.restarts?.holds(task) === true,
      emit: (effect) => effects.push(effect),
    };
    this.handle(input, ctx);
    if (this.session.hasBegun()) this.restarts?.followSession(this.session.isLive(), now);
    this.report(ctx);
    this.finishLeaving(ctx);
    return effects;
  }

  wakeAt(): Instant | undefined {
    if (this.left) return undefined;
    let at = earliest(this.session.wakeAt(), this.departure.wakeAt());
    if (this.session.isLive()) at = earliest(at, this.outbox.deadline());
    for (const task of this.timed) at = earliest(at, task.wakeAt());
    return earliest(at, this.restarts?.wakeAt());
  }

  /** Every task in order of id: for `/info`, invariants.ts and describe.ts. */
  tasks(): readonly AgentTask[] {
    return [...this.byId.values()].toSorted((a, b) => compareIds(a.taskId, b.taskId));
  }

  task(taskId: TaskId): AgentTask | undefined {
    return this.byId.get(taskId);
  }

  waitingTasks(): readonly WaitingTask[] {
    return this.restarts?.listReasons() ?? [];
  }

  info(): AgentSessionInfo {
    return {
      connected: this.session.isLive(),
      managers: this.session.managers(),
      unreported: this.outbox.size(),
    };
  }

  private handle(input: AgentInput | Wake, ctx: TaskContext): void {
    switch (input.kind) {
      case "wake":
        return this.wake(ctx);
      case "restore":
        return this.restore(input, ctx);
      case "opened":
        return this.opened(input.link, ctx);
      case "received":
        return this.received(input.link, input.message, ctx);
      case "closed":
        return this.closed(input.link, input.end, ctx);
      case "engine":
        return this.engine(input.event, ctx);
      case "data-plane":
        return this.dataPlane(input.message, ctx);
      case "verdict":
        return this.verdicts.add(ctx, input, this.session);
      case "reconnect":
        return this.reconnect(ctx);
      case "removed":
        return this.removed(ctx);
      case "described":
        return this.described(ctx);
      case "leave":
        return this.leave(input, ctx);
      case "gate":
        return this.admit(input, ctx);
      case "withdrawn":
        return this.withdrawn(input, ctx);
      default:
        return unreachable(input);
    }
  }

  private restore(
    input: Extract<AgentInput, { readonly kind: "restore" }>,
    ctx: TaskContext,
  ): void {
    for (const record of input.records) {
      const { taskId } = record.assignment;
      this.byId.set(taskId, AgentTask.restored(taskId, record, ctx.wall));
    }
    for (const found of input.found) {
      const task = this.byId.get(found.taskId) ?? new AgentTask(found.taskId, ctx.wall);
      this.byId.set(found.taskId, task);
      task.found(found, ctx);
    }
    this.restarts?.restore(input.records, input.found, ctx);
    for (const task of this.tasks()) {
      if (this.departure.endsTasks()) task.leave(this.departure.machineStops());
      this.advance(task, ctx);
    }
    this.session.begin(ctx.now, input.managers, ctx);
  }

  private wake(ctx: TaskContext): void {
    if (this.session.wake(ctx.now, ctx)) this.restartStreams();
    // A slow leader stores the batch in the end, or gives up and closes the session itself.
    if (this.outbox.maybeOverdue(ctx.now)) this.session.expectHeartbeatAcks(ctx.now);
    for (const task of this.timed) this.advance(task, ctx);
    this.restarts?.wake(ctx);
  }

  private admit(input: GateInput, ctx: TaskContext): void {
    for (const { id, ...value } of input.files) this.files.put(id, value);
    for (const task of this.restarts?.admit(input, ctx) ?? []) {
      this.byId.set(task.taskId, task);
      this.advance(task, ctx);
    }
    this.files.forget(this.byId.values());
  }

  /** During a session only the leader decides. */
  private withdrawn(
    fields: { readonly taskId: TaskId; readonly reason: string },
    ctx: TaskContext,
  ) {
    const { taskId, reason } = fields;
    const task = this.byId.get(taskId);
    if (this.session.isLive() || task?.desired() !== "running") return;
    const message = "a task is no longer wanted";
    ctx.emit({ kind: "note", level: "warn", message, fields: { taskId, reason } });
    task.want("shutdown");
    this.advance(task, ctx);
  }

  private opened(link: number, ctx: TaskContext): void {
    if (!this.session.owns(link)) return;
    this.session.opened(ctx.now);
    this.isOutdated = false;
    const reports = this.tasks()
      .filter((task) => task.assignment() !== undefined)
      .map((task) => ({ taskId: task.taskId, status: this.reportOf(task) }));
    ctx.emit({ kind: "send", link, message: buildWorkerHello(this.options, reports, this.outbox) });
  }

  /** Redials even if the handshake is unfinished: the current link uses the old certificate. */
  private reconnect(ctx: TaskContext): void {
    if (!this.session.owns(this.session.link())) return;
    this.restartStreams();
    this.session.abandon(ctx.now, "the certificate was renewed", ctx);
  }

  /** Sends the node's new description to the leader, or defers that until a session is live. */
  private described(ctx: TaskContext): void {
    const link = this.session.link();
    this.isOutdated = !this.session.isLive();
    if (this.isOutdated) return;
    const description = this.options.describe();
    ctx.emit({ kind: "send", link, message: { kind: "description", description } });
  }

  private closed(link: number, end: LinkCloseInfo, ctx: TaskContext): void {
    if (!this.session.owns(link)) return;
    this.restartStreams();
    if (end.cause === "removed") this.removed(ctx);
    else this.session.closed(ctx.now, end.kind === "timeout", ctx);
  }

  private restartStreams(): void {
    this.outbox.restart();
    this.streams.restart();
  }

  private received(link: number, message: MessageToWorker, ctx: TaskContext): void {
    if (!this.session.owns(link)) return;
    this.session.messageReceived(ctx.now);
    switch (message.kind) {
      case "redirect":
        return this.redirected(message, ctx);
      case "welcome":
        return this.welcomed(message, ctx);
      case "assignments":
        return this.assigned(message, ctx);
      case "routes":
        return this.routed(message, ctx);
      case "members":
        if (!this.streams.members.follows(message)) return this.gap("members", ctx);
        return ctx.emit({ kind: "learnt", message });
      case "status-stored":
        return this.outbox.stored(message.sequence);
      case "managers":
        return this.updateManagers(message.managers, ctx);
      case "file":
        this.files.put(message.id, message);
        return this.tasks().forEach((task) => this.advance(task, ctx));
      case "certificate":
        return ctx.emit({ kind: "data-plane", message });
      case "trust":
        return ctx.emit({ kind: "trust", notice: message });
      case "heartbeat":
        return this.heartbeatAcked(message, ctx.now);
      default:
        return unreachable(message);
    }
  }

  /** A node with a singleton takes no part in pacing: it must renew the lease in time. */
  private heartbeatAcked(response: Received<"heartbeat">, now: Instant): void {
    this.session.heartbeatAcked(response.lagMs);
    if (!this.session.isLive()) return;
    const isPaced =
      response.reconnectSpreadMs !== undefined && ![...this.byId.values()].some(needsLease);
    this.session.setPacing(now, isPaced ? response : {});
  }

  private redirected(message: Received<"redirect">, ctx: TaskContext): void {
    // An empty list means that the managers are unknown, so keep the current list.
    if (message.managers.length > 0) this.updateManagers(message.managers, ctx);
    this.restartStreams();
    this.session.redirected(ctx.now, message.leader, ctx);
  }

  private welcomed(message: Received<"welcome">, ctx: TaskContext): void {
    const isNew = !this.session.isLive();
    this.session.welcomed(ctx.now, message.heartbeatMs);
    if (!isNew) return;
    if (message.managers.length > 0) this.updateManagers(message.managers, ctx);
    ctx.emit({ kind: "count", name: "skein_agent_sessions_total" });
    this.verdicts.welcomed(ctx, this.session);
    this.announceLeave(ctx);
    if (this.isOutdated) this.described(ctx);
  }

  private updateManagers(managers: readonly string[], ctx: TaskContext): void {
    if (!this.session.updateManagers(managers)) return;
    const known = this.session.managers();
    ctx.emit({ kind: "save", entry: { kind: "managers", managers: known } });
  }

  private assigned(message: Received<"assignments">, ctx: TaskContext): void {
    if (!this.streams.assignments.follows(message)) return this.gap("assignments", ctx);
    const removed = message.complete
      ? findUnassignedTasks(this.tasks(), message.put)
      : message.remove;
    this.restarts?.applyStops(message.put, removed);
    for (const assignment of message.put) this.put(assignment, ctx);
    this.files.forget(this.byId.values());
    for (const taskId of removed) this.discard(taskId, ctx);
    const link = this.session.link();
    ctx.emit({ kind: "send", link, message: { kind: "taken", version: message.version } });
  }

  private put(assignment: Assignment, ctx: TaskContext): void {
    const known = this.byId.get(assignment.taskId);
    if (known === undefined && this.departure.hasBegun()) return; // A4
    if (known === undefined && this.byId.size >= TASKS_MAX) {
      const error = `the node has reached its limit of ${TASKS_MAX} tasks`;
      const status = { state: "rejected", at: ctx.wall, message: "assigned", error } as const;
      return this.outbox.add(assignment.taskId, status);
    }
    const task = known ?? new AgentTask(assignment.taskId, ctx.wall);
    this.byId.set(assignment.taskId, task);
    task.assign(this.restarts?.confirm(assignment) ?? assignment);
    if (needsLease(task)) this.session.setPacing(ctx.now, {});
    this.advance(task, ctx);
  }

  /** The task is no longer assigned to this node: stop it, then delete every trace (A2). */
  private discard(taskId: TaskId, ctx: TaskContext): void {
    const task = this.byId.get(taskId);
    if (task === undefined) return;
    task.discard();
    this.advance(task, ctx);
  }

  private routed(message: Received<"routes">, ctx: TaskContext): void {
    if (!this.streams.routes.follows(message)) return this.gap("routes", ctx);
    ctx.emit({ kind: "learnt", message });
    if (message.complete) this.routes = new Map();
    for (const route of message.put) this.routes.set(route.serviceId, route);
    for (const serviceId of message.remove) this.routes.delete(serviceId);
    this.sendRoutes(ctx);
  }

  /** Sends the data plane the cluster's routes plus the host-mode ports of local tasks. */
  private sendRoutes(ctx: TaskContext): void {
    const { nodeId, describe } = this.options;
    const own = buildHostPortRoutes(this.tasks(), { nodeId, dataAddress: describe().dataAddress });
    const routes = [...this.routes.values(), ...own].toSorted((a, b) =>
      compareIds(a.serviceId, b.serviceId),
    );
    ctx.emit({ kind: "data-plane", message: { kind: "routes", routes } });
  }

  private gap(stream: string, ctx: TaskContext): void {
    ctx.emit({ kind: "count", name: "skein_agent_gaps_total" });
    this.restartStreams();
    const reason = formatLinkRejection(`${stream} do not follow the previous version`);
    this.session.abandon(ctx.now, reason, ctx);
  }

  private engine(event: EngineEvent, ctx: TaskContext): void {
    const task = this.byId.get(event.taskId);
    if (event.kind === "prepared") this.restarts?.setVolumes(event.taskId, event.volumes);
    task?.engine(event, ctx);
    this.advance(task, ctx);
    for (const next of this.starts.next(event)) this.advance(this.byId.get(next), ctx);
  }

  private dataPlane(message: MessageFromDataPlane, ctx: TaskContext): void {
    if (!("taskId" in message)) return; // The shell handles ports and metrics.
    const task = this.byId.get(message.taskId);
    if (task === undefined) return;
    applyDataPlaneReport(task, message);
    this.advance(task, ctx);
  }

  private leave(
    options: {
      readonly keepTasks: boolean;
      readonly backWithinMs: number;
      readonly machineStops?: boolean;
    },
    ctx: TaskContext,
  ) {
    if (!this.departure.begin(options)) return;
    this.restarts?.leave(options);
    if (this.session.isLive()) this.announceLeave(ctx);
    if (options.keepTasks) return;
    for (const task of this.tasks()) {
      task.leave(this.departure.machineStops());
      this.advance(task, ctx);
    }
  }

  private announceLeave(ctx: TaskContext): void {
    const message = this.departure.announcement();
    if (message !== undefined) ctx.emit({ kind: "send", link: this.session.link(), message });
  }

  /** The cluster removed this node: drop the session and the routes, and stop all tasks. */
  private removed(ctx: TaskContext): void {
    ctx.emit({ kind: "note", level: "warn", message: "this node was removed from its cluster" });
    this.session.end(ctx);
    this.routes = new Map();
    this.sendRoutes(ctx);
    this.leave({ keepTasks: false, backWithinMs: 0 }, ctx);
  }

  /** Advances a task. Tasks act only here, so the database, outbox and timers stay in step. */
  private advance(task: AgentTask | undefined, ctx: TaskContext): void {
    if (task === undefined) return;
    // A1: the record is saved before the effects that `advance` emits for the engine.
    const held: AgentEffect[] = [];
    task.advance({ ...ctx, emit: (effect) => held.push(effect) });
    const released = this.restarts?.observe(task, ctx) ?? [];
    const changes = task.takeChanges();
    const { isChanged = false, ...restart } = this.restarts?.takeRecord(task.taskId) ?? {};
    const assignment = task.assignment();
    if ((changes.record || isChanged) && assignment !== undefined) {
      const record = { assignment, status: task.status(), ...restart };
      ctx.emit({ kind: "save", entry: { kind: "task", record } });
    }
    if (changes.status) this.outbox.add(task.taskId, this.reportOf(task));
    if (changes.status && hasHostPorts(task)) this.sendRoutes(ctx);
    for (const effect of held) ctx.emit(effect);
    if (task.wakeAt() === undefined) this.timed.delete(task);
    else this.timed.add(task);
    if (task.isTerminal() && task.isDiscarded()) this.forget(task, ctx);
    for (const taskId of released) this.advance(this.byId.get(taskId), ctx);
  }

  private reportOf(task: AgentTask): TaskStatus {
    return this.restarts?.report(task) ?? task.status();
  }

  private forget(task: AgentTask, ctx: TaskContext): void {
    this.byId.delete(task.taskId);
    this.restarts?.forget(task.taskId);
    ctx.emit({ kind: "save", entry: { kind: "forget", taskId: task.taskId } });
    ctx.emit({ kind: "remove", taskId: task.taskId });
  }

  private report(ctx: TaskContext): void {
    if (!this.session.isLive()) return;
    const batch = this.outbox.next(ctx.now, ctx.noted);
    if (batch === undefined) return;
    ctx.emit({ kind: "send", link: this.session.link(), message: { kind: "status", ...batch } });
  }

  private finishLeaving({ now, emit }: TaskContext): void {
    if (!this.departure.hasBegun()) return;
    const isKnown = this.session.hasBegun(); // A4
    const isIdle = isKnown && this.tasks().every((task) => task.isIdle());
    const isReported = this.outbox.isEmpty() || !this.session.isLive();
    if (!this.departure.isOver(now, { isIdle, isReported })) return;
    this.left = true;
    this.session.end({ emit });
    emit({ kind: "left" });
  }
}

function needsLease(task: AgentTask): boolean {
  const spec = task.assignment()?.spec;
  return spec !== undefined && !task.isTerminal() && isSingleton(spec);
}

/** Returns the tasks that a complete set of assignments does not name. */
function findUnassignedTasks(
  tasks: readonly AgentTask[],
  put: readonly Assignment[],
): readonly TaskId[] {
  const wanted = new Set(put.map((assignment) => assignment.taskId));
  return tasks.map((task) => task.taskId).filter((taskId) => !wanted.has(taskId));
}

/** Applies a report from the data plane to its task. */
function applyDataPlaneReport(
  task: AgentTask,
  message: Extract<MessageFromDataPlane, { readonly taskId: TaskId }>,
): void {
  if (message.kind === "draining") task.updateDrain(message.awaitsRequests);
  else if (message.kind === "server-error") task.noteServerError();
  else if (message.kind === "in-rotation") {
    const { warning, closedPorts } = message;
    task.updateRotation({
      inRotation: true,
      ...toWarning(warning, "partly-listening", closedPorts),
    });
  } else if (message.kind === "warning") {
    task.updateRotation(toWarning(message.message, message.code, message.ports));
  } else if (message.kind === "listens") task.updateRotation({ listens: message.ports });
  else {
    const code = message.hasServed ? "busy" : "out-of-rotation";
    task.updateRotation({ inRotation: false, ...toWarning(message.reason, code) });
  }
}
