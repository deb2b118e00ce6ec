/**
 * An in-memory disk that behaves as badly as the `Disk` port allows. After a crash:
 *
 *   S1. Writes that completed before a successful `sync` was called survive, as does every
 *       completed write to a file opened `create-synced`. Any other write keeps a random set of its
 *       512-byte sectors. A sector is never partly written.
 *   S2. Name changes covered by a `syncDirectory` survive. Every other creation, rename and removal
 *       survives or not, independently.
 *   S3. Writes covered by a failed sync stay readable until the crash, as from a page cache, but a
 *       later sync does not save them. A sector that is not being written never changes; devices
 *       without this property are out of scope.
 */
import type { Clock } from "@skein/common/io/clock";
import type { Disk, DiskCallback, DiskError, DiskFile, FileOpenMode } from "@skein/common/io/disk";
import { failDiskCall } from "@skein/common/io/disk";
import type { Random } from "@skein/common/io/random";
import { FileState } from "./sim-file.ts";

export interface DiskCall {
  /** The call's sequence number. It counts from 1 over the life of this disk. */
  readonly number: number;
  readonly kind: DiskCallKind;
  readonly path: string;
  /** True for calls that wait for the device: a sync, or a write to a `create-synced` file. */
  readonly isSynced: boolean;
}

export type DiskCallKind = Exclude<keyof Disk | keyof DiskFile, symbol>;

export interface SimDiskOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** The milliseconds that a call takes. The default is 0. */
  readonly latency?: (call: DiskCall) => number;
  /** The error to inject into a call, if any. The call then has no effect, except as S3 says. */
  readonly fault?: (call: DiskCall) => DiskError["code"] | undefined;
  /** The capacity for all files together. A write that exceeds it is partly done and fails. */
  readonly capacityBytes?: number;
}

/**
 * Which unsynced writes and names a crash loses. With `process`, only the process dies: its writes
 * stay readable but are no more durable than before.
 */
export type CrashLoss = "everything" | "nothing" | "random" | "process";

export class SimDisk implements Disk {
  readonly #options: SimDiskOptions;
  readonly #directories = new Map<string, Directory>([[".", newDirectory(true)]]);
  #calls = 0;
  /** Counts crashes. Calls from before a crash never complete. */
  #life = 0;
  #observer: ((call: DiskCall) => void) | undefined;
  #fault: SimDiskOptions["fault"];
  #capacityBytes: number;

  constructor(options: SimDiskOptions) {
    this.#options = options;
    this.#fault = options.fault;
    this.#capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Loses all that was not durable. Open files stop working, and pending calls never complete. */
  crash(loss: CrashLoss = "random"): void {
    this.#life += 1;
    const remains = this.#remains(loss);
    this.#directories.clear();
    for (const [path, directory] of remains) this.#directories.set(path, directory);
  }

  /** A copy of the disk as a crash now would leave it. This disk is not affected. */
  afterCrash(loss: CrashLoss, options: SimDiskOptions = this.#options): SimDisk {
    const copy = new SimDisk(options);
    for (const [path, directory] of this.#remains(loss)) copy.#directories.set(path, directory);
    return copy;
  }

  /** Calls `observer` at every call, when its effect has begun and before it completes. */
  observe(observer: ((call: DiskCall) => void) | undefined): void {
    this.#observer = observer;
  }

  setFault(fault: SimDiskOptions["fault"]): void {
    this.#fault = fault;
  }

  setCapacity(bytes: number): void {
    this.#capacityBytes = bytes;
  }

  /** Durably corrupts or creates a file. `change` edits the bytes in place or returns new ones. */
  corrupt(path: string, change: (bytes: Uint8Array) => Uint8Array | void): void {
    const { directory, name } = this.#split(path);
    const file = directory?.current.get(name) ?? new FileState();
    file.corrupt(change);
    directory?.current.set(name, file);
    directory?.durable.set(name, file);
  }

  /** Creates a directory at once and durably, for test setup. */
  addDirectory(path: string): void {
    this.#directories.set(path, newDirectory(true));
  }

  /** The file's bytes as a reader sees them, or undefined if the file does not exist. */
  contents(path: string): Uint8Array | undefined {
    const file = this.#lookup(path);
    return file?.read(0, file.size);
  }

  /** The files of a directory, sorted. */
  names(directory: string): readonly string[] {
    return [...(this.#directories.get(directory)?.current.keys() ?? [])].toSorted();
  }

  usedBytes(): number {
    let used = 0;
    for (const { current } of this.#directories.values()) {
      for (const file of current.values()) used += file.size;
    }
    return used;
  }

  open(path: string, mode: FileOpenMode, done: DiskCallback<DiskFile>): void {
    this.#act({ kind: "open", path }, done, () => {
      const { directory, name } = this.#split(path);
      const found = directory?.current.get(name);
      if (directory === undefined) return failure("not-found", path);
      const creates = mode === "create" || mode === "create-synced";
      if (creates && found !== undefined) return failure("exists", path);
      if (!creates && found === undefined) return failure("not-found", path);
      const file = found ?? new FileState();
      if (found === undefined) change(directory, { set: name, file });
      return success(this.#opened(path, file, mode));
    });
  }

  list(path: string, done: DiskCallback<readonly string[]>): void {
    this.#act({ kind: "list", path }, done, () => {
      const directory = this.#directories.get(path);
      if (directory === undefined) return failure("not-found", path);
      const inner = [...this.#directories.keys()].filter(
        (n) => n !== "." && parentPath(n) === path,
      );
      return success([...directory.current.keys(), ...inner.map(toName)].toSorted());
    });
  }

  makeDirectory(path: string, done: DiskCallback): void {
    this.#act({ kind: "makeDirectory", path }, done, () => {
      const { directory, name } = this.#split(path);
      if (directory === undefined) return failure("not-found", path);
      if (this.#directories.has(path) || directory.current.has(name)) {
        return failure("exists", path);
      }
      this.#directories.set(path, newDirectory(false));
      return success(undefined);
    });
  }

  rename(from: string, to: string, done: DiskCallback): void {
    this.#act({ kind: "rename", path: from, to }, done, () => {
      const old = this.#split(from);
      const next = this.#split(to);
      const file = old.directory?.current.get(old.name);
      if (file === undefined || next.directory === undefined) return failure("not-found", from);
      if (old.directory !== next.directory) return failure("io", to);
      change(next.directory, { set: next.name, file, unset: old.name });
      return success(undefined);
    });
  }

  remove(path: string, done: DiskCallback): void {
    this.#act({ kind: "remove", path }, done, () => {
      const { directory, name } = this.#split(path);
      if (directory?.current.has(name) !== true) return failure("not-found", path);
      change(directory, { unset: name });
      return success(undefined);
    });
  }

  watchOnce(): undefined {
    return undefined;
  }

  syncDirectory(path: string, done: DiskCallback): void {
    this.#act({ kind: "syncDirectory", path }, done, () => {
      const directory = this.#directories.get(path);
      if (directory === undefined) return failure("not-found", path);
      const covered = directory.pending.length;
      const inner = [...this.#directories].filter(([name]) => parentPath(name) === path);
      return success(undefined, () => {
        for (const item of directory.pending.splice(0, covered)) apply(directory.durable, item);
        for (const [, child] of inner) child.named = true;
      });
    });
  }

  /** The handle of an open file. After a crash, its calls do nothing and never complete. */
  #opened(path: string, file: FileState, mode: FileOpenMode): DiskFile {
    const life = this.#life;
    const act = <T>(kind: DiskCallKind, done: DiskCallback<T>, begin: () => Outcome<T>) => {
      if (life === this.#life) this.#act({ kind, path, file, mode }, done, begin);
    };
    const guarded = (begin: () => Outcome<void>) => () =>
      mode === "read" ? failure("io", path) : begin();
    return {
      write: (position, bytes, done) =>
        act(
          "write",
          done,
          guarded(() => this.#write({ path, file, mode, position }, bytes)),
        ),
      read: (position, length, done) =>
        act("read", done, () => success(file.read(position, length))),
      size: (done) => act("size", done, () => success(file.size)),
      truncate: (length, done) =>
        act(
          "truncate",
          done,
          guarded(() => success(undefined, file.change(length))),
        ),
      sync: (done) => act("sync", done, () => success(undefined, file.sync())),
      close: (done) => act("close", done, () => success(undefined)),
    };
  }

  #write(at: OpenPlace, bytes: Uint8Array): Outcome<void> {
    const { path, file, mode, position } = at;
    const growth = position + bytes.length - file.size;
    const room = growth > 0 ? this.#capacityBytes - this.usedBytes() : growth;
    const change = () => file.change(position, bytes, mode.endsWith("-synced"));
    if (room >= growth) return success(undefined, change());
    const fitting = Math.max(0, bytes.length - (growth - Math.max(0, room)));
    if (fitting > 0) file.change(position, bytes.subarray(0, fitting));
    return failure("no-space", path);
  }

  /** Runs any call: counts it, fails or starts it, tells the observer, and completes it later. */
  #act<T>(target: CallTarget, done: DiskCallback<T>, begin: () => Outcome<T>): void {
    this.#calls += 1;
    const { kind, path } = target;
    const call: DiskCall = { number: this.#calls, kind, path, isSynced: isSynced(target) };
    const fault = leavesRoot(target) ? "io" : this.#fault?.(call);
    const outcome = fault === undefined ? begin() : failure(fault, target.path);
    if (fault !== undefined && !leavesRoot(target)) this.#failedSync(target, begin);
    this.#observer?.(call);
    const life = this.#life;
    this.#options.clock.after(this.#options.latency?.(call) ?? 0, () => {
      if (life !== this.#life) return;
      if (!outcome.ok) return failDiskCall(done, outcome.error);
      outcome.end?.();
      done(undefined, outcome.value);
    });
  }

  /** S3. A failed write to a `create-synced` file still reaches the page cache. */
  #failedSync(target: CallTarget, begin: () => unknown): void {
    const isWrite = target.kind === "write" && isSynced(target);
    if (isWrite) begin();
    if (isWrite || target.kind === "sync") target.file?.syncFailed(this.#options.random);
  }

  #lookup(path: string): FileState | undefined {
    const { directory, name } = this.#split(path);
    return directory?.current.get(name);
  }

  #split(path: string): { readonly directory: Directory | undefined; readonly name: string } {
    return { directory: this.#directories.get(parentPath(path)), name: toName(path) };
  }

  #remains(loss: CrashLoss): Map<string, Directory> {
    if (loss === "process") return this.#copy();
    const random = drawFor(loss, this.#options.random);
    const survivors = new Map<FileState, FileState>();
    const survive = (file: FileState) => {
      const survivor = survivors.get(file) ?? file.survivor(random);
      survivors.set(file, survivor);
      return survivor;
    };
    const result = new Map<string, Directory>();
    for (const [path, directory] of this.#directories) {
      const kept = directory.named || random.below(2) === 1;
      if (!kept || (path !== "." && !result.has(parentPath(path)))) continue;
      const names = new Map(directory.durable);
      for (const item of directory.pending) if (random.below(2) === 1) apply(names, item);
      const left = newDirectory(true);
      for (const [name, file] of names) left.durable.set(name, survive(file));
      for (const [name, file] of left.durable) left.current.set(name, file);
      result.set(path, left);
    }
    return result;
  }

  #copy(): Map<string, Directory> {
    const copies = new Map<FileState, FileState>();
    const copyNode = (file: FileState) => {
      const copy = copies.get(file) ?? file.copy();
      copies.set(file, copy);
      return copy;
    };
    const names = (from: ReadonlyMap<string, FileState>) =>
      new Map([...from].map(([name, file]) => [name, copyNode(file)]));
    const copyDirectory = ({ current, durable, pending, named }: Directory): Directory => ({
      current: names(current),
      durable: names(durable),
      pending: pending.map((item) => ({
        ...item,
        ...(item.file && { file: copyNode(item.file) }),
      })),
      named,
    });
    return new Map([...this.#directories].map(([path, item]) => [path, copyDirectory(item)]));
  }
}

interface CallTarget {
  readonly kind: DiskCallKind;
  readonly path: string;
  readonly to?: string;
  readonly file?: FileState;
  readonly mode?: FileOpenMode;
}

interface OpenPlace {
  readonly path: string;
  readonly file: FileState;
  readonly mode: FileOpenMode;
  readonly position: number;
}

function isSynced({ kind, mode }: CallTarget): boolean {
  return (
    kind === "sync" ||
    kind === "syncDirectory" ||
    (kind === "write" && mode?.endsWith("-synced") === true)
  );
}

type Outcome<T> =
  | { readonly ok: true; readonly value: T; readonly end?: () => void }
  | { readonly ok: false; readonly error: DiskError };

/** One change to a directory's names. A rename is a single atomic change. */
interface NameChange {
  readonly set?: string;
  readonly file?: FileState;
  readonly unset?: string;
}

interface Directory {
  readonly current: Map<string, FileState>;
  readonly durable: Map<string, FileState>;
  readonly pending: NameChange[];
  /** True once the directory's own entry in its parent is durable. */
  named: boolean;
}

function newDirectory(named: boolean): Directory {
  return { current: new Map(), durable: new Map(), pending: [], named };
}

function change(directory: Directory, item: NameChange): void {
  apply(directory.current, item);
  directory.pending.push(item);
}

function apply(names: Map<string, FileState>, item: NameChange): void {
  if (item.unset !== undefined) names.delete(item.unset);
  if (item.set !== undefined && item.file !== undefined) names.set(item.set, item.file);
}

function drawFor(loss: CrashLoss, random: Random): Pick<Random, "below"> {
  if (loss === "random") return random;
  return { below: (bound) => (loss === "nothing" ? bound - 1 : 0) };
}

function success<T>(value: T, end?: () => void): Outcome<T> {
  return { ok: true, value, ...(end && { end }) };
}

function failure(code: DiskError["code"], path: string): Outcome<never> {
  return { ok: false, error: { code, message: `simulated ${code} '${path}'` } };
}

function leavesRoot({ path, to }: CallTarget): boolean {
  return isOutside(path) || (to !== undefined && isOutside(to));
}

function isOutside(name: string): boolean {
  return (
    name === "" || name.startsWith("/") || (name.includes("..") && name.split("/").includes(".."))
  );
}

function parentPath(path: string): string {
  const slash = path.lastIndexOf("/");
  return slash < 0 ? "." : path.slice(0, slash);
}

function toName(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}
