/**
 * Which copies belong together, and which set each group continues.
 *
 * Invariant S4: a set follows its directories. If the user replaces or removes one, the set gets a
 * new epoch and its standby is retired, so no capture overwrites the last snapshot of that data.
 */

import { compareIds } from "@skein/common/ids";
import type { Service } from "@skein/common/model/service";
import { STACK_LABEL } from "@skein/common/model/stack";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import { RESTORED_VOLUME_SLOT } from "@skein/common/model/volume-claims";
import type { VolumeDirectory } from "@skein/common/model/volume-job";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../../store/view.ts";
import { COVER_ALL_COMMAND, findUncoveredWriter, isOptedOut } from "./coverage.ts";
import {
  explainUnsupportedCopy,
  findDirectory,
  findSetFault,
  findSetOfCopy,
  getSlotService,
  isCopyPresent,
  isGlobalService,
  listCopyKeys,
  listSetServices,
} from "./members.ts";

export interface CopyGroup {
  /** On one node, sorted by name. */
  readonly copies: readonly VolumeCopy[];
  readonly slots: readonly string[];
  readonly services: readonly Service[];
  /** The sets that it continues, oldest first. Several are merged. */
  readonly sets: readonly VolumeSet[];
  /** Sets that lose a volume to it. */
  readonly donors: readonly VolumeSet[];
  /** One of its volumes is in a set that has an operation, or waits for a lost directory. */
  readonly isFrozen: boolean;
}

/** The copies that now stand for the set's directories. Undefined while one of them is lost. */
function findSuccessors(view: ClusterView, set: VolumeSet): readonly VolumeCopy[] | undefined {
  const { owner } = set;
  if (owner === undefined || set.operation !== undefined) return undefined;
  const copies: VolumeCopy[] = [];
  for (const directory of set.directories) {
    const { name } = directory;
    const own = view.volumes.get(volumeCopyKey(name, owner.nodeId));
    const isGone = own === undefined || own.isRetired === true;
    const copy =
      findDirectory(view, directory, owner.nodeId) ??
      findDirectory(view, directory) ??
      (isGone ? view.copiesOfVolume(name) : [own])
        .filter((other) => isCopyPresent(view, other))
        .find((other) => other === own || other.slots.some((slot) => set.slots.includes(slot)));
    if (copy !== undefined) copies.push(copy);
    else if (!isGone || listSetServices(view, { slots: set.slots, volumes: [name] }).length > 0)
      return undefined;
  }
  return new Set(copies.map(({ nodeId }) => nodeId)).size === 1 ? copies : undefined;
}

/** Names each replica that mounts the copy. Copies with a name in common belong together. */
function listUsers(view: ClusterView, { name, nodeId, slots }: VolumeCopy): readonly string[] {
  const services = listSetServices(view, { slots, volumes: [name] });
  return [
    ...slots.filter((slot) => services.some((one) => one === getSlotService(view, slot))),
    ...services.filter(isGlobalService).map(({ id }) => id),
  ].map((user) => `${nodeId} ${user}`);
}

/** A union-find structure over strings. */
function createPartition() {
  const parents = new Map<string, string>();
  const find = (key: string): string => {
    let root = key;
    for (let up = parents.get(root); up !== undefined; up = parents.get(root)) root = up;
    if (root !== key) parents.set(key, root);
    return root;
  };
  const join = (a: string, b: string): void => {
    if (find(a) !== find(b)) parents.set(find(a), find(b));
  };
  return { find, join };
}

function append<Item>(map: Map<string, Item[]>, key: string, item: Item): void {
  if (map.get(key)?.push(item) === undefined) map.set(key, [item]);
}

function computeGroups(view: ClusterView): readonly CopyGroup[] {
  const { find, join } = createPartition();
  const sets = view.volumeSets.list().toSorted((a, b) => a.createdAt - b.createdAt);
  const successors = new Map(sets.map((set) => [set, findSuccessors(view, set)]));
  const members = new Set([...successors.values()].flatMap((copies) => copies ?? []));
  const copies = view.volumes
    .list()
    .filter(
      (one) => members.has(one) || (isCopyPresent(view, one) && !explainUnsupportedCopy(view, one)),
    );
  const used = new Set<VolumeCopy>();
  for (const copy of copies) {
    for (const user of listUsers(view, copy)) {
      join(copy.id, user);
      used.add(copy);
    }
  }
  // A volume that nothing mounts stays in its set, so that removing a stack changes no set.
  const anchors = new Map<VolumeSet, string>();
  for (const [set, own = []] of successors) {
    const anchor = own.find((copy) => used.has(copy)) ?? own[0];
    if (anchor === undefined) continue;
    anchors.set(set, anchor.id);
    for (const copy of own) if (!used.has(copy)) join(copy.id, anchor.id);
  }
  const byRoot = new Map<string, VolumeCopy[]>();
  const touching = new Map<string, VolumeSet[]>();
  for (const copy of copies) append(byRoot, find(copy.id), copy);
  for (const [set, own] of successors) {
    const keys = own?.map(({ id }) => id) ?? listCopyKeys(set);
    for (const root of new Set(keys.map(find))) append(touching, root, set);
  }
  return [...byRoot].map(([root, own]) => {
    const near = touching.get(root) ?? [];
    const isHeir = (set: VolumeSet): boolean => find(anchors.get(set) ?? "") === root;
    const slots = [...new Set(own.flatMap((copy) => copy.slots))]
      .filter((slot) => slot !== RESTORED_VOLUME_SLOT)
      .sort();
    return {
      copies: own.toSorted((a, b) => compareIds(a.name, b.name)),
      slots,
      services: listSetServices(view, { slots, volumes: own.map(({ name }) => name) }),
      sets: near.filter(isHeir),
      donors: near.filter((set) => !isHeir(set)),
      isFrozen: near.some((set) => !anchors.has(set)),
    };
  });
}

interface Known {
  readonly inputs: readonly unknown[];
  readonly groups: readonly CopyGroup[];
}

const known = new WeakMap<ClusterView["volumes"], Known>();

/** Returns the same list until a copy, a service, a node or a set changes. */
export function listCopyGroups(view: ClusterView): readonly CopyGroup[] {
  const inputs = [view.volumes, view.services, view.nodes, view.volumeSets].map((t) => t.list());
  const last = known.get(view.volumes);
  if (last?.inputs.every((input, at) => input === inputs[at])) return last.groups;
  const groups = computeGroups(view);
  known.set(view.volumes, { inputs, groups });
  return groups;
}

const indexes = new WeakMap<readonly CopyGroup[], ReadonlyMap<string, CopyGroup>>();

export function findCopyGroup(view: ClusterView, copy: VolumeCopy): CopyGroup | undefined {
  const groups = listCopyGroups(view);
  const index =
    indexes.get(groups) ??
    new Map(groups.flatMap((group) => group.copies.map(({ id }) => [id, group] as const)));
  indexes.set(groups, index);
  return index.get(copy.id);
}

export function toDirectories(copies: readonly VolumeCopy[]): VolumeDirectory[] {
  return copies.flatMap(({ name, identity }) => (identity === undefined ? [] : { name, identity }));
}

/** True if the service's labels ask for a set. */
export function asksForSet({ spec: { labels } }: Service): boolean {
  return "skein.snapshot.schedule" in labels || labels["skein.placement.drain"] === "move";
}

/** Why off-site backups leave the copy out, with the remedy. */
export function explainNoCoverage(view: ClusterView, copy: VolumeCopy): string | undefined {
  const unsupported = explainUnsupportedCopy(view, copy);
  if (unsupported !== undefined) return unsupported;
  if (copy.isRetired) return "it is a retired copy";
  if (view.nodes.get(copy.nodeId) === undefined) return "its node was removed";
  if (copy.isMissing) return "its directory is missing";
  const set = findSetOfCopy(view, copy.name, copy.nodeId);
  const group = findCopyGroup(view, copy);
  if (group === undefined) return "it has no data yet";
  const writer = findUncoveredWriter(view, group.services)?.spec;
  if (writer === undefined) return set && findSetFault(view, set);
  if (isOptedOut(writer)) return `service ${writer.name} has skein.backup.uncovered=ignore`;
  return `service ${writer.name} writes to its volumes; run: ${COVER_ALL_COMMAND}`;
}

/** How to give the service this schedule. A stack's settings belong in its file. */
export function adviseSchedule({ name, labels }: Service["spec"], schedule: string): string {
  return STACK_LABEL in labels
    ? `set skein.snapshot.schedule: "${schedule}" in the service's deploy.labels ` +
        "in the Compose file, and deploy again"
    : `run: skein service update --label-add 'skein.snapshot.schedule=${schedule}' ${name}`;
}
