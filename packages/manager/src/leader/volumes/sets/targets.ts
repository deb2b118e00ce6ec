/** Which nodes can take a set: as its standby, or as its owner. */
import { compareIds } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import type { Service } from "@skein/common/model/service";
import { volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { nodeName } from "../../../store/node-name.ts";
import type { ClusterView } from "../../../store/view.ts";
import { isCopyInUse } from "../../../store/volumes/copies.ts";
import { isFailoverJob, isPinnedToVolumes } from "../../../store/volumes/policy.ts";
import { doSetsOverlap } from "../../../store/volumes/set-commands.ts";
import { isTaskWanted } from "../../orchestrator/slot-state.ts";
import { acceptsNewTask } from "../../scheduler/availability.ts";
import { findUnmetConstraint } from "../../scheduler/constraint.ts";
import { explainNodeRejection } from "../../scheduler/explain-node.ts";
import { mayHavePlatform } from "../../scheduler/filter.ts";
import { buildPipeline } from "../../scheduler/pipeline.ts";
import { PlacementTracker } from "../../scheduler/placement-tracker.ts";
import {
  findSetOfCopy,
  isGlobalService,
  isSetAwaited,
  listSetServices,
  listSlotTasks,
} from "./members.ts";
import { findNodeFault, patchRow, runsVolumeJobs, type SetContext, toPlace } from "./rows.ts";

/** Why the set's tasks would not follow it to another node. */
export function explainImmovable(
  view: ClusterView,
  services: readonly Service[],
): string | undefined {
  const global = services.find(isGlobalService);
  if (global) return `service ${global.spec.name} is global, so each node keeps its own volume`;
  const name = services.find(({ spec }) => !isPinnedToVolumes(spec) && !isFailoverJob(view, spec))
    ?.spec.name;
  if (name === undefined) return undefined;
  const remedy = `skein service update --label-add skein.placement.volumes=stay ${name}`;
  return `service ${name} does not stay with its volumes\nRun: ${remedy}`;
}

/** Why a set's services may not run on a node, and the update that ends it. */
export interface Barrier {
  readonly cause: string;
  readonly updates: "service" | "node";
  /** The arguments of that update. */
  readonly args: string;
}

export function formatBarrierUpdate({ updates, args }: Barrier): string {
  return `skein ${updates} update ${args}`;
}

export function findConstraintBarrier(
  services: readonly Service[],
  node: Node,
): Barrier | undefined {
  for (const { spec } of services) {
    const unmet = findUnmetConstraint(spec.task.constraints, node);
    if (unmet === undefined) continue;
    const cause = `${nodeName(node)} does not meet the constraint ${unmet} of service ${spec.name}`;
    const args = `--constraint-rm '${unmet}' ${spec.name}`;
    return { cause: `node ${cause}`, updates: "service", args };
  }
  return undefined;
}

/** True if each service of the set may start there. Without any, the node must take every task. */
export function admitsSetServices(view: ClusterView, set: VolumeSet, node: Node): boolean {
  const tasks = listSetServices(view, set).map(({ spec }) => spec.task);
  if (tasks.length === 0) return acceptsNewTask(node, []);
  return tasks.every(
    ({ constraints, platforms }) =>
      acceptsNewTask(node, constraints) &&
      mayHavePlatform(node, platforms) &&
      findUnmetConstraint(constraints, node) === undefined,
  );
}

/**
 * Of the sets that a cluster's restore has yet to place, one that was in use goes before that of a
 * removed node. Then a node gets the set that had its name.
 */
function hasBetterClaim(view: ClusterView, other: VolumeSet, set: VolumeSet, node: Node): boolean {
  const isUnplaced = ({ operation }: VolumeSet) => operation?.rebuild && !operation.target;
  if (!isUnplaced(other) || !isUnplaced(set)) return false;
  const rank = (one: VolumeSet): number =>
    (isSetAwaited(view, one) ? 2 : 0) + (one.owner?.nodeName === nodeName(node) ? 1 : 0);
  return rank(other) > rank(set);
}

/** Why the node's own copies of these volumes cannot make way. */
export function explainOccupied(
  view: ClusterView,
  set: VolumeSet,
  node: Node,
  replaces: boolean,
): string | undefined {
  if (node.id === set.owner?.nodeId) return undefined;
  const others = view.volumeSets.list().filter(({ id }) => id !== set.id);
  for (const name of set.volumes) {
    const has = `node ${nodeName(node)} has another volume ${name}`;
    const holder = findSetOfCopy(view, name, node.id);
    const rival = others.find(
      (other) =>
        other.volumes.includes(name) &&
        other.operation !== undefined &&
        (other === holder ||
          other.operation.target?.nodeId === node.id ||
          hasBetterClaim(view, other, set, node)),
    );
    if (rival) return `${has}, or is about to get one`;
    const replaced = holder && patchRow(holder, { owner: undefined });
    if (replaced && others.some((other) => doSetsOverlap(other, replaced))) {
      return `${has}, and an earlier one is still listed; discard that first`;
    }
    const copy = view.volumes.get(volumeCopyKey(name, node.id));
    if (copy === undefined || copy.isRetired) continue;
    const [user] = listSetServices(view, { slots: copy.slots, volumes: [name] });
    if (user || isCopyInUse(view, copy)) return `${has}, which ${user?.spec.name ?? "a task"} uses`;
    if (copy.hasData && !replaces) return `${has}; move with --replace, or remove that volume`;
  }
  return undefined;
}

/** Returns a function that says why a node cannot become the owner. Ask it once for each node. */
export function createTargetCheck(
  context: SetContext,
  set: VolumeSet,
  replaces = false,
): (node: Node) => string | undefined {
  const { view } = context;
  const services = listSetServices(view, set);
  const tasks = listSlotTasks(view, set).filter(
    (task) => isTaskWanted(task) && task.iteration === undefined && task.pinnedTo === undefined,
  );
  const tracker = new PlacementTracker({ ...context, now: view.time });
  const explainNoRoom = (node: Node): string | undefined => {
    for (const task of tasks) {
      const candidate = tracker.candidates(task).find(({ info }) => info.id === node.id);
      const why = candidate && explainNodeRejection(buildPipeline(view, task), candidate);
      if (why) return `node ${nodeName(node)} cannot run ${task.serviceName} (${why})`;
      if (candidate) tracker.place(task, candidate);
    }
    const isClosed = services.some(({ spec }) => !acceptsNewTask(node, spec.task.constraints));
    return isClosed ? `node ${nodeName(node)} accepts no new tasks` : undefined;
  };
  return (node) => {
    const fault = findNodeFault(view, toPlace(node));
    if (fault !== undefined || node.id === set.owner?.nodeId) return fault;
    const barrier = findConstraintBarrier(services, node);
    if (barrier) return `${barrier.cause}\nRun: ${formatBarrierUpdate(barrier)}`;
    return explainOccupied(view, set, node, replaces) ?? explainNoRoom(node);
  };
}

/** Ready nodes, best first: active ones, and among them those that hold the fewest sets. */
export function listNodesByLoad(view: ClusterView): readonly Node[] {
  const loads = new Map<string, number>();
  for (const { owner, standby, nextStandby, operation } of view.volumeSets.list()) {
    for (const place of [owner, standby, nextStandby, operation?.target]) {
      if (place) loads.set(place.nodeId, (loads.get(place.nodeId) ?? 0) + 1);
    }
  }
  const rank = ({ spec, description }: Node): number =>
    (description.diskFull ? 2 : 0) + (spec.availability === "active" ? 0 : 1);
  const load = ({ id }: Node): number => loads.get(id) ?? 0;
  return view.nodes
    .list()
    .filter(({ status }) => status.state === "ready")
    .toSorted((a, b) => rank(a) - rank(b) || load(a) - load(b) || compareIds(a.id, b.id));
}

export function findAdmittedNode(view: ClusterView, set: VolumeSet): Node | undefined {
  return listNodesByLoad(view).find(
    (node) =>
      runsVolumeJobs(node) && (node.id === set.owner?.nodeId || admitsSetServices(view, set, node)),
  );
}

export interface TargetOptions {
  /** Tried first. */
  readonly prefers: (node: Node) => boolean;
  readonly allowsOwner: boolean;
  readonly replaces?: boolean;
}

/** The best node to become the owner, or why none can. */
export function chooseTarget(
  context: SetContext,
  set: VolumeSet,
  options: TargetOptions,
): Result<Node, string> {
  const check = createTargetCheck(context, set, options.replaces);
  const nodes = listNodesByLoad(context.view)
    .filter(({ id }) => options.allowsOwner || id !== set.owner?.nodeId)
    .toSorted((a, b) => Number(options.prefers(b)) - Number(options.prefers(a)));
  let first: string | undefined;
  for (const node of nodes) {
    const why = check(node);
    if (why === undefined) return ok(node);
    first ??= why;
  }
  return fail(
    `no node can take volume ${set.volumes.join(", ")}: ${first ?? "no other node is ready"}`,
  );
}
