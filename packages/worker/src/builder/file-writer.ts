/** Writes files into an image's mounted root. Every link is resolved inside that root. */
import * as fs from "node:fs";
import { basename, dirname, join, relative } from "node:path";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { encodeFileName, listFileNames, readLinkTarget } from "@skein/common/system/fs/file-names";
import type { ArchiveEntry } from "./archives.ts";
import { applyChmod } from "./copy-plan.ts";
import { type FileTreeEntry, isDirectoryAt, lstatIfExists, resolveInRoot } from "./rootfs.ts";

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

type Metadata = Owner & { readonly mode: number; readonly mtime: Date };

interface WriterOptions {
  /** If false, the user namespace maps only root, so owners cannot be set. */
  readonly hasManyIds: boolean;
  /** If absent, files keep their owners. */
  readonly owner?: Owner | undefined;
  readonly chmod?: string | undefined;
}

export class ImageFileWriter {
  readonly #root: string;
  readonly #options: WriterOptions;
  /** Caches the last file's resolved directory, because the next file likely shares it. */
  #last: { readonly path: string; readonly real: string } | undefined;

  constructor(root: string, options: WriterOptions) {
    this.#root = root;
    this.#options = options;
  }

  /** Creates the directory and any missing parents. Returns its path on the node. */
  directory(path: string): string {
    const real = resolveInRoot(this.#root, path);
    const found = lstatIfExists(real);
    if (found?.isDirectory()) return real;
    if (found !== undefined) throw new BuildError(`${join("/", path)} is not a directory`);
    this.directory(relative(this.#root, dirname(real)));
    fs.mkdirSync(encodeFileName(real));
    this.#setOwner(real, { uid: 0, gid: 0 });
    return real;
  }

  /** Creates the destination of a directory's contents. It gets nothing from that directory. */
  destination(path: string): void {
    if (lstatIfExists(resolveInRoot(this.#root, path)) !== undefined) return;
    this.#setMetadata(this.directory(path), { uid: 0, gid: 0, mode: 0o755, mtime: new Date() });
  }

  /**
   * Copies a tree, or one file, to `target`. Directories are merged with existing ones, and get the
   * source's metadata unless `keeps` selects them.
   */
  copy(
    entries: Iterable<FileTreeEntry>,
    target: string,
    keeps = (name: string): boolean => name === "",
  ): void {
    const copies = new Map<string, string>();
    const directories = new Map<string, Metadata>();
    for (const entry of entries) {
      const path = join(target, entry.name);
      const { stats } = entry;
      if (stats.isFile() || stats.isSymbolicLink()) this.#copyFile(entry, path, copies);
      if (!stats.isDirectory()) continue;
      const isKept =
        keeps(entry.name) && lstatIfExists(resolveInRoot(this.#root, path)) !== undefined;
      const real = this.directory(path);
      if (!isKept) directories.set(real, stats);
    }
    for (const [real, stats] of directories) this.#setMetadata(real, stats);
  }

  /**
   * Writes an archive's entries in order, as `tar -x` inside the image would: each replaces what
   * has its name, and directories that the archive does not list stay as they are.
   */
  async unpack(entries: AsyncIterable<ArchiveEntry>, target: string): Promise<void> {
    const directories = new Map<string, Metadata>();
    this.directory(target);
    try {
      for await (const entry of entries) {
        if (entry.name === "") continue;
        const path = join(target, entry.name);
        const real = this.#locate(path);
        if (entry.type !== "directory") {
          await this.#unpackFile(entry, real, target);
          continue;
        }
        if (lstatIfExists(real)?.isFile()) this.#remove(real);
        directories.set(this.directory(path), entry);
      }
    } finally {
      // Also after an error, because the caller may finish the archive in another way.
      for (const [real, entry] of directories) {
        // A later entry may have replaced it, or one of its parents, with a link.
        const isInPlace = resolveInRoot(this.#root, relative(this.#root, real)) === real;
        if (isInPlace && isDirectoryAt(real)) this.#setMetadata(real, entry);
      }
    }
  }

  async #unpackFile(entry: ArchiveEntry, real: string, target: string): Promise<void> {
    const first = entry.type === "link" ? this.#locate(join(target, entry.link)) : undefined;
    if (first === real) return;
    this.#remove(real);
    const path = encodeFileName(real);
    if (first !== undefined) {
      if (lstatIfExists(first) !== undefined) return fs.linkSync(encodeFileName(first), path);
      throw new BuildError(`${entry.name} is a hard link to ${entry.link}, which does not exist`);
    }
    if (entry.type === "symlink") fs.symlinkSync(encodeFileName(entry.link), path);
    else {
      const file = fs.openSync(path, "wx");
      for await (const chunk of entry.content) fs.writeFileSync(file, chunk);
      fs.closeSync(file);
    }
    this.#setMetadata(real, entry);
  }

  /** `copies` maps each hard-linked source file to its first copy, so hard links are preserved. */
  #copyFile(
    { path: source, stats }: FileTreeEntry,
    path: string,
    copies: Map<string, string>,
  ): void {
    const real = this.#locate(path);
    if (isDirectoryAt(real)) throw new BuildError(`a file cannot replace the directory ${path}`);
    this.#remove(real);
    const [from, to] = [encodeFileName(source), encodeFileName(real)];
    if (stats.nlink > 1) {
      const { dev, ino } = fs.lstatSync(from, { bigint: true });
      const first = copies.get(`${dev}:${ino}`);
      if (first !== undefined) return fs.linkSync(encodeFileName(first), to);
      copies.set(`${dev}:${ino}`, real);
    }
    if (stats.isSymbolicLink()) fs.symlinkSync(encodeFileName(readLinkTarget(source)), to);
    else fs.copyFileSync(from, to, fs.constants.COPYFILE_FICLONE);
    this.#setMetadata(real, stats);
  }

  /** The path on the node, without following its last name. Creates the parents. */
  #locate(path: string): string {
    const parent = dirname(path);
    if (this.#last?.path !== parent) this.#last = { path: parent, real: this.directory(parent) };
    return join(this.#last.real, basename(path));
  }

  #remove(real: string): void {
    const found = lstatIfExists(real);
    if (found === undefined) return;
    // The cached directory may be this one, or lie behind this link.
    if (!found.isFile()) this.#last = undefined;
    if (!found.isDirectory()) return fs.unlinkSync(encodeFileName(real));
    for (const name of listFileNames(real)) this.#remove(join(real, name));
    fs.rmdirSync(encodeFileName(real));
  }

  #setMetadata(real: string, metadata: Metadata): void {
    const path = encodeFileName(real);
    const found = fs.lstatSync(path);
    this.#setOwner(real, metadata);
    fs.lutimesSync(path, metadata.mtime, metadata.mtime);
    if (found.isSymbolicLink()) return;
    const { chmod } = this.#options;
    const mode = metadata.mode & 0o7777;
    fs.chmodSync(path, chmod === undefined ? mode : applyChmod(chmod, mode, found.isDirectory()));
  }

  #setOwner(real: string, fallback: Owner): void {
    const { hasManyIds, owner = fallback } = this.#options;
    if (hasManyIds) fs.lchownSync(encodeFileName(real), owner.uid, owner.gid);
  }
}
