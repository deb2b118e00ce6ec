/** One backup of a set or the cluster: send, check, repair, expire (docs/internals/volumes.md). */
import { randomBytes } from "node:crypto";
import { promises as fs } from "node:fs";
import { errorMessage } from "../../error-message.ts";
import { dropDamagedSnapshots, findDamage, moveCorruptSnapshots, repairIndex } from "./repair.ts";
import { listResticSnapshots, type ResticSnapshot, readTags, runLocking } from "./repository.ts";
import type { Restic } from "./restic.ts";
import { ignoreResticError, isResticError } from "./restic-error.ts";

const DAY_MS = 86_400_000;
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
  const sent = await sendAndRepair(restic, backup).catch(async (error: unknown) => {
    if (!isResticError(error, "full")) throw error;
    try {
      if (reserve) await fs.rm(reserve, { force: true });
      const all = await listResticSnapshots(restic);
      await forget(restic, all, backup.listExpired(all));
      // Repacking needs room, so whole packs go first.
      await runLocking(restic, ["prune", "--max-repack-size", "0"]);
      await runLocking(restic, ["prune"]);
    } catch {
      // The first error has the remedy, and the next attempt prunes again.
    }
    throw error;
  });
  const all = await listResticSnapshots(restic);
  const expired = backup.listExpired(all, sent);
  try {
    await forget(restic, all, expired);
    if (backup.verifies && !all.some((one) => isHeld(one, "repaired")))
      await runLocking(restic, ["prune"]);
    if (reserve) await fs.writeFile(reserve, randomBytes(RESERVE_BYTES)).catch(() => undefined);
    return { sent };
  } catch (error) {
    return { sent, warning: `old snapshots were not removed: ${errorMessage(error)}` };
  }
}

/** It sends first, so that a check that cannot run keeps no data from being saved. */
async function sendAndRepair<Sent>(restic: Restic, backup: CheckedBackup<Sent>): Promise<Sent> {
  const { verifies, readsAll, isRequested } = backup;
  const tags = isRequested ? [`requested=${Date.now()}`] : [];
  const day = Math.floor(Date.now() / DAY_MS);
  const part = readsAll ? "1/1" : verifies && `${(day % ROTATION_DAYS) + 1}/${ROTATION_DAYS}`;
  const check = part ? ["check", "--read-data-subset", part] : ["check"];
  const first = backup.send(tags, false);
  const succeeded = await first.catch(ignoreResticError("damaged"));
  const damage = (part || isRequested || !succeeded) && (await findDamage(restic, check));
  if (!damage) return first;
  const found = "its repository was damaged";
  backup.onLoss(found);
  if (backup.checksOnly) throw damage;
  const corrupt = await moveCorruptSnapshots(restic);
  await repairIndex(restic);
  // This also heals the older snapshots that have the same data.
  const sent = await backup.send(tags, true);
  const isDamaged = corrupt > 0 || (await findDamage(restic, ["check"]));
  const lost = isDamaged ? await dropDamagedSnapshots(restic) : [];
  const times = lost.map(({ takenAt }) => new Date(takenAt).toISOString());
  const range = times[0] ? `, from ${times.at(-1)} to ${times[0]}` : "";
  backup.onLoss(`${found}, and lost ${corrupt + lost.length || "none"} of its snapshots${range}`);
  if (isDamaged) await runLocking(restic, ["check"]);
  return sent;
}

function isHeld(snapshot: ResticSnapshot, by?: keyof typeof TAG_DAYS): boolean {
  return Object.entries(TAG_DAYS).some(
    ([tag, days]) =>
      tag === (by ?? tag) &&
      readTags(snapshot, tag).some((at) => Date.now() - Number(at) < days * DAY_MS),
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
