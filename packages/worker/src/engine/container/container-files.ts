/**
 * Accesses a container's files from outside, by the paths that the container itself uses.
 *
 * Invariants:
 *   L1. The kernel never follows a symbolic link of the container. Each directory is opened
 *       relative to its parent, so a link that is swapped in meanwhile only fails the copy.
 */
import { closeSync, constants, lstatSync, openSync, readlinkSync, type Stats } from "node:fs";
import { posix } from "node:path";

/** Symbolic links that `docker cp` follows in one path. The kernel has the same limit. */
const COPY_SYMLINKS_MAX = 40;
/** Directories that one copy keeps open between two files. Each takes a descriptor. */
const KEPT_DIRECTORIES_MAX = 64;

export interface FileMount {
  readonly target: string;
  /** A path on the node whose last component is not a link. */
  readonly source: string;
  /** The mount shows this path below `source`. A link on the way makes the access fail (L1). */
  readonly subpath?: string;
  readonly readOnly: boolean;
}

export const OPEN_DIRECTORY_FLAGS =
  constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW;

export class ContainerFiles {
  readonly #root: FileMount;
  /** The container's mounts, the deepest target first. */
  readonly #mounts: FileMount[] = [];
  /** The open directories, by their path on the node. */
  readonly #directories = new Map<string, number>();
  /** The calls of `at` in progress, and those of `keepOpen`. */
  #calls = 0;
  #keepers = 0;

  constructor(root: Omit<FileMount, "target">, mounts: readonly FileMount[]) {
    this.#root = { ...root, target: "/" };
    for (const mount of mounts.toSorted((a, b) => a.target.length - b.target.length)) {
      this.#mounts.unshift({ ...mount, target: this.resolve(mount.target) });
    }
  }

  /** Resolves all symbolic links in the path. Components that do not exist are kept. */
  resolve(path: string): string {
    const left = path.split("/");
    let done = "/";
    let links = 0;
    for (let name = left.shift(); name !== undefined; name = left.shift()) {
      const next = posix.join(done, name);
      if (this.stat(next)?.isSymbolicLink() !== true) {
        done = next;
        continue;
      }
      links += 1;
      if (links > COPY_SYMLINKS_MAX) throw new Error(`${path} has too many links`);
      const target = this.at(next, (real) => readlinkSync(real));
      if (target.startsWith("/")) done = "/";
      left.unshift(...target.split("/"));
    }
    return done;
  }

  /** As `resolve`, but the last part may be a link. */
  resolveParent(path: string): string {
    return posix.join(this.resolve(posix.dirname(path)), posix.basename(path));
  }

  /** The following methods take resolved paths. */
  stat(path: string): Stats | undefined {
    try {
      return this.at(path, (real) => lstatSync(real, { throwIfNoEntry: false }));
    } catch (error) {
      if (["ENOENT", "ENOTDIR"].includes(Reflect.get(Object(error), "code"))) return undefined;
      throw error;
    }
  }

  findMount(path: string): FileMount {
    return this.#mounts.find(({ target }) => `${path}/`.startsWith(`${target}/`)) ?? this.#root;
  }

  /** Gives `use` a node path, valid only during the call. `use` must not follow a link (L1). */
  at<T>(path: string, use: (real: string) => T): T {
    const { target, source, subpath = "" } = this.findMount(path);
    this.#calls += 1;
    try {
      let real = source;
      for (const name of `${subpath}/${path.slice(target.length)}`.split("/")) {
        if (name !== "") real = `/proc/self/fd/${this.#openDirectory(real)}/${name}`;
      }
      return use(real);
    } finally {
      this.#calls -= 1;
      this.#closeUnneeded();
    }
  }

  /** Keeps directories open during `work`, so that a file costs the same at any depth. */
  async keepOpen<T>(work: () => Promise<T>): Promise<T> {
    this.#keepers += 1;
    try {
      return await work();
    } finally {
      this.#keepers -= 1;
      this.#closeUnneeded();
    }
  }

  #openDirectory(real: string): number {
    const fd = this.#directories.get(real) ?? openSync(real, OPEN_DIRECTORY_FLAGS);
    this.#directories.set(real, fd);
    return fd;
  }

  /** Closes all or none, because the path of each has the descriptor of its parent. */
  #closeUnneeded(): void {
    if (this.#calls > 0) return;
    if (this.#keepers > 0 && this.#directories.size <= KEPT_DIRECTORIES_MAX) return;
    for (const fd of this.#directories.values()) closeSync(fd);
    this.#directories.clear();
  }
}
