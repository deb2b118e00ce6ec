/** One backup of a set or the cluster: send, check, repair, expire (docs/internals/volumes.md). */

import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { errorMessage } from "../../error-message.ts";
import { readSettledWall } from "../system-clock.ts";
import {
  checkPacks,
  clearSuspects,
  DAY_MS,
  findDamage,
  moveCorruptSnapshots,
  repairIndex,
  triageSnapshots,
} from "./repair.ts";
import {
  isSnapshotSuspect,
  listResticSnapshots,
  type ResticSnapshot,
  readTags,
  runLocking,
} from "./repository.ts";
import type { Restic } from "./restic.ts";
import { ignoreResticError, isResticError } from "./restic-error.ts";

/** The daily checks read all data in this many days. */
const ROTATION_DAYS = 30;
/** How long a snapshot stays after the time in one of these tags. */
const TAG_DAYS = { requested: 7, damaged: 30, repaired: 30 };
/** Snapshots that one run forgets. Their IDs must fit on a command line. */
const FORGET_MAX = 1000;
/** Room for a lock and a small index, without which restic cannot prune. */
const RESERVE_BYTES = 512 * 1024;

/** The flags are those of the `backup` job. */
export interface CheckedBackup<Sent> {
  readonly verifies: boolean;
  readonly readsAll?: boolean;
  readonly isRequested?: boolean;
  readonly checksOnly?: boolean;
  /** Gives the snapshot these tags too. A repair must read and send every file. */
  send(tags: readonly string[], isRepair: boolean): Promise<Sent>;
  /** Throws if `all` lacks what was sent. `sent` is absent if the destination is full. */
  listExpired(all: readonly ResticSnapshot[], sent?: Sent): readonly string[];
  /** Also called if the backup then fails. A later call knows more. */
  onLoss(text: string): void;
}

export async function runCheckedBackup<Sent>(
  restic: Restic,
  backup: CheckedBackup<Sent>,
): Promise<{ readonly sent: Sent; readonly warning?: string }> {
  // Only in a directory can a file be deleted without a lock.
  const reserve = restic.url.startsWith("/") && `${restic.url}/reserve`;
  // A suspect snapshot must not displace an intact one.
  const listExpired: typeof backup.listExpired = (all, sent) =>
    backup.listExpired(
      all.filter((one) => !isSnapshotSuspect(one)),
      sent,
    );

  const { sent, isIntact } = await sendAndRepair(restic, backup).catch(async (error: unknown) => {
    if (!isResticError(error, "full")) throw error;
    try {
      if (reserve) await fs.rm(reserve, { force: true });
      const all = await listResticSnapshots(restic);
      await forget(restic, all, listExpired(all));
      if (all.some(isSnapshotSuspect)) throw error; // D4
      // Repacking needs room, so whole packs go first.
      await runLocking(restic, ["prune", "--max-repack-size", "0"]);
      await runLocking(restic, ["prune"]);
    } catch {
      // The first error has the remedy, and the next attempt prunes again.
    }
    throw error;
  });

  const all = await listResticSnapshots(restic);
  const expired = listExpired(all, sent);
  try {
    await forget(restic, all, expired);
    if (isIntact) await clearSuspects(restic, all);
    const keepsPacks = all.some((one) => isSnapshotSuspect(one) || isHeld(one, "repaired")); // D4
    if (backup.verifies && !keepsPacks) await runLocking(restic, ["prune"]);
    if (reserve) await fs.writeFile(reserve, randomBytes(RESERVE_BYTES)).catch(() => undefined);
    return { sent };
  } catch (error) {
    return { sent, warning: `old snapshots were not removed: ${errorMessage(error)}` };
  }
}

interface Checked<Sent> {
  readonly sent: Sent;
  /** A check has found the data of every snapshot. */
  readonly isIntact: boolean;
}

const DAMAGED = "its repository was damaged";

/** It sends first, so that a check that cannot run keeps no data from being saved. */
async function sendAndRepair<Sent>(
  restic: Restic,
  backup: CheckedBackup<Sent>,
): Promise<Checked<Sent>> {
  const { isRequested } = backup;
  const tags = isRequested ? [`requested=${Date.now()}`] : [];
  const subset = chooseSubsetToRead(backup);
  const check = subset === undefined ? ["check"] : ["check", "--read-data-subset", subset];

  const first = backup.send(tags, false);
  const succeeded = await first.catch(ignoreResticError("damaged"));
  const isRoutine = succeeded && subset === undefined && !isRequested;
  if (isRoutine && (await checkPacks(restic).catch(ignoreResticError("damaged")))) {
    return { sent: succeeded, isIntact: false };
  }

  const damage = await findDamage(restic, check);
  if (!damage) return { sent: await first, isIntact: true };

  backup.onLoss(DAMAGED);
  if (backup.checksOnly) throw damage;
  return repair(restic, backup, tags);
}

/** The part of the data that the check reads, in restic's form. Each day has another part. */
function chooseSubsetToRead({ readsAll, verifies }: CheckedBackup<unknown>): string | undefined {
  if (readsAll) return "1/1";
  if (!verifies) return undefined;
  const day = Math.floor(Date.now() / DAY_MS);
  return `${(day % ROTATION_DAYS) + 1}/${ROTATION_DAYS}`;
}

/** A suspect snapshot fails the next full check, which leads here again. */
async function repair<Sent>(
  restic: Restic,
  backup: CheckedBackup<Sent>,
  tags: readonly string[],
): Promise<Checked<Sent>> {
  const corrupt = await moveCorruptSnapshots(restic);
  await repairIndex(restic);
  // This also heals the older snapshots that have the same data.
  const sent = await backup.send(tags, true);

  const isIntact = corrupt === 0 && !(await findDamage(restic, ["check"]));
  const { lost = [], suspect = [] } = isIntact ? {} : await triageSnapshots(restic, corrupt > 0);
  const count = corrupt + lost.length;
  const loss = `lost ${count === 0 ? "none" : count} of its snapshots${describeTimes(lost)}`;
  const doubt = `. A later day's check may give up ${suspect.length}${describeTimes(suspect)}`;
  backup.onLoss(`${DAMAGED}, and ${loss}${suspect.length > 0 ? doubt : ""}`);

  if (suspect.length > 0) await checkPacks(restic);
  else if (!isIntact) await runLocking(restic, ["check"]);
  return { sent, isIntact };
}

function describeTimes(snapshots: readonly ResticSnapshot[]): string {
  const times = snapshots.map(({ takenAt }) => new Date(takenAt).toISOString());
  return times[0] ? `, from ${times.at(-1)} to ${times[0]}` : "";
}

/** restic cannot delete a repository, so its config and keys stay. */
export async function eraseRepository(restic: Restic): Promise<void> {
  if (restic.url.startsWith("/")) await fs.rm(`${restic.url}/reserve`, { force: true });
  const ids = (await listResticSnapshots(restic)).map(({ id }) => id);
  while (ids.length > 0) await runLocking(restic, ["forget", ...ids.splice(0, FORGET_MAX)]);
  await runLocking(restic, ["prune"]);
}

function isHeld(snapshot: ResticSnapshot, by?: keyof typeof TAG_DAYS): boolean {
  return Object.entries(TAG_DAYS).some(
    ([tag, days]) =>
      tag === (by ?? tag) &&
      readTags(snapshot, tag).some((at) => readSettledWall() - Number(at) < days * DAY_MS),
  );
}

async function forget(
  restic: Restic,
  all: readonly ResticSnapshot[],
  expired: readonly string[],
): Promise<void> {
  const ids = all
    .filter((one) => (expired.includes(one.id) || readTags(one, "damaged")[0]) && !isHeld(one))
    .map(({ id }) => id);
  if (ids.length > 0) await runLocking(restic, ["forget", ...ids.slice(0, FORGET_MAX)]);
}
