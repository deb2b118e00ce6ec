/** File operations in one log directory, plus the owner and checksum function its files share. */
import type { Disk, DiskCallback, DiskError, DiskFile } from "@skein/common/io/disk";
import { failDiskCall } from "@skein/common/io/disk";
import type { Crc32 } from "@skein/common/wire/crc32";
import type { WalOwner } from "./layout.ts";

export interface WalDirectoryOptions {
  readonly disk: Disk;
  /** Relative to the disk's root. The directory is created if missing; its parent must exist. */
  readonly directory: string;
  readonly owner: WalOwner;
  readonly crc32: Crc32;
}

export interface FilePart {
  readonly name: string;
  readonly position: number;
  readonly bytes: Uint8Array;
  /** The size that the file keeps. By default it ends with the part. */
  readonly fileBytes?: number;
}

export class WalDirectory {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly owner: WalOwner;
  readonly crc32: Crc32;

  constructor(options: WalDirectoryOptions) {
    this.#disk = options.disk;
    this.#directory = options.directory;
    this.owner = options.owner;
    this.crc32 = options.crc32;
  }

  /**
   * Creates the directory and syncs its parent. The sync also runs if the directory exists, because
   * an earlier process may have crashed between the two steps.
   */
  prepare(done: DiskCallback): void {
    this.#disk.makeDirectory(this.#directory, (error) => {
      if (error !== undefined && error.code !== "exists") return done(error);
      const slash = this.#directory.lastIndexOf("/");
      this.#disk.syncDirectory(slash < 0 ? "." : this.#directory.slice(0, slash), done);
    });
  }

  list(done: DiskCallback<readonly string[]>): void {
    this.#disk.list(this.#directory, done);
  }

  open(
    name: string,
    mode: "read" | "read-write" | "read-write-synced",
    done: DiskCallback<DiskFile>,
  ): void {
    this.#disk.open(this.path(name), mode, done);
  }

  /**
   * Creates a file, first removing any file of that name. The old file must hold no acknowledged
   * data.
   */
  replace(name: string, mode: "create" | "create-synced", done: DiskCallback<DiskFile>): void {
    this.#disk.remove(this.path(name), (error) => {
      if (error !== undefined && error.code !== "not-found") return failDiskCall(done, error);
      this.#disk.open(this.path(name), mode, done);
    });
  }

  /** Writes the part again, truncates the file, and syncs. */
  rewrite(part: FilePart, done: DiskCallback): void {
    const { name, position, bytes, fileBytes = position + bytes.length } = part;
    this.open(name, "read-write", (error, file) => {
      if (error !== undefined) return done(error);
      const close = (failed: DiskError | undefined) =>
        file.close((unclosed) => done(failed ?? unclosed));
      file.write(position, bytes, (unwritten) => {
        if (unwritten !== undefined) return close(unwritten);
        file.truncate(fileBytes, (uncut) => {
          if (uncut !== undefined) return close(uncut);
          file.sync(close);
        });
      });
    });
  }

  rename(from: string, to: string, done: DiskCallback): void {
    this.#disk.rename(this.path(from), this.path(to), done);
  }

  remove(name: string, done: DiskCallback): void {
    this.#disk.remove(this.path(name), done);
  }

  /** Removes the files in order and stops at the first failure. */
  removeAll(names: readonly string[], done: DiskCallback): void {
    const [name, ...others] = names;
    if (name === undefined) return done(undefined);
    this.remove(name, (error) => {
      if (error !== undefined && error.code !== "not-found") return done(error);
      this.removeAll(others, done);
    });
  }

  syncDirectory(done: DiskCallback): void {
    this.#disk.syncDirectory(this.#directory, done);
  }

  /** The path used in disk calls and in messages. */
  path(name: string): string {
    return `${this.#directory}/${name}`;
  }
}
