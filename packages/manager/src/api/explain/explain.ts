/**
 * `skein explain`. For a task: why it is on its node, what it waits for and until when. For a
 * service: how far its update is. For a node: what it holds and why it is not empty. The
 * explanations use the same functions that make the decisions, so they match what the cluster does.
 */

import { type Checked, notFound } from "@skein/common/api/api-error";
import type { ExplainResponse } from "@skein/common/api/skein-responses";
import { formatWallTime } from "@skein/common/api/time";
import { splitSchedule } from "@skein/common/cron-zone";
import { formatMachineFault } from "@skein/common/model/machine-fault";
import type { Node } from "@skein/common/model/node";
import { isNodeReserved } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { getJobSchedule, isJobPaused } from "@skein/common/model/service-mode";
import {
  isRestartedLocally,
  type Slot,
  slotKey,
  type Task,
  taskName,
} from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import { ok } from "@skein/common/result";
import type { StoreTime } from "@skein/common/time";
import { explainDomains } from "../../acme/problems.ts";
import { getRollout } from "../../leader/orchestrator/rollout.ts";
import { isServing, listSlotStates, type SlotState } from "../../leader/orchestrator/slot-state.ts";
import { getUpdatePhase } from "../../leader/orchestrator/update-phase.ts";
import { isFallbackTask } from "../../store/fallback.ts";
import { findNextJobTime } from "../../store/job-schedule.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { explainDrainingTask } from "../drain/tasks.ts";
import { describeHeldChange } from "../held-changes.ts";
import {
  isAtPlace,
  resolveNode,
  resolveService,
  resolveSlotName,
  resolveTask,
} from "../resolve.ts";
import { countServiceTasks } from "../services.ts";
import { listSpecDigests } from "../spec-digests.ts";
import { explainDeployment } from "../status/deployment-problems.ts";
import { describeJob } from "../status/job-summary.ts";
import { findRequestProblems } from "../status/request-problems.ts";
import { describeUpdateStatus, findServiceProblems } from "../status/service-problems.ts";
import { findSlowStart } from "../status/slow-starts.ts";
import { explainMissingTasks } from "../status/unavailable-nodes.ts";
import { findVolumeProblem } from "../volumes/problems.ts";
import { describeTaskRecoveries } from "../volumes/set-status/recovery.ts";
import { explainDefaults } from "./defaults.ts";
import { explainHosts } from "./hosts.ts";
import { explainNodeEligibility } from "./placement.ts";
import {
  describeDeferredReplacement,
  describeNotServing,
  describeRejectionRetry,
  describeSlotProblem,
  formatCount,
  formatFailureCount,
} from "./task-problem.ts";
import { explainTraffic, formatShortDuration } from "./traffic.ts";

export interface ExplainContext {
  readonly view: ClusterView;
  readonly now: StoreTime;
  /** Wall-clock time in epoch milliseconds, for schedules. */
  readonly wall: number;
}

/**
 * `reference` is tried as a slot name ("web.1"), a service, a node and a task id, in this order.
 */
export function explainObject(
  context: ExplainContext,
  reference: string,
): Checked<ExplainResponse> {
  const { view } = context;
  // A service may be named like another's task: "php8.2".
  const named = view.serviceByName(reference) ? undefined : currentTask(view, reference);
  if (named !== undefined) return ok(explainTask(context, named));
  const service = resolveService(view, reference);
  if (service.ok) return ok(explainService(context, service.value));
  const node = resolveNode(view, reference);
  if (node.ok) return ok(explainNode(context, node.value));
  const task = resolveTask(view, reference);
  if (task.ok) return ok(explainTask(context, task.value));
  return notFound("task, service or node", reference);
}

/** Returns the current task of a slot: "web.1", or "web.<node>" for a global service. */
function currentTask(view: ClusterView, reference: string): Task | undefined {
  const name = resolveSlotName(view, reference);
  const slot =
    name && view.slotsOfService(name.service.id).find((row) => isAtPlace(row, name.place));
  return slot?.taskId === undefined ? undefined : view.tasks.get(slot.taskId);
}

function explainTask(context: ExplainContext, task: Task): ExplainResponse {
  const { view, now } = context;
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  const on = node === undefined ? "on no node" : `on ${nodeName(node)}`;
  const { state, error, warning, message } = task.status;
  const details = [error, warning].map((text) => (text === undefined ? "" : `: ${text}`));
  const slot = view.slots.get(slotKey(task.serviceId, task.slot));
  const isCurrent = slot?.taskId === task.id;
  const since = formatShortDuration(now - task.stateSince);
  const isWaiting = !isTerminal(state) && task.nodeId === undefined;
  return {
    kind: "task",
    id: task.id,
    name: taskName(task),
    lines: [
      `${state} ${on} since ${since} ago (${message})${details.join("")}`,
      ...describeRole(view, task, slot),
      ...(isCurrent
        ? describeWait(context, { task, failures: slot.failures, startAt: slot.startAt })
        : []),
      ...(node === undefined || isTerminal(state) ? [] : [describePlacement(view, task, node)]),
      ...describeTaskRecoveries(view, isCurrent ? [task] : [], context.wall),
    ],
    ...(isWaiting ? { nodes: explainNodeEligibility(view, task, now) } : {}),
  };
}

/** Explains why the task has its slot, or what it is to the slot's current task. */
function describeRole(view: ClusterView, task: Task, slot: Slot | undefined): readonly string[] {
  if (isFallbackTask(task)) {
    return [`it runs until its replacement serves, and keeps its slot if it recovers first`];
  }
  if (slot?.taskId !== task.id) return ["it was replaced: its slot has a newer task"];
  if (slot.reason === undefined) return [];
  const isReinstated = view
    .tasksOfService(task.serviceId)
    .some((other) => other.slot === task.slot && other.createdAt > task.createdAt);
  if (isReinstated) return [`it got its slot back: ${slot.reason}`];
  return [`it replaced the previous task: ${slot.reason}`];
}

function describePlacement(view: ClusterView, task: Task, node: Node): string {
  if (task.pinnedTo !== undefined) return `a global service runs on every eligible node`;
  const { constraints, spread } = task.spec;
  const count = view
    .tasksOfNode(node.id)
    .filter(
      (other) => other.serviceId === task.serviceId && !isTerminal(other.status.state),
    ).length;
  const rules = [
    ...constraints,
    ...spread.map((label) => `spread over ${label}`),
    ...(task.spec.strategy === "binpack" ? ["binpack"] : []),
  ];
  const by = rules.length === 0 ? "" : ` under ${rules.join(", ")}`;
  return `placed there as the best node at that time${by}; the service has ${count} on it now`;
}

interface Waiting {
  readonly task: Task;
  readonly failures: number;
  readonly startAt: number | undefined;
}

/** Explains what the task waits for, and until when. */
function describeWait({ view, now }: ExplainContext, waiting: Waiting): readonly string[] {
  const { task, failures, startAt = 0 } = waiting;
  const service = view.services.get(task.serviceId);
  const state = service === undefined ? undefined : findSlot(view, service, task);
  if (isTerminal(task.status.state)) {
    const retry = state === undefined ? undefined : describeRejectionRetry(view, state, now);
    if (retry !== undefined) return [`it ${retry}`];
    return task.desired === "running" ? ["it has exited and will not be restarted"] : [];
  }
  const outageHold = describeDeferredReplacement(view, task, now);
  if (outageHold !== undefined) return [`it ${outageHold}`];
  if (task.desired === "ready") {
    const until = formatShortDuration(Math.max(0, startAt - now));
    const count = formatFailureCount(failures);
    return failures > 0
      ? [`it waits ${until} more before it starts: the slot's tasks failed ${count}`]
      : [`it waits for the previous task to stop, ${until} more at most`];
  }
  const unserved =
    task.status.state === "running" && !isServing(task) ? [`it ${describeNotServing(task)}`] : [];
  const status = service?.updateStatus?.state;
  const isUpdating = status === "updating" || status === "rollback_started";
  if (service === undefined || state === undefined || !isUpdating) return unserved;
  const phase = getUpdatePhase({ view, now, wall: 0, newId: () => "" }, service, state);
  if (phase.kind !== "waiting") return unserved;
  const left = formatShortDuration(phase.until - now);
  return [
    ...unserved,
    `the update gives it ${left} more to enter rotation before it counts as failed`,
  ];
}

function findSlot(view: ClusterView, service: Service, task: Task): SlotState | undefined {
  return listSlotStates(view, service).find(({ slot }) => slot.slot === task.slot);
}

function describeTaskCounts(view: ClusterView, service: Service): string {
  const { running, desired, completed } = countServiceTasks(view, service);
  if (service.job === undefined) return `${running} of ${formatCount(desired, "task")} running`;
  return `${formatCount(running, "task")} running, ${completed} completed`;
}

const RESTORED_JOB = "a rollback restored its spec without running it; earlier runs are not undone";

function explainService(context: ExplainContext, service: Service): ExplainResponse {
  const { view, now } = context;
  const states = listSlotStates(view, service);
  const update = service.updateStatus;
  const phases = new Map<string, string[]>();
  for (const state of states) {
    const { kind } = getUpdatePhase({ view, now, wall: 0, newId: () => "" }, service, state);
    const name = `${service.spec.name}.${state.slot.pinnedTo ?? state.slot.slot}`;
    const names = phases.get(kind) ?? [];
    if (names.length < NAMES_MAX) phases.set(kind, [...names, name]);
  }
  const problems = states.flatMap((state) => {
    const volume = state.task === undefined ? undefined : findVolumeProblem(view, state.task);
    return volume?.problem ?? describeSlotProblem(view, state, now) ?? describeRestart(state) ?? [];
  });
  const missing = explainMissingTasks(view, service);
  const held = describeHeldChange(view, service);
  const waiting = states.find(({ task }) => task?.status.state === "pending")?.task;
  const slowStart = findSlowStart(view, service, now)?.text;
  return {
    kind: "service",
    id: service.id,
    name: service.spec.name,
    lines: [
      states.length === 0 ? "no tasks are desired" : describeTaskCounts(view, service),
      ...[...missing, ...findRequestProblems(view, [service])].map(({ problem }) => problem),
      ...(held === undefined ? [] : [`its ${held.text}`]),
      ...(service.job?.restored ? [RESTORED_JOB] : []),
      ...explainDeployment(view, service),
      ...explainSchedule(service, context.wall),
      ...explainDefaults(service),
      ...(update === undefined ? [] : [describeUpdateStatus(view, update)]),
      ...explainTraffic(context, service),
      ...explainHosts(service.spec),
      ...explainDomains(view, service, context.wall),
      ...(update?.state === "updating" || update?.state === "rollback_started"
        ? [...phases].flatMap(([kind, names]) =>
            kind === "settled" ? [] : [`${kind}: ${names.join(", ")}`],
          )
        : []),
      ...[...new Set(problems)].slice(0, NAMES_MAX),
      ...describeTaskRecoveries(
        view,
        states.map(({ task }) => task),
        context.wall,
      ),
    ],
    ...(waiting === undefined ? {} : { nodes: explainNodeEligibility(view, waiting, now) }),
    serving: states.filter(({ task }) => task !== undefined && isServing(task)).length,
    problems: [...findServiceProblems(view, service, now, context.wall), ...missing],
    ...(slowStart && { slowStart }),
    ...describeJob(view, service, context.wall),
    rollout: getRollout(view, service, now),
    specDigests: listSpecDigests(service),
  };
}

function describeRestart({ task }: SlotState): string | undefined {
  if (task === undefined || !isRestartedLocally(task.status)) return undefined;
  return `${taskName(task)} was ${task.status.message}`;
}

/** The most names or problems to list, so that the output stays readable. */
const NAMES_MAX = 10;

function explainNode({ view, now }: ExplainContext, node: Node): ExplainResponse {
  const tasks = view.tasksOfNode(node.id).filter((task) => !isTerminal(task.status.state));
  const sum = (read: (task: Task) => number | undefined): number =>
    tasks.reduce((total, task) => total + (read(task) ?? 0), 0);
  const { state, message, since } = node.status;
  const { nanoCpus, memoryBytes, limits = [] } = node.description;
  const reservedCpus = sum(({ spec }) => spec.reservedNanoCpus) / 1e9;
  const reservedMemory = Math.round(sum(({ spec }) => spec.reservedMemoryBytes) / 1048576);
  const why = message === "" ? "" : `: ${message}`;
  const age = since === undefined ? "" : ` since ${formatShortDuration(now - since)} ago`;
  const cpus = `${reservedCpus} of ${nanoCpus / 1e9}`;
  const memory = `${reservedMemory} of ${Math.round(memoryBytes / 1048576)}`;
  return {
    kind: "node",
    id: node.id,
    name: nodeName(node),
    lines: [
      `${state}${age}${why}`,
      `availability ${node.spec.availability}${describeAdmission(node)}`,
      `${formatCount(tasks.length, "task")}; reserved ${cpus} CPUs, ${memory} MiB`,
      `limits it can enforce: ${limits.length === 0 ? "none" : limits.join(", ")}`,
      ...(node.description.faults ?? []).map(formatMachineFault),
      ...(node.spec.availability === "drain"
        ? tasks.map((task) => describeDraining(view, task, now))
        : []),
    ],
  };
}

function describeAdmission(node: Node): string {
  if (node.spec.availability === "active") return "";
  return isNodeReserved(node.spec)
    ? ", reserved: it runs only tasks whose constraints select it"
    : ": it gets no new tasks";
}

function describeDraining(view: ClusterView, task: Task, now: StoreTime): string {
  const { text, until } = explainDrainingTask(view, task, now);
  if (until === undefined) return text;
  return `${text}; ${formatShortDuration(Math.max(0, until - now))} at most`;
}

/** When a scheduled job ran, and when it runs next. */
function explainSchedule(service: Service, wall: number): readonly string[] {
  const { spec, job } = service;
  const schedule = getJobSchedule(spec.mode);
  if (schedule === undefined) return [];
  if (isJobPaused(spec.mode)) return [`it is paused; to resume it: skein scale ${spec.name}=1`];
  const next = findNextJobTime(service, wall);
  const { fields, zone = "UTC" } = splitSchedule(schedule.cron);
  const { startedAt, skipped } = job ?? {};
  return [
    ...(next === undefined
      ? []
      : [`it runs next at ${formatWallTime(next)} (${fields}, in ${zone})`]),
    ...(startedAt === undefined ? [] : [`its last run began at ${formatWallTime(startedAt)}`]),
    ...(skipped === undefined ? [] : [`its last scheduled run was skipped: ${skipped}`]),
  ];
}
