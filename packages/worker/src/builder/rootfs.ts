/**
 * Accesses files below a root as a process inside it would: no link or `..` leads outside. There
 * are no concurrent writers, because the processes of a RUN end with their step. Paths may hold
 * escaped bytes (file-names.ts).
 */

import { createHash } from "node:crypto";
import { closeSync, lstatSync, openSync, readFileSync, readSync, type Stats } from "node:fs";
import { join } from "node:path";
import { decodeText } from "@skein/common/decode-text";
import { BuildError } from "@skein/common/dockerfile/build-error";
import { DOCKERFILE_BYTES_MAX } from "@skein/common/dockerfile/limits";
import { createNameMatcher, hasWildcard, splitPath } from "@skein/common/dockerfile/wildcard";
import { hashCacheKey } from "@skein/common/system/cache-key";
import { encodeFileName, listFileNames, readLinkTarget } from "@skein/common/system/fs/file-names";
import type { PasswdFiles } from "../engine/container/passwd.ts";

/** Symbolic links followed in one path of COPY or ADD: the kernel's own bound. */
const BUILD_LINKS_MAX = 40;

export function lstatIfExists(path: string): Stats | undefined {
  try {
    return lstatSync(encodeFileName(path), { throwIfNoEntry: false });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOTDIR") return undefined;
    throw error;
  }
}

/** Follows no link. */
export function isDirectoryAt(path: string): boolean {
  return lstatIfExists(path)?.isDirectory() === true;
}

/** Resolves `path` to a path on the node that has no symbolic links. It need not exist. */
export function resolveInRoot(root: string, path: string): string {
  const pending = path.split("/").reverse();
  let names: string[] = [];
  let links = 0;
  for (let name = pending.pop(); name !== undefined; name = pending.pop()) {
    if (name === "..") names.pop();
    if (name === "" || name === "." || name === "..") continue;
    const next = join(root, ...names, name);
    if (lstatIfExists(next)?.isSymbolicLink() !== true) {
      names.push(name);
      continue;
    }
    links += 1;
    if (links > BUILD_LINKS_MAX) throw new BuildError(`${path}: too many symbolic links`);
    const target = readLinkTarget(next);
    if (target.startsWith("/")) names = [];
    pending.push(...target.split("/").reverse());
  }
  return join(root, ...names);
}

/** For a file that the user wrote. */
export function readTextInRoot(root: string, path: string): string | undefined {
  const bytes = readFileInRoot(root, path);
  if (bytes === undefined) return undefined;
  const text = decodeText(bytes);
  if (!text.ok) throw new BuildError(`${path} ${text.error}`);
  return text.value;
}

function readFileInRoot(root: string, path: string): Buffer | undefined {
  const file = resolveInRoot(root, path);
  const found = lstatIfExists(file);
  if (found?.isFile() !== true) return undefined;
  if (found.size <= DOCKERFILE_BYTES_MAX) return readFileSync(encodeFileName(file));
  throw new BuildError(`${path} is over ${DOCKERFILE_BYTES_MAX} bytes long`);
}

export function readUserFilesInRoot(root: string): PasswdFiles {
  return {
    passwd: readFileInRoot(root, "/etc/passwd")?.toString() ?? "",
    group: readFileInRoot(root, "/etc/group")?.toString() ?? "",
  };
}

/** The existing paths that match, relative to the root. `isDeep`: `**` crosses directories. */
export function globInRoot(root: string, pattern: string, isDeep: boolean): readonly string[] {
  const list = (path: string) => {
    const real = resolveInRoot(root, path);
    return isDirectoryAt(real) ? listFileNames(real) : [];
  };
  const andBelow = (path: string): string[] => [
    path,
    ...list(path)
      .filter((name) => isDirectoryAt(join(resolveInRoot(root, path), name)))
      .flatMap((name) => andBelow(join(path, name))),
  ];
  let paths = ["."];
  for (const part of splitPath(pattern)) {
    const matches = createNameMatcher(part);
    paths = [...new Set(paths)].flatMap((path) => {
      if (isDeep && part === "**") return andBelow(path);
      if (!hasWildcard(part)) return [join(path, part)];
      return list(path).flatMap((name) => (matches(name) ? [join(path, name)] : []));
    });
  }
  return paths.filter((path) => lstatIfExists(resolveInRoot(root, path)) !== undefined).sort();
}

export interface FileTreeEntry {
  /** Relative to the top of its tree; empty for the top itself. */
  readonly name: string;
  readonly path: string;
  readonly stats: Stats;
}

/** Walks the tree in sorted order, each directory before its content. Follows no links. */
export function* walkFileTree(path: string, name = ""): Generator<FileTreeEntry> {
  const stats = lstatSync(encodeFileName(path));
  yield { name, path, stats };
  if (!stats.isDirectory()) return;
  for (const child of listFileNames(path))
    yield* walkFileTree(join(path, child), join(name, child));
}

const chunk = Buffer.allocUnsafe(256 * 1024);

/** The digests that are known of the context's files, by path. A builder runs one build. */
export const FILE_DIGESTS = new Map<string, string>();

export function digestFile(path: string): string {
  const hash = createHash("sha256");
  const file = openSync(encodeFileName(path), "r");
  for (let bytes = readSync(file, chunk); bytes > 0; bytes = readSync(file, chunk)) {
    hash.update(chunk.subarray(0, bytes));
  }
  closeSync(file);
  return hash.digest("hex");
}

/** Hashes names, modes, owners and contents, but not timestamps. */
export function hashFileTree(entries: Iterable<FileTreeEntry>): readonly string[] {
  return Array.from(entries, ({ name, path, stats }) => {
    const link = stats.isSymbolicLink() ? readLinkTarget(path) : "";
    const content = stats.isFile() ? (FILE_DIGESTS.get(path) ?? digestFile(path)) : link;
    return hashCacheKey(name, stats.mode, stats.uid, stats.gid, content);
  });
}
