/** `skein volume snapshot` and `history`. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { formatAge } from "../../output/age.ts";
import { formatSize } from "../../output/text.ts";
import { callRoute } from "../shared/requests.ts";
import { print, printJson, printNotice, printTable } from "../shared/target.ts";
import {
  describeRetiredCopy,
  describeSnapshotTime,
  findStandby,
  formatSnapshotTime,
  listNewlyRetired,
  nameVolumes,
} from "./volume-set-text.ts";
import {
  beginSetOperation,
  refuseOperation,
  requestSet,
  type SetFlags,
  type SetOperation,
  selectSet,
  watchSet,
} from "./volume-sets.ts";

/** restic reads the list from the destination, which may be slow. */
const HISTORY_TIMEOUT_MS = 120_000;

export async function snapshotVolume(
  volume: string,
  flags: SetFlags & { readonly standbyOnly?: boolean },
): Promise<void> {
  const begun = await beginSetOperation("take a snapshot of", volume, flags);
  const op = selectSet(begun, flags.node, "--node");
  const sendsOffsite = op.list.hasOffsiteBackups && flags.standbyOnly !== true;
  const say = flags.json === true ? () => undefined : print;
  // A volume that nothing writes to goes off site without a standby.
  let set = sendsOffsite && !op.set?.standby ? undefined : await runAttempt(op, "snapshots");
  if (set?.standby?.snapshot !== undefined) {
    const { takenAt, bytes, pauseMs } = set.standby.snapshot;
    say(
      `Took a snapshot of ${nameVolumes(set.volumes)} at ${formatSnapshotTime(takenAt)}: ` +
        `${formatSize(bytes)} on ${set.standby.node}, after a pause of ${pauseMs} ms`,
    );
    // The snapshot may have found that the disk is older than the standby.
    for (const copy of listNewlyRetired(op.set, set)) printNotice(describeRetiredCopy(copy));
  }
  if (sendsOffsite) {
    set = await runAttempt({ ...op, what: `send volume ${volume} off site` }, "backups");
    if (set.offsite)
      say(`Saved the snapshot of ${formatSnapshotTime(set.offsite.takenAt)} off site`);
  }
  if (flags.json === true) printJson(set);
}

async function runAttempt(op: SetOperation, kind: "snapshots" | "backups"): Promise<ListedSet> {
  const offsite = kind === "backups";
  const doing = offsite ? "sending it off site" : "taking a snapshot";
  const describe = (set: ListedSet) => {
    const nodes = [set.standby, ...(offsite && set.standby ? [] : [set.owner])];
    const lost = nodes.find((place) => place && place.nodeState !== "ready");
    if (!set[kind].isPending) return undefined;
    if (lost === undefined) return doing;
    throw refuseOperation(op, `${lost.node} is ${lost.nodeState}\nRun: skein status`);
  };
  const watch = { describe, advice: "Run: skein volume ls", isQuiet: true };
  const set = await watchSet(op, await requestSet(op, "snapshot", { offsite }), watch);
  // The leader also drops a request when the set's coverage ends.
  const isDone = offsite ? set?.offsite?.savedAt !== op.set?.offsite?.savedAt : set?.standby;
  if (set && isDone && set[kind].error === undefined) return set;
  throw refuseOperation(op, set?.[kind].error ?? "it no longer has snapshots\nRun: skein status");
}

export function fetchHistory({ api, volume, what, nodeId }: SetOperation) {
  return callRoute(api, "GET /skein/v1/volumes/{id}/history", what, {
    id: volume,
    query: nodeId === undefined ? {} : { node: nodeId },
    timeoutMs: HISTORY_TIMEOUT_MS,
  });
}

export async function showVolumeHistory(volume: string, flags: SetFlags): Promise<void> {
  const begun = await beginSetOperation("show the history of", volume, flags);
  const { snapshots, set, now } = await fetchHistory(selectSet(begun, flags.node, "--node"));
  if (flags.json === true) return printJson(snapshots);
  const rows = snapshots.map(({ id, takenAt, bytes, volumes }) => [
    formatSnapshotTime(takenAt),
    formatAge(now - takenAt),
    formatSize(bytes),
    volumes.join(", "),
    id.slice(0, 8),
  ]);
  printTable(["TIME", "AGE", "SIZE", "VOLUMES", "RESTIC ID"], rows);
  const standby = findStandby(set);
  if (standby?.snapshot && standby.snapshot.takenAt > (snapshots[0]?.takenAt ?? 0) + 1000) {
    const time = describeSnapshotTime(standby.snapshot.takenAt, now);
    printNotice(`The standby on ${standby.node} has a snapshot of ${time} that is not off site.`);
  }
}
