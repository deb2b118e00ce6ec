/** Creates, splits and merges sets, so that they match the groups of copies (groups.ts). */
import { getSetRepository } from "@skein/common/model/offsite";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { isDeepEqual } from "../../../store/compare.ts";
import type { ClusterView } from "../../../store/view.ts";
import { getCopyNodeName } from "../../../store/volumes/copies.ts";
import { findUncoveredWriter, getOffsitePlan } from "./coverage.ts";
import { asksForSet, type CopyGroup, listCopyGroups, toDirectories } from "./groups.ts";
import { findDirectory } from "./members.ts";
import {
  createSet,
  interruptJobs,
  patchRow,
  requestBackup,
  requestCapture,
  retireStandbys,
  type SetCommand,
  type SetContext,
} from "./rows.ts";

/** Sets created by one command, which bounds the size of its log entry. */
const SETS_CREATED_MAX = 100;
/**
 * Repositories of older history that a set remembers. Each costs a second when history is listed.
 */
const EARLIER_REPOSITORIES_MAX = 32;

export function isSetWanted(view: ClusterView, services: CopyGroup["services"]): boolean {
  if (services.some(asksForSet)) return true;
  return getOffsitePlan(view) !== undefined && !findUncoveredWriter(view, services);
}

/** One command, because a volume leaves one set and joins another at once (S3). */
export function planMembership(context: SetContext): SetCommand | undefined {
  const groups = listCopyGroups(context.view);
  // A set that would lose a volume to a frozen group, or gain one from it, waits as well.
  const waiting = new Set<VolumeSet>();
  const isWaiting = ({ isFrozen, sets, donors }: CopyGroup): boolean =>
    isFrozen || [...sets, ...donors].some((set) => waiting.has(set));
  for (let size = -1; size !== waiting.size; ) {
    size = waiting.size;
    for (const { sets, donors } of groups.filter(isWaiting)) {
      for (const set of [...sets, ...donors]) waiting.add(set);
    }
  }
  const writes: SetCommand["sets"][number][] = [];
  for (const group of groups.filter((one) => !isWaiting(one))) {
    const [heir, ...merged] = group.sets;
    if (heir === undefined && group.donors.length === 0) {
      if (writes.length >= SETS_CREATED_MAX || !isSetWanted(context.view, group.services)) continue;
    }
    const row = buildSet(context, group);
    if (!isDeepEqual(row, heir)) writes.push({ id: row.id, version: row.version, row });
    writes.push(...merged.map(({ id, version }) => ({ id, version })));
  }
  return writes.length === 0 ? undefined : { kind: "write-volume-sets", sets: writes, copies: [] };
}

/** The row for a group: a new one, or the oldest of its sets with what the others leave behind. */
export function buildSet(context: SetContext, group: CopyGroup): VolumeSet {
  const { view, wall } = context;
  const [before = createSet(context), ...merged] = group.sets;
  const [first] = group.copies;
  const owner = first && { nodeId: first.nodeId, nodeName: getCopyNodeName(view, first) };
  const directories = toDirectories(group.copies);
  const isReplaced = before.directories.some((one) => findDirectory(view, one) === undefined);
  const isMoved = before.owner !== undefined && before.owner.nodeId !== owner?.nodeId;
  let set = isReplaced ? retireStandbys(before, wall, "keep") : before; // S4
  if (isMoved || !isDeepEqual(directories, set.directories))
    set = requestCapture(interruptJobs(set));
  // A volume that joins would otherwise count as backed up until the next scheduled time.
  if (set.backups && directories.some(({ name }) => !before.volumes.includes(name)))
    set = requestBackup(set, wall);
  const earlier = [
    ...(set.earlierRepositories ?? []),
    ...[...merged, ...group.donors].flatMap((other) => listRepositories(view, other)),
  ];
  return patchRow(set, {
    owner,
    volumes: directories.map(({ name }) => name),
    directories,
    slots: [...group.slots],
    epoch: set.epoch + (isReplaced || isMoved ? 1 : 0),
    retired: [set, ...merged.map((one) => retireStandbys(one, wall, "keep"))].flatMap(
      ({ retired }) => retired,
    ),
    earlierRepositories:
      earlier.length > 0 ? [...new Set(earlier)].slice(0, EARLIER_REPOSITORIES_MAX) : undefined,
  });
}

function listRepositories({ cluster }: ClusterView, set: VolumeSet): readonly string[] {
  const own = set.offsite && cluster ? [getSetRepository(cluster.id, set.id)] : [];
  return [...own, ...(set.earlierRepositories ?? [])];
}
