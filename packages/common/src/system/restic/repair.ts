/**
 * Finds and repairs damage in a repository (docs/internals/volumes.md).
 *
 * Invariants:
 *   D1. Nothing is given up because it could not be read, only because it is missing or wrong.
 *   D2. The index stops listing damaged data before the files are sent again. restic would skip it.
 *   D3. A snapshot that lacks data is only suspect at first, because a storage may omit a pack from
 *       its listings for a while. It is given up if another repair, on a later day, agrees.
 *   D4. Nothing is pruned while a snapshot is suspect: a pack that came back is in no index.
 */
import { createHash } from "node:crypto";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import {
  isResticBelow,
  isSnapshotSuspect,
  listResticSnapshots,
  type ResticSnapshot,
  readRepositoryId,
  readTags,
  runLocking,
} from "./repository.ts";
import type { Restic } from "./restic.ts";
import { BEYOND_REPAIR, isResticError, MISSING_PACK, ResticError } from "./restic-error.ts";

/** restic's repairs skip a file that they cannot read, and still succeed. D1 */
const STRICT = { stopsAt: /^(Load|List)\((?!.*invalid data)/ };
/** Larger than any pack. */
const BLANK_PACK_BYTES = 2 ** 28;

export const DAY_MS = 86_400_000;
/** Two checks around midnight could fall into one outage. D3 */
const SECOND_CHECK_MS_MIN = DAY_MS / 2;

/**
 * Throws unless each pack in the index exists, with its size. That is the first step of `check`.
 * The next one would read the trees of all snapshots.
 */
export async function checkPacks(restic: Restic): Promise<true> {
  const options = { stopsAt: MISSING_PACK, succeedsAt: /^check snapshots/ };
  await restic.run(["check", "--no-lock", "--with-cache"], options);
  return true;
}

/** Throws if the command fails for another reason than damage. D1 */
export async function findDamage(
  restic: Restic,
  args: readonly string[],
): Promise<ResticError | undefined> {
  try {
    // restic would go on to wait a minute for each tree in a missing pack.
    await runLocking(restic, args, { stopsAt: MISSING_PACK });
    return undefined;
  } catch (error) {
    if (isResticError(error, "damaged")) return error;
    throw error;
  }
}

/** Makes the index list only data that can be read. D2 */
export async function repairIndex(restic: Restic): Promise<void> {
  await runLocking(restic, ["rebuild-index"], STRICT);
  const dropped: string[] = [];
  // Only the last lines of a check's errors are kept, so there may be more packs.
  for (;;) {
    const damage = await findDamage(restic, ["check", "--read-data"]);
    if (!damage?.packs.length) return;
    if (damage.packs.some((id) => dropped.includes(id))) throw damage;
    dropped.push(...damage.packs);
    if (await isResticBelow(restic, 17)) await unlistPacks(restic, dropped);
    else await runLocking(restic, ["repair", "packs", ...damage.packs], STRICT);
  }
}

/**
 * Before 0.17 no command drops a pack. But a new index leaves out one without a header, and these
 * versions read a header from their cache if it has the pack. The next prune deletes the pack.
 */
async function unlistPacks(restic: Restic, ids: readonly string[]): Promise<void> {
  const cache = await fs.mkdtemp(join(restic.directory, "cache-"));
  const data = join(cache, await readRepositoryId(restic), "data");
  for (const id of ids) {
    const directory = join(data, id.slice(0, 2));
    await fs.mkdir(directory, { recursive: true });
    await fs.writeFile(join(directory, id), "");
    await fs.truncate(join(directory, id), BLANK_PACK_BYTES);
  }
  await runLocking(restic, ["rebuild-index", "--read-all-packs", "--cache-dir", cache], STRICT);
}

/** D3 */
export function isSecondCheck(snapshot: ResticSnapshot, now: number): boolean {
  return readTags(snapshot, "suspect").some((first) => {
    const isLaterDay = Math.floor(now / DAY_MS) > Math.floor(Number(first) / DAY_MS);
    return isLaterDay && now - Number(first) >= SECOND_CHECK_MS_MIN;
  });
}

/** Like every change of tags, it gives the snapshots new IDs. */
export async function clearSuspects(
  restic: Restic,
  intact: readonly ResticSnapshot[],
): Promise<void> {
  const cleared = intact.filter(isSnapshotSuspect);
  if (cleared.length === 0) return;
  const tags = cleared.flatMap((one) => readTags(one, "suspect").map((at) => `suspect=${at}`));
  await runLocking(restic, ["tag", "--remove", tags.join(), ...cleared.map(({ id }) => id)]);
}

type SnapshotTriage = Record<"intact" | "suspect" | "lost", ResticSnapshot[]>;

/** Finds the snapshots that lack data, and tags them or gives them up. Call `repairIndex` first. */
export async function triageSnapshots(
  restic: Restic,
  hasLostOthers: boolean,
): Promise<SnapshotTriage> {
  const { intact, suspect, lost }: SnapshotTriage = { intact: [], suspect: [], lost: [] };
  for (const snapshot of await listResticSnapshots(restic)) {
    const damage = await findDamage(restic, ["stats", "--mode", "raw-data", snapshot.id]);
    if (!damage) intact.push(snapshot);
    else if (isSecondCheck(snapshot, Date.now())) lost.push(snapshot);
    else suspect.push(snapshot);
  }

  // If even the new snapshot lacks data, the storage is still failing. D1
  const newest = intact.find((snapshot) => !isSnapshotSuspect(snapshot));
  if (!newest) throw new ResticError("damaged", `no snapshot is intact\n${BEYOND_REPAIR}`);

  const ids = suspect.filter((snapshot) => !isSnapshotSuspect(snapshot)).map(({ id }) => id);
  if (ids.length > 0) await runLocking(restic, ["tag", "--add", `suspect=${Date.now()}`, ...ids]);
  await clearSuspects(restic, intact);
  if (lost.length > 0 || hasLostOthers) await giveUp(restic, lost, newest.id);
  return { intact, suspect, lost };
}

/** From 0.17, what is left of them stays under the tag `damaged=TIME` alone, and is not listed. */
async function giveUp(
  restic: Restic,
  lost: readonly ResticSnapshot[],
  intactId: string,
): Promise<void> {
  // This suspends the daily prune, so `restic recover` still finds the files of those snapshots.
  await runLocking(restic, ["tag", "--add", `repaired=${Date.now()}`, intactId]);
  if (lost.length === 0) return;
  const [ids, tag] = [lost.map(({ id }) => id), `damaged=${Date.now()}`];
  if (await isResticBelow(restic, 17)) await runLocking(restic, ["forget", ...ids]);
  else {
    await runLocking(restic, ["tag", "--set", tag, ...ids]);
    await runLocking(restic, ["repair", "snapshots", "--forget", "--tag", tag], STRICT);
  }
}

/** restic cannot remove a snapshot whose own file is corrupt. Returns how many it has moved. */
export async function moveCorruptSnapshots({ url }: Restic): Promise<number> {
  let count = 0;
  for (const id of url.startsWith("/") ? await fs.readdir(`${url}/snapshots`) : []) {
    const path = `${url}/snapshots/${id}`;
    if (
      id.length !== 64 ||
      createHash("sha256")
        .update(await fs.readFile(path))
        .digest("hex") === id
    )
      continue;
    await fs.rename(path, `${url}/damaged-${id}`);
    count += 1;
  }
  return count;
}
