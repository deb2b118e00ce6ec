/** One pass over a set's files. It reads those for which the index has no matching ctime. */
import * as fs from "node:fs";
import { type NameInDirectory, readAttributes } from "./attributes.ts";
import { type Attributes, type Entry, findRequiredKind, isValidEntry, quotePath } from "./entry.ts";
import type { IndexedFile } from "./file-index.ts";
import {
  findKind,
  getErrorCode,
  getHandlePath,
  getPathIn,
  hasOwners,
  listNames,
  openDirectory,
  openHandle,
  statIn,
  withHandle,
  withPath,
} from "./handles.ts";
import {
  FILE_ATTRIBUTES_BYTES_MAX,
  SET_BYTES_MAX,
  SET_DEPTH_MAX,
  SET_ENTRIES_MAX,
  SET_PATH_BYTES_MAX,
} from "./limits.ts";
import type { PatchBuilder } from "./patch-builder.ts";

/** Paths for which tar runs once. Each holds a descriptor. */
const BATCH_MAX = 500;
const chunk = Buffer.allocUnsafe(256 * 1024);

/** The pass has failed, but the index is still right, and another pass may succeed. */
export class PassError extends Error {}

export interface Pass {
  /** Whether files may change meanwhile. If not, a change that is noticed is a `PassError`. */
  readonly isLive: boolean;
  /** Whether every later change to this inode will change its ctime. */
  trusts?(stats: fs.Stats): boolean;
  beforeRead?(fd: number): void;
  /** Returns true if it will call `read` later, with a clone of the file. */
  defer?(fd: number, size: number, read: (clone: number, pass: Pass) => void): boolean;
  /** Called for each path and each read. It may throw a `PassError`. */
  onProgress(bytes: number): void;
}

export interface ScanSource {
  readonly root: number;
  readonly volumes: readonly string[];
  readonly builder: PatchBuilder;
}

interface Found extends NameInDirectory {
  readonly path: string;
  readonly stats: fs.Stats;
  /** An earlier path of the same inode. */
  readonly first: string | undefined;
}

let passes = 0;

export function scan(source: ScanSource, pass: Pass): void {
  new Scan(source.builder, pass).run(source);
}

class Scan {
  readonly #builder: PatchBuilder;
  readonly #pass: Pass;
  readonly #number = ++passes;
  /** The first path of each inode that has several, in the current volume. */
  readonly #firstPaths = new Map<string, string>();
  #batch: Found[] = [];
  #entries = 0;
  #bytes = 0;

  constructor(builder: PatchBuilder, pass: Pass) {
    this.#builder = builder;
    this.#pass = pass;
  }

  run({ root, volumes }: ScanSource): void {
    try {
      for (const name of volumes) {
        this.#firstPaths.clear();
        this.#visit(root, name, name, 0);
      }
      this.#readBatch();
    } finally {
      this.#closeBatch();
    }
    this.#builder.sweep(this.#number);
  }

  #visit(directory: number, name: string, path: string, depth: number): void {
    this.#pass.onProgress(0);
    const stats = withPath(path, () => statIn(directory, name));
    const kind = findKind(stats);
    if (depth < 2 && kind !== findRequiredKind(path)) return;
    if (stats === undefined) return this.#noticeChange(path);
    if (kind === undefined) return;
    const first = depth < 2 ? undefined : this.#findFirstPath(directory, name, path, stats);
    if (kind === "file" && first === undefined) this.#bytes += stats.size;
    this.#checkLimits(path, depth);
    const old = this.#builder.index.get(path);
    if (old !== undefined && isUnchanged(old, stats, first)) old.seenIn = this.#number;
    else {
      const own = openDirectory(directory, ".");
      if (this.#batch.push({ directory: own, name, path, stats, first }) >= BATCH_MAX)
        this.#readBatch();
    }
    if (kind !== "directory") return;
    const fd = this.#unlessGone(path, () => openDirectory(directory, name));
    if (fd === undefined) return;
    withHandle(fd, () => {
      const names =
        depth === 0 ? ["_data", "volume.json"] : this.#unlessGone(path, () => listNames(fd));
      for (const child of names ?? []) this.#visit(fd, child, `${path}/${child}`, depth + 1);
    });
  }

  #findFirstPath(directory: number, name: string, path: string, stats: fs.Stats) {
    if (stats.nlink < 2 || stats.isDirectory()) return undefined;
    const exact = Number.isSafeInteger(stats.ino)
      ? stats
      : this.#unlessGone(path, () => fs.lstatSync(getPathIn(directory, name), { bigint: true }));
    if (exact === undefined) return undefined;
    const key = `${exact.dev}:${exact.ino}`;
    const first = this.#firstPaths.get(key);
    if (first === undefined) this.#firstPaths.set(key, path);
    return first;
  }

  #checkLimits(path: string, depth: number): void {
    if (++this.#entries > SET_ENTRIES_MAX)
      throw createLimitError(`the volumes have more than ${SET_ENTRIES_MAX} files`);
    if (this.#bytes > SET_BYTES_MAX)
      throw createLimitError(`the files have more than ${SET_BYTES_MAX / 2 ** 40} TiB, with holes`);
    if (depth > SET_DEPTH_MAX || path.length > SET_PATH_BYTES_MAX)
      throw createLimitError(`the path ${quotePath(path)} is too deep`);
  }

  #readBatch(): void {
    const inodes = this.#batch.filter(({ first }) => first === undefined);
    const attributes = inodes.length === 0 ? undefined : readAttributes(inodes);
    for (const found of this.#batch) {
      this.#pass.onProgress(0);
      const { path, stats, first } = found;
      const own = first === undefined ? attributes?.get(found.directory) : [];
      if (own === undefined) this.#noticeChange(path);
      // A directory that has vanished is kept for now, because files were found in it.
      const known = own ?? this.#builder.index.get(path)?.entry.attributes ?? [];
      const file = this.#unlessGone(path, () => this.#read(found, known));
      if (file === undefined) continue;
      file.seenIn = this.#number;
      if (own !== undefined && this.#pass.trusts?.(stats))
        [file.inode, file.ctimeMs] = [stats.ino, stats.ctimeMs];
    }
    this.#closeBatch();
  }

  #closeBatch(): void {
    for (const { directory } of this.#batch) fs.closeSync(directory);
    this.#batch = [];
  }

  #read(found: Found, attributes: Attributes): IndexedFile | undefined {
    const entry = describeFound(found, attributes);
    if (entry.kind !== "file") return this.#builder.put(entry);
    return withHandle(openHandle(found.directory, found.name), (handle) => {
      const now = fs.fstatSync(handle);
      if (!now.isFile() || now.ino !== found.stats.ino) return void this.#noticeChange(entry.path);
      const flags = fs.constants.O_RDONLY | fs.constants.O_NONBLOCK;
      return withHandle(fs.openSync(getHandlePath(handle), flags), (fd) => {
        const file = this.#builder.put(entry);
        const read = (from: number, pass: Pass): void => this.#readBlocks(file, from, pass);
        this.#pass.beforeRead?.(fd);
        if (!this.#pass.defer?.(fd, entry.size, read)) read(fd, this.#pass);
        if (!this.#pass.isLive && fs.fstatSync(fd).ctimeMs !== found.stats.ctimeMs)
          this.#noticeChange(entry.path);
        return file;
      });
    });
  }

  #readBlocks(file: IndexedFile, fd: number, pass: Pass): void {
    const { size } = file.entry;
    for (let start = 0; start < size; start += chunk.length) {
      const bytes = chunk.subarray(0, Math.min(chunk.length, size - start));
      for (let done = 0; done < bytes.length; ) {
        const got = fs.readSync(fd, bytes, done, bytes.length - done, start + done);
        if (got === 0) {
          this.#noticeChange(file.entry.path);
          bytes.fill(0, done);
          break;
        }
        done += got;
      }
      this.#builder.putBlocks(file, start, bytes);
      pass.onProgress(bytes.length);
    }
  }

  #unlessGone<T>(path: string, act: () => T): T | undefined {
    return withPath(path, () => {
      try {
        return act();
      } catch (error) {
        const code = getErrorCode(error);
        const isNoLink = code === "EINVAL" && Reflect.get(Object(error), "syscall") === "readlink";
        if (code !== "ENOENT" && code !== "ENOTDIR" && !isNoLink) throw error;
        return void this.#noticeChange(path);
      }
    });
  }

  #noticeChange(path: string): void {
    if (this.#pass.isLive) return;
    throw new PassError(
      `${quotePath(path)} changed while no task could write to it; ` +
        "stop the program outside Skein that writes to the volume",
    );
  }
}

function createLimitError(cause: string): Error {
  return new Error(`${cause}; copy this data with \`skein volume backup\` instead`);
}

function isUnchanged(old: IndexedFile, stats: fs.Stats, first: string | undefined): boolean {
  const oldFirst = old.entry.kind === "link" ? old.entry.target : undefined;
  return old.ctimeMs === stats.ctimeMs && old.inode === stats.ino && oldFirst === first;
}

/**
 * tar reads attributes by name, so in a live pass they may be those of another inode. A later pass
 * corrects that, but this one must still give a patch that can be applied. See xattr(7) and acl(5).
 */
function canHaveAttribute(stats: fs.Stats, name: string): boolean {
  if (stats.isDirectory()) return true;
  if (name.startsWith("user.")) return stats.isFile();
  if (name === "system.posix_acl_access") return !stats.isSymbolicLink();
  return name !== "system.posix_acl_default";
}

function describeFound(found: Found, read: Attributes): Entry {
  const { path, stats, first } = found;
  if (first !== undefined)
    return { path, kind: "link", mode: 0, uid: 0, gid: 0, mtimeUs: 0, size: 0, target: first };
  const kind = findKind(stats) ?? "file";
  const mtimeUs = Math.round(stats.mtimeMs * 1000);
  const entry: Entry = {
    path,
    kind,
    mode: stats.mode & 0o7777,
    // A node's only user is the root of its containers.
    uid: hasOwners() ? stats.uid : 0,
    gid: hasOwners() ? stats.gid : 0,
    mtimeUs: Math.min(mtimeUs, Number.MAX_SAFE_INTEGER),
    size: kind === "file" ? stats.size : stats.rdev,
  };
  if (kind === "symlink")
    entry.target = fs.readlinkSync(getPathIn(found.directory, found.name), "latin1");
  const attributes = read.filter(([name]) => canHaveAttribute(stats, name));
  if (attributes.length > 0) entry.attributes = attributes;
  if (attributes.flat().join("").length > FILE_ATTRIBUTES_BYTES_MAX)
    throw createLimitError(`${quotePath(path)} has too many extended attributes`);
  if (!isValidEntry(entry)) throw createLimitError(`${quotePath(path)} is too large`);
  return entry;
}
