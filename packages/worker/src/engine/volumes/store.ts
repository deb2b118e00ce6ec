/**
 * Named volumes: directories of this node that outlive the tasks which use them. Each node has its
 * own; only `skein volume move` and `restore` put one on another node.
 * inventory.ts lists their files.
 *
 * A volume with options has its files elsewhere, and `_data` stays empty. Tasks mount its directory
 * or file system directly (mounts.ts), so removing the volume cannot delete them.
 */

import { execFile, spawn } from "node:child_process";
import { existsSync, promises as fs, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join, resolve as resolvePath } from "node:path";
import type { Readable, Writable } from "node:stream";
import { finished } from "node:stream/promises";
import { validateVolumeName } from "@skein/common/model/volume-name";
import {
  getVolumeStorage,
  type VolumeOptions,
  validateVolumeOptions,
} from "@skein/common/model/volume-options";
import { fail, ok, type Result } from "@skein/common/result";
import { decodeJson } from "@skein/common/schema";
import {
  discardTree,
  removeTree,
  resumeRemovals,
  setAside,
  TRASH_PREFIX,
} from "@skein/common/system/fs/remove-tree";
import { syncPath } from "@skein/common/system/fs/replace-file";
import { startBackground, waitForSuccess } from "@skein/common/system/process/background";
import { canMapMultipleUids, wrapInUserNamespace } from "@skein/common/system/process/id-map";
import { findServiceUidRange } from "@skein/common/system/process/service-uids";
import { HOST_TOOL_TIMEOUT_MS } from "../../limits.ts";
import type { TaskMount } from "../engine.ts";
import { thawRecordedGroups } from "../limits/freezer.ts";
import { containsPath } from "../mounts/mount-plan.ts";
import type { FileOwner } from "../mounts/secrets.ts";
import { describeSystemError } from "../process/resolve.ts";
import { VolumeAccess } from "./access.ts";
import {
  ANONYMOUS_VOLUME_LABEL,
  hasFiles,
  type VolumeFile,
  VolumeInventory,
  volumeFileSchema,
} from "./inventory.ts";
import { checkVolumeMountSupport, VolumeMounts } from "./mounts.ts";

export interface Volume extends VolumeFile {
  readonly name: string;
  /** Absolute. */
  readonly path: string;
}

/** What a mount needs of a volume. */
export type VolumeSource = Pick<Volume, "name" | "path"> & {
  readonly options?: VolumeOptions | undefined;
};

/** `group` is a supplementary group of every plain process that mounts the volume. */
export type VolumeOwner = FileOwner & { readonly group?: number };

const SETGID = 0o2000;

/** Files are received as trash, so the next worker deletes what a crash leaves. */
export const INCOMING = TRASH_PREFIX;
/** Holds what each standby of this node's volumes has acknowledged (standby/send.ts). */
export const INDEXES = ".indexes";
/** A node does not learn that a standby is gone, so it deletes an index unused for this long. */
const INDEX_RETENTION_MS = 8 * 24 * 3_600_000;
/** Holds a volume while a restore replaces it. */
const REPLACED = ".replaced-";

export interface ReceiveOptions {
  /** Without it, an existing volume makes the transfer fail. */
  readonly replaces: boolean;
  /** Throws if a task uses the volume. One may have started during the transfer. */
  readonly requireUnused: () => void;
}

export class VolumeStore {
  readonly root: string;
  readonly inventory: VolumeInventory;
  readonly access: VolumeAccess;
  /** The removals in progress. A volume of such a name is created only afterwards. */
  readonly #removals = new Map<string, Promise<void>>();
  readonly #swept: Promise<void>;
  readonly #wall: () => number;
  readonly #mounts: VolumeMounts;

  constructor(root: string, wall: () => number) {
    this.root = root;
    this.#wall = wall;
    this.inventory = new VolumeInventory(root);
    this.access = new VolumeAccess(this.inventory);
    this.#mounts = new VolumeMounts(root);
    thawRecordedGroups(root);
    recoverReplaced(root);
    this.#swept = resumeRemovals(root)
      .then(() => sweepIndexes(root))
      .catch(() => undefined);
  }

  async list(): Promise<readonly Volume[]> {
    const names = await fs.readdir(this.root).catch(() => []);
    const found = await Promise.all(names.toSorted().map((name) => this.find(name)));
    return found.filter((volume) => volume !== undefined);
  }

  async find(name: string): Promise<Volume | undefined> {
    if (validateVolumeName(name) !== undefined) return undefined;
    const text = await fs.readFile(join(this.root, name, "volume.json"), "utf8").catch(() => "");
    const file = decodeJson(volumeFileSchema, text);
    const path = join(this.root, name, "_data");
    return file === undefined ? undefined : { ...file, name, path };
  }

  /** Returns the existing volume, or creates one that belongs to `owner`. */
  async create(
    name: string,
    labels: Readonly<Record<string, string>>,
    owner?: VolumeOwner,
    options?: VolumeOptions,
  ): Promise<Result<Volume, string>> {
    const invalid = validateVolumeName(name) ?? (options && checkOptions(options));
    if (invalid !== undefined) return fail(invalid);
    await this.#removals.get(name)?.catch(() => undefined);
    const existing = await this.find(name);
    if (existing !== undefined) {
      if (owner !== undefined && (await isUnclaimed(existing.path, owner)))
        await chownVolume(existing.path, owner);
      this.inventory.changed(name);
      return ok(existing);
    }
    const directory = join(this.root, name);
    const path = join(directory, "_data");
    await this.#createRoot();
    await fs.mkdir(path, { recursive: true });
    // Override the umask: a container may have more than one user.
    await fs.chmod(path, 0o755);
    if (owner !== undefined) await chownVolume(path, owner);
    const file = { createdAt: this.#wall(), createdAs: name, labels, ...(options && { options }) };
    // Written last and by rename, because the volume exists once this file does.
    const unique = join(directory, `.${process.hrtime.bigint()}`);
    await fs.writeFile(unique, JSON.stringify(file), { mode: 0o600, flush: true });
    await fs.rename(unique, join(directory, "volume.json"));
    for (const parent of [directory, this.root]) await syncPath(parent);
    this.inventory.changed(name);
    return ok({ ...file, name, path });
  }

  /** Says which disk the mounts wait for, if any. It remembers the others (data-disks.ts). */
  async findMissingDisk(mounts: readonly TaskMount[] = []): Promise<string | undefined> {
    for (const mount of mounts) {
      const path = await this.#locate(mount);
      const reason = path && (await this.inventory.disks.resolveAndCheck(path));
      if (reason) return reason;
    }
    return undefined;
  }

  async #locate(mount: TaskMount): Promise<string | undefined> {
    if (mount.kind === "bind") return mount.bundle ? undefined : mount.source;
    if (mount.kind !== "volume") return undefined;
    const options = mount.options ?? (await this.find(mount.name))?.options;
    if (options === undefined) return mount.name && join(this.root, mount.name, "_data");
    return getVolumeStorage(options) === "bind" ? options["device"] : undefined;
  }

  /** Returns the directory with the volume's files. It stays there until `release(user)`. */
  async acquire(volume: VolumeSource, user: string): Promise<Result<string, string>> {
    const { name, path, options } = volume;
    if (options === undefined) return ok(path);
    const found =
      getVolumeStorage(options) === "bind"
        ? await findDirectory(options["device"] ?? "", this.root)
        : await this.#mounts.acquire(JSON.stringify([name, options]), options, user);
    return found.ok ? found : fail(`failed to mount local volume ${name}: ${found.error}`);
  }

  release(user: string): Promise<void> {
    this.access.forget(user);
    return this.#mounts.release(user);
  }

  /** Returns the bytes used on disk, or -1 if unknown, as Docker does. */
  size(path: string): Promise<number> {
    return new Promise((resolve) => {
      execFile(
        ...wrapInUserNamespace("du", ["-sk", path]),
        { timeout: HOST_TOOL_TIMEOUT_MS, env: { ...process.env, LC_ALL: "C" } },
        (error, out, messages) => {
          // du exits with 1 if a file is deleted while it reads, but its total is right.
          const isComplete =
            error === null || /^(.*: No such file or directory\n)+$/.test(messages);
          const kilobytes = Number.parseInt(out, 10);
          resolve(isComplete && kilobytes >= 0 ? kilobytes * 1024 : -1);
        },
      );
    });
  }

  /** `place` is a volume's name or directory. With `isLive`, files may change meanwhile. */
  send(place: string, output: Writable, isLive = false): Promise<void> {
    return packVolume(resolvePath(this.root, place), output, isLive);
  }

  /**
   * The volume appears complete and durable, or not at all. One that it replaces is deleted only
   * after that.
   */
  async receive(name: string, input: Readable, options: ReceiveOptions): Promise<void> {
    await this.#swept;
    await this.#createRoot();
    const incoming = await fs.mkdtemp(join(this.root, INCOMING));
    try {
      await unpackVolume(incoming, input);
      await checkUnpackedVolume(incoming);
      await fs.chmod(incoming, 0o755);
      await flushFileSystem(incoming);
      const aside = this.#swap(name, incoming, options);
      this.inventory.recordRemoval(name);
      await flushFileSystem(this.root);
      // The new name tells `recoverReplaced` that these files are no longer a whole volume.
      if (aside !== undefined) await fs.rename(aside, incoming);
    } finally {
      await removeTree(incoming);
    }
  }

  /** Synchronous, so no task starts between the check and the renames. Returns the old files. */
  #swap(name: string, incoming: string, options: ReceiveOptions): string | undefined {
    options.requireUnused();
    this.access.beginChange(name);
    const path = join(this.root, name);
    const replaces = options.replaces || this.inventory.hasOnlyMetadata(name);
    const aside = replaces && existsSync(path) ? mkdtempSync(join(this.root, REPLACED)) : undefined;
    if (aside !== undefined) renameSync(path, join(aside, name));
    try {
      renameSync(incoming, path);
    } catch (error) {
      if (aside !== undefined) renameSync(join(aside, name), path);
      throw error;
    }
    return aside;
  }

  /** Removes the volume and its data. The cluster then forgets this copy. */
  async remove(name: string): Promise<void> {
    if (validateVolumeName(name) !== undefined) return;
    this.access.beginChange(name);
    const removal =
      this.#removals.get(name) ?? this.#remove(name).finally(() => this.#removals.delete(name));
    this.#removals.set(name, removal);
    await removal;
  }

  isBeingRemoved(name: string): boolean {
    return this.#removals.has(name);
  }

  async #remove(name: string): Promise<void> {
    const directory = join(this.root, name);
    const { labels = {} } = (await this.find(name)) ?? {};
    const isUnknown = ANONYMOUS_VOLUME_LABEL in labels && !existsSync(join(directory, "identity"));
    const real = join(await fs.realpath(this.root).catch(() => this.root), name);
    const points = [real, join(real, "_data")];
    // If the removal is interrupted, the next volume of this name must not get the remaining files.
    const aside = setAside(directory);
    rmSync(join(directory, "volume.json"), { force: true });
    const isRecorded = isUnknown || this.inventory.recordRemoval(name);
    // On a full disk, the record needs the space of the files.
    await (isRecorded ? discardTree : removeTree)(aside);
    for (const point of points) this.inventory.disks.forget(point);
    if (!isRecorded) this.inventory.recordRemoval(name);
    // Otherwise a power cut would give the old files to the next volume of this name.
    if (existsSync(this.root)) await syncPath(this.root);
  }

  /** Closed to other users, because a container may leave setuid programs in a volume. */
  async #createRoot(): Promise<void> {
    await fs.mkdir(this.root, { recursive: true, mode: 0o700 });
  }
}

function checkOptions(options: VolumeOptions): string | undefined {
  const isBind = getVolumeStorage(options) === "bind";
  return validateVolumeOptions(options) ?? (isBind ? undefined : checkVolumeMountSupport());
}

async function findDirectory(path: string, root: string): Promise<Result<string, string>> {
  const found = await fs.stat(path).catch((error: unknown) => describeSystemError(error));
  if (typeof found === "string") return fail(`${path}: ${found}`);
  const volumes = await fs.realpath(root).catch(() => root);
  if (containsPath(volumes, await fs.realpath(path))) {
    return fail(`${path} is inside a volume, and would be deleted with it; use another directory`);
  }
  return found.isDirectory() ? ok(path) : fail(`${path}: not a directory`);
}

/**
 * True for an empty volume of root, as `docker volume create` makes it, or of a service's own user.
 * That user keeps access through the volume's group. A named user would not, so it stays owner.
 * A container has no such group, and must not take a volume away from the tasks that share it.
 */
async function isUnclaimed(path: string, { group }: VolumeOwner): Promise<boolean> {
  const { uid, mode } = await fs.stat(path);
  if (group === undefined && (mode & SETGID) !== 0) return false;
  const { first = 0, count: users = 0 } = findServiceUidRange() ?? {};
  const isOwnUser = first <= uid && uid < first + users;
  return (uid === 0 || isOwnUser) && !hasFiles(path);
}

/** Sets the owner, if we are root. New files in a shared volume inherit its group. */
export async function chownVolume(path: string, { uid, gid, group }: VolumeOwner): Promise<void> {
  if (process.getuid?.() !== 0) return;
  // A call that changes nothing would still set the ctime, and pass for a task's write.
  const now = await fs.stat(path);
  if (now.uid !== uid || now.gid !== (group ?? gid)) await fs.chown(path, uid, group ?? gid);
  if (group !== undefined && (now.mode & 0o7777) !== 0o2775) await fs.chmod(path, 0o2775);
}

/** Puts back a volume whose replacement was cut short, before a task can create an empty one. */
function recoverReplaced(root: string): void {
  const names = existsSync(root) ? readdirSync(root) : [];
  for (const aside of names.filter((name) => name.startsWith(REPLACED))) {
    for (const name of readdirSync(join(root, aside))) {
      if (!existsSync(join(root, name))) renameSync(join(root, aside, name), join(root, name));
    }
    renameSync(join(root, aside), join(root, `${INCOMING}${aside}`));
  }
}

export async function checkUnpackedVolume(directory: string): Promise<void> {
  const file = join(directory, "volume.json");
  const [data, described] = [await fs.lstat(join(directory, "_data")), await fs.lstat(file)];
  const isSmall = described.isFile() && described.size <= VOLUME_FILE_BYTES_MAX;
  const volume = isSmall
    ? decodeJson(volumeFileSchema, await fs.readFile(file, "utf8"))
    : undefined;
  if (data.isDirectory() && volume !== undefined && volume.options === undefined) return;
  throw new Error("the archive is not a volume");
}

/** Largest `volume.json` in an archive, because it is read into memory. */
const VOLUME_FILE_BYTES_MAX = 4 * 1024 * 1024;

export async function sweepIndexes(root: string): Promise<void> {
  for (const name of await fs.readdir(join(root, INDEXES)).catch(() => [])) {
    const path = join(root, INDEXES, name);
    const { mtimeMs = Date.now() } = (await fs.stat(path).catch(() => undefined)) ?? {};
    if (Date.now() - mtimeMs > INDEX_RETENTION_MS) await removeTree(path);
  }
}

/** The tar options that preserve owners and attributes. */
const PRESERVE_OPTIONS = ["--numeric-owner", "--xattrs", "--acls"];
/** volume.json comes last, so an archive that contains it is complete. */
const MEMBERS = ["_data", "volume.json"];

/** Leaves `output` open. */
async function packVolume(directory: string, output: Writable, isLive: boolean): Promise<void> {
  const data = join(directory, "_data");
  if ((await fs.lstat(data)).isSymbolicLink()) {
    throw new Error(`${data} is a symbolic link; mount its target at ${directory} instead`);
  }
  const tar = startBackground(
    wrapInUserNamespace("tar", [
      "-C",
      directory,
      ...PRESERVE_OPTIONS,
      "--sparse",
      "-cf",
      "-",
      ...MEMBERS,
    ]),
  );
  // The client may have left already, and tar would then wait for ever.
  finished(output, { readable: false }).catch(() => tar.stdout.destroy());
  tar.stdout.pipe(output, { end: false });
  // GNU tar exits with 1 if a file changed or vanished while it was read.
  await waitForSuccess(tar, isLive ? 1 : 0);
}

/**
 * By default tar stores all extended attributes, but extracts only `user.*`. An SELinux label
 * belongs to the machine that set it.
 */
function selectAttributes(): readonly string[] {
  if (process.getuid?.() === 0) return ["--xattrs-include=*", "--xattrs-exclude=security.selinux"];
  const capabilities = canMapMultipleUids() ? ["--xattrs-include=security.capability"] : [];
  return ["--xattrs-include=user.*", ...capabilities];
}

async function unpackVolume(directory: string, input: Readable): Promise<void> {
  const options = ["-C", directory, ...PRESERVE_OPTIONS, ...selectAttributes()];
  const tar = startBackground(wrapInUserNamespace("tar", [...options, "-xpf", "-", ...MEMBERS]));
  tar.stdin.on("error", () => input.resume()); // The exit status of tar reports the error.
  const received = finished(input);
  received.catch(() => tar.kill());
  input.pipe(tar.stdin);
  await waitForSuccess(tar);
  // tar stops at the archive's end mark. The sender may still abort, if its checksum is wrong.
  input.unpipe(tar.stdin).resume();
  await received;
}

/** Resolves when the file system of `path` has written everything to its disk. */
export function flushFileSystem(path: string): Promise<void> {
  return waitForSuccess(spawn("sync", ["-f", path]));
}
