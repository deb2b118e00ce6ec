/**
 * The sets of a restored cluster (rebase.ts).
 *
 * Invariants:
 *   J5. A set keeps nothing that the old cluster's nodes were doing or holding for it. Its old
 *       repositories are only read.
 *   J6. A set that the plan restores has an operation, and its copies count as missing. So its
 *       tasks wait until the data is back, or until a node reports the original directories.
 */
import type { NodeId } from "@skein/common/ids";
import { getSetRepository } from "@skein/common/model/offsite";
import { type VolumeCopy, volumeCopyKey } from "@skein/common/model/volume";
import type { VolumeOperation, VolumeSet } from "@skein/common/model/volume-set";
import { REBUILD_WAIT_MS, type RestorePlan, type SetRestore } from "@skein/common/wire/backup";

/** Earlier clusters whose backups a restored one still reads. */
export const EARLIER_CLUSTERS_MAX = 32;

export interface SetRebaseContext {
  readonly plan: RestorePlan;
  readonly oldClusterId: string;
  /** Whether the old cluster had a destination for off-site backups. */
  readonly hasDestination: boolean;
  /** Maps an old node to the new node that replaces it. */
  readonly replacements: ReadonlyMap<NodeId, NodeId>;
}

/** The repositories that may have snapshots of the set, newest first. */
export function listKnownRepositories(clusterId: string, set: VolumeSet): readonly string[] {
  const all = [getSetRepository(clusterId, set.id), ...(set.earlierRepositories ?? [])];
  return all.slice(0, EARLIER_CLUSTERS_MAX);
}

/** `copies` are already on their new nodes. */
export function rebaseSets(
  ctx: SetRebaseContext,
  old: readonly VolumeSet[],
  copies: readonly VolumeCopy[],
): { readonly sets: readonly VolumeSet[]; readonly copies: readonly VolumeCopy[] } {
  const restores = new Map(ctx.plan.offsite?.sets.map((restore) => [restore.setId, restore]));
  const sets = old.flatMap((set) => rebaseSet(ctx, set, restores.get(set.id)) ?? []);
  const awaited = new Set(
    sets.flatMap(({ operation, owner, volumes }) =>
      operation && owner ? volumes.map((name) => volumeCopyKey(name, owner.nodeId)) : [],
    ),
  );
  const missing = { hasData: true, isMissing: true } as const;
  return {
    sets,
    copies: copies.map((copy) => (awaited.has(copy.id) ? { ...copy, ...missing } : copy)),
  };
}

/** A set without an owner was still being restored under a new name, and is dropped. */
function rebaseSet(
  ctx: SetRebaseContext,
  set: VolumeSet,
  restore: SetRestore | undefined,
): VolumeSet | undefined {
  const { plan, replacements } = ctx;
  const { id, createdAt, volumes, slots, owner } = set;
  if (owner === undefined) return undefined;
  // After a later switch, the directories in this row are a retired copy, and must not win.
  const directories = (restore?.epoch ?? 0) > set.epoch ? [] : set.directories;
  const nodeId = replacements.get(owner.nodeId) ?? owner.nodeId;
  return {
    ...{ id, createdAt, volumes, directories, slots },
    version: plan.index,
    updatedAt: plan.at,
    epoch: Math.max(set.epoch, restore?.epoch ?? 0) + 1,
    owner: { nodeId, nodeName: owner.nodeName },
    retired: [],
    ...(set.keep !== undefined && { keep: set.keep }),
    ...(ctx.hasDestination && {
      earlierRepositories: [...listKnownRepositories(ctx.oldClusterId, set)],
    }),
    ...(restore && { operation: planOperation(plan, restore) }),
  };
}

function planOperation(plan: RestorePlan, restore: SetRestore): VolumeOperation {
  const { setId, repository, snapshotId, volumes } = restore;
  return {
    id: setId,
    kind: "restore",
    phase: "copying",
    startedAt: plan.at,
    source: { repository, snapshotId, volumes: volumes.map((from) => ({ from, to: from })) },
    rebuild: {
      // A first machine with a new name replaces no old node, but is listed beside them.
      nodes: plan.isRehearsal ? 1 : plan.nodes.filter(({ from }) => from !== undefined).length,
      until: plan.at + REBUILD_WAIT_MS,
    },
  };
}
