/**
 * The `install` and `discard` jobs. What was in the way is in `volumes/.retired/<identity>`.
 *
 * Invariants:
 *   B6. A directory has its new identity before it has the volume's name. So a job that runs again
 *       sees which volumes are done, and never touches one that a task may have written to since.
 *   B7. No directory is moved or deleted while a process uses it. The check and the rename are
 *       synchronous, so none starts in between.
 */
import { randomBytes } from "node:crypto";
import { existsSync, promises as fs, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import type { VolumeDirectory, VolumeJobOf } from "@skein/common/model/volume-job";
import { validateVolumeName } from "@skein/common/model/volume-name";
import { withBallast } from "@skein/common/system/fs/ballast";
import { syncPath } from "@skein/common/system/fs/replace-file";
import { IDENTITY, RETIRED, readIdentity } from "../../engine/volumes/inventory.ts";
import { checkUnpackedVolume } from "../../engine/volumes/store.ts";
import { createDirectory, type StandbyDeps, withTemporaryPath, writeDurably } from "./files.ts";
import { sealStandby } from "./rules.ts";
import type { Standby } from "./standby.ts";

export interface InstallDeps extends Pick<StandbyDeps, "root" | "log"> {
  /** Also names those that only read. */
  readonly listUsers: (volume: string) => readonly string[];
}

/** Call it with the standby taken. */
export async function installStandby(
  deps: InstallDeps,
  standby: Standby,
  { volumes, epoch }: VolumeJobOf<"install">,
  signal: AbortSignal,
): Promise<void> {
  const { root } = deps;
  requireValid(volumes);
  await standby.waitForReaders(signal);
  // B6.
  const pending = volumes.filter(({ name, identity }) => readIdentity(root, name) !== identity);
  // To promote a retired copy or undo a cancelled restore, the job names retired directories.
  const isRetired = ({ identity }: VolumeDirectory): boolean =>
    readIdentity(root, join(RETIRED, identity)) === identity;
  const fresh = pending.filter((volume) => !isRetired(volume));
  requireUnused(deps, pending);
  if (fresh.length > 0) await giveIdentities(standby, fresh, epoch);
  if (pending.some(({ name }) => existsSync(join(root, name))))
    await createDirectory(root, join(root, RETIRED));
  signal.throwIfAborted();
  requireUnused(deps, pending); // B7
  for (const { name } of pending) retire(deps, name);
  for (const volume of pending) {
    const { name, identity } = volume;
    const from = fresh.includes(volume) ? join(standby.data, name) : join(root, RETIRED, identity);
    renameSync(from, join(root, name));
  }
  for (const path of [join(root, RETIRED), root]) if (existsSync(path)) await syncPath(path);
  if (standby.state.isInstalling) await standby.remove();
}

async function giveIdentities(
  standby: Standby,
  volumes: readonly VolumeDirectory[],
  epoch: number,
): Promise<void> {
  if (!existsSync(standby.directory)) {
    throw new Error(`its files are gone\nRun: skein volume move --cancel ${volumes[0]?.name}`);
  }
  await standby.requireSnapshot();
  for (const { name } of volumes) {
    await checkUnpackedVolume(join(standby.data, name)).catch((cause: unknown) => {
      throw new Error(`its snapshot has no volume ${name}; restore an off-site backup`, { cause });
    });
  }
  await standby.save({ ...sealStandby(standby.state, epoch), isInstalling: true });
  for (const { name, identity } of volumes) {
    await fs.chmod(join(standby.data, name), 0o755);
    await writeDurably(join(standby.data, name, "identity"), `${identity}\n`);
  }
}

function requireUnused(deps: InstallDeps, volumes: readonly VolumeDirectory[]): void {
  for (const { name } of volumes) {
    const users = deps.listUsers(name).join(", ");
    if (users !== "") throw new Error(`volume ${name} is in use by ${users}; stop that first`);
  }
}

function retire({ root, log }: InstallDeps, name: string): void {
  if (!existsSync(join(root, name))) return;
  const unique = randomBytes(12).toString("hex");
  const preferred = join(root, RETIRED, readIdentity(root, name) ?? unique);
  // Someone may have copied a directory together with its identity.
  const path = existsSync(preferred) ? `${preferred}.${unique}` : preferred;
  moveAway(join(root, name), path);
  log.write("info", "volume retired", { volume: name, path });
}

/** Deletes the directories that have exactly these identities. */
export async function discardCopies(
  deps: InstallDeps,
  volumes: readonly VolumeDirectory[],
): Promise<void> {
  const { root } = deps;
  requireValid(volumes);
  const hasName = ({ name, identity }: VolumeDirectory) => readIdentity(root, name) === identity;
  requireUnused(deps, volumes.filter(hasName));
  for (const volume of volumes) {
    for (const place of [volume.name, join(RETIRED, volume.identity)]) {
      await withTemporaryPath(root, async (path) => {
        if (readIdentity(root, place) !== volume.identity) return;
        if (place === volume.name) requireUnused(deps, [volume]); // B7
        moveAway(join(root, place), path);
        await syncPath(dirname(join(root, place)));
      });
    }
  }
}

function moveAway(from: string, to: string): void {
  try {
    withBallast(() => renameSync(from, to));
  } catch (cause) {
    if (Reflect.get(Object(cause), "code") !== "EBUSY") throw cause;
    throw new Error(`a disk is mounted at ${from}; unmount it first`, { cause });
  }
}

function requireValid(volumes: readonly VolumeDirectory[]): void {
  for (const { name, identity } of volumes) {
    const invalid = IDENTITY.test(identity) ? validateVolumeName(name) : "invalid identity";
    if (invalid !== undefined) throw new Error(`volume ${name}: ${invalid}`);
  }
}
