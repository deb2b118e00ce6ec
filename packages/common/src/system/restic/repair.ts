/**
 * Finds and repairs damage in a repository (docs/internals/volumes.md).
 *
 * Invariants:
 *   D1. Nothing is given up because it could not be read, only because it is missing or wrong.
 *   D2. The index stops listing damaged data before the files are sent again. restic would skip it.
 */
import { createHash } from "node:crypto";
import { promises as fs } from "node:fs";
import { join } from "node:path";
import {
  isResticBelow,
  listResticSnapshots,
  type ResticSnapshot,
  readRepositoryId,
  runLocking,
} from "./repository.ts";
import type { Restic } from "./restic.ts";
import { isResticError, MISSING_PACK, type ResticError } from "./restic-error.ts";

/** restic's repairs skip a file that they cannot read, and still succeed. D1 */
const STRICT = { stopsAt: /^(Load|List)\((?!.*invalid data)/ };
/** Larger than any pack. */
const BLANK_PACK_BYTES = 2 ** 28;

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

/**
 * Gives up the snapshots that lack data, and returns them. From 0.17, what is left of them stays
 * under the tag `damaged=TIME` alone, so Skein never restores it.
 */
export async function dropDamagedSnapshots(restic: Restic): Promise<readonly ResticSnapshot[]> {
  const lost = [];
  let whole: string | undefined;
  for (const snapshot of await listResticSnapshots(restic)) {
    if (await findDamage(restic, ["stats", "--mode", "raw-data", snapshot.id])) lost.push(snapshot);
    else whole ??= snapshot.id;
  }
  if (whole === undefined) return [];
  // This suspends the daily prune, so `restic recover` still finds the files of those snapshots.
  await runLocking(restic, ["tag", "--add", `repaired=${Date.now()}`, whole]);
  if (lost.length === 0) return lost;
  const [ids, tag] = [lost.map(({ id }) => id), `damaged=${Date.now()}`];
  if (await isResticBelow(restic, 17)) await runLocking(restic, ["forget", ...ids]);
  else {
    await runLocking(restic, ["tag", "--set", tag, ...ids]);
    await runLocking(restic, ["repair", "snapshots", "--forget", "--tag", tag], STRICT);
  }
  return lost;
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
