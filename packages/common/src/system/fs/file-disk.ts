/**
 * Implements `Disk` on the file system. Symbolic links are followed, so that an operator may move a
 * directory elsewhere; a name that climbs above the root is refused.
 */
import * as fs from "node:fs";
import * as path from "node:path";
import type { Disk, DiskCallback, DiskError, DiskFile, FileOpenMode } from "../../io/disk.ts";
import { failDiskCall } from "../../io/disk.ts";
import { afterFsyncDelay } from "./slow-disk.ts";

/**
 * O_DSYNC is used only on Linux. Other systems lack the flag or leave the data in the drive's
 * cache, so they sync after each write.
 */
const SYNCED = process.platform === "linux";
const { O_CREAT, O_DSYNC, O_EXCL, O_RDONLY, O_RDWR } = fs.constants;
const SYNC_FLAG = SYNCED ? O_DSYNC : 0;
const FLAGS = {
  read: O_RDONLY,
  create: O_RDWR | O_CREAT | O_EXCL,
  "create-synced": O_RDWR | O_CREAT | O_EXCL | SYNC_FLAG,
  "read-write": O_RDWR,
  "read-write-synced": O_RDWR | SYNC_FLAG,
} as const;
/** Only the owner may read the state, because it holds keys and secrets. */
const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** `root` must exist. */
export function createFileDisk(root: string): Disk {
  return new FileDisk(path.resolve(root));
}

class FileDisk implements Disk {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  open(name: string, mode: FileOpenMode, done: DiskCallback<DiskFile>): void {
    this.#within([name], done, ([full = ""]) =>
      fs.open(full, FLAGS[mode], FILE_MODE, (error, descriptor) => {
        if (error) failDiskCall(done, diskError(error));
        else done(undefined, new OpenFile(descriptor, full, mode.endsWith("-synced")));
      }),
    );
  }

  list(directory: string, done: DiskCallback<readonly string[]>): void {
    this.#within([directory], done, ([full = ""]) =>
      fs.readdir(full, (error, names) => {
        if (error) failDiskCall(done, diskError(error));
        else done(undefined, names.toSorted());
      }),
    );
  }

  makeDirectory(name: string, done: DiskCallback): void {
    this.#within([name], done, ([full = ""]) => fs.mkdir(full, DIRECTORY_MODE, completion(done)));
  }

  rename(from: string, to: string, done: DiskCallback): void {
    this.#within([from, to], done, ([old = "", next = ""]) =>
      fs.rename(old, next, completion(done)),
    );
  }

  remove(name: string, done: DiskCallback): void {
    this.#within([name], done, ([full = ""]) => fs.unlink(full, completion(done)));
  }

  syncDirectory(name: string, done: DiskCallback): void {
    this.#within([name], done, ([full = ""]) =>
      fs.open(full, "r", (error, descriptor) => {
        if (error) return done(diskError(error));
        fs.fsync(descriptor, (syncError) => {
          fs.close(descriptor, () => afterFsyncDelay(() => completion(done)(syncError)));
        });
      }),
    );
  }

  watchOnce(name: string, changed: () => void): { cancel(): void } | undefined {
    if (!staysWithin(name)) return undefined;
    try {
      const watcher = fs.watch(path.join(this.#root, name), { persistent: false });
      const once = (): void => {
        watcher.close();
        changed();
      };
      watcher.once("change", once).once("error", once);
      return { cancel: () => watcher.close() };
    } catch {
      // The user has used up the kernel's watches, or the file is gone.
      return undefined;
    }
  }

  /** Resolves the names under the root, or refuses them; never calls back synchronously (K1). */
  #within<T>(
    names: readonly string[],
    done: DiskCallback<T>,
    act: (full: readonly string[]) => void,
  ): void {
    const outside = names.find((name) => !staysWithin(name));
    if (outside === undefined) return act(names.map((name) => path.join(this.#root, name)));
    const message = `the name ${JSON.stringify(outside)} is outside the directory ${this.#root}`;
    setImmediate(() => failDiskCall(done, { code: "io", message }));
  }
}

class OpenFile implements DiskFile {
  readonly #descriptor: number;
  readonly #path: string;
  /** Each write is durable when it completes. */
  readonly #isSynced: boolean;

  constructor(descriptor: number, name: string, isSynced: boolean) {
    this.#descriptor = descriptor;
    this.#path = name;
    this.#isSynced = isSynced;
  }

  write(position: number, bytes: Uint8Array, done: DiskCallback): void {
    const { length } = bytes;
    fs.write(this.#descriptor, bytes, 0, length, position, (error, written) => {
      if (error) done(this.#error(error));
      else if (written === length) this.#written(done);
      // A short write (full disk, signal). Writing the rest succeeds or reports the error.
      else if (written > 0) this.write(position + written, bytes.subarray(written), done);
      else done({ code: "io", message: `no bytes were written: ${this.#path}` });
    });
  }

  read(position: number, length: number, done: DiskCallback<Uint8Array>): void {
    this.#fill({ position, into: new Uint8Array(length), filled: 0 }, done);
  }

  size(done: DiskCallback<number>): void {
    fs.fstat(this.#descriptor, (error, stats) => {
      if (error) failDiskCall(done, this.#error(error));
      else done(undefined, stats.size);
    });
  }

  truncate(length: number, done: DiskCallback): void {
    fs.ftruncate(this.#descriptor, length, this.#completion(done));
  }

  sync(done: DiskCallback): void {
    fs.fdatasync(this.#descriptor, (error) => afterFsyncDelay(() => this.#completion(done)(error)));
  }

  close(done: DiskCallback): void {
    fs.close(this.#descriptor, this.#completion(done));
  }

  #written(done: DiskCallback): void {
    if (!this.#isSynced) done(undefined);
    else if (SYNCED) afterFsyncDelay(() => done(undefined));
    else this.sync(done);
  }

  #fill(part: Part, done: DiskCallback<Uint8Array>): void {
    const { position, into, filled } = part;
    const wanted = into.length - filled;
    const at = position + filled;
    fs.read(this.#descriptor, into, filled, wanted, at, (error, count) => {
      if (error) return failDiskCall(done, this.#error(error));
      if (count === 0 || count === wanted) return done(undefined, into.subarray(0, filled + count));
      this.#fill({ position, into, filled: filled + count }, done);
    });
  }

  #completion(done: DiskCallback): (error: NodeJS.ErrnoException | null) => void {
    return (error) => done(error ? this.#error(error) : undefined);
  }

  /** Adds the path, which errors of calls on a descriptor lack. */
  #error(error: NodeJS.ErrnoException): DiskError {
    const { code, message } = diskError(error);
    return { code, message: `${message} '${this.#path}'` };
  }
}

interface Part {
  readonly position: number;
  readonly into: Uint8Array;
  readonly filled: number;
}

function staysWithin(name: string): boolean {
  if (name === "" || name.includes("\0") || path.isAbsolute(name)) return false;
  return name.split("/").every((part) => part !== "..");
}

function completion(done: DiskCallback): (error: NodeJS.ErrnoException | null) => void {
  return (error) => done(error ? diskError(error) : undefined);
}

function diskError(error: NodeJS.ErrnoException): DiskError {
  return { code: codes[error.code ?? ""] ?? "io", message: error.message };
}

const codes: Readonly<Record<string, DiskError["code"]>> = {
  ENOENT: "not-found",
  EEXIST: "exists",
  ENOSPC: "no-space",
  EDQUOT: "no-space",
};
