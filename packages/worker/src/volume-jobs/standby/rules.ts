/**
 * What a standby stores about itself, and which patches it accepts (docs/internals/volumes.md).
 *
 * Invariants:
 *   B1. Only the node and epoch of a listed `receive` job may send, and no epoch below `epochMin`.
 *   B2. A patch continues the last one only with the next sequence number, the same digest, the
 *       same epoch and no reboot in between. Otherwise the standby reads its files first.
 *   B3. A standby that has a snapshot keeps it, or has durable patches that give a newer one. So it
 *       takes no `prepare` patch.
 *   B8. A directory's sequence number is durable before a snapshot has it. So a directory with a
 *       lower number is on an older disk, and its owner sends nothing.
 */
import type { NodeId } from "@skein/common/ids";
import type { VolumeJobOf } from "@skein/common/model/volume-job";
import { snapshotSchema } from "@skein/common/model/volume-set";
import { fail, ok, type Result } from "@skein/common/result";
import { count, type Decoded, flag, shortText } from "@skein/common/schema";
import * as v from "valibot";

export const STANDBY_FORMAT = 1;
/** Patches that may wait while a backup reads the standby: four hours of the fastest schedule. */
const STANDBY_PATCHES_MAX = 48;

/** A node of 0.17.0 knows a refused link only by the text of `unlisted`. */
export const REFUSALS = {
  unlisted: "the node expects no snapshots of this volume from here",
  sealed: "the volume has a new owner, or is about to get one",
  read: "an off-site backup is still reading it; snapshots resume when that has ended",
};

const mark = v.exactOptional(v.literal(true));
const snapshot = v.exactOptional(snapshotSchema);

const patchSchema = v.object({ sequence: count, digest: shortText, dataBytes: count, snapshot });
export type QueuedPatch = Decoded<typeof patchSchema>;

export const standbyStateSchema = v.object({
  format: count,
  epochMin: count,
  /** The last transfer that was acknowledged. */
  last: v.exactOptional(v.object({ epoch: count, sequence: count, bootId: shortText })),
  /** What the files are, before the first queued patch. A digest is absent if it is unknown. */
  files: v.object({ digest: v.exactOptional(shortText), snapshot, isDamaged: mark }),
  /** Acknowledged, and not completely applied. Oldest first. */
  queue: v.array(patchSchema),
  /** What this node cannot store, such as owners. The files then differ from their digest. */
  limitation: v.exactOptional(shortText),
  /** `install` may have taken some of the volumes. */
  isInstalling: mark,
});
export type StandbyState = Decoded<typeof standbyStateSchema>;

export const EMPTY_STANDBY: StandbyState = {
  format: STANDBY_FORMAT,
  epochMin: 0,
  files: {},
  queue: [],
};

/** The sender's first message. `next` is what its index allows it to send. */
export const offerSchema = v.object({
  kind: v.literal("offer"),
  mode: v.picklist(["snapshot", "prepare", "final"]),
  verifies: flag,
  /** For an automatic standby. `seedBytes` estimates a first copy, and is 0 if unknown. */
  automatic: v.exactOptional(v.object({ seedBytes: count })),
  next: v.exactOptional(v.object({ sequence: count, baseDigest: shortText })),
});
export type Offer = Decoded<typeof offerSchema>;

/**
 * `seed`: send everything. `continue`: use your index. `compare`: use the index that follows.
 * `skip`: send nothing.
 */
export const TRANSFER_PLANS = ["seed", "continue", "compare", "skip"] as const;
export type TransferPlan = (typeof TRANSFER_PLANS)[number];

export interface Sender {
  readonly standbyId: string;
  readonly nodeId: NodeId;
  readonly epoch: number;
}

/** B1. */
export function isListedSender(jobs: readonly VolumeJobOf<"receive">[], sender: Sender): boolean {
  return jobs.some(
    ({ standbyId, from, epoch }) =>
      standbyId === sender.standbyId && from === sender.nodeId && epoch === sender.epoch,
  );
}

export interface Transfer {
  readonly offer: Offer;
  readonly epoch: number;
  /** The standby's. */
  readonly bootId: string;
  readonly hasFiles: boolean;
  /** A backup reads the files, so patches wait. */
  readonly isRead: boolean;
}

/** B1 to B3. Call it after an attempt to apply the queue. */
export function planTransfer(
  state: StandbyState,
  transfer: Transfer,
): Result<TransferPlan, string> {
  const { offer, epoch, hasFiles, isRead } = transfer;
  const { files, queue } = state;
  if (epoch < state.epochMin) return fail(REFUSALS.sealed); // B1
  if (!hasFiles) return ok("seed");

  const newest = queue.at(-1) ?? files;
  if (offer.mode === "prepare" && newest.snapshot !== undefined) return ok("skip"); // B3

  // A comparison reads the files, which lack the patches that wait for a backup.
  if (needsComparison(state, transfer)) {
    return isRead && queue.length > 0 ? fail(REFUSALS.read) : ok("compare");
  }

  return queue.length >= STANDBY_PATCHES_MAX ? fail(REFUSALS.read) : ok("continue");
}

/** True unless the sender's index is known to describe the standby's files. */
function needsComparison(state: StandbyState, { offer, epoch, bootId, isRead }: Transfer): boolean {
  const { last, files, queue } = state;
  if (offer.verifies || state.isInstalling) return true;

  // No reader holds these patches up, so they could not be applied.
  if (queue.length > 0 && !isRead) return true;

  // B2: the owner may have changed, or a power cut may have damaged the files.
  if (last?.epoch !== epoch || last.bootId !== bootId) return true;

  // B2: an acknowledgement or the index was lost.
  const { digest } = queue.at(-1) ?? files;
  return offer.next?.sequence !== last.sequence + 1 || offer.next.baseDigest !== digest;
}

export function getNextSequence({ last }: StandbyState): number {
  return (last?.sequence ?? 0) + 1;
}

/** The state to store before a transfer is acknowledged. */
export function recordTransfer(
  state: StandbyState,
  { epoch, bootId }: Pick<Transfer, "epoch" | "bootId">,
  content: Pick<StandbyState, "files" | "queue">,
): StandbyState {
  const { isInstalling: _, ...rest } = state;
  const last = { epoch, sequence: getNextSequence(state), bootId };
  return { ...rest, ...content, epochMin: epoch, last };
}

/** The state once the first queued patch has been applied and synced. */
export function recordApplied(state: StandbyState): StandbyState {
  const [patch, ...queue] = state.queue;
  if (patch === undefined) return state;
  const files = { digest: patch.digest, ...(patch.snapshot && { snapshot: patch.snapshot }) };
  return { ...state, files, queue };
}

/** B1. */
export function sealStandby(state: StandbyState, epoch: number): StandbyState {
  return { ...state, epochMin: Math.max(state.epochMin, epoch + 1) };
}

/** Sequence numbers, by the identity of their directory. */
export type Sequences = Readonly<Record<string, number>>;

export function getHeldSequences({ files, queue }: StandbyState): Sequences {
  return (queue.at(-1) ?? files).snapshot?.sequences ?? {};
}

/** B8. `own` has every directory of the capture, with 0 for one that has no number. */
export function isOutdated(own: Sequences, held: Sequences = {}): boolean {
  return Object.entries(own).some(([identity, sequence]) => sequence < (held[identity] ?? 0));
}

/**
 * B8. A mere count would repeat its numbers after a disk was put back, and a second old image could
 * then pass for the newest. A wrong clock causes no report, because the number still grows.
 */
export function raiseSequence(sequence: number, takenAt: number): number {
  return Math.max(sequence + 1, takenAt);
}
