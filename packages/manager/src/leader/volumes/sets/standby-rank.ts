/** Decides how well a node suits a set's standby. */

/** Lower is better. `allowed`: the set could be promoted there as it is. */
export const RANKS = { allowed: 0, elsewhere: 1, owner: 2, failing: 3, unusable: 4 } as const;

export interface StandbyCandidate {
  readonly isOwner: boolean;
  /** It has the current standby, with a snapshot. */
  readonly isHolder: boolean;
  /** Its disk is full, or it has failed to take several snapshots. */
  readonly isFailing: boolean;
  readonly hasOffsiteBackups: boolean;
  readonly isPromotable: boolean;
  /** A label asks for the standby, the services may run there, or an earlier standby is there. */
  readonly isAdmitted: boolean;
}

export function rankStandbyCandidate(candidate: StandbyCandidate): number {
  const { isOwner, isHolder, isFailing, hasOffsiteBackups, isPromotable } = candidate;

  // S11. A standby that has the files already may stay.
  if (!candidate.isAdmitted && !isOwner && !isHolder) return RANKS.unusable;

  // Without backups, an old snapshot on another disk is worth more than a new one on the owner's.
  const hasLastCopy = isHolder && !isOwner && !hasOffsiteBackups;
  if (isFailing && hasLastCopy) return RANKS.owner;

  // Any node that takes snapshots is better, even the owner.
  if (isFailing) return RANKS.failing;

  // A standby beside the volume serves backups, but is lost with the volume's disk.
  if (isOwner) return RANKS.owner;

  // The data survives the owner, but the user must act before a promotion.
  if (!isPromotable) return RANKS.elsewhere;

  return RANKS.allowed;
}
