/**
 * Takes a move, a promotion or a restore through its phases (docs/internals/volumes.md).
 *
 * Invariants:
 *   S8. The switch follows a fence: the owner has confirmed its lock, or it is not ready and cannot
 *       be running a task, or the user has said that it is off.
 *   S9. A move switches only after a final capture that began under the lock.
 *   S10. A promotion or a restore that the user asked for without its owner does not switch once
 *        the owner is back with its directories.
 */

import type { Node } from "@skein/common/model/node";
import { isSingleton } from "@skein/common/model/singleton";
import { isTerminal } from "@skein/common/model/task-state";
import type { Standby, VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import { getRemainingMs, isAhead } from "@skein/common/time";
import type { ControllerContext } from "../../../store/decision.ts";
import { resolveDrainTimeoutMs } from "../../../store/drain-timeout.ts";
import { nodeName } from "../../../store/node-name.ts";
import { resolveStopGraceMs } from "../../../store/task-version.ts";
import { describeMigrationWait } from "../../orchestrator/migrations.ts";
import { isServing, isTaskWanted } from "../../orchestrator/slot-state.ts";
import { findOwnerFault } from "./attempts.ts";
import { findSetMigration } from "./holds.ts";
import {
  explainUnsupportedCopy,
  findDirectory,
  findMissingImages,
  findSetFault,
  isGlobalService,
  listSetServices,
  listSetTasks,
  listSlotTasks,
} from "./members.ts";
import {
  findNodeFault,
  getBackoffMs,
  isPlaceReady,
  patchRow,
  type SetCommand,
  type SetStep,
  toPlace,
  toShortText,
} from "./rows.ts";
import { isSetSound } from "./standbys.ts";
import {
  abortOperation,
  CANCELLED,
  endOperation,
  listReturning,
  listTargetVolumes,
  markSilentOwner,
  planSwitch,
  releaseTarget,
} from "./switch.ts";
import { chooseTarget, createTargetCheck, explainOccupied } from "./targets.ts";

type Phase = VolumeOperation["phase"];

/** How long a phase may take. `stopping` also gets the tasks' grace period. The others wait. */
const PHASE_MS_MAX: Partial<Record<Phase, number>> = {
  copying: 48 * 3_600_000,
  stopping: 60_000,
  finishing: 600_000,
  starting: 300_000,
};
/** A round of copying that began this recently leaves the last one little to do. */
const ROUND_SHORT_MS = 10_000;
/** Rounds after which a move stops the tasks anyway: they write faster than the network copies. */
const ROUNDS_MAX = 6;
/** Failed jobs in a row that end an operation before its switch. */
const JOB_FAILURES_MAX = 3;
const RETRY_MS_FIRST = 1000;
const RETRY_MS_MAX = 60_000;

interface State {
  readonly context: ControllerContext;
  readonly set: VolumeSet;
  readonly operation: VolumeOperation;
}

/** Only the switch is a command of its own, because it writes other rows too. */
export type OperationStep = SetStep | SetCommand;

export function stepOperation(
  context: ControllerContext,
  set: VolumeSet,
  operation: VolumeOperation,
): OperationStep {
  const state = { context, set, operation };
  const { phase, deadline, rebuild } = operation;
  const limitMs = rebuild && phase === "copying" ? undefined : PHASE_MS_MAX[phase];
  if (limitMs !== undefined && deadline === undefined) return enter(state, phase);
  const leftMs = (deadline ?? Number.POSITIVE_INFINITY) - context.now;
  // Only a set without an operation follows a disk that joins again.
  if (phase === "starting") return stepStarting(state, isOwnerRemoved(state) ? 0 : leftMs);
  if (phase === "installing") return stepInstalling(state);
  const step =
    leftMs > 0 ? stepBeforeSwitch(state) : fail(state, `the phase ${phase} took too long`);
  if (!("set" in step) || deadline === undefined) return step;
  return { set: step.set, waitMs: Math.min(step.waitMs ?? leftMs, leftMs) };
}

function update(
  { set, operation }: State,
  change: Parameters<typeof patchRow<VolumeOperation>>[1],
): SetStep {
  return { set: { ...set, operation: patchRow(operation, change) } };
}

function wait(state: State, reason: string | undefined): SetStep {
  return update(state, { waitingFor: reason && toShortText(reason) });
}

function nextRound({ context, operation }: State): NonNullable<VolumeOperation["round"]> {
  return { number: (operation.round?.number ?? 0) + 1, startedAt: context.wall };
}

function enterPhase(state: State, phase: Phase): VolumeOperation {
  const { view, now } = state.context;
  const tasks = phase === "stopping" ? listSetTasks(view, state.set) : [];
  const stopsMs = tasks.map(
    (task) => resolveDrainTimeoutMs(view, task) + resolveStopGraceMs(view, task),
  );
  const limitMs = state.operation.rebuild && phase === "copying" ? undefined : PHASE_MS_MAX[phase];
  const deadline = limitMs && Math.ceil(now + limitMs + Math.max(0, ...stopsMs));
  const round = nextRound(state);
  return patchRow(state.operation, {
    phase,
    deadline,
    round,
    failure: undefined,
    waitingFor: undefined,
  });
}

function enter(state: State, phase: Phase): SetStep {
  return { set: { ...state.set, operation: enterPhase(state, phase) } };
}

/** A cluster's restore never gives up, because its tasks have no other data: it starts again. */
function fail(state: State, error: string): SetStep {
  const { context, set, operation } = state;
  if (operation.rebuild === undefined) return { set: abortOperation(set, context.wall, error) };
  const failure = { at: context.wall, error: toShortText(error), count: 1 };
  const again = patchRow(enterPhase(state, "copying"), {
    target: undefined,
    isLocked: undefined,
    failure,
  });
  return { set: { ...releaseTarget(set, context.wall), operation: again } };
}

/** Waits for the phase's job, and repeats it after a failure. Undefined once it has succeeded. */
function awaitJob(state: State, failuresMax: number): SetStep | undefined {
  const { round, failure } = state.operation;
  if (round === undefined) return update(state, { round: nextRound(state) });
  if (!round.isDone) return { set: state.set };
  if (failure === undefined) return undefined;
  if (failure.count >= failuresMax) return fail(state, failure.error);
  const backoffMs = getBackoffMs(failure.count, RETRY_MS_FIRST, RETRY_MS_MAX);
  const waitMs = getRemainingMs(failure.at, backoffMs, state.context.wall);
  if (waitMs > 0) return { set: state.set, waitMs };
  return update(state, { round: nextRound(state) });
}

function isOwnerRemoved({ context: { view }, set: { owner } }: State): boolean {
  return owner !== undefined && view.nodes.get(owner.nodeId) === undefined;
}

function stepBeforeSwitch(state: State): OperationStep {
  const { context, set, operation } = state;
  const { view } = context;
  const { kind, target, rebuild } = operation;

  // The original directories are newer than the backup that was to replace them.
  if (rebuild && hasOriginals(state)) {
    const ended = endOperation(releaseTarget(set, context.wall), context.wall);
    return { set: { ...ended, epoch: set.epoch + 1 } };
  }

  // S8: the removal was the fence, and tasks may now run on that disk again.
  if (isOwnerRemoved(state) && hasOriginals(state)) {
    return fail(state, `the disk of ${set.owner?.nodeName} has joined again`);
  }

  // S10: the user gave up the latest writes only because they seemed lost.
  if (operation.isOwnerSilent && isSetSound(view, set)) {
    const cause = `node ${set.owner?.nodeName} is back with the newer files, so they stay in use`;
    return fail(state, `${cause}\nTo go back to the older copy anyway, repeat the command.`);
  }

  // The user may know that the machine is off before the leader does, or say so only later.
  const marked = operation.isOwnerOff ? markSilentOwner(view, set, operation) : operation;
  if (marked !== operation) return { set: { ...set, operation: marked } };

  if (target === undefined) return chooseRestoreTarget(state);
  const node = view.nodes.get(target.nodeId);
  if (node === undefined) return fail(state, `node ${target.nodeName} was removed`);

  // Only the target has a promotion's data. A move or a restore can be repeated elsewhere.
  const targetFault = findNodeFault(view, target);
  if (targetFault && kind === "promote") return wait(state, `the standby: ${targetFault}`);
  if (targetFault) return fail(state, targetFault);

  // S9: a move needs the owner until its final capture.
  const ownerFault = kind === "move" && findOwnerFault(view, set);
  if (ownerFault) return fail(state, ownerFault);

  return stepPhase(state, node);
}

/** True if a node of the cluster has each of the set's directories. */
function hasOriginals({ context: { view }, set: { directories } }: State): boolean {
  return directories.length > 0 && directories.every((one) => findDirectory(view, one));
}

function stepPhase(state: State, node: Node): OperationStep {
  const { operation } = state;
  const { kind, phase } = operation;
  if (phase === "copying") return stepCopying(state, node);
  if (phase === "stopping" || phase === "fencing") return stepFencing(state, node);

  // It is finishing or sealing, and the node that it waited for is back.
  if (operation.waitingFor !== undefined) return wait(state, undefined);

  // The tasks are down during `finishing`, so its job is not repeated.
  return awaitJob(state, kind === "move" ? 1 : JOB_FAILURES_MAX) ?? trySwitch(state, node);
}

function chooseRestoreTarget(state: State): SetStep {
  const { context, set, operation } = state;
  const { nodes = 0, until = 0 } = operation.rebuild ?? {};
  const ready = context.view.nodes.list().filter(({ status }) => status.state === "ready").length;
  if (ready < nodes && context.wall < until && !isAhead(operation.startedAt, context.wall)) {
    return {
      ...wait(state, `${nodes - ready} more of ${nodes} nodes to join`),
      waitMs: until - context.wall,
    };
  }
  const prefers = (node: Node): boolean => nodeName(node) === set.owner?.nodeName;
  const chosen = chooseTarget(context, set, { prefers, allowsOwner: true });
  if (!chosen.ok) return wait(state, `a node: ${chosen.error}`);
  const volumes = operation.source?.volumes.map(({ to }) => to) ?? set.volumes;
  const target: Standby = { id: context.newId(), ...toPlace(chosen.value), volumes };
  return update(state, { target, round: nextRound(state), waitingFor: undefined });
}

function stepCopying(state: State, node: Node): SetStep {
  const { context, set, operation } = state;
  const { kind, rebuild, round, waitingFor } = operation;
  const waiting = awaitJob(state, rebuild ? Number.POSITIVE_INFINITY : JOB_FAILURES_MAX);
  if (waiting !== undefined) return waiting;
  if (findMissingImages(context.view, set))
    return wait(state, `${nodeName(node)} to fetch the image`);
  const unfit =
    createTargetCheck(context, set, operation.replaces)(node) ?? explainSplit(state, node);
  if (unfit !== undefined) return fail(state, unfit);
  if (kind === "restore")
    return enter(state, isPlaceReady(context.view, set.owner) ? "stopping" : "fencing");
  const obstacle = findStopObstacle(context, set);
  if (obstacle !== undefined) return wait(state, obstacle);
  const isShort = context.wall - (round?.startedAt ?? 0) <= ROUND_SHORT_MS;
  const isLast = (round?.number ?? 0) >= ROUNDS_MAX && waitingFor === undefined;
  if (isShort || isLast) return enter(state, "stopping");
  return update(state, { round: nextRound(state), waitingFor: undefined });
}

/** What a move lets finish before it stops the tasks. */
function findStopObstacle({ view, now }: ControllerContext, set: VolumeSet): string | undefined {
  const migration = findSetMigration(view, set, now);
  if (migration !== undefined) return describeMigrationWait(migration); // J6

  const job = listSetTasks(view, set).find(({ iteration }) => iteration !== undefined);
  if (job !== undefined) return `job ${job.serviceName} to finish`;

  // An update whose task has no node may be waiting for this very move.
  if (listSlotTasks(view, set).some(({ nodeId }) => nodeId === undefined)) return undefined;
  const updated = listSetServices(view, set).find(({ updateStatus }) =>
    ["updating", "rollback_started"].includes(updateStatus?.state ?? ""),
  );
  return updated && `the update of ${updated.spec.name} to finish`;
}

function stepFencing(state: State, node: Node): OperationStep {
  const { context, set, operation } = state;
  const { kind, phase, failure } = operation;
  if (kind === "move" ? operation.isLocked : isFenced(state)) {
    if (kind === "restore" || listReturning(set).length > 0) return trySwitch(state, node);
    return enter(state, kind === "move" ? "finishing" : "sealing"); // S9
  }
  if (failure !== undefined) return fail(state, failure.error);
  const fault = set.owner && findNodeFault(context.view, set.owner);
  if (fault === undefined) return wait(state, undefined);
  if (phase === "stopping") return enter(state, "fencing");
  return wait(state, `the tasks to stop, but ${fault}; if its machine is off, use --node-is-off`);
}

/** S8. An owner that is ready can confirm, so nothing else counts for it. */
function isFenced({ context: { view }, set, operation }: State): boolean {
  if (operation.isLocked || set.owner === undefined || !view.nodes.get(set.owner.nodeId))
    return true;
  if (isPlaceReady(view, set.owner)) return false;
  if (operation.isOwnerOff || operation.rebuild) return true;
  // The leader ends a singleton's task when its lease has expired.
  const services = listSetServices(view, set);
  const hasLeases = services.length > 0 && services.every(({ spec }) => isSingleton(spec.task));
  return hasLeases && listSetTasks(view, set).length === 0;
}

function trySwitch(state: State, node: Node): OperationStep {
  const { context, set, operation } = state;
  const unfit =
    operation.kind === "move"
      ? createTargetCheck(context, set, operation.replaces)(node)
      : explainOccupied(context.view, set, node, operation.replaces === true);
  const obstacle = unfit ?? explainSplit(state, node);
  if (obstacle !== undefined) return fail(state, obstacle);
  return planSwitch(context, set, enterPhase(state, "installing"), node);
}

/**
 * No task could start with its volumes on two nodes. Since the request, a service may have got
 * another volume, or the owner may have returned with one that the snapshot lacks.
 */
function explainSplit(
  { context: { view }, set, operation }: State,
  node: Node,
): string | undefined {
  const { owner } = set;
  if (owner === undefined || owner.nodeId === node.id || !isSetSound(view, set)) return undefined;
  const names = operation.kind === "move" ? set.volumes : listTargetVolumes(set, operation.target);
  const left = view
    .volumesOfNode(owner.nodeId)
    .filter((copy) => !names.includes(copy.name) && !explainUnsupportedCopy(view, copy))
    .find(({ name, slots }) => {
      const shared = slots.filter((slot) => set.slots.includes(slot));
      return listSetServices(view, { slots: shared, volumes: [name] }).some(
        (one) => !isGlobalService(one),
      );
    });
  const remedy = operation.kind === "move" ? "move it again" : "use a snapshot that has it";
  return left && `volume ${left.name} would stay behind on ${owner.nodeName}; ${remedy}`;
}

/** Never goes back by itself: only the user knows whether the target will return. */
function stepInstalling(state: State): SetStep {
  const { target, waitingFor } = state.operation;
  const waiting = awaitJob(state, Number.POSITIVE_INFINITY);
  if (waiting === undefined && state.operation.isCancelled) {
    return { set: endOperation(state.set, state.context.wall, CANCELLED) };
  }
  if (waiting === undefined) return enter(state, "starting");
  const fault = target && findNodeFault(state.context.view, target);
  const reason = fault && toShortText(`the new copy, but ${fault}; --cancel gives it up`);
  return reason === waitingFor ? waiting : wait(state, reason);
}

function stepStarting({ context: { view, wall }, set }: State, leftMs: number): SetStep {
  const late = listSlotTasks(view, set)
    .filter((task) => task.iteration === undefined && isTaskWanted(task))
    // A task that had ended before, and that its restart policy leaves alone.
    .filter(({ nodeId, status }) => !isTerminal(status.state) || nodeId === set.owner?.nodeId)
    .find((task) => !isServing(task) || task.nodeId !== set.owner?.nodeId);
  const state = late && (isTerminal(late.status.state) ? "has ended" : "is not serving");
  const why = late?.status.error === undefined ? "" : `: ${late.status.error}`;
  const problem = findSetFault(view, set) ?? (late && `${late.serviceName} ${state}${why}`);
  if (problem === undefined) return { set: endOperation(set, wall) };
  if (leftMs > 0) return { set, waitMs: leftMs };
  return {
    set: endOperation(set, wall, `the volumes are on ${set.owner?.nodeName}, but ${problem}`),
  };
}
