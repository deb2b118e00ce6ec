/** What each simulator must reach in some seed, or its checks were not put to the test. */
import type { Counts } from "../report.ts";

export const SET_SITUATIONS = [
  "switches of a move",
  "switches of a drain",
  "switches of a promote",
  "switches of a restore",
  "moves that wait for a migration",
  "drains that wait for a migration",
  "drains that end",
  "cancellations after the switch",
  "writes of an owner that was not off",
  "transfers that seed",
  "transfers that continue",
  "transfers that compare",
  "backups",
  "checks without a backup",
  "backups that meet a writer",
  "backups between slow captures",
  "expired snapshots",
  "reports of lost history",
  "reports of an older disk",
  "snapshots for an automatic standby",
  "standbys that leave a full disk",
  "retired standbys brought back",
  "retired directories brought back",
  "directories deleted",
  "standbys deleted",
  "standbys that go with their volumes",
  "standbys that outlive their volumes",
  "standbys that become unused",
  "standbys that are used again",
  "reboots of an owner without a leader",
  "retired copies at the end",
  "starts of global tasks",
  "automatic standbys on an allowed node",
  "automatic standbys kept beside their volume",
  "labeled standbys on an excluded node",
  "standbys whose node becomes excluded",
  "restores that stop for their owner",
  "reports of writes that a restore lost",
  "backups beside a lost server",
] as const;

export const RECOVERY_SITUATIONS = [
  "starts of global tasks",
  "automatic standbys on an allowed node",
  "automatic standbys kept beside their volume",
  "labeled standbys on an excluded node",
  "standbys whose node becomes excluded",
  "nodes excluded by their role",
  "nodes excluded by a label",
  "owners that return while copying",
  "owners that return while fencing",
  "owners that were said to be off and return while copying",
  "owners that were said to be off and return while installing",
  "owners that were said to be off and return while starting",
  "owners that were said to be off and return afterwards",
  "restores that stop for their owner",
  "reports of writes that a restore lost",
  "backups beside a lost server",
  "backups whose standby is on a lost server",
  "clusters restored under their old host names",
  "clusters restored under other host names",
  "global tasks that start on restored data",
  "global services on a volume that is being fetched",
  "replicated services on a volume that is being fetched",
  "runs that are due while a volume is fetched",
  "runs that are due while a cluster is restored",
] as const;

export type Situation =
  | (typeof SET_SITUATIONS)[number]
  | (typeof RECOVERY_SITUATIONS)[number]
  | "transfers that skip"
  | `owners that ${string}`;

/** Has a zero for each of the situations that was not reached. */
export function pickCounts(counts: Counts, situations: readonly Situation[]): Counts {
  return Object.fromEntries(situations.map((key) => [key, counts[key] ?? 0]));
}
