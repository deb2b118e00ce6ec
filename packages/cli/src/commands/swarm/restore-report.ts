/** What a restore from a destination brings back, and what it does not. */
import { isBindName } from "@skein/common/model/bind-label";
import type { OffsiteSnapshot } from "@skein/common/model/offsite";
import type { ClusterSnapshot } from "@skein/common/system/restic/cluster-history";
import { type BackupHeader, REBUILD_WAIT_MS } from "@skein/common/wire/backup";
import { formatSize, plural } from "../../output/text.ts";
import { formatBackupTime } from "./select-backup.ts";

/** With neither a snapshot nor an error, the set was never sent off site. */
export type FoundSet =
  | { readonly repository: string; readonly snapshot: OffsiteSnapshot }
  | { readonly error?: string };

interface ReportedVolume {
  readonly name: string;
  /** Its node in the old cluster. */
  readonly node: string;
  /** Absent if it is not restored. `bytes` counts all volumes of its replica. */
  readonly snapshot?: { readonly id: string; readonly at: string; readonly bytes: number };
  /** Why its snapshots cannot be used. */
  readonly error?: string;
}

/** This is also the output of `--json`. */
export interface RestoreReport {
  readonly cluster: string;
  readonly clusterId: string;
  readonly snapshotId: string;
  readonly at: string;
  readonly services: number;
  readonly managers: number;
  readonly workers: number;
  readonly volumes: readonly ReportedVolume[];
  readonly missingBundles: readonly string[];
}

export function buildRestoreReport(
  head: BackupHeader,
  chosen: ClusterSnapshot,
  sets: ReadonlyMap<string, FoundSet>,
): RestoreReport {
  const volumes = (head.offsite?.volumes ?? []).map(({ name, nodeName: node, setId = "" }) => {
    const found = sets.get(setId) ?? {};
    if (!("snapshot" in found)) return { name, node, ...found };
    const { id, takenAt, bytes, volumes: held } = found.snapshot;
    const snapshot = { id, at: formatBackupTime(takenAt), bytes };
    return held.includes(name) ? { name, node, snapshot } : { name, node };
  });
  const managers = head.nodes.filter(({ role }) => role === "manager").length;
  return {
    cluster: chosen.clusterName,
    clusterId: head.cluster.id,
    snapshotId: chosen.id,
    at: formatBackupTime(head.at),
    services: head.services,
    managers,
    workers: head.nodes.length - managers,
    volumes,
    missingBundles: head.missingBundles ?? [],
  };
}

export function describeRestore(report: RestoreReport, isRehearsal: boolean): readonly string[] {
  const { cluster, at, snapshotId, services, volumes } = report;
  const restored = volumes.flatMap(({ name, node, snapshot }) =>
    snapshot ? `  ${name} (was on ${node}): ${snapshot.at}, ${formatSize(snapshot.bytes)}` : [],
  );
  const others = report.managers + report.workers - 1;
  const start =
    others === 0 || isRehearsal
      ? "now"
      : `once ${plural(others, "more server")} ${others === 1 ? "has" : "have"} joined, ` +
        `or in ${REBUILD_WAIT_MS / 60_000} minutes`;
  return [
    `Restored cluster ${cluster} (${plural(services, "service")}) from its backup of ${at} ` +
      `(snapshot ${snapshotId.slice(0, 8)}).`,
    ...(restored.length === 0
      ? []
      : [
          `These volumes are restored ${start}, and their services wait until then:`,
          ...restored,
          "A volume whose disk is back by then is used as it is.",
        ]),
    ...describeGaps(report),
  ];
}

function describeGaps({ volumes, missingBundles }: RestoreReport): readonly string[] {
  const gaps = volumes.filter(({ snapshot }) => snapshot === undefined);
  const unusable = gaps.flatMap(({ name, node, error }) =>
    error === undefined
      ? []
      : [
          `Volume ${name} (was on ${node}) is not restored: ${error.split("\n")[0]}`,
          `  To choose a snapshot, run: skein volume restore ${name} --at TIME`,
        ],
  );
  const absent = gaps
    .filter(({ error }) => error === undefined)
    .map(({ name, node }) => `  ${isBindName(name) ? "bind mount " : ""}${name} (was on ${node})`);
  // Each replica of a service may have had its own volume of one name.
  const names = volumes.map(({ name }) => name);
  const from = new Set(names).size < names.length ? " --from OLD-NODE" : "";
  const remedies = [
    "Their services wait. Join the server that has the files, or run one of these for each:",
    `  skein volume restore${from} --node NODE NAME FILE`,
    `  skein volume forget${from} NAME    # starts without the data`,
  ];
  return [
    ...unusable,
    ...(absent.length === 0 ? [] : ["These are not in the backup:", ...absent, ...remedies]),
    ...missingBundles.map(
      (name) => `The files of ${name} are not in the backup. Push, pull or build it again.`,
    ),
  ];
}
