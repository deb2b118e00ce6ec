/** Chooses among the backups at a destination, which several clusters may share. */
import { fail, ok, type Result } from "@skein/common/result";
import type { ClusterSnapshot } from "@skein/common/system/restic/cluster-history";

export interface BackupChoice {
  /** The start of a cluster's ID. */
  readonly backupCluster?: string | undefined;
  readonly backupTime?: number | undefined;
}

/** To the second, which is also how `isTakenBy` compares. */
export function formatBackupTime(wall: number): string {
  return new Date(wall).toISOString().replace(/\.\d+/, "");
}

export function isTakenBy({ takenAt }: { readonly takenAt: number }, time = Infinity): boolean {
  return takenAt - (takenAt % 1000) <= time;
}

/** `snapshots` are newest first. Errors complete "Cannot …: ". */
export function selectClusterSnapshot(
  snapshots: readonly ClusterSnapshot[],
  { backupCluster, backupTime }: BackupChoice,
): Result<ClusterSnapshot, string> {
  if (snapshots.length === 0) return fail("no cluster has finished a backup there");
  const oldest = new Map(snapshots.map((snapshot) => [snapshot.clusterId, snapshot]));
  const newest = [...oldest.keys()].flatMap(
    (id) => snapshots.find(({ clusterId }) => clusterId === id) ?? [],
  );
  // A cluster that still wrote after its copy had begun to was not replaced by that copy.
  const isReplaced = ({ clusterId, takenAt }: ClusterSnapshot): boolean =>
    [...oldest.values()].some(
      (copy) => copy.restoredFrom.includes(clusterId) && copy.takenAt > takenAt,
    );
  const [chosen, other] = newest.filter((cluster) =>
    backupCluster ? cluster.clusterId.startsWith(backupCluster) : !isReplaced(cluster),
  );
  if (chosen === undefined || other !== undefined) {
    const cause = backupCluster
      ? `${backupCluster} is not the ID of one of the clusters there`
      : "several clusters have backups there";
    const lines = [cause, ...newest.map(describeCluster), "Choose one with --backup-cluster ID."];
    return fail(lines.join("\n"));
  }
  const line = [chosen.clusterId, ...chosen.restoredFrom];
  const candidates = snapshots
    .filter(({ clusterId }) => line.includes(clusterId))
    .sort((a, b) => Number(b.clusterId === line[0]) - Number(a.clusterId === line[0]));
  const found = candidates.find((snapshot) => isTakenBy(snapshot, backupTime));
  if (found !== undefined) return ok(found);
  const first = formatBackupTime(Math.min(...candidates.map(({ takenAt }) => takenAt)));
  return fail(`the oldest backup is of ${first}\nChoose a later --backup-time.`);
}

function describeCluster(newest: ClusterSnapshot): string {
  const { clusterId, clusterName, takenAt, restoredFrom } = newest;
  const from = restoredFrom.length === 0 ? "" : `, restored from ${restoredFrom[0]}`;
  return `  ${clusterId}  ${clusterName}, last backup ${formatBackupTime(takenAt)}${from}`;
}
