/**
 * Decides which copies a task must use (docs/internals/volumes.md).
 *
 * Invariant V4: a task gets a new copy of a volume that has data only if the specs ask for several
 * nodes: it is global, its service's other replicas have the existing copies and do not share them,
 * or its constraints rule out a copy that another service uses.
 */
import type { NodeId } from "@skein/common/ids";
import { isBindName } from "@skein/common/model/bind-label";
import type { Node } from "@skein/common/model/node";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import type { Task } from "@skein/common/model/task";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { ClusterView } from "../../store/view.ts";
import { listDataUsers, listPinningData, listServiceBinds } from "../../store/volumes/binds.ts";
import {
  getVolumeSlot,
  isCopyInUse,
  isCopyWanted,
  listCopies,
  selectOwnCopies,
} from "../../store/volumes/copies.ts";
import { listVolumeSources } from "../../store/volumes/mounts.ts";
import { findOwnerSpec, isPinnedToVolumes } from "../../store/volumes/policy.ts";
import { findUnmetConstraint } from "../scheduler/constraint.ts";
import { getPlacementSpec } from "../scheduler/pipeline.ts";
import { type NodeTest, testBindSources } from "./bind-preferences.ts";

export type CopyLookup = (name: string) => readonly VolumeCopy[];

/** The task needs one copy out of each list, all on one node. With no list, it may go anywhere. */
export type CopyChoices = readonly (readonly VolumeCopy[])[];

export function selectCopies(
  view: ClusterView,
  task: Task,
  lookup: CopyLookup = (name) => listCopies(view, name),
): CopyChoices {
  const names = listPinningData(view, task);
  if (names.length === 0) return [];
  const slot = getVolumeSlot(view, task);
  const own = names.flatMap((name) => selectOwnCopies(lookup(name), slot, task));
  const choices: (readonly VolumeCopy[])[] = own.map((copy) => [copy]);
  if (task.pinnedTo !== undefined) return choices;
  for (const name of names.filter((other) => !own.some((copy) => copy.name === other))) {
    const copies = lookup(name).filter((copy) => isCopyWanted(copy) || isCopyInUse(view, copy));
    const isTied = own.length > 0;
    const beside = copies.filter(({ nodeId }) => nodeId === own[0]?.nodeId);
    const ranked = beside.length > 0 ? [beside] : rankCopies(view, task, copies);
    if (ranked.length === 0 || (isTied && beside.length === 0 && isSpread(view, task, name)))
      continue;
    // Of a volume with several copies, take one that lies beside the task's other volumes.
    const fitting = ranked.find((rank) => listCommonNodes([...choices, rank]).length > 0);
    choices.push(fitting ?? ranked[0] ?? []);
  }
  return choices;
}

/** The nodes that have a copy out of each list. */
export function listCommonNodes([first = [], ...rest]: CopyChoices): readonly NodeId[] {
  return first
    .map(({ nodeId }) => nodeId)
    .filter((id) => rest.every((copies) => copies.some(({ nodeId }) => nodeId === id)));
}

/**
 * True if the service's replicas share one copy of each volume, as those of Docker Compose do. A
 * placement that spreads them wins, and so does a port that only one task per node can have.
 */
export function keepsReplicasTogether(view: ClusterView, spec: ServiceSpec | undefined): boolean {
  return spec?.labels["skein.update.volumes"] === "shared" && mayShareCopies(view, spec);
}

/** True if the label would have that effect. The service may not be stored yet. */
export function mayShareCopies(view: ClusterView, spec: ServiceSpec): boolean {
  const { name, mode, task, ports, labels } = spec;
  const service = view.serviceByName(name);
  const isNew = service === undefined || service.programDefaults === true;
  const spreads = task.spread.length > 0 || labels["skein.placement.strategy"] === "spread";
  const needsOwnNode =
    task.maxReplicasPerNode || task.hostNetwork || ports.some((port) => port.mode === "host");
  return isNew && mode.kind === "replicated" && !spreads && !needsOwnNode;
}

/** True if several replicas mount this very name, and so cannot all follow one copy. */
function isSpread(view: ClusterView, task: Task, name: string): boolean {
  const spec = findOwnerSpec(view, task);
  if (spec?.mode.kind !== "replicated" || keepsReplicasTogether(view, spec)) return false;
  const hasReplicas = spec.mode.replicas > 1;
  return hasReplicas && (isBindName(name) || listVolumeSources(task.spec).includes(name));
}

/** The copies that a slot without one of its own should take, in groups, best first (V4). */
function rankCopies(view: ClusterView, task: Task, copies: readonly VolumeCopy[]): CopyChoices {
  const owner = findOwnerSpec(view, task);
  const isTaken = (copy: VolumeCopy): boolean => getSlotServices(copy).has(owner?.name ?? "");
  const { constraints } = getPlacementSpec(view, task);
  const isAllowed = ({ nodeId }: VolumeCopy): boolean =>
    admits(constraints, view.nodes.get(nodeId));
  const ranks = new Map(copies.map((copy) => [copy, rankCopy(view, task, copy)]));
  const hasCopy = copies.some(isTaken);
  const free = copies.filter((copy) => {
    const rank = ranks.get(copy);
    return rank === "renamed" || (!isTaken(copy) && !(hasCopy && rank === "lost"));
  });
  const allowed = free.filter(isAllowed);
  const isAbandoned = (copy: VolumeCopy): boolean => !isUsedByOther(view, task, copy);
  // A renamed replica takes no other copy in place of its own: the one that was used last.
  const renamed = free.filter((copy) => ranks.get(copy) === "renamed");
  const reachable = renamed.filter((copy) => allowed.includes(copy));
  const own = reachable.length > 0 ? reachable : renamed.filter(isAbandoned);
  if (own.length > 0) return own.toSorted((a, b) => b.version - a.version).map((copy) => [copy]);
  const shared = keepsReplicasTogether(view, owner) ? copies.filter(isTaken).filter(isAllowed) : [];
  if (shared.length > 0) return [shared];
  const wanted = allowed.length > 0 || hasCopy ? allowed : free.filter(isAbandoned);
  const groups = RANKS.map((rank) => wanted.filter((copy) => ranks.get(copy) === rank));
  return groups.filter((group) => group.length > 0);
}

/**
 * `renamed`: the replica of the same number of a removed service had it. `peer`: that of an
 * existing service has it. `lost`: no replica had it, and its node was removed.
 */
const RANKS = ["renamed", "peer", "claimed", "unclaimed", "lost"] as const;

function rankCopy(view: ClusterView, task: Task, copy: VolumeCopy): (typeof RANKS)[number] {
  if (copy.slots.length === 0) return view.nodes.get(copy.nodeId) ? "unclaimed" : "lost";
  // A job's slots count from 0.
  const numbers = task.slot > 0 ? [task.slot] : [0, 1];
  const peers = [...getSlotServices(copy)].filter(([, slots]) => numbers.some((n) => slots.has(n)));
  if (peers.length === 0) return "claimed";
  return peers.some(([name]) => view.serviceByName(name) === undefined) ? "renamed" : "peer";
}

const slotServices = new WeakMap<VolumeCopy, Map<string, Set<number>>>();

/** The copy's slot numbers, by the name of their service. */
export function getSlotServices(copy: VolumeCopy): ReadonlyMap<string, ReadonlySet<number>> {
  const known = slotServices.get(copy);
  if (known !== undefined) return known;
  const services = new Map<string, Set<number>>();
  for (const slot of copy.slots) {
    const at = slot.lastIndexOf(".");
    if (at < 0) continue;
    const name = slot.slice(0, at);
    services.set(name, (services.get(name) ?? new Set<number>()).add(Number(slot.slice(at + 1))));
  }
  slotServices.set(copy, services);
  return services;
}

/** A removed node may have met the constraints. */
function admits(constraints: readonly string[], node: Node | undefined): boolean {
  return node === undefined || findUnmetConstraint(constraints, node) === undefined;
}

function isUsedByOther(view: ClusterView, task: Task, { name, nodeId }: VolumeCopy): boolean {
  const owner = findOwnerSpec(view, task);
  return listDataUsers(view, name).some(
    (spec) =>
      spec !== owner && !isOneOffJob(spec) && admits(spec.task.constraints, view.nodes.get(nodeId)),
  );
}

/**
 * Tests for the node of a volume's first copy, best first. The services that share volumes with the
 * task, also through others, will have to follow it, and some may have their data already.
 */
export function listNodePreferences(
  view: ClusterView,
  task: Task,
  lookup: CopyLookup,
): readonly NodeTest[] {
  const own = listPinningData(view, task);
  if (task.pinnedTo !== undefined || own.flatMap(lookup).some(isCopyWanted)) return [];
  const names = new Set(own);
  const related = new Set<ServiceSpec>();
  // A set visits what is added during the loop.
  for (const name of names) {
    for (const spec of listDataUsers(view, name)) {
      const isPinned = isPinnedToVolumes(spec);
      if (related.has(spec) || !(isPinned || isBindName(name))) continue;
      related.add(spec);
      const volumes = isPinned ? listVolumeSources(spec.task) : [];
      for (const source of [...volumes, ...listServiceBinds(spec)]) names.add(source);
    }
  }
  const constraints = [...related].flatMap((spec) => spec.task.constraints);
  const hasSources = testBindSources(view, [...names]);
  const suitsAll = (node: Node): boolean => admits(constraints, node) && hasSources(node);
  const copies = [...names].flatMap(lookup).filter(({ isRetired }) => isRetired !== true);
  // After a rejection, an empty directory must not draw the successor back to the same node.
  const tiers = [copies.filter(isCopyWanted), task.generation === 1 ? copies : []];
  return [
    ...tiers
      .filter((tier) => tier.length > 0)
      .map((tier) => new Set(tier.map(({ nodeId }) => nodeId)))
      .map((ids) => (node: Node) => ids.has(node.id) && suitsAll(node)),
    ...(related.size > 1 ? [suitsAll] : []),
  ];
}
