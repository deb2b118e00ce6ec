/** The commands that go back to a snapshot, `promote` and `restore --at`, and `discard`. */

import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { HistoryEntry, ListedSet } from "@skein/common/api/volume-set-responses";
import { hasMessageCode } from "@skein/common/model/message-codes";
import { formatAge } from "../../output/age.ts";
import { print, printJson, printNotice } from "../shared/target.ts";
import {
  discardAnonymousCopy,
  findAnonymousCopy,
  promoteAnonymousCopy,
} from "./volume-anonymous.ts";
import { isCopyLost, listCurrentCopies, matchCopies, toUnlistedCopy } from "./volume-choice.ts";
import { findRepeatedSnapshot, type RestoreTime, repeatsPromotion } from "./volume-join.ts";
import { listMigrationLines, type PastData, printMigrations } from "./volume-migrations.ts";
import {
  describeRetiredCopy,
  describeSnapshotTime,
  findStandby,
  formatCopyId,
  formatSnapshotTime,
  type ListedRetiredCopy,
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
  type SetParameters,
  selectSet,
  sendSetRequest,
} from "./volume-sets.ts";
import { fetchHistory } from "./volume-snapshot.ts";
import { findCopyOnNode } from "./volume-table.ts";
import { checkVolume, toTransferError, type VolumeOperation } from "./volume-transfer.ts";

type CopyFlags = SetFlags & { readonly copy?: string };

export async function promoteVolume(volume: string, flags: CopyFlags): Promise<void> {
  const begun = await beginSetOperation("promote", volume, flags);
  const running = findRunningPromotion(begun, flags);
  if (running?.set) return joinPromotion(running, running.set, flags);

  const anonymous = await findAnonymousCopy(begun, flags.copy);
  if (anonymous) return promoteAnonymousCopy(begun, anonymous, flags);

  const { set, copy } = flags.copy === undefined ? {} : findCopy(begun, flags.copy);
  const op = selectSet(begun, flags.from ?? set?.owner?.nodeId, "--from");
  const parameters = { copy: copy?.id, "node-is-off": flags.nodeIsOff };
  const planned = await requestSet(op, "promote", { ...parameters, "dry-run": true });
  requireFence(op, planned, flags);
  const retired = findPromotedCopy(planned);
  if (retired && !retired.snapshot) await requireFiles(op, retired);

  const { noun, node, data } = describePromoted(planned);
  const time = data.since ? describeSnapshotTime(data.since, op.list.now) : "its last use";
  const lines = [
    ...(retired && !copy ? ["The standby has had no snapshot since the volume moved."] : []),
    `The ${noun} on ${node} has ${nameVolumes(data.volumes)} as of ${time}.`,
    ...describeLoss(op, planned, flags),
    ...(await listMigrationLines(op, data)),
  ];
  await requireConsent(op, lines, flags);
  await finishPromotion(op, await requestSet(op, "promote", parameters), flags);
}

function findRunningPromotion(op: SetOperation, flags: CopyFlags): SetOperation | undefined {
  const set = op.list.sets.find((one) => {
    const identities = matchCopies(op.copies, one.owner?.nodeId ?? "").flatMap(
      ({ identity }) => identity ?? [],
    );
    return one.volumes.includes(op.volume) && repeatsPromotion(one, flags.copy, identities);
  });
  if (set === undefined) return undefined;

  // The command may mean another node's volume of that name.
  const reference = flags.from ?? (flags.copy && set.owner?.nodeId);
  const selected = selectSet(op, reference, "--from");
  return selected.set === set ? selected : undefined;
}

async function joinPromotion(op: SetOperation, set: ListedSet, flags: CopyFlags): Promise<void> {
  const { noun, node, data } = describePromoted(set);
  printJoin(op, set, `The promotion of the ${noun} on ${node}`);
  await printMigrations(op, data);

  const copy = set.operation?.target?.id;
  if (addsOwnerOff(set, flags)) await requestSet(op, "promote", { copy, "node-is-off": true });
  await finishPromotion(op, set, flags);
}

function findPromotedCopy({ retired, operation }: ListedSet): ListedRetiredCopy | undefined {
  return retired.find(({ id }) => id === operation?.target?.id);
}

/** A retired copy's files are of the time when it was retired, which the switch forgets. */
function describePromoted(set: ListedSet) {
  const { node, snapshot } = set.operation?.target ?? {};
  const copy = findPromotedCopy(set);
  const since = snapshot?.takenAt ?? (copy?.isStandby ? undefined : copy?.retiredAt);
  const data: PastData = { volumes: (copy ?? set).volumes, since };
  return { noun: snapshot ? "standby" : "retired copy", node, data };
}

function finishPromotion(op: SetOperation, started: ListedSet, flags: SetFlags): Promise<void> {
  const { noun, node, data } = describePromoted(started);
  return finishOperation(op, started, flags, {
    describe: ({ volumes }) => `Promoted the ${noun} of ${nameVolumes(volumes)} on ${node}`,
    // The standby may turn out to have another snapshot than was shown.
    getData: (last) => ({ ...data, since: describePromoted(last).data.since ?? data.since }),
  });
}

/** `subject` names the set's operation. */
export function printJoin(op: SetOperation, { operation }: ListedSet, subject: string): void {
  const age = formatAge(op.list.now - (operation?.startedAt ?? 0));
  printNotice(`${subject} began ${age} ago, and is still running. This command joins it.`);
}

/** The user may repeat a command to add `--node-is-off`. */
function addsOwnerOff({ owner, operation }: ListedSet, { nodeIsOff }: SetFlags): boolean {
  return nodeIsOff === true && owner?.nodeState !== "ready" && operation?.previous === undefined;
}

/** The leader would stop the tasks before it finds that a retired directory is gone. */
async function requireFiles(op: VolumeOperation, copy: FoundCopy): Promise<void> {
  for (const volume of copy.volumes) {
    const error = await checkVolume(op, toArchiveSource({ ...op, volume }, copy));
    if (error && hasMessageCode(error, "volume-missing")) throw toTransferError(op, error);
  }
}

export interface RestoreAtFlags extends SetFlags {
  readonly at: RestoreTime;
  readonly as?: string;
}

export async function restoreVolumeAt(volume: string, flags: RestoreAtFlags): Promise<void> {
  const begun = await beginSetOperation("restore", volume, flags);
  const holds = matchCopies(listCurrentCopies(begun.copies), flags.node ?? "").length > 0;
  const op = selectSet(begun, flags.from ?? (holds ? flags.node : undefined), "--from");
  if (flags.as === volume) throw refuseOperation(op, "--as needs a new name, or leave it out");
  const { snapshots, now, set } = await fetchHistory(op);
  const to = flags.node && (await findCopyOnNode(op, flags.node)).nodeId;

  const request = { volume, as: flags.as, to, at: flags.at, snapshots, now };
  for (const running of flags.as ? op.list.sets : [op.set ?? set]) {
    const repeated = findRepeatedSnapshot(running, request);
    if (repeated) return joinRestore(op, running, repeated, flags);
  }

  if (flags.as === undefined) requireNoRestore(op, set, snapshots);
  const snapshot = selectSnapshot(snapshots, flags.at.time);
  if (snapshot === undefined) throw refuseOperation(op, explainNoSnapshot(op, snapshots.at(-1)));
  const parameters = { ...toRestoreParameters(snapshot, flags), to };
  const planned = await requestSet(op, "restore", { ...parameters, "dry-run": true });
  requireFence(op, planned, flags);

  const lines = [`The snapshot is of ${describeSnapshotTime(snapshot.takenAt, now)}.`];
  const others = planned.volumes.filter((name) => name !== volume);
  if (others.length > 0) lines.push(`It also takes back ${nameVolumes(others)}, of the same set.`);
  const newer = findStandby(set)?.snapshot?.takenAt ?? 0;
  if (newer > snapshot.takenAt + 1000 && newer <= flags.at.time) {
    const time = describeSnapshotTime(newer, now);
    lines.push(`The standby has a newer one, of ${time}, which skein volume promote would use.`);
  }
  if (flags.as !== undefined) printNotice(lines[0] ?? "");
  else {
    const migrations = await listMigrationLines(op, toPastData(planned, snapshot));
    await requireConsent(op, [...lines, ...describeLoss(op, planned, flags), ...migrations], flags);
  }
  await finishRestore(op, await requestSet(op, "restore", parameters), snapshot, flags);
}

/** The leader would refuse too, but it does not know the time of the other snapshot. */
function requireNoRestore(op: SetOperation, set: ListedSet, all: readonly HistoryEntry[]): void {
  const { source, phase, target, isCancelled } = set.operation ?? {};
  const snapshot = all.find(({ id }) => id === source?.snapshotId);
  if (snapshot === undefined || phase === "starting" || isCancelled) return;

  const time = formatSnapshotTime(snapshot.takenAt);
  throw refuseOperation(
    op,
    `it is being restored${target ? ` on ${target.node}` : ""} from the snapshot of ${time}\n` +
      `To join that, use --at ${time}. To cancel it: ${formatCancelCommand(op, set)}`,
  );
}

function toRestoreParameters(snapshot: HistoryEntry, flags: RestoreAtFlags): SetParameters {
  return {
    repository: snapshot.repository,
    snapshot: snapshot.id,
    volumes: snapshot.volumes.join(","),
    as: flags.as,
    "node-is-off": flags.nodeIsOff,
  };
}

function toPastData({ volumes }: ListedSet, snapshot: HistoryEntry): PastData {
  const restored = volumes.filter((name) => snapshot.volumes.includes(name));
  return { volumes: restored, since: snapshot.takenAt };
}

async function joinRestore(
  op: SetOperation,
  set: ListedSet,
  snapshot: HistoryEntry,
  flags: RestoreAtFlags,
): Promise<void> {
  printJoin(op, set, `The restore of the snapshot of ${formatSnapshotTime(snapshot.takenAt)}`);
  if (flags.as === undefined) {
    await printMigrations(op, toPastData(set, snapshot));
    if (addsOwnerOff(set, flags))
      await requestSet(op, "restore", toRestoreParameters(snapshot, flags));
  }
  await finishRestore(op, set, snapshot, flags);
}

function finishRestore(
  op: SetOperation,
  started: ListedSet,
  snapshot: HistoryEntry,
  flags: RestoreAtFlags,
): Promise<void> {
  const describe = ({ volumes, owner }: ListedSet): string => {
    const name = flags.as ? `volume ${op.volume} as ${flags.as}` : nameVolumes(volumes);
    const time = formatSnapshotTime(snapshot.takenAt);
    return `Restored ${name} on ${owner?.node} from the snapshot of ${time}`;
  };
  const getData = flags.as ? undefined : () => toPastData(started, snapshot);
  return finishOperation(op, started, flags, { describe, getData });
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
    lines.push(`The tasks on ${owner.node} will stop. Their files are kept as a retired copy.`);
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

interface Ending {
  readonly describe: (set: ListedSet) => string;
  /** For an operation that takes data back. It gets the set as last seen with the operation. */
  readonly getData?: ((last: ListedSet) => PastData) | undefined;
}

/** Follows an operation unless `--detach`. Reports its result, and the copies that it retired. */
export async function finishOperation(
  op: SetOperation,
  started: ListedSet,
  flags: SetFlags,
  { describe, getData }: Ending,
): Promise<void> {
  // A command that joins after the switch finds the old files retired already.
  const { startedAt = Number.POSITIVE_INFINITY } = started.operation ?? {};
  const earlier = op.set?.retired.filter(({ retiredAt }) => retiredAt < startedAt) ?? [];
  const listKept = (set: ListedSet) => listNewlyRetired({ retired: earlier }, set);

  let last = started;
  const printLacking = async (set: ListedSet): Promise<void> => {
    const until = listKept(set).find(({ isStandby }) => !isStandby)?.retiredAt;
    if (getData) await printMigrations(op, { ...getData(last), until });
  };

  if (flags.detach === true) {
    printDetached(op, started, flags);
    return printLacking(started);
  }

  const onProgress = (set: ListedSet): void => {
    last = set;
  };
  const set = await followOperation(op, started, { onProgress }).catch(async (error: unknown) => {
    // The data has gone back, and a missing migration may be why its tasks do not start.
    if (last.operation?.phase === "starting") await printLacking(last);
    throw error;
  });
  if (flags.json === true) printJson(set);
  else print(describe(set));
  for (const copy of listKept(set)) {
    printNotice(describeRetiredCopy(copy));
    if (copy.isStandIn) printNotice(STAND_IN);
  }
  await printLacking(set);
}

const STAND_IN = "Until the new standby has a snapshot, skein volume promote uses that copy.";

function printDetached(op: SetOperation, started: ListedSet, flags: SetFlags): void {
  printNotice(`To see how far it is: skein volume ls`);
  printNotice(`To cancel it: ${formatCancelCommand(op, started)}`);
  // The retired copy gets its ID at the switch, so its directory's identity stands for it.
  const [old] = matchCopies(op.copies, started.owner?.nodeId ?? "");
  if (old?.identity && !isCopyLost(old) && !started.operation?.previous) {
    printNotice(describeRetiredCopy({ ...started, ...old, id: old.identity, isStandby: false }));
  }
  if (flags.json === true) printJson(started);
  else print(op.volume);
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
  if (set.retired.some(({ id, isStandIn }) => id === copy.id && isStandIn)) lines.push(STAND_IN);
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
