/** Decides how well a node suits a set's standby. */

/** Lower is better. `allowed`: the set could be promoted there as it is. */
export const RANKS = {
  allowed: 0,
  occupied: 1,
  barred: 2,
  owner: 3,
  failing: 4,
  unusable: 5,
} as const;

export interface StandbyCandidate {
  readonly isOwner: boolean;
  /** It has the current standby, with a snapshot. */
  readonly isHolder: boolean;
  /** Its disk is full, or it has failed to take several snapshots. */
  readonly isFailing: boolean;
  readonly hasOffsiteBackups: boolean;
  /** A constraint, a platform or a reservation keeps the set's services from it. */
  readonly isBarred: boolean;
  /** It has its own copy of one of the volumes, as every node of a global service has. */
  readonly hasOwnCopy: boolean;
  /** A label asks for the standby, the services may run there, or an earlier standby is there. */
  readonly isAdmitted: boolean;
}

export function rankStandbyCandidate(candidate: StandbyCandidate): number {
  const { isOwner, isHolder, isFailing, hasOffsiteBackups, isBarred, hasOwnCopy } = candidate;

  // S11. A standby that has the files already may stay.
  if (!candidate.isAdmitted && !isOwner && !isHolder) return RANKS.unusable;

  // Without backups, an old snapshot on another disk is worth more than a new one on the owner's.
  const hasLastCopy = isHolder && !isOwner && !hasOffsiteBackups;
  if (isFailing && hasLastCopy) return RANKS.owner;

  // Any node that takes snapshots is better, even the owner.
  if (isFailing) return RANKS.failing;

  // A standby beside the volume serves backups, but is lost with the volume's disk.
  if (isOwner) return RANKS.owner;

  // The data survives the owner, but lies where the user has kept its services from.
  if (isBarred) return RANKS.barred;

  // The user must give up the node's own copy before a promotion.
  if (hasOwnCopy) return RANKS.occupied;

  return RANKS.allowed;
}
