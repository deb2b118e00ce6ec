/**
 * Decides when a node starts a task by itself, because it has no leader (docs/internals/node.md).
 * A task that ends becomes terminal as always. If no session begins in time, the agent asks its
 * host's gate, and then replaces the task with a new run under the same id.
 *
 * An end may or may not be in the store when its session is lost, and nothing here depends on
 * which. A leader that has it orders the task to stop, and the successor waits (R3).
 *
 * Invariants:
 *   R1. A task starts without a leader's order only while no session is live, only after the gate
 *       has admitted it, and only if its last desired state is `running`.
 *   R2. Singletons and jobs never do.
 *   R3. No task is prepared or started while a restarted task that it conflicts with has to stop.
 *   R4. A restarted task is never reported in an earlier state than `starting`, or than `running`
 *       once it has run.
 */
import { must } from "@skein/common/assert";
import { compareIds, type TaskId } from "@skein/common/ids";
import { type TaskStatus, taskName } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { earliest, type Instant, later } from "@skein/common/time";
import type { Assignment } from "@skein/common/wire/dispatch-messages";
import type { AdoptedTask } from "../engine/engine.ts";
import { LEADERLESS_AFTER_START_MS, LEADERLESS_MS } from "../limits.ts";
import type { GateInput, WaitingTask } from "./protocol.ts";
import {
  beginNextRun,
  clearRestartCause,
  createRestartState,
  findLeaderOnlyReason,
  planNextRun,
  type RestartState,
  toReportedStatus,
  updateRestartRecord,
  wantsAnotherRun,
} from "./restart-state.ts";
import { AgentTask, type TaskContext } from "./task.ts";
import { haveConflict, listConflicting } from "./task-conflict.ts";
import type { RestartRecord, TaskRecord } from "./task-record.ts";

/** Pause before the gate is asked again about a task that it refused. */
const GATE_RETRY_MS = 5000;
/** A gate that has not responded by then is asked again. */
const GATE_TIMEOUT_MS = 15_000;

export class LocalRestarts {
  private readonly tasks: ReadonlyMap<TaskId, AgentTask>;
  private readonly states = new Map<TaskId, RestartState>();
  /** Tasks that should run and do not. */
  private readonly waiting = new Set<TaskId>();
  /** Restarted tasks that have not ended. */
  private readonly restarted = new Set<TaskId>();
  /** From this time on the node acts alone. Undefined during a session. */
  private aloneAt: Instant | undefined;
  private leaving: "agent" | "tasks" | "machine" | undefined;

  constructor(tasks: ReadonlyMap<TaskId, AgentTask>) {
    this.tasks = tasks;
  }

  /** Call once the tasks are restored and before they advance. */
  restore(records: readonly TaskRecord[], found: readonly AdoptedTask[], ctx: TaskContext): void {
    this.aloneAt = later(ctx.now, LEADERLESS_AFTER_START_MS);
    const byId = new Map(found.map((one) => [one.taskId, one]));
    for (const { assignment, status, restart = {} } of records) {
      const { taskId } = assignment;
      const task = must(this.tasks.get(taskId), "a restored task");
      const state = createRestartState(restart);
      this.states.set(taskId, state);
      // Without a cause, it was stopped on purpose or under an earlier release.
      state.hasEnded = isTerminal(status.state) && restart.cause === undefined;
      if (assignment.hasStandby) state.endedEarlier = true;
      if (isTerminal(status.state)) continue;
      const process = byId.get(taskId);
      // A crash of the machine may have lost the task's directory.
      if (process === undefined && (restart.hasRun || restart.count !== undefined)) {
        task.found({ taskId, state: "exited" }, ctx);
      }
      if (!task.isTerminal()) delete state.endedEarlier;
      if (!task.isTerminal()) clearRestartCause(state);
      else if (restart.cause === undefined) {
        const isLost = process?.isLost === true && task.status().state !== "complete";
        updateRestartRecord(state, { cause: isLost ? "reboot" : "exit" });
      }
      state.isUnconfirmed = task.status().state === "assigned";
      this.setVolumes(taskId, restart.volumes === undefined ? process?.volumes : undefined);
    }
  }

  /** Call after each input. */
  followSession(isLive: boolean, now: Instant): void {
    if (!isLive) this.aloneAt ??= later(now, LEADERLESS_MS);
    else this.aloneAt = undefined;
  }

  leave(options: { readonly keepTasks: boolean; readonly machineStops?: boolean }): void {
    if (options.keepTasks) this.leaving = "agent";
    else this.leaving = options.machineStops === true ? "machine" : "tasks";
  }

  /** Notes that a leader has assigned the task. Returns the assignment that applies. */
  confirm(assignment: Assignment): Assignment {
    const state = this.states.get(assignment.taskId);
    if (state === undefined) return assignment;
    state.isUnconfirmed = false;
    if (state.saved.startedAlone) updateRestartRecord(state, { startedAlone: false });
    // The leader only follows the machine's shutdown here. It has not withdrawn the task.
    const isKept = this.leaving === "machine" && state.saved.cause !== undefined;
    return isKept && assignment.desired === "shutdown"
      ? { ...assignment, desired: "running" }
      : assignment;
  }

  /**
   * Applies the leader's orders to restarted tasks ahead of the rest of its message, which may name
   * their successors first (R3).
   */
  applyStops(put: readonly Assignment[], removed: readonly TaskId[]): void {
    for (const assignment of put.filter(({ taskId }) => this.restarted.has(taskId))) {
      this.tasks.get(assignment.taskId)?.want(this.confirm(assignment).desired);
    }
    for (const taskId of removed) if (this.restarted.has(taskId)) this.tasks.get(taskId)?.discard();
  }

  /** Remembers the copies of volumes that a task uses. A later run must find the same ones. */
  setVolumes(taskId: TaskId, volumes: RestartRecord["volumes"]): void {
    const state = this.states.get(taskId);
    if (state !== undefined && volumes !== undefined) updateRestartRecord(state, { volumes });
  }

  /** True if the task may be neither prepared nor started now (R1, R3). */
  holds(task: AgentTask): boolean {
    if (this.states.get(task.taskId)?.isUnconfirmed === true) return true;
    const own = task.assignment();
    return [...this.restarted].some((taskId) => {
      const other = this.tasks.get(taskId)?.assignment();
      if (own === undefined || other === undefined || taskId === task.taskId) return false;
      return other.desired !== "running" && haveConflict(own, other);
    });
  }

  /** Call after a task has advanced. Returns the tasks that it may have held until now (R3). */
  observe(task: AgentTask, ctx: TaskContext): readonly TaskId[] {
    const { taskId } = task;
    const assignment = task.assignment();
    if (assignment === undefined) return [];
    const state = this.states.get(taskId) ?? createRestartState();
    this.states.set(taskId, state);
    if (task.status().state === "running" && state.runningSince === undefined) {
      state.runningSince = ctx.now;
      if (!state.saved.hasRun) updateRestartRecord(state, { hasRun: true });
    }
    this.updateCause(task, state);
    const endsNow = task.isTerminal() && !state.hasEnded;
    state.hasEnded = task.isTerminal();
    const isWanted = task.desired() === "running" && this.leaving === undefined;
    const run = { assignment, status: task.status(), wall: ctx.wall };
    const isNew = endsNow
      ? wantsAnotherRun(state.saved, run)
      : state.isUnconfirmed && !this.waiting.has(taskId);
    if (!isWanted || !(state.hasEnded || state.isUnconfirmed)) this.waiting.delete(taskId);
    else if (isNew) {
      this.waiting.add(taskId);
      state.dueAt = planNextRun(state, assignment, ctx.now);
    }
    if (state.saved.count !== undefined && !state.hasEnded) this.restarted.add(taskId);
    if (!state.hasEnded || !this.restarted.delete(taskId)) return [];
    return listConflicting(this.tasks.values(), assignment);
  }

  /** The task's part of its record, and whether that has changed since the last call. */
  takeRecord(taskId: TaskId): { readonly restart?: RestartRecord; readonly isChanged: boolean } {
    const state = this.states.get(taskId);
    if (state === undefined) return { isChanged: false };
    const isChanged = state.isUnsaved;
    state.isUnsaved = false;
    return { restart: state.saved, isChanged };
  }

  /** The status that the leader gets (R4). */
  report(task: AgentTask): TaskStatus {
    return toReportedStatus(this.states.get(task.taskId)?.saved ?? {}, task.status());
  }

  forget(taskId: TaskId): void {
    this.states.delete(taskId);
    this.waiting.delete(taskId);
  }

  wakeAt(): Instant | undefined {
    const { aloneAt } = this;
    if (aloneAt === undefined || this.leaving !== undefined) return undefined;
    let at: Instant | undefined;
    for (const taskId of this.waiting) at = earliest(at, this.states.get(taskId)?.dueAt);
    return at !== undefined && at < aloneAt ? aloneAt : at;
  }

  /** Asks the gate about the tasks that are due. */
  wake(ctx: TaskContext): void {
    if (!this.isAlone(ctx.now)) return;
    const requests = this.listWaiting().flatMap(({ state, assignment }) => {
      if (state.dueAt === undefined || ctx.now < state.dueAt) return [];
      const reason = findLeaderOnlyReason(assignment, state); // R2
      state.isAsked = reason === undefined;
      state.dueAt = state.isAsked ? later(ctx.now, GATE_TIMEOUT_MS) : undefined;
      if (reason !== undefined) explainWait(state, assignment, reason, ctx);
      const cause = state.saved.cause ?? "reboot";
      return state.isAsked ? [{ assignment: withOwnVolumes(assignment, state), cause }] : [];
    });
    if (requests.length > 0) ctx.emit({ kind: "ask-gate", requests });
  }

  /** Applies the gate's response. Returns the tasks to advance. Each replaces its earlier run. */
  admit({ admitted, refused }: GateInput, ctx: TaskContext): readonly AgentTask[] {
    if (!this.isAlone(ctx.now)) return []; // R1
    const reasons = new Map(refused.map(({ taskId, reason }) => [taskId, reason]));
    return this.listWaiting().flatMap(({ task, state, assignment }) => {
      const reason = reasons.get(task.taskId);
      if (!state.isAsked || (reason === undefined && !admitted.includes(task.taskId))) return [];
      state.isAsked = false;
      if (reason === undefined) return this.start(task, state, assignment, ctx);
      state.dueAt = later(ctx.now, GATE_RETRY_MS);
      explainWait(state, assignment, reason, ctx);
      return [];
    });
  }

  /** The tasks that would run if there were a leader, and why each waits. */
  listReasons(): readonly WaitingTask[] {
    if (this.aloneAt === undefined) return [];
    return this.listWaiting().flatMap(({ state: { reason }, assignment }) =>
      reason === undefined ? [] : { taskId: assignment.taskId, name: taskName(assignment), reason },
    );
  }

  private start(task: AgentTask, state: RestartState, assignment: Assignment, ctx: TaskContext) {
    const { taskId } = task;
    this.waiting.delete(taskId);
    state.isUnconfirmed = false;
    state.reason = undefined;
    updateRestartRecord(state, { startedAlone: true });
    if (!task.isTerminal()) return task;
    const next = beginNextRun(state, { assignment, status: task.status(), wall: ctx.wall });
    this.states.set(taskId, next);
    const { count = 1, after = "" } = next.saved;
    ctx.emit({ kind: "restarted", taskId, name: taskName(assignment), count, after });
    const run = new AgentTask(taskId, ctx.wall);
    run.assign(withOwnVolumes(assignment, state));
    return run;
  }

  /** A task that the node's own shutdown stops starts again only if the machine went down. */
  private updateCause(task: AgentTask, state: RestartState): void {
    if (this.leaving === "tasks") return clearRestartCause(state);
    if (state.hasEnded || state.saved.cause !== undefined || task.desired() !== "running") return;
    if (this.leaving === "machine") updateRestartRecord(state, { cause: "shutdown" });
    else if (task.isTerminal()) updateRestartRecord(state, { cause: "exit" });
  }

  private isAlone(now: Instant): boolean {
    return this.aloneAt !== undefined && now >= this.aloneAt && this.leaving === undefined;
  }

  private listWaiting() {
    return [...this.waiting].toSorted(compareIds).map((taskId) => {
      const task = must(this.tasks.get(taskId), "a waiting task");
      const state = must(this.states.get(taskId), "a waiting task's state");
      return { task, state, assignment: must(task.assignment(), "a waiting task's assignment") };
    });
  }
}

/** The leader's list is as old as the assignment, when the volumes may have had no data yet. */
function withOwnVolumes(assignment: Assignment, { saved }: RestartState): Assignment {
  return saved.volumes ? { ...assignment, requiredVolumes: saved.volumes } : assignment;
}

function explainWait(state: RestartState, task: Assignment, reason: string, ctx: TaskContext) {
  const isNew = ctx.noted(state.reason !== reason); // A recording hides the text.
  state.reason = reason;
  if (!isNew) return;
  const fields = { taskId: task.taskId, name: taskName(task), reason };
  ctx.emit({ kind: "note", level: "warn", message: "a task waits for a leader", fields });
}
