/** The problems that `skein status` reports about volumes. No remedy deletes data. */
import type { ClusterProblem } from "@skein/common/api/status-response";
import { isBindName } from "@skein/common/model/bind-label";
import { isOneOffJob } from "@skein/common/model/one-off";
import { classifyProblem } from "@skein/common/model/problem-kinds";
import type { Service, ServiceSpec } from "@skein/common/model/service";
import { hasErrorCode, type Task, taskName } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import { isFailoverRun } from "../../leader/volumes/failover-jobs.ts";
import { listAwaitedCopies } from "../../leader/volumes/restore-waits.ts";
import { getSlotServices, selectCopies } from "../../leader/volumes/select-copies.ts";
import { findSetOfCopy } from "../../leader/volumes/sets/members.ts";
import { nodeName } from "../../store/node-name.ts";
import { isActiveTask } from "../../store/task-writes.ts";
import type { ClusterView } from "../../store/view.ts";
import {
  getCopyNodeName,
  isCopyWanted,
  listCopies,
  listOwnCopies,
} from "../../store/volumes/copies.ts";
import { isPinnedToVolumes, overlapsOnVolumes } from "../../store/volumes/policy.ts";
import { canMoveCopy, explainRefusedPromotion } from "./set-status/commands.ts";
import { listSetRecoveries } from "./set-status/recovery.ts";
import { describeOverlap, explainSeveralCopies, groupByVolume } from "./warnings.ts";

interface Advice extends Pick<ClusterProblem, "problem" | "remedy"> {
  readonly changesService?: true;
}

/** Reports a task that is separated from its volume's data. `wall` gives snapshots their ages. */
export function findVolumeProblem(
  view: ClusterView,
  task: Task,
  wall?: number,
): Advice | undefined {
  if (!isActiveTask(task) || isFailoverRun(view, task)) return undefined;
  return describeAwaited(view, task) ?? describeSeparation(view, task, wall);
}

/** Copies that one remedy names. It names the next ones once these are forgotten. */
const AWAITED_NAMED_MAX = 10;

/** A global task waits for the copies of a restored cluster's old nodes. */
function describeAwaited(view: ClusterView, task: Task): Advice | undefined {
  const copies = listAwaitedCopies(view, task)
    .filter(({ name, nodeId }) => !findSetOfCopy(view, name, nodeId)?.operation)
    .slice(0, AWAITED_NAMED_MAX);
  const [copy] = copies;
  const node = task.pinnedTo && view.nodes.get(task.pinnedTo);
  if (!copy || !node) return undefined;
  const holders = [...new Set(copies.map((one) => getCopyNodeName(view, one)))].join(", ");
  const restore = `--from ${referToNode(view, copy)} --node ${nodeName(node)} ${copy.name} FILE`;
  const forget = copies.map((one) => forgetCommand(view, one)).join(" && ");
  return {
    problem: `${taskName(task)} waits for volume ${copy.name} of the old cluster's ${holders}`,
    remedy:
      `join the servers that have it, or skein volume restore ${restore}, ` +
      `or start without that data: ${forget}`,
  };
}

function describeSeparation(view: ClusterView, task: Task, wall?: number): Advice | undefined {
  const all =
    task.nodeId === undefined ? selectCopies(view, task).flat() : listOwnCopies(view, task);
  const copies = all.filter(({ name }) => !isBindName(name));
  const isUnavailable = ({ isMissing, nodeId }: VolumeCopy): boolean =>
    isMissing || view.nodes.get(nodeId)?.status.state !== "ready";
  const binds = all.filter(({ name }) => isBindName(name));
  const bind = binds.find(isUnavailable) ?? binds[0];
  if (bind && copies.length === 0) return describeBindWait(view, task, bind);
  const unavailable = copies.find(isUnavailable);
  const node = task.nodeId && view.nodes.get(task.nodeId);
  const away = copies.find(({ nodeId }) => nodeId !== task.nodeId);
  if (node && away) return describeFailover(view, task, away, nodeName(node));
  // The node's own problem covers a global task, which never waits for anything else.
  if (task.pinnedTo !== undefined && !unavailable?.isMissing) return undefined;
  if (unavailable) return describeUnavailable({ view, wall }, task, unavailable);
  // No move of a volume brings back a bind source.
  if (bind && isUnavailable(bind)) return describeBindWait(view, task, bind);
  if (!away || !hasErrorCode(task.status, "volume-unavailable")) return undefined;
  return describeVolumeWait(view, task, copies);
}

/** The copies are there, but the task cannot run beside them. */
function describeVolumeWait(view: ClusterView, task: Task, copies: readonly VolumeCopy[]): Advice {
  const problem = `${taskName(task)} is pending: ${task.status.error}`;
  const copy = copies.find((one) => canMoveCopy(view, one));
  if (copy === undefined) return { problem, remedy: `skein explain ${task.serviceName}` };
  return {
    problem,
    remedy: `skein volume move --from ${referToNode(view, copy)} ${copy.name} NODE`,
  };
}

function describeBindWait(view: ClusterView, task: Task, copy: VolumeCopy): Advice | undefined {
  if (task.pinnedTo !== undefined || !hasErrorCode(task.status, "volume-unavailable")) {
    return undefined;
  }
  const holder = getCopyNodeName(view, copy);
  const first = view.nodes.get(copy.nodeId) === undefined ? "" : `let it run on ${holder}, or `;
  return {
    problem: `${taskName(task)} is pending: ${task.status.error}`,
    remedy:
      `${first}copy ${copy.name} to another node, constrain its services to that node, and run ` +
      forgetCommand(view, copy),
  };
}

function describeFailover(view: ClusterView, task: Task, copy: VolumeCopy, node: string): Advice {
  const data = `volume ${copy.name} on ${getCopyNodeName(view, copy)}`;
  const back = `skein service update --constraint-add node.id==${copy.nodeId} ${task.serviceName}`;
  const canGoBack = view.nodes.get(copy.nodeId) !== undefined;
  const first = canGoBack ? `${back}, or ` : "";
  return {
    problem: `${taskName(task)} runs on ${node} without its data: ${data}`,
    remedy: `${first}continue without that data: ${forgetCommand(view, copy)}`,
    ...(canGoBack && { changesService: true }),
  };
}

function describeUnavailable(
  { view, wall }: { readonly view: ClusterView; readonly wall: number | undefined },
  task: Task,
  copy: VolumeCopy,
): Advice {
  const { name } = copy;
  const holder = getCopyNodeName(view, copy);
  const state = view.nodes.get(copy.nodeId)?.status.state;
  const set = findSetOfCopy(view, name, copy.nodeId);
  if (set?.operation !== undefined && set.operation.kind !== "move") {
    const problem = `${taskName(task)} waits until volume ${name} is back from a snapshot`;
    return { problem, remedy: "skein volume ls" };
  }
  const recoveries = (set ? listSetRecoveries(view, set, wall) : [])
    .map(({ command, source }) => `use ${source}: ${command}, or `)
    .join("");
  const refusal = set && explainRefusedPromotion(view, set);
  const note = refusal ? `; its standby cannot be promoted: ${refusal}` : "";
  const waits = `${taskName(task)} waits for`;
  const forget = `without that data: ${forgetCommand(view, copy)}`;
  if (state === undefined) {
    return {
      problem: `${waits} volume ${name}, whose node ${holder} was removed${note}`,
      remedy: `${recoveries}skein volume restore --node NODE ${name} FILE, or start ${forget}`,
    };
  }
  if (state !== "ready") {
    return {
      problem: `${waits} ${holder}, which is down and has its volume ${name}${note}`,
      remedy: `bring ${holder} back, or ${recoveries}start elsewhere ${forget}`,
    };
  }
  const missing = `volume ${name}, whose directory is missing on ${holder}`;
  const isOneOfSeveral = listCopies(view, name).filter(isCopyWanted).length > 1;
  const flag = isOneOfSeveral ? `--node ${referToNode(view, copy)} ` : "";
  const restore = `${recoveries}skein volume restore ${flag}${name} FILE`;
  return {
    problem: `${taskName(task)} needs ${missing}${note}`,
    remedy: `mount its disk again, or ${restore}, or start ${forget}`,
  };
}

function forgetCommand(view: ClusterView, copy: VolumeCopy): string {
  return `skein volume forget --from ${referToNode(view, copy)} ${copy.name}`;
}

/** A reinstalled server has the name of the node that it replaces. */
function referToNode(view: ClusterView, copy: VolumeCopy): string {
  const name = getCopyNodeName(view, copy);
  const isTaken = view.nodes.list().some((n) => n.id !== copy.nodeId && nodeName(n) === name);
  return isTaken ? copy.nodeId : name;
}

/** Volumes that are split by accident, and services whose updates put two writers on one. */
export function findVolumeRisks(
  view: ClusterView,
  services: readonly Service[],
): readonly ClusterProblem[] {
  const specs = services.map(({ spec }) => spec).filter((spec) => !isOneOffJob(spec));
  const overlaps = specs.filter(overlapsOnVolumes).map((spec) => ({
    ...classifyProblem("volume-overlap", spec.name),
    object: `service ${spec.name}`,
    problem: describeOverlap(spec),
    remedy:
      `skein service update --update-order stop-first --rollback-order stop-first ${spec.name}, ` +
      "or if that is safe for its files, add the label skein.update.volumes=shared",
  }));
  const splits = [...groupByVolume(specs)].flatMap(([name, users]) => findSplit(view, name, users));
  return [...splits, ...overlaps];
}

function findSplit(
  view: ClusterView,
  name: string,
  users: readonly ServiceSpec[],
): readonly ClusterProblem[] {
  // The copies of further replicas were asked for, even if the service has been scaled down since.
  const isOfReplica = (copy: VolumeCopy): boolean =>
    copy.slots.length > 0 &&
    [...getSlotServices(copy).values()].every((slots) => !slots.has(0) && !slots.has(1));
  const copies = listCopies(view, name)
    .filter((copy) => isCopyWanted(copy) && !isOfReplica(copy))
    .filter(({ isMissing, nodeId }) => !isMissing && view.nodes.get(nodeId) !== undefined);
  if (copies.length < 2 || !users.every(isPinnedToVolumes)) return [];
  if (explainSeveralCopies(view, users) !== undefined) return [];
  const places = copies
    .map((copy) => `${getCopyNodeName(view, copy)} (${copy.slots.join(", ") || "no service"})`)
    .sort();
  const problem = `it is split, with separate files on ${places.join(" and ")}`;
  const remedy =
    "merge the files into one copy, then stop the tasks of the other and retire it: " +
    `skein volume forget --from NODE ${name}`;
  return [{ ...classifyProblem("volume-split", name), object: `volume ${name}`, problem, remedy }];
}
