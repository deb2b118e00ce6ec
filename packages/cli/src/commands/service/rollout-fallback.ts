/**
 * Estimates a rollout from a service and its tasks, for managers up to 0.4, which report none. The
 * estimate needs the task history, and does not notice that a change was superseded.
 */
import type { ApiService, ApiTask } from "@skein/common/api/objects";
import type { Rollout, SpecRollout } from "@skein/common/api/rollout";
import type { ExplainResponse } from "@skein/common/api/skein-responses";
import { readMessageValues } from "@skein/common/model/message-codes";
import { getServiceName, getTaskSlot } from "../shared/requests.ts";
import { hasTaskErrorCode } from "./advice.ts";

/** As in the manager's rollout-slot.ts. */
const FAILURES_MAX = 3;
const REJECTIONS_MAX = 2;
const STEADY_MS = 2000;
const STEADY_WITH_PORT_MS = 1000;

type Outcome = Omit<SpecRollout, "desired" | "ready" | "completed">;

export interface ServiceSnapshot {
  readonly service: ApiService;
  readonly tasks: readonly ApiTask[];
  readonly explained: Pick<ExplainResponse, "serving" | "problems" | "job">;
}

export interface EstimateOptions {
  /** The caller has just replaced the spec, which clears the status of earlier updates. */
  readonly isSpecNew?: boolean;
  /** The caller deployed the service's stack, so a held change is waited for too. */
  readonly awaitsHeld?: boolean;
}

export class RolloutEstimator {
  readonly #awaitsHeld: boolean;
  readonly #firstSeen = new Map<string, number>();
  /** An update was under way, so a rollback means that it failed. */
  #isUpdate: boolean;
  /** Once completed, a rollback has lost its cause, and looks like one that a user asked for. */
  #rollback: Outcome | undefined;

  constructor({ isSpecNew = false, awaitsHeld = false }: EstimateOptions) {
    this.#isUpdate = isSpecNew;
    this.#awaitsHeld = awaitsHeld;
  }

  estimate(snapshot: ServiceSnapshot, now: number): Rollout {
    const { HeldChange: held, JobStatus: job } = snapshot.service;
    const current = job === undefined ? this.#checkService(snapshot, now) : checkJob(snapshot);
    if (this.#awaitsHeld && held !== undefined) {
      const names = held.DependsOn.replaceAll(/=\w+/g, "").replaceAll(",", ", ");
      return held.Err === undefined
        ? { ...current, state: "progressing", cause: "held", reason: `waiting for ${names}` }
        : { ...current, state: "failed", cause: "change-rejected", reason: held.Err };
    }
    this.#rollback ??= this.#findRollback(snapshot);
    if (this.#rollback === undefined || current.cause === "rollback-paused") return current;
    return { ...current, ...this.#rollback, current };
  }

  #findRollback(snapshot: ServiceSnapshot): Outcome | undefined {
    const state = snapshot.service.UpdateStatus?.State;
    this.#isUpdate ||= state === "updating";
    const failure = describeFailedUpdate(snapshot, "rolled-back");
    if (state === "rollback_started" && failure.taskId !== undefined) return failure;
    const isMissed = this.#isUpdate && state === "rollback_completed";
    return isMissed ? { ...failure, reason: "update rolled back" } : undefined;
  }

  #checkService(snapshot: ServiceSnapshot, now: number): SpecRollout {
    const { service, tasks, explained } = snapshot;
    const wanted = listNewest(tasks.filter((task) => /^(running|ready)$/.test(task.DesiredState)));
    const running = wanted.filter(({ Status }) => Status.State === "running");
    const ended = getRestartCondition(service) === "any" ? [] : listNewest(tasks);
    const completed = ended.filter(({ Status }) => Status.State === "complete").length;
    const { Global, Replicated } = service.Spec.Mode ?? {};
    // A global service that has a node but no task yet lists no problem.
    const slots = Math.max(wanted.length, completed, explained.problems?.length ? 0 : 1);
    const desired = Global === undefined ? (Replicated?.Replicas ?? 0) : slots;
    const ready = Math.min(running.length, explained.serving ?? running.length);
    const counts = { desired, ready, completed };
    const update = service.UpdateStatus?.State ?? "";
    if (update.endsWith("paused")) {
      const cause = update === "paused" ? "update-paused" : "rollback-paused";
      return { ...counts, ...describeFailedUpdate(snapshot, cause) };
    }
    for (const { ID } of tasks.filter(isAlive))
      this.#firstSeen.set(ID, this.#firstSeen.get(ID) ?? now);
    if (update === "updating" || update === "rollback_started") {
      return { ...counts, state: "progressing", cause: "updating" };
    }
    if (running.length + completed !== desired) {
      return { ...counts, ...(findRepeatedFailure(snapshot) ?? describeWait(wanted)) };
    }
    if (ready < running.length) {
      const problem = explained.problems?.find(({ isFinal }) => isFinal);
      const why = problem && { cause: "wrong-address", reason: problem.problem };
      return { ...counts, state: "blocked", cause: "not-serving", ...why };
    }
    const steadyMs = service.Endpoint.Ports?.length ? STEADY_WITH_PORT_MS : STEADY_MS;
    const isSteady = running.every(({ ID }) => now - (this.#firstSeen.get(ID) ?? 0) >= steadyMs);
    return { ...counts, state: isSteady ? "complete" : "progressing" };
  }
}

function checkJob(snapshot: ServiceSnapshot): SpecRollout {
  const { service, tasks, explained } = snapshot;
  const run = service.JobStatus?.JobIteration.Index ?? 0;
  const ours = tasks.filter((task) => (task.JobIteration?.Index ?? 0) === run);
  const completed = ours.filter(({ Status }) => Status.State === "complete").length;
  const nodes = Math.max(1, new Set(ours.map(({ NodeID }) => NodeID)).size);
  const desired = service.Spec.Mode?.ReplicatedJob?.TotalCompletions ?? nodes;
  const counts = { desired, ready: 0, completed };
  const isScheduled = service.Spec.Labels?.["skein.schedule"] !== undefined;
  if (completed === desired || isScheduled || explained.job?.state === "restored") {
    return { ...counts, state: "complete" };
  }
  if (explained.job?.state === "failed") {
    const failure = { ...findRepeatedFailure(snapshot, 1), cause: "task-ended" };
    return { ...counts, state: "failed", reason: "the job failed", ...failure };
  }
  const wait = ours.some(isAlive) ? ({ state: "progressing" } as const) : describeWait(ours);
  return { ...counts, ...(findRepeatedFailure(snapshot) ?? wait) };
}

/** Tasks do not tell a slow start from one that is stuck. */
function describeWait(tasks: readonly ApiTask[]): Outcome {
  const task = tasks.find(({ Status }) => Status.State === "pending" && Status.Err);
  if (task === undefined)
    return { state: "blocked", ...(tasks.length === 0 && { cause: "no-node" }) };
  const cause = hasTaskErrorCode(task, "limits-unsupported") ? "limits-unsupported" : "no-node";
  return { state: "blocked", cause, reason: task.Status.Err ?? "", taskId: task.ID };
}

/** Describes a slot whose attempts have all failed since the service last changed. */
function findRepeatedFailure(
  { service, tasks }: ServiceSnapshot,
  attemptsMin?: number,
): Outcome | undefined {
  const since = Date.parse(service.JobStatus?.LastExecution ?? service.UpdatedAt);
  const condition = getRestartCondition(service);
  const attemptsMax =
    service.Spec.TaskTemplate?.RestartPolicy?.MaxAttempts || Number.POSITIVE_INFINITY;
  const isLongRunning = service.JobStatus === undefined && condition === "any";
  const ends = ["failed", "rejected", ...(isLongRunning ? ["complete"] : [])];
  const alive = new Set(tasks.filter(isAlive).map(getTaskSlot));
  const ended = tasks.filter(
    (task) => ends.includes(task.Status.State) && Date.parse(task.CreatedAt) >= since,
  );
  for (const last of listNewest(ended).filter((task) => !alive.has(getTaskSlot(task)))) {
    const count = ended.filter((task) => getTaskSlot(task) === getTaskSlot(last)).length;
    const countMax = last.Status.State === "rejected" ? REJECTIONS_MAX : FAILURES_MAX;
    // A task that the cluster replaces is no longer wanted.
    const isFinal =
      condition === "none" || (count > attemptsMax && last.DesiredState === "running");
    if (!isFinal && count < (attemptsMin ?? countMax)) continue;
    const reason = `${getServiceName(service)}.${getTaskSlot(last)} ${describeExit(last, count)}`;
    const cause = isFinal ? "task-ended" : "crash-loop";
    return { state: "failed", cause, reason, taskId: last.ID };
  }
  return undefined;
}

function describeExit({ Status: { State, Err = "" } }: ApiTask, count: number): string {
  if (State === "rejected") return `was rejected (${Err})`;
  if (State !== "complete") return `failed ${count === 1 ? "once" : `${count} times`} (${Err})`;
  const hint = "use --mode replicated-job for a program that exits";
  return `ended ${count} times with exit code 0 but should keep running (${hint})`;
}

function describeFailedUpdate({ service, tasks }: ServiceSnapshot, cause: string): Outcome {
  const { FailedTask, Message = "" } = service.UpdateStatus ?? {};
  const taskId = FailedTask ?? readMessageValues(Message, "failed-task")[0];
  const error = tasks.find(({ ID }) => taskId !== undefined && ID === taskId)?.Status.Err;
  const reason = `${Message}${error ? ` (${error})` : ""}`;
  return { state: "failed", cause, reason, ...(taskId !== undefined && { taskId }) };
}

/** The newest task of each slot. After a blue-green update, older tasks stand by for a while. */
function listNewest(tasks: readonly ApiTask[]): readonly ApiTask[] {
  const oldestFirst = tasks.toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt));
  return [...new Map(oldestFirst.map((task) => [getTaskSlot(task), task])).values()];
}

function isAlive({ Status }: ApiTask): boolean {
  return Status.State === "running" || Status.State === "starting";
}

function getRestartCondition(service: ApiService): string {
  return service.Spec.TaskTemplate?.RestartPolicy?.Condition || "any";
}
