/**
 * Applies a patch to a directory. Each step states a result, so a run that was cut short anywhere
 * is completed by a new run from the start. New inodes are made in a directory of their own and
 * then renamed, so that they inherit no default ACL.
 */
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { findShortage } from "@skein/common/disk-policy";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { createStubs } from "./attributes.ts";
import { type Entry, quotePath } from "./entry.ts";
import {
  findKind,
  getHandlePath,
  getHandlesPathForChild,
  getPathIn,
  hasOwners,
  listNames,
  openDirectory,
  openHandle,
  openRoot,
  PathResolver,
  removeIn,
  runTool,
  statIn,
  syncFileSystem,
  withHandle,
  withPath,
} from "./handles.ts";
import type { AppliedPatch } from "./interfaces.ts";
import { BLOCK_BYTES, type Edit, type Patch, type Put, readEdits, readPatch } from "./patch.ts";
import { type ApplyOrder, type CopyControl, FD } from "./protocol.ts";
import { createReader, writeAll } from "./record-file.ts";
import { FormatError } from "./records.ts";

/** No volume's name begins with a dot. */
const WORK = ".apply";
/** Inodes for which tar or cp runs once. */
const BATCH_MAX = 200;
/** After this many zeros in one file, it is worth reading the file to turn them into holes. */
const HOLE_BYTES_MIN = 1024 * 1024;
/** Edits between two looks at the free space. */
const EDITS_PER_CHECK = 64;
/** Inodes that are flushed one by one. */
const SINGLE_SYNCS_MAX = 200;
const ZEROS = Buffer.alloc(BLOCK_BYTES);

export function applyPatch(order: ApplyOrder, control: CopyControl): AppliedPatch {
  const read = (): ReturnType<typeof createReader> => createReader(FD.patchIn, !order.isStream);
  const verified = order.isStream ? undefined : readPatch(read(), () => control.onProgress(0));
  if (order.isStream && fs.readdirSync(order.directory).some((name) => name !== WORK))
    throw new Error("a patch can be streamed only into an empty directory");
  const application = new Application(order, control);
  const patch = verified ?? readPatch(read(), (edit) => application.edit(edit, undefined));
  const puts = application.prepare(patch);
  application.arrangeDirectories(patch);
  if (verified !== undefined) {
    const files = new Map(puts.map((put) => [put.file, put]));
    const checksum = readEdits(read(), (edit) => {
      const put = files.get(edit.file);
      if (put !== undefined) application.edit(edit, put.isNew ? undefined : put.entry);
    });
    if (checksum !== patch.checksum) throw new FormatError("it changed while it was applied");
  }
  return { ...patch.summary, ...application.finish(puts) };
}

class Application {
  readonly #order: ApplyOrder;
  readonly #control: CopyControl;
  readonly #root: number;
  readonly #paths: PathResolver;
  /** It may hold the contents of directories from an earlier run. */
  readonly #work: number;
  /** It is empty at the start of each run. */
  readonly #new: number;
  readonly #newPath: string;
  /** The names in `#new` of the inodes that tar made. */
  readonly #stubs = new Map<Entry, string>();
  #open: { readonly file: number; readonly fd: number; zeroBytes: number } | undefined;
  #edits = 0;
  #warning: string | undefined;

  constructor(order: ApplyOrder, control: CopyControl) {
    this.#order = order;
    this.#control = control;
    this.#root = openRoot(order.directory);
    this.#paths = new PathResolver(this.#root);
    if (statIn(this.#root, WORK) === undefined) fs.mkdirSync(getPathIn(this.#root, WORK), 0o700);
    this.#work = openDirectory(this.#root, WORK);
    removeIn(this.#work, "new");
    fs.mkdirSync(getPathIn(this.#work, "new"), 0o700);
    this.#new = openDirectory(this.#work, "new");
    this.#newPath = join(order.directory, WORK, "new");
  }

  /** Leaves out what this node cannot store, and makes the inodes that Node.js cannot. */
  prepare({ changes }: Patch): readonly Put[] {
    const puts = changes.flatMap(({ put }) => put ?? []);
    for (const { entry, isNew } of puts) {
      this.#restrict(entry);
      const isSpecial = ["fifo", "character", "block"].includes(entry.kind);
      const takesAttributes = isNew ? entry.kind !== "link" : entry.kind === "file";
      if (isSpecial || (takesAttributes && entry.attributes !== undefined))
        this.#stubs.set(entry, `stub-${this.#stubs.size}`);
    }
    const stubs = [...this.#stubs].map(([entry, name]) => [name, entry] as const);
    this.#inBatches(stubs, (batch) => createStubs(this.#newPath, batch));
    return puts;
  }

  /** Afterwards all directories exist, and all that is removed or replaced is gone. */
  arrangeDirectories({ changes, checksum }: Patch): void {
    for (const [at, { path, put }] of changes.entries()) {
      this.#at(path, (directory, name) => {
        if (put?.isNew === false) {
          if (!hasOwners()) this.#withInode(put.entry, (handle) => fs.chmodSync(handle, 0o700));
        } else if (put?.entry.kind === "directory") {
          this.#replaceDirectory(put.entry, `${checksum}-${at}`);
        } else removeIn(directory, name);
      });
    }
  }

  /** Without `existing`, the file is a new one. */
  edit(edit: Edit, existing: Entry | undefined): void {
    if (this.#open?.file !== edit.file) {
      this.#closeFile();
      const { O_RDWR, O_CREAT } = fs.constants;
      const fd = existing
        ? withPath(existing.path, () => this.#withInode(existing, (at) => fs.openSync(at, O_RDWR)))
        : fs.openSync(getPathIn(this.#new, `file-${edit.file}`), O_RDWR | O_CREAT, 0o600);
      this.#open = { file: edit.file, fd, zeroBytes: 0 };
    }
    const { directory, reserveBytes } = this.#order;
    const checks = reserveBytes > 0 && this.#edits++ % EDITS_PER_CHECK === 0;
    if (checks && !hasRoom(directory, reserveBytes))
      throw new Error("the files do not fit on the disk beside its reserve; free space there");
    if (edit.kind === "resize") return fs.ftruncateSync(this.#open.fd, edit.size);
    const bytes = edit.kind === "write" ? edit.bytes : ZEROS.subarray(0, edit.length);
    writeAll(this.#open.fd, bytes, edit.at);
    if (edit.kind === "zero") this.#open.zeroBytes += edit.length;
    this.#control.onProgress(bytes.length);
  }

  /** A write or a new owner removes a capability, and an ACL changes the mode. Hence the order. */
  finish(puts: readonly Put[]): Pick<AppliedPatch, "warning"> {
    this.#closeFile();
    const inodes = puts.filter(({ entry }) => entry.kind !== "link");
    for (const put of inodes) {
      this.#at(put.entry.path, (directory, name) => {
        if (put.isNew && put.entry.kind !== "directory")
          fs.renameSync(this.#create(put), getPathIn(directory, name));
        if (hasOwners()) fs.lchownSync(getPathIn(directory, name), put.entry.uid, put.entry.gid);
      });
    }
    const firstPaths = new PathResolver(this.#root);
    for (const { path, kind, target = "" } of puts.map(({ entry }) => entry)) {
      if (kind !== "link") continue;
      this.#at(path, (directory, name) =>
        fs.linkSync(getPathIn(...firstPaths.resolve(target)), getPathIn(directory, name)),
      );
    }
    this.#setFileAttributes();
    for (const { entry } of inodes.toReversed()) this.#setModeAndTime(entry);
    removeIn(this.#root, WORK);
    this.#sync(puts);
    return this.#warning === undefined ? {} : { warning: this.#warning };
  }

  /** Flushing the whole file system also waits for the writes of all other tasks. */
  #sync(puts: readonly Put[]): void {
    const canOpen = ({ entry }: Put): boolean =>
      (entry.kind === "file" || entry.kind === "directory") &&
      (hasOwners() || (entry.mode & 0o500) >= (entry.kind === "file" ? 0o400 : 0o500));
    if (puts.length > SINGLE_SYNCS_MAX || !puts.every(canOpen)) return syncFileSystem(this.#root);
    const sync = (handle: string): void => withHandle(fs.openSync(handle, "r"), fs.fsyncSync);
    for (const { entry } of puts) this.#at(entry.path, () => this.#withInode(entry, sync));
    sync(getHandlePath(this.#root));
  }

  #restrict(entry: Entry): void {
    if (!hasOwners() && (entry.uid !== 0 || entry.gid !== 0))
      this.#warn(entry, "the owner", "give its user subordinate IDs in /etc/subuid");
    if (this.#order.isRealRoot || entry.attributes === undefined) return;
    const kept = entry.attributes.filter(
      ([name]) =>
        /^(user\.|system\.posix_acl_)/.test(name) ||
        (name === "security.capability" && hasOwners()),
    );
    if (kept.length < entry.attributes.length)
      this.#warn(entry, "an extended attribute", "use a node that runs as root");
    entry.attributes = kept;
  }

  #warn({ path }: Entry, what: string, remedy: string): void {
    this.#warning ??= `this node cannot keep ${what} of ${quotePath(path)}; ${remedy}`;
  }

  /** The old directory waits in `#work` under a name that a new run finds again. */
  #replaceDirectory(entry: Entry, aside: string): void {
    const [directory, name] = this.#paths.resolve(entry.path);
    const hasAside = (): boolean => statIn(this.#work, aside) !== undefined;
    if (!statIn(directory, name)?.isDirectory()) removeIn(directory, name);
    else if (!hasAside()) move(directory, name, getPathIn(this.#work, aside));
    if (statIn(directory, name) === undefined)
      fs.renameSync(this.#create({ entry, isNew: true }), getPathIn(directory, name));
    if (!hasAside()) return;
    withHandle(openDirectory(this.#work, aside), (from) =>
      withHandle(openDirectory(directory, name), (to) => {
        if (!hasOwners()) fs.chmodSync(getHandlePath(from), 0o700);
        for (const child of listNames(from)) move(from, child, getPathIn(to, child));
      }),
    );
    fs.rmdirSync(getPathIn(this.#work, aside));
  }

  /** Returns the path of the new inode. */
  #create({ entry, file }: Put): Buffer {
    const stub = this.#stubs.get(entry);
    if (stub !== undefined && file === undefined) return getPathIn(this.#new, stub);
    const path = getPathIn(this.#new, file === undefined ? "inode" : `file-${file}`);
    if (entry.kind === "directory") fs.mkdirSync(path, 0o700);
    else if (entry.target !== undefined) fs.symlinkSync(Buffer.from(entry.target, "latin1"), path);
    else if (entry.size === 0) fs.closeSync(fs.openSync(path, "a", 0o600));
    return path;
  }

  /** cp copies them from each stub to a hard link that has the stub's name. */
  #setFileAttributes(): void {
    const files = [...this.#stubs].filter(([{ kind }]) => kind === "file");
    const links = join(this.#newPath, "links");
    fs.mkdirSync(links);
    this.#inBatches(files, (batch) => {
      for (const [entry, stub] of batch) {
        this.#at(entry.path, (directory, name) =>
          this.#withInode(entry, () => fs.linkSync(getPathIn(directory, name), join(links, stub))),
        );
      }
      const stubs = batch.map(([, stub]) => join(this.#newPath, stub));
      runTool("cp", ["--attributes-only", "--preserve=mode,xattr", "-t", links, ...stubs]);
    });
  }

  #setModeAndTime(entry: Entry): void {
    this.#at(entry.path, (directory, name) => {
      this.#withInode(entry, (handle, { size }) => {
        if (entry.kind === "file" && size !== entry.size) throw createMismatchError(entry);
        if (entry.kind !== "symlink") fs.chmodSync(handle, entry.mode);
      });
      // Node.js cuts off what is below a microsecond. It takes a negative time only as a string.
      const seconds = String((entry.mtimeUs + (entry.mtimeUs < 0 ? -0.5 : 0.5)) / 1e6);
      fs.lutimesSync(getPathIn(directory, name), seconds, seconds);
    });
  }

  #closeFile(): void {
    if (this.#open === undefined) return;
    const { fd, zeroBytes } = this.#open;
    // If this fails, the file only takes more space.
    if (zeroBytes >= HOLE_BYTES_MIN)
      spawnSync("fallocate", ["--dig-holes", `${getHandlesPathForChild()}/${fd}`]);
    fs.closeSync(fd);
    this.#open = undefined;
  }

  /** Gives `use` a path of the inode, which has the entry's kind. */
  #withInode<T>(entry: Entry, use: (handle: string, stats: fs.Stats) => T): T {
    return withHandle(openHandle(...this.#paths.resolve(entry.path)), (fd) => {
      const stats = fs.fstatSync(fd);
      if (findKind(stats) !== entry.kind) throw createMismatchError(entry);
      return use(getHandlePath(fd), stats);
    });
  }

  #at(path: string, act: (directory: number, name: string) => void): void {
    this.#control.onProgress(0);
    withPath(path, () => act(...this.#paths.resolve(path)));
  }

  #inBatches<T>(items: readonly T[], act: (batch: readonly T[]) => void): void {
    for (let at = 0; at < items.length; at += BATCH_MAX) {
      this.#control.onProgress(0);
      act(items.slice(at, at + BATCH_MAX));
    }
  }
}

function createMismatchError({ path }: Entry): Error {
  return new Error(`${quotePath(path)} is not the file that the patch was made for`);
}

/** Only root can move a directory that it may not write to. */
function move(directory: number, name: string, to: Buffer): void {
  const stats = hasOwners() ? undefined : statIn(directory, name);
  const mode = stats?.isDirectory() && (stats.mode & 0o200) === 0 ? stats.mode : undefined;
  if (mode !== undefined) fs.chmodSync(getPathIn(directory, name), 0o700);
  fs.renameSync(getPathIn(directory, name), to);
  if (mode !== undefined) fs.chmodSync(to, mode & 0o7777);
}

function hasRoom(directory: string, reserveBytes: number): boolean {
  const space = measureDiskSpace(directory);
  const lacksFiles = findShortage(space, { files: EDITS_PER_CHECK })?.files;
  return !lacksFiles && space.freeBytes - EDITS_PER_CHECK * BLOCK_BYTES >= reserveBytes;
}
