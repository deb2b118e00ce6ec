/**
 * File access that follows no symbolic link. Node.js has no `openat`, but `/proc/self/fd/N/NAME`
 * does the same: the kernel resolves one name in the directory that is open as N. So it does not
 * matter what a task renames meanwhile, or how long a path is.
 */

import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { errorMessage } from "@skein/common/error-message";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { type Entry, quotePath, splitPath } from "./entry.ts";

/** Names an inode without opening it. Opening a device or a FIFO could have effects, or block. */
const O_PATH = 0o10000000;
const { O_DIRECTORY, O_NOFOLLOW, S_IFMT } = fs.constants;

const KINDS = new Map<number, Entry["kind"]>([
  [fs.constants.S_IFREG, "file"],
  [fs.constants.S_IFDIR, "directory"],
  [fs.constants.S_IFLNK, "symlink"],
  [fs.constants.S_IFIFO, "fifo"],
  [fs.constants.S_IFCHR, "character"],
  [fs.constants.S_IFBLK, "block"],
]);

/** Undefined for a socket, which means nothing without its process. */
export function findKind(stats: fs.Stats | undefined): Entry["kind"] | undefined {
  return stats && KINDS.get(stats.mode & S_IFMT);
}

/** False on a node with one user id, where the process is not root in any namespace. */
export function hasOwners(): boolean {
  return process.getuid?.() === 0;
}

export function getHandlePath(fd: number): string {
  return `/proc/self/fd/${fd}`;
}

/** Give the result only to calls that do not follow a link in the last place. */
export function getPathIn(directory: number, name: string): Buffer {
  return Buffer.from(`/proc/self/fd/${directory}/${name}`, "latin1");
}

export function statIn(directory: number, name: string): fs.Stats | undefined {
  return fs.lstatSync(getPathIn(directory, name), { throwIfNoEntry: false });
}

/** For a path that the agent gave, which may contain links. */
export function openRoot(path: string): number {
  return fs.openSync(path, O_PATH | O_DIRECTORY);
}

export function openDirectory(directory: number, name: string): number {
  return fs.openSync(getPathIn(directory, name), O_PATH | O_DIRECTORY | O_NOFOLLOW);
}

export function openHandle(directory: number, name: string): number {
  return fs.openSync(getPathIn(directory, name), O_PATH | O_NOFOLLOW);
}

export function listNames(directory: number): string[] {
  return fs.readdirSync(getHandlePath(directory), "latin1").sort();
}

export function withHandle<T>(fd: number, use: (fd: number) => T): T {
  try {
    return use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

export function getErrorCode(error: unknown): unknown {
  return Reflect.get(Object(error), "code");
}

/** Puts the path into a system error, whose own path has only a descriptor's number. */
export function withPath<T>(path: string, act: () => T): T {
  try {
    return act();
  } catch (error) {
    if (getErrorCode(error) === undefined) throw error;
    throw new Error(`${quotePath(path)}: ${errorMessage(error).replace(/, .*/s, "")}`);
  }
}

/** Removes whatever has that name, if anything. */
export function removeIn(directory: number, name: string): void {
  const stats = statIn(directory, name);
  if (stats === undefined) return;
  if (!stats.isDirectory()) return fs.unlinkSync(getPathIn(directory, name));
  withHandle(openDirectory(directory, name), (fd) => {
    if (!hasOwners()) fs.chmodSync(getHandlePath(fd), 0o700);
    for (const child of listNames(fd)) removeIn(fd, child);
  });
  fs.rmdirSync(getPathIn(directory, name));
}

/** Finds paths below a root. It keeps the directories of the last one open. */
export class PathResolver {
  readonly #root: number;
  readonly #open: { readonly name: string; readonly fd: number }[] = [];

  constructor(root: number) {
    this.#root = root;
  }

  /** The descriptor is valid until the next call. */
  resolve(path: string): readonly [directory: number, name: string] {
    const [parent, last] = splitPath(path);
    const names = parent === "" ? [] : parent.split("/");
    const differs = this.#open.findIndex(({ name }, level) => name !== names[level]);
    for (const { fd } of differs < 0 ? [] : this.#open.splice(differs)) fs.closeSync(fd);
    for (const name of names.slice(this.#open.length))
      this.#open.push({ name, fd: openDirectory(this.#open.at(-1)?.fd ?? this.#root, name) });
    return [this.#open.at(-1)?.fd ?? this.#root, last];
  }
}

/** The path by which a child process reaches our descriptors. */
export function getHandlesPathForChild(): string {
  return fs.realpathSync("/proc/self/fd");
}

/** A warning is a failure too: tar only warns about an attribute that it cannot set. */
export function runTool(program: string, args: readonly string[], input?: Buffer): void {
  const { error, status, stderr } = spawnSync(program, args, { input, encoding: "utf8" });
  if (status === 0 && stderr === "") return;
  throw new Error(stderr?.split("\n", 1)[0] || `${program} failed: ${error?.message ?? status}`);
}

export function syncFileSystem(fd: number): void {
  runTool("sync", ["-f", `${getHandlesPathForChild()}/${fd}`]);
}

/** Free space for a user who is not root. */
export function getFreeBytes(path: string): number {
  return measureDiskSpace(path).freeBytes;
}
