/**
 * The controller of volume sets (docs/internals/volumes.md). It runs after every change of the
 * store, so it returns at once for a cluster without sets, and skips sets whose inputs are
 * unchanged.
 */
import { taskId } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { slotKey, type Task } from "@skein/common/model/task";
import { isTerminal } from "@skein/common/model/task-state";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { addStoreTime, getRemainingMs } from "@skein/common/time";
import { type OffsitePlan } from "../../../store/backups/offsite-plan.ts";
import type { Command } from "../../../store/command.ts";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ControllerContext, ControllerDecision } from "../../../store/decision.ts";
import { batchCommands } from "../../../store/in-batches.ts";
import type { ClusterView } from "../../../store/view.ts";
import { buildFillSlotItem, buildShutdownItems } from "../../orchestrator/fill-item.ts";
import { decideSlot } from "../../orchestrator/slot-decision.ts";
import { isTaskWanted, listSlotStates } from "../../orchestrator/slot-state.ts";
import { stepBackups, stepCaptures } from "./attempts.ts";
import { getOffsitePlan } from "./coverage.ts";
import { asksForSet, listCopyGroups } from "./groups.ts";
import {
  DRAIN_FAILURES_MAX,
  describeOperation,
  isMovedByDrain,
  isSetHolding,
  isSetLocked,
} from "./holds.ts";
import { listSetServices, listSetTasks, listSlotTasks } from "./members.ts";
import { isSetWanted, planMembership } from "./membership.ts";
import { stepOperation } from "./operations.ts";
import { beginMove } from "./requests.ts";
import {
  isPlaceReady,
  patchRow,
  removeSet,
  type SetCommand,
  type SetStep,
  toShortText,
  writeSets,
} from "./rows.ts";
import { stepStandbys } from "./standbys.ts";

/**
 * How long a set that nothing else needs is kept, so that clients can read how its operation ended.
 */
const ENDED_SET_MS = 3_600_000;
/** The wait before a drain tries a move again. */
const DRAIN_RETRY_MS = 30_000;
/** Schedules follow the wall clock, which can jump. So no wait is longer than this. */
const WAIT_MS_MAX = 60_000;
/** Commands in one run. The next run continues. */
const RUN_COMMANDS_MAX = 100;

interface Run {
  readonly context: ControllerContext;
  readonly plan: OffsitePlan | undefined;
  /** False once a set has got a target in this run: the next choice must take it into account. */
  mayChoose: boolean;
}

interface Decided {
  readonly command?: SetCommand;
  readonly waitMs?: number | undefined;
}

export function reconcileVolumeSets(context: ControllerContext): ControllerDecision {
  const { view, now } = context;
  const plan = getOffsitePlan(view);
  if (view.volumeSets.size === 0 && plan === undefined && !hasAskingService(view))
    return { commands: [] };
  const membership = decideMembership(context, plan);
  const commands: Command[] = membership ? [membership] : [];
  const written = new Set(membership?.sets.map(({ id }) => id));
  const run: Run = { context, plan, mayChoose: true };
  let waitMs = Number.POSITIVE_INFINITY;
  for (const set of view.volumeSets.list()) {
    if (written.has(set.id) || commands.length >= RUN_COMMANDS_MAX) continue;
    const decided = set.operation ? decideBusySet(run, set) : decideIdleSetOnce(run, set);
    // The tasks stop first. After an abort they would otherwise be stopped once more.
    if (isSetHolding(set)) commands.push(...holdTasks(context, set));
    if (decided.command) commands.push(decided.command);
    waitMs = Math.min(waitMs, decided.waitMs ?? waitMs);
  }
  if (!Number.isFinite(waitMs)) return { commands };
  return {
    commands,
    again: addStoreTime(now, Math.ceil(Math.max(1, Math.min(waitMs, WAIT_MS_MAX)))),
  };
}

const asking = new WeakMap<readonly Service[], boolean>();

function hasAskingService(view: ClusterView): boolean {
  const services = view.services.list();
  if (!asking.has(services)) asking.set(services, services.some(asksForSet));
  return asking.get(services) === true;
}

/** For groups that needed no command: the off-site plan at that time. */
const settled = new WeakMap<object, OffsitePlan | undefined>();

function decideMembership(context: ControllerContext, plan: Run["plan"]): SetCommand | undefined {
  const groups = listCopyGroups(context.view);
  if (settled.has(groups) && settled.get(groups) === plan) return undefined;
  const command = planMembership(context);
  if (command === undefined) settled.set(groups, plan);
  return command;
}

function toDecided(before: VolumeSet, { set, waitMs }: SetStep): Decided {
  return isDeepEqual(before, set) ? { waitMs } : { command: writeSets(set) };
}

function decideBusySet(run: Run, set: VolumeSet): Decided {
  const { operation } = set;
  if (operation === undefined || (operation.target === undefined && !run.mayChoose)) return {};
  const step = stepOperation(run.context, set, operation);
  if (!("set" in step)) return { command: step };
  if (operation.target === undefined && step.set.operation?.target) run.mayChoose = false;
  return toDecided(set, step);
}

interface Seen {
  readonly inputs: readonly unknown[];
  /** The wall times between which the decision holds. */
  readonly from: number;
  readonly until: number;
}

const seen = new WeakMap<VolumeSet, Seen>();

/** Memoizes `decideIdleSet`. A set on a drained node also depends on the other sets. */
function decideIdleSetOnce(run: Run, set: VolumeSet): Decided {
  const { view, wall } = run.context;
  const owner = set.owner && view.nodes.get(set.owner.nodeId);
  const inputs = [
    ...[view.volumes.list(), view.services.list(), view.nodes.list(), run.plan],
    owner && view.tasksOfNode(owner.id),
    run.context.coldStart,
  ];
  const last = seen.get(set);
  if (
    last?.inputs.every((input, at) => input === inputs[at]) &&
    wall >= last.from &&
    wall < last.until
  ) {
    return { waitMs: last.until - wall };
  }
  const decided = decideIdleSet(run, set);
  if (decided.command === undefined && owner?.spec.availability !== "drain") {
    seen.set(set, {
      inputs,
      from: wall,
      until: wall + (decided.waitMs ?? Number.POSITIVE_INFINITY),
    });
  }
  return decided;
}

function decideIdleSet(run: Run, before: VolumeSet): Decided {
  const { context } = run;
  const steps = [
    (set: VolumeSet) => stepDrain(run, set),
    (set: VolumeSet) => stepStandbys(context, set),
    (set: VolumeSet) => stepCaptures(context, set),
    (set: VolumeSet) => stepBackups(context, set, before.captures),
  ];
  let set = before;
  let waitMs = Number.POSITIVE_INFINITY;
  for (const step of steps) {
    const next = set.operation ? { set } : step(set);
    set = next.set;
    waitMs = Math.min(waitMs, next.waitMs ?? waitMs);
  }
  if (!isDeepEqual(set, before) || isSetNeeded(context.view, before))
    return toDecided(before, { set, waitMs });
  const leftMs = (set.lastOperation ? set.lastOperation.endedAt + ENDED_SET_MS : 0) - context.wall;
  return leftMs > 0 ? { waitMs: leftMs } : { command: removeSet(set) };
}

/** The row is the only record of a standby, of retired copies and of where its history is. */
function isSetNeeded(view: ClusterView, set: VolumeSet): boolean {
  if (set.standby || set.retired.length > 0 || set.offsite || set.earlierRepositories) return true;
  const isPresent = listCopyGroups(view).some(({ sets }) => sets.includes(set));
  const services = listSetServices(view, set);
  return (isPresent || services.length > 0) && isSetWanted(view, services);
}

/** Moves the sets of a drained node, one at a time in the whole cluster. */
function stepDrain(run: Run, set: VolumeSet): SetStep {
  const { view, wall, newId } = run.context;
  if (!set.owner || view.nodes.get(set.owner.nodeId)?.spec.availability !== "drain") {
    return { set: patchRow(set, { drainFailures: undefined }) };
  }
  if (!isMovedByDrain(view, set) || !isPlaceReady(view, set.owner) || !run.mayChoose)
    return { set };
  const waitMs = getRemainingMs(set.lastOperation?.endedAt ?? 0, DRAIN_RETRY_MS, wall);
  if (set.drainFailures && waitMs > 0) return { set, waitMs };
  if (view.volumeSets.list().some(({ operation }) => operation?.isDrain)) return { set };
  const moving = beginMove(run.context, set, { isDrain: true });
  if (moving.ok) {
    run.mayChoose = false;
    return { set: moving.value };
  }
  const error = toShortText(moving.error.message);
  const lastOperation = { id: newId(), kind: "move", endedAt: wall, error } as const;
  return { set: { ...set, lastOperation, drainFailures: DRAIN_FAILURES_MAX } };
}

/**
 * Stops the tasks that mount the set, and gives their slots successors, which the scheduler holds.
 * The restart supervisor would apply the restart policy, its delay and the wait for a down node.
 */
function holdTasks(context: ControllerContext, set: VolumeSet): readonly Command[] {
  const { view, newId } = context;
  const reason = describeOperation(set);
  const current = listSlotTasks(view, set).filter(({ iteration }) => iteration === undefined);
  const running = isSetLocked(set) ? listSetTasks(view, set).filter(isTaskWanted) : [];
  const delayed = current.filter(
    ({ nodeId, desired, status }) => !nodeId && desired === "ready" && !isTerminal(status.state),
  );
  const items = [
    ...running.flatMap((task) => buildShutdownItems(task, reason)),
    ...delayed.map(({ id }) => ({ taskId: id, desired: "running" as const, reason })),
  ];
  const isDue = (task: Task, service: Service): boolean => {
    const state = listSlotStates(view, service).find((one) => one.task === task);
    if (state === undefined || task.iteration !== undefined) return false;
    return running.includes(task) || decideSlot(view, state).kind === "replace";
  };
  const ended = current.filter(({ status }) => isTerminal(status.state));
  const fills = [...running, ...ended].flatMap((task): Command[] => {
    const service = view.services.get(task.serviceId);
    const slot = view.slots.get(slotKey(task.serviceId, task.slot));
    if (!service || service.removed || !slot || !isDue(task, service)) return [];
    const item = buildFillSlotItem(service, slot, { taskId: taskId(newId()), failures: 0, reason });
    return [{ kind: "fill-slots", serviceId: service.id, items: [item] }];
  });
  // The successors come first: if the leader dies in between, no slot is left without one.
  return [
    ...fills,
    ...batchCommands(items, (batch) => ({ kind: "set-desired", items: batch }) as const),
  ];
}
