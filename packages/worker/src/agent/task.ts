/**
 * One task on this node (swarmkit agent/exec/controller.go, design/task_model.md): accepted ->
 * preparing -> ready -> (desired running) starting -> running -> complete, failed, shutdown or
 * rejected. A restart without a leader is a new instance with the same id (local-restarts.ts).
 *
 * Level-triggered: inputs only update state (desired state, engine events, the drain timer). Then
 * `advance` does whatever that state requires; calling it again does nothing.
 *
 * Invariants, checked by invariants.ts:
 *   T1. The state only moves along edges of TRANSITIONS that the agent owns.
 *   T2. The engine is asked to prepare, start and stop at most once each.
 *   T3. The desired state only moves forward.
 *   T4. A task that has target ports and was in rotation is stopped only after the drain delay.
 *   T5. A terminal status never changes.
 *   T6. A task waits for open requests only within the time that the leader gave with the order to
 *       stop. The leader's deadlines for a successor allow for exactly that time. At a shutdown
 *       of the machine, the node sets the time (machine-stop.ts).
 */

import type { ContainerHealthReport } from "@skein/common/api/container-standalone";
import { assert } from "@skein/common/assert";
import type { TaskId } from "@skein/common/ids";
import type { MessageCode } from "@skein/common/model/message-codes";
import { NODE_SHUT_DOWN_MESSAGE } from "@skein/common/model/node-shutdown";
import { START_FAILED_PREFIX, type TaskStatus, taskName } from "@skein/common/model/task";
import type { DesiredState, TaskState } from "@skein/common/model/task-state";
import { DESIRED_STATES, isTerminal, transitionOwner } from "@skein/common/model/task-state";
import type { ValueRecorder } from "@skein/common/recording/draws";
import { earliest, type Instant, later, type WallTime } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { AdoptedTask, EngineEvent } from "../engine/engine.ts";
import { buildHealthCheckSpec } from "./check-spec.ts";
import type { TaskFileValue } from "./file-values.ts";
import {
  advanceFinalServing,
  type FinalServing,
  IGNORES_STOP_WARNING,
  planFinalServing,
} from "./final-serving.ts";
import { HealthMonitor } from "./health.ts";
import { buildLocalTask } from "./local-task.ts";
import { getShutdownDrainMs, mayEndForGood, waitsForBoot } from "./machine-stop.ts";
import type { AgentContext } from "./protocol.ts";
import { buildRunSpec, listTargetPorts } from "./run-spec.ts";
import type { TaskStartLimiter } from "./start-limiter.ts";
import type { TaskDefaults } from "./task-defaults.ts";
import { findReportPollTime, planDrain } from "./task-drain.ts";
import {
  buildFinalStatus,
  type Details,
  describeRejection,
  type ProcessEnd,
  type StartError,
  withHealth,
} from "./task-status.ts";
import { pickWarning, type TaskWarning, toWarning, withoutWarning } from "./task-warning.ts";

/** A starting task reports its check's output after this long: most pass before that. */
const HEALTH_OUTPUT_DELAY_MS = 1000;
/** Each such report is a write, and the output may never repeat. The pause between them doubles. */
const HEALTH_OUTPUT_PAUSE_MS_MIN = 5000;
const HEALTH_OUTPUT_PAUSE_MS_MAX = 60_000;

/** What a task needs from the step it is advanced in. */
export interface TaskContext extends AgentContext {
  readonly now: Instant;
  readonly wall: WallTime;
  readonly defaults: TaskDefaults;
  /** The values of secrets and configs received so far, by id. */
  readonly files: ReadonlyMap<string, TaskFileValue>;
  readonly starts: TaskStartLimiter;
  readonly noted: ValueRecorder;
  /** True if the task may be neither prepared nor started yet (local-restarts.ts). */
  readonly holds?: (task: AgentTask) => boolean;
}

export class AgentTask {
  readonly taskId: TaskId;
  /** Undefined for a task that was found without a record, until a leader assigns it. */
  private assigned: Assignment | undefined;
  private wanted: DesiredState = "ready";
  private latest: TaskStatus;
  /** Set when the status changed since `takeChanges`. */
  private statusChanged = true;
  private recordChanged = false;
  private drainUntil: Instant | undefined;
  /** Not in the record: after an agent restart, the wait must not begin again (T6). */
  private drainTimeoutMs: number | undefined;
  /** The end of the wait for open requests. It is fixed when the task leaves the rotation. */
  private requestsUntil: Instant | undefined;
  /** The data plane's last report. */
  private awaitsRequests = false;
  /** The end of the wait for its first report. */
  private reportUntil: Instant | undefined;
  /** The drain delay is over, and the stop signal waits for open requests. */
  private isWaiting = false;
  private stopAsked = false;
  /** From the leader's latest order. Like the drain timeout, it is not in the record. */
  private mayServeUntilKill = false;
  private hasAnsweredError = false;
  /** Set at the stop signal of a task that was in rotation. */
  private finalServing: FinalServing | undefined;
  /** This node is shutting down, so the task stops whatever the leader wants. */
  private leaving = false;
  /** The node's machine shuts down too, and the task was still wanted when that began. */
  private machineStops = false;
  /** The task is no longer assigned here. Once it has ended, the agent forgets it. */
  private discarded = false;
  private announced = false;
  private announcedUnhealthy: true | undefined;
  /** The task was already running when this agent started. */
  private isAdopted = false;
  private health: HealthMonitor | undefined;
  private reportsOutputAt: Instant | undefined;
  private outputPauseMs = HEALTH_OUTPUT_PAUSE_MS_MIN;

  constructor(taskId: TaskId, wall: WallTime) {
    this.taskId = taskId;
    this.latest = { state: "assigned", at: wall, message: "assigned" };
  }

  /** Rebuilds a task of the previous agent from its record. */
  static restored(
    taskId: TaskId,
    record: { readonly assignment: Assignment; readonly status: TaskStatus } | undefined,
    wall: WallTime,
  ): AgentTask {
    const task = new AgentTask(taskId, wall);
    if (record === undefined) return task;
    task.assigned = record.assignment;
    task.wanted = record.assignment.desired;
    if (!isTerminal(record.status.state)) return task;
    task.latest = record.status;
    task.announced = true; // The previous agent may have announced it, so withdraw it.
    return task;
  }

  status(): TaskStatus {
    return this.latest;
  }

  assignment(): Assignment | undefined {
    return this.assigned;
  }

  desired(): DesiredState {
    return this.wanted;
  }

  healthReport(): ContainerHealthReport | undefined {
    return this.health?.report();
  }

  isTerminal(): boolean {
    return isTerminal(this.latest.state);
  }

  wakeAt(): Instant | undefined {
    if (this.isServingUntilKill()) return this.finalServing?.until;
    return earliest(this.drainUntil, this.health?.wakeAt());
  }

  /** True while the task takes requests after its stop signal (T7 in final-serving.ts). */
  isServingUntilKill(): boolean {
    return this.finalServing?.phase === "serving" && !this.isTerminal();
  }

  /** State for invariants.ts and describe.ts. */
  info(): {
    readonly stopAsked: boolean;
    readonly draining: boolean;
    readonly announced: boolean;
  } {
    return {
      stopAsked: this.stopAsked,
      draining: this.drainUntil !== undefined,
      announced: this.announced,
    };
  }

  /** True once after each change of the status, or of what the record holds. */
  takeChanges(): { readonly status: boolean; readonly record: boolean } {
    const changes = { status: this.statusChanged, record: this.recordChanged };
    this.statusChanged = false;
    this.recordChanged = false;
    return changes;
  }

  /** Takes the leader's assignment. A known task keeps its spec, unless it loses its port. */
  assign(assignment: Assignment): void {
    this.discarded = false;
    this.drainTimeoutMs = assignment.drainTimeoutMs;
    this.mayServeUntilKill = assignment.mayServeUntilKill === true;
    const known = this.assigned;
    this.assigned = known === undefined ? assignment : mergeStopRules(known, assignment);
    if (hasLostPorts(this.assigned, assignment)) {
      this.assigned = { ...this.assigned, spec: assignment.spec, ports: [] };
      if (this.latest.state === "running") this.announced = false;
    }
    // A task from before 0.9.0 that has ended has no record of its volumes, so it cannot restart.
    const { restartable } = assignment;
    if (restartable !== undefined && this.assigned.restartable === undefined && !this.isTerminal())
      this.assigned = { ...this.assigned, restartable };
    if (assignment.hasStandby !== this.assigned.hasStandby) {
      const { hasStandby: _outdated, ...rest } = this.assigned;
      this.assigned = assignment.hasStandby ? { ...rest, hasStandby: true } : rest;
    }
    const { uncovered } = assignment;
    if (uncovered !== undefined && this.assigned.uncovered === undefined)
      this.assigned = { ...this.assigned, uncovered };
    // Evidence of a withdrawal must be newer than the order to run (withdrawal-evidence.ts).
    const { index, desired } = assignment;
    const isOrder = this.assigned.index === undefined || desired !== this.assigned.desired;
    if (index !== undefined && isOrder) this.assigned = { ...this.assigned, index };
    if (this.assigned !== known) this.recordChanged = true;
    this.want(assignment.desired);
  }

  /** Moves the desired state forward, never back (T3). */
  want(desired: DesiredState): void {
    if (DESIRED_STATES.indexOf(desired) <= DESIRED_STATES.indexOf(this.wanted)) return;
    this.wanted = desired;
    if (this.assigned === undefined) return;
    this.assigned = { ...this.assigned, desired };
    this.recordChanged = true;
  }

  /** The leader has no such task any more: stop it; the agent then forgets it. */
  discard(): void {
    this.discarded = true;
    this.want("remove");
  }

  isDiscarded(): boolean {
    return this.discarded;
  }

  /** Stops the task because the node shuts down, whatever the leader wants. */
  leave(machineStops = false): void {
    this.leaving = true;
    this.machineStops = machineStops && (this.wanted === "ready" || this.wanted === "running");
  }

  /** True if a node that shuts down need not wait for this task. */
  isIdle(): boolean {
    if (this.isTerminal()) return true;
    return this.machineStops && waitsForBoot(this.assigned, this.latest.state);
  }

  /** Applies the state that the engine found after an agent restart. */
  found(found: AdoptedTask, ctx: TaskContext): void {
    if (this.isTerminal()) return;
    if (found.isStarting) return this.move("starting", ctx, { message: "starting" });
    if (found.state === "running") {
      this.isAdopted = true;
      this.move("running", ctx, {
        message: "adopted",
        ...(found.pid === undefined ? {} : { pid: found.pid }),
        ...(found.paused && { paused: true }),
      });
      this.beginChecks(ctx, found);
      if (found.paused) this.health?.pause();
      return;
    }
    this.announced = true; // As in `restored`.
    if (found.error === undefined || this.wantsStop()) this.ended(found, this.wantsStop(), ctx);
    else this.failedToStart({ ...found, error: found.error }, ctx);
  }

  engine(event: EngineEvent, ctx: TaskContext): void {
    if (this.isTerminal()) return;
    switch (event.kind) {
      case "prepared":
        return this.prepared(ctx);
      case "fetching":
        return this.amend({ message: event.message });
      case "rejected":
        return this.rejected(event, ctx);
      case "started":
        return this.started(event, ctx);
      case "exited":
        return this.ended(event, event.stopped || this.stopAsked, ctx);
      case "ignored-stop":
        if (this.finalServing?.phase !== "signalled") return undefined;
        this.finalServing = { ...this.finalServing, phase: "ignored" };
        return undefined;
      case "checked":
        return this.checked(event, ctx);
      case "paused":
        return this.paused(event.isPaused, ctx);
      case "warning":
        this.latest = withoutWarning(this.latest);
        return this.amend(toWarning(event.message, "engine"));
      case "spawned":
      case "settled":
        return undefined; // Only leased-engine.ts and start-limiter.ts act on these events.
    }
  }

  /** Applies the data plane's report on the target ports. */
  updateRotation(change: Pick<TaskStatus, "inRotation" | "listens"> & TaskWarning): void {
    if (this.latest.state !== "running" || this.drainUntil !== undefined || this.stopAsked) return;
    const before = this.latest;
    const isReplaced = change.inRotation === true || change.warning !== undefined;
    this.latest = { ...(isReplaced ? withoutWarning(before) : before), ...change };
    // A report that repeats the current status, as for a task without ports, is not a change.
    const { inRotation, warning } = this.latest;
    const isChanged = inRotation !== before.inRotation || warning !== before.warning;
    if (isChanged || change.listens !== undefined) this.statusChanged = true;
  }

  /** Applies the data plane's report on the open requests of a draining task. */
  updateDrain(awaitsRequests: boolean): void {
    this.awaitsRequests = awaitsRequests;
    this.reportUntil = undefined;
  }

  noteServerError(): void {
    this.hasAnsweredError = true;
  }

  /** Does whatever the current state requires. Idempotent. */
  advance(ctx: TaskContext): void {
    if (this.isTerminal()) return this.withdraw(ctx);
    if (this.latest.state === "assigned" && this.assigned !== undefined) {
      this.move("accepted", ctx, { message: "accepted" });
      this.recordChanged = true;
    }
    if (this.isIdle()) return;
    if (this.wantsStop()) return this.stop(ctx);
    const isUnstarted = this.latest.state === "accepted" || this.latest.state === "ready";
    if (isUnstarted && ctx.holds?.(this) === true) return;
    if (this.latest.state === "accepted") this.prepare(ctx);
    const isDue = this.latest.state === "ready" && this.wanted === "running";
    if (isDue && ctx.starts.admits(this.taskId)) {
      this.move("starting", ctx, { message: "starting" });
      ctx.emit({ kind: "start", taskId: this.taskId });
    }
    if (this.health?.takeDue(ctx.now) === true) {
      const spec = buildHealthCheckSpec(this.assigned, ctx.defaults, this.health.check);
      if (spec !== undefined) ctx.emit({ kind: "check", spec });
    }
    if (this.latest.state === "running") this.announce(ctx);
  }

  /** Ids of the secrets and configs that the task needs before it can be prepared. */
  awaitedFiles(): readonly string[] {
    const { state } = this.latest;
    if (state !== "assigned" && state !== "accepted") return [];
    return (this.assigned?.spec.process.files ?? []).map(({ id }) => id);
  }

  private wantsStop(): boolean {
    if (this.leaving || (this.health?.state === "unhealthy" && !this.latest.unhealthy)) return true;
    return this.wanted === "shutdown" || this.wanted === "remove";
  }

  private prepare(ctx: TaskContext): void {
    const assignment = this.assigned;
    assert(assignment !== undefined, `${this.taskId} is accepted without an assignment`);
    // The leader sends the values, so a restarted agent must wait for a session.
    if (this.awaitedFiles().some((id) => !ctx.files.has(id))) return;
    this.move("preparing", ctx, { message: "preparing" });
    const spec = buildRunSpec(assignment, ctx.defaults, ctx.files);
    // A template fails by its text, which a recording hides.
    const { error } = ctx.noted({ error: spec.ok ? undefined : spec.error });
    if (error !== undefined) this.rejected({ error }, ctx);
    else if (spec.ok) ctx.emit({ kind: "prepare", spec: spec.value });
  }

  private prepared(ctx: TaskContext): void {
    if (this.latest.state === "preparing") this.move("ready", ctx, { message: "prepared" });
  }

  private started(
    event: Extract<EngineEvent, { readonly kind: "started" }>,
    ctx: TaskContext,
  ): void {
    const { pid } = event;
    if (this.latest.state !== "starting") return;
    this.beginChecks(ctx, event);
    if (this.stopAsked) this.health?.stop();
    if (this.health === undefined) return this.move("running", ctx, { message: "started", pid });
    this.amend({ message: "waiting for its health check", pid });
    this.reportsOutputAt = later(ctx.now, HEALTH_OUTPUT_DELAY_MS);
  }

  private beginChecks(ctx: TaskContext, { imageHealth }: Pick<AdoptedTask, "imageHealth">): void {
    const check = this.assigned?.spec.process.health ?? imageHealth;
    if (check !== undefined)
      this.health = new HealthMonitor(check, ctx.now, this.isAdopted ? "adopted" : "task");
  }

  /** Applies a health check's result. As in Swarm, a task is `running` only once healthy. */
  private checked(
    event: Extract<EngineEvent, { readonly kind: "checked" }>,
    ctx: TaskContext,
  ): void {
    this.health?.checked(ctx.now, event);
    const { state, pid, unhealthy = false } = this.latest;
    if (state === "starting" && this.health?.state === "healthy") {
      this.move("running", ctx, { message: "healthy", ...(pid === undefined ? {} : { pid }) });
    } else if (state === "starting") this.reportOutput(event.output, ctx.now);
    // The leader knows whether the other replicas fail too, so it decides whether the task stops.
    if (state !== "running" || !this.assigned?.reportsUnhealthy) return;
    if (this.health === undefined || unhealthy === (this.health.state === "unhealthy")) return;
    this.latest = withHealth(this.latest, unhealthy ? undefined : this.health.reason);
    this.statusChanged = true;
  }

  private reportOutput(output: string, now: Instant): void {
    if (output === this.latest.output || now < (this.reportsOutputAt ?? now)) return;
    this.reportsOutputAt = later(now, this.outputPauseMs);
    this.outputPauseMs = Math.min(2 * this.outputPauseMs, HEALTH_OUTPUT_PAUSE_MS_MAX);
    this.amend({ output });
  }

  /** A paused task stays running and in rotation, as in Docker. Only its health checks stop. */
  private paused(isPaused: boolean, ctx: TaskContext): void {
    const { paused: _, ...status } = this.latest;
    this.latest = isPaused ? { ...status, paused: true } : status;
    this.statusChanged = true;
    if (isPaused) this.health?.pause();
    else if (!this.stopAsked) this.health?.resume(ctx.now);
  }

  /** As in Swarm, an error before the start means `rejected`, and one during the start `failed`. */
  private rejected(cause: StartError, ctx: TaskContext): void {
    if (this.latest.state === "starting") this.failedToStart(cause, ctx);
    else this.move("rejected", ctx, { message: this.latest.message, ...describeRejection(cause) });
  }

  /** Only a container that could not start has an exit code. */
  private failedToStart(cause: StartError, ctx: TaskContext): void {
    const details =
      cause.exitCode === undefined
        ? describeRejection(cause)
        : {
            error: `${START_FAILED_PREFIX}${cause.error}`,
            errorCode: "start-failed" satisfies MessageCode,
            exitCode: cause.exitCode,
            ...(cause.outOfMemory && { outOfMemory: cause.outOfMemory }),
          };
    this.move("failed", ctx, { message: this.latest.message, ...details });
  }

  private ended(end: ProcessEnd, wasStopped: boolean, ctx: TaskContext): void {
    const unhealthy = this.health?.state === "unhealthy" ? this.health.reason : undefined;
    // The program may have failed only because what it depends on was stopped first.
    const isCutShort = this.machineStops && end.exitCode !== 0;
    const isInShutdown = this.leaving || end.isLost === true;
    const stopped = wasStopped || isCutShort || (isInShutdown && mayEndForGood(this.assigned, end));
    const context = { stopped, unhealthy, assignment: this.assigned, message: this.latest.message };
    const { state, ...details } = buildFinalStatus(end, context);
    this.move(state, ctx, details);
  }

  private stop(ctx: TaskContext): void {
    const state = this.latest.state;
    if (state !== "starting" && state !== "running") {
      this.move("shutdown", ctx, { message: "shutdown" });
      return this.withdraw(ctx);
    }
    if (this.stopAsked) return this.serveUntilKill(ctx);
    this.health?.stop();
    if (this.drainUntil === undefined && this.serves()) {
      // T4: leave the rotation first. The stop signal follows after the drain delay.
      if (this.machineStops) this.drainTimeoutMs = getShutdownDrainMs(this.assigned);
      const plan = planDrain(ctx.now, this.assigned, this.drainTimeoutMs);
      this.drainUntil = plan.drainUntil;
      this.requestsUntil = plan.requestsUntil;
      this.reportUntil = plan.reportUntil;
      this.amend({ inRotation: false, message: "draining" });
      this.announce(ctx);
    }
    if (this.drainUntil !== undefined && this.isDraining(this.drainUntil, ctx)) return;
    if (this.drainUntil !== undefined) this.finalServing = planFinalServing(ctx.now, this.assigned);
    this.drainUntil = undefined;
    this.stopAsked = true;
    this.amend({ inRotation: false, message: "stopping" });
    const graceMs = this.assigned?.stopGraceMs;
    ctx.emit({ kind: "stop", taskId: this.taskId, ...(graceMs === undefined ? {} : { graceMs }) });
  }

  /** Ends the drain of a task that has ignored its stop signal, and later begins it again. */
  private serveUntilKill(ctx: TaskContext): void {
    if (this.finalServing === undefined) return;
    const isWanted = this.mayServeUntilKill && !this.leaving && !this.discarded;
    const isAllowed = isWanted && this.health?.state !== "unhealthy" && !this.hasAnsweredError;
    const wasServing = this.isServingUntilKill();
    this.finalServing = advanceFinalServing(ctx.now, this.finalServing, isAllowed);
    if (wasServing === this.isServingUntilKill()) return;

    this.latest = withoutWarning(this.latest);
    this.amend(wasServing ? {} : IGNORES_STOP_WARNING);
    this.postTask(ctx, wasServing);
  }

  /** True until the drain delay is over, and then while the task waits for its open requests. */
  private isDraining(until: Instant, ctx: TaskContext): boolean {
    const { requestsUntil = ctx.now, isWaiting } = this;
    if (!isWaiting && ctx.now < until) return true;
    // Whoever stops only the worker has its own deadlines. A task that hangs finishes no request.
    const isStuck = this.health?.state === "unhealthy" || this.latest.paused === true;
    if ((this.leaving && !this.machineStops) || isStuck) return false;
    const pollAt = findReportPollTime(ctx.now, this.reportUntil);
    this.drainUntil = pollAt ?? until;
    if (pollAt !== undefined) return true;
    if (!this.awaitsRequests) return false;
    if (ctx.now >= requestsUntil) {
      if (isWaiting) this.note(ctx, "warn", "stopping a task that still has open requests");
      return false;
    }
    if (isWaiting) return true;
    this.drainUntil = requestsUntil;
    this.isWaiting = true;
    this.amend({ message: "draining: waiting for open requests" });
    this.note(ctx, "info", "waiting for a task's open requests before its stop signal");
    return true;
  }

  private note(ctx: TaskContext, level: "info" | "warn", message: string): void {
    const { taskId, drainTimeoutMs } = this;
    const name = this.assigned && taskName(this.assigned);
    ctx.emit({ kind: "note", level, message, fields: { taskId, name, drainTimeoutMs } });
  }

  private serves(): boolean {
    const { ports = [], networks } = this.assigned ?? {};
    const isReached = ports.length > 0 || networks !== undefined;
    // A task that left rotation may serve as a suspect, and an adopted one as announced before.
    return (this.latest.inRotation !== undefined || this.isAdopted) && isReached;
  }

  /** Tells the data plane about a running task: once, and when it drains or its health changes. */
  private announce(ctx: TaskContext): void {
    const draining = this.drainUntil !== undefined;
    const isKnown = this.announced && this.announcedUnhealthy === this.latest.unhealthy;
    if ((isKnown && !draining) || this.assigned === undefined) return;
    this.announced = true;
    this.announcedUnhealthy = this.latest.unhealthy;
    // Only TCP ports are probed, so a task without any enters the rotation at once.
    const isProbed = listTargetPorts(this.assigned).length > 0;
    const unserved = !isProbed || this.assigned.address === undefined;
    if (unserved && !draining) this.updateRotation({ inRotation: true });
    this.postTask(ctx, draining);
  }

  private postTask(ctx: TaskContext, draining: boolean): void {
    const { assigned, latest } = this;
    const status = { ...latest, draining, stopping: this.isServingUntilKill() };
    const task = assigned && buildLocalTask(assigned, ctx.defaults, status);
    if (task !== undefined) ctx.emit({ kind: "data-plane", message: { kind: "task", task } });
  }

  private withdraw(ctx: TaskContext): void {
    if (!this.announced) return;
    this.announced = false;
    ctx.emit({ kind: "data-plane", message: { kind: "task-gone", taskId: this.taskId } });
  }

  private move(
    state: TaskState,
    ctx: TaskContext,
    details: Details & { readonly message: string },
  ): void {
    const from = this.latest.state;
    assert(transitionOwner(from, state) === "agent", `task ${this.taskId}: ${from} -> ${state}`);
    const kept = state === "running" ? {} : pickWarning(this.latest);
    const cause = state === "shutdown" && this.machineStops && { message: NODE_SHUT_DOWN_MESSAGE };
    this.latest = { ...kept, ...details, ...cause, state, at: ctx.wall };
    this.statusChanged = true;
    if (!isTerminal(state)) return;
    this.drainUntil = undefined;
    this.health?.stop();
    this.recordChanged = true;
  }

  private amend(details: Details): void {
    this.latest = { ...this.latest, ...details };
    this.statusChanged = true;
  }
}

/** See manager/src/store/unused-port.ts. An assignment without its spec has no address either. */
function hasLostPorts(known: Assignment, next: Assignment): boolean {
  return known.ports.length > 0 && next.ports.length === 0 && next.address !== undefined;
}

/** Takes the fields of `next` that may change while a task runs. Returns `known` if none did. */
function mergeStopRules(known: Assignment, next: Assignment): Assignment {
  const { reportsUnhealthy = known.reportsUnhealthy, stopGraceMs = known.stopGraceMs } = next;
  if (reportsUnhealthy === known.reportsUnhealthy && stopGraceMs === known.stopGraceMs)
    return known;
  return {
    ...known,
    ...(reportsUnhealthy === undefined ? {} : { reportsUnhealthy }),
    ...(stopGraceMs === undefined ? {} : { stopGraceMs }),
  };
}
