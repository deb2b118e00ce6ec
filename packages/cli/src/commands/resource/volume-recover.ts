/** The commands that go back to a snapshot, `promote` and `restore --at`, and `discard`. */

import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { print, printJson, printNotice } from "../shared/target.ts";
import {
  discardAnonymousCopy,
  findAnonymousCopy,
  promoteAnonymousCopy,
} from "./volume-anonymous.ts";
import { isCopyLost, listCurrentCopies, matchCopies } from "./volume-choice.ts";
import { toUnlistedCopy } from "./volume-labels.ts";
import {
  describeRetiredCopy,
  describeSnapshotTime,
  findStandby,
  formatCopyId,
  formatSnapshotTime,
  listNewlyRetired,
  nameVolumes,
  selectSnapshot,
} from "./volume-set-text.ts";
import {
  beginSetOperation,
  discardRetiredCopy,
  followOperation,
  formatCancelCommand,
  matchSetCopies,
  refuseOperation,
  requestSet,
  requireConsent,
  type SetFlags,
  type SetOperation,
  selectSet,
  sendSetRequest,
} from "./volume-sets.ts";
import { fetchHistory } from "./volume-snapshot.ts";
import { findCopyOnNode } from "./volume-table.ts";
import { checkVolume, toTransferError, type VolumeOperation } from "./volume-transfer.ts";

type CopyFlags = SetFlags & { readonly copy?: string };

export async function promoteVolume(volume: string, flags: CopyFlags): Promise<void> {
  const begun = await beginSetOperation("promote", volume, flags);
  const anonymous = await findAnonymousCopy(begun, flags.copy);
  if (anonymous) return promoteAnonymousCopy(begun, anonymous, flags);

  const { set, copy } = flags.copy === undefined ? {} : findCopy(begun, flags.copy);
  const op = selectSet(begun, flags.from ?? set?.owner?.nodeId, "--from");
  const parameters = { copy: copy?.id, "node-is-off": flags.nodeIsOff };
  const planned = await requestSet(op, "promote", { ...parameters, "dry-run": true });
  requireFence(op, planned, flags);
  const { node, snapshot } = planned.operation?.target ?? {};
  if (copy && !snapshot) await requireFiles(op, copy);
  const noun = snapshot ? "standby" : "retired copy";
  const time = snapshot ? describeSnapshotTime(snapshot.takenAt, op.list.now) : "its last use";
  const held = nameVolumes((copy ?? planned).volumes);
  const plan = `The ${noun} on ${node} has ${held} as of ${time}.`;
  await requireConsent(op, [plan, ...describeLoss(op, planned, flags)], flags);
  await finishOperation(op, await requestSet(op, "promote", parameters), flags, ({ volumes }) => {
    return `Promoted the ${noun} of ${nameVolumes(volumes)} on ${node}`;
  });
}

/** The leader would stop the tasks before it finds that a retired directory is gone. */
async function requireFiles(op: VolumeOperation, copy: FoundCopy): Promise<void> {
  for (const volume of copy.volumes) {
    const error = await checkVolume(op, toArchiveSource({ ...op, volume }, copy));
    if (error && hasMessageCode(error, "volume-missing")) throw toTransferError(op, error);
  }
}

export interface RestoreAtFlags extends SetFlags {
  readonly at: number;
  readonly as?: string;
}

export async function restoreVolumeAt(volume: string, flags: RestoreAtFlags): Promise<void> {
  const begun = await beginSetOperation("restore", volume, flags);
  const holds = matchCopies(listCurrentCopies(begun.copies), flags.node ?? "").length > 0;
  const op = selectSet(begun, flags.from ?? (holds ? flags.node : undefined), "--from");
  if (flags.as === volume) throw refuseOperation(op, "--as needs a new name, or leave it out");
  const { snapshots, now, set } = await fetchHistory(op);
  const snapshot = selectSnapshot(snapshots, flags.at);
  if (snapshot === undefined) throw refuseOperation(op, explainNoSnapshot(op, snapshots.at(-1)));
  const parameters = {
    repository: snapshot.repository,
    snapshot: snapshot.id,
    volumes: snapshot.volumes.join(","),
    as: flags.as,
    to: flags.node && (await findCopyOnNode(op, flags.node)).nodeId,
    "node-is-off": flags.nodeIsOff,
  };
  const planned = await requestSet(op, "restore", { ...parameters, "dry-run": true });
  requireFence(op, planned, flags);
  const lines = [`The snapshot is of ${describeSnapshotTime(snapshot.takenAt, now)}.`];
  const others = planned.volumes.filter((name) => name !== volume);
  if (others.length > 0) lines.push(`It also takes back ${nameVolumes(others)}, of the same set.`);
  const newer = findStandby(set)?.snapshot?.takenAt ?? 0;
  if (newer > snapshot.takenAt + 1000 && newer <= flags.at) {
    const time = describeSnapshotTime(newer, now);
    lines.push(`The standby has a newer one, of ${time}, which skein volume promote would use.`);
  }
  if (flags.as !== undefined) printNotice(lines[0] ?? "");
  else await requireConsent(op, [...lines, ...describeLoss(op, planned, flags)], flags);
  await finishOperation(op, await requestSet(op, "restore", parameters), flags, (restored) => {
    const name = flags.as ? `volume ${volume} as ${flags.as}` : nameVolumes(restored.volumes);
    const time = formatSnapshotTime(snapshot.takenAt);
    return `Restored ${name} on ${restored.owner?.node} from the snapshot of ${time}`;
  });
}

function explainNoSnapshot(op: SetOperation, oldest?: { readonly takenAt: number }): string {
  if (oldest === undefined) return "it has no off-site snapshot\nRun: skein backup --status";
  const time = describeSnapshotTime(oldest.takenAt, op.list.now);
  return `its oldest snapshot is of ${time}\nRun: skein volume history ${op.volume}`;
}

/** The leader would wait for the node. With `--detach` the user may want that. */
function requireFence(op: SetOperation, { needsNodeOff, owner }: ListedSet, flags: SetFlags): void {
  if (!needsNodeOff || flags.nodeIsOff === true || flags.detach === true) return;
  throw refuseOperation(
    op,
    `${owner?.node} does not respond, so its tasks may still be running\n` +
      "Switch that machine off, and add --node-is-off.",
  );
}

function describeLoss(op: SetOperation, set: ListedSet, flags: CopyFlags): readonly string[] {
  const { owner, services, fault } = set;
  const users = services.join(", ") || "Its users";
  const lines = [`${users} will lose everything that was written after that time.`];
  if (owner === undefined) return lines;
  if (owner.nodeState === "ready" && fault === undefined) {
    lines.push(`The tasks on ${owner.node} are stopped. Their files are kept as a retired copy.`);
    if (set.operation?.kind !== "promote" || flags.copy) return lines;
    return [
      ...lines,
      `${owner.node} is up, so this would lose nothing: skein volume move ${op.volume}`,
    ];
  }
  lines.push(`Any files that are left on ${owner.node} are kept.`);
  if (owner.nodeState === "ready" || flags.nodeIsOff !== true) return lines;
  return [...lines, `If ${owner.node} is in fact running, its tasks write on to that copy.`];
}

/** Follows an operation unless `--detach`. Reports its result, and the copies that it retired. */
export async function finishOperation(
  op: SetOperation,
  started: ListedSet,
  flags: SetFlags,
  describe: (set: ListedSet) => string,
): Promise<void> {
  if (flags.detach === true) {
    printNotice(`To see how far it is: skein volume ls`);
    printNotice(`To cancel it: ${formatCancelCommand(op, started)}`);
    // The retired copy gets its ID at the switch, so its directory's identity stands for it.
    const [old] = matchCopies(op.copies, started.owner?.nodeId ?? "");
    if (old?.identity && !isCopyLost(old)) {
      printNotice(describeRetiredCopy({ ...started, ...old, id: old.identity, isStandby: false }));
    }
    return flags.json === true ? printJson(started) : print(op.volume);
  }
  const set = await followOperation(op, started);
  if (flags.json === true) printJson(set);
  else print(describe(set));
  for (const copy of listNewlyRetired(op.set, set)) printNotice(describeRetiredCopy(copy));
}

export async function discardVolumeCopy(
  volume: string,
  flags: SetFlags & { readonly copy: string; readonly snapshots?: boolean },
): Promise<void> {
  const op = await beginSetOperation("discard a copy of", volume, flags);
  const anonymous = await findAnonymousCopy(op, flags.copy);
  if (anonymous) return discardAnonymousCopy(op, anonymous, flags);

  const { set, copy } = findCopy(op, flags.copy);
  const [name = volume] = set.volumes.includes(volume) ? [volume] : set.volumes;
  const own = { ...op, volume: name, ...(set.owner && { nodeId: set.owner.nodeId }) };
  const request = { copy: copy.id, snapshots: flags.snapshots };
  await sendSetRequest(own, "discard", { ...request, "dry-run": true });
  const files = `${nameVolumes(copy.volumes)} ${copy.node ? `on ${copy.node}` : "off site"}`;
  const snapshots = flags.snapshots
    ? "are deleted for good, except those of an earlier cluster or shared with another volume"
    : "stay at the destination, unless you add --snapshots";
  const lines = [
    copy.node === undefined
      ? `Skein will no longer list or restore ${files}. Its snapshots ${snapshots}.`
      : `This deletes copy ${formatCopyId(copy)} of ${files} for good.`,
  ];
  if (set.fault !== undefined) lines.push(`It may be the last of this data: ${set.fault}`);
  await requireConsent(op, lines, flags);
  // The leader holds each request for a second, and removes the set after its snapshots.
  if (flags.snapshots) while (await sendSetRequest(own, "discard", request));
  else await discardRetiredCopy(own, copy.id);
  if (flags.json === true) printJson({ discarded: copy.id });
  else print(`Discarded copy ${formatCopyId(copy)} of ${files}`);
}

/** A retired copy, a standby, or what is left of a removed volume, by the beginning of its ID. */
export function findCopy(op: SetOperation, prefix: string) {
  const [found, other] = matchSetCopies(op, prefix);
  if (found !== undefined && other === undefined) return found;
  const cause = found ? `several copies begin with ${prefix}` : `it has no copy ${prefix}`;
  throw refuseOperation(op, `${cause}\nThe column COPY has the IDs. Run: skein volume ls`);
}

type FoundCopy = ReturnType<typeof findCopy>["copy"];

/** One volume of the copy, under the name by which its node sends it. */
export function toArchiveSource(op: VolumeOperation, copy: FoundCopy): ListedCopy {
  const at = copy.volumes.indexOf(op.volume);
  if (at < 0 || copy.node === undefined) {
    throw refuseOperation(op, "that copy has no files of it\nRun: skein volume ls");
  }
  return toUnlistedCopy(`${op.volume}@${copy.identities[at] ?? copy.id}`, copy);
}
