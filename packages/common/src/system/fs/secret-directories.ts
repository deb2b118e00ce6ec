/**
 * The in-memory directories that hold the secrets of a node's tasks. Normally the worker creates
 * and removes the files. `skein kill` and `skein down` remove them instead, as a reboot would.
 */
import { chmodSync, lstatSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { removeEmptyCgroups } from "../process/cgroups.ts";

/** Candidate locations. Only those on an in-memory file system are used. */
export function listTmpfsCandidates(): readonly string[] {
  const own = process.env["XDG_RUNTIME_DIR"];
  return [...(own === undefined ? [] : [own]), "/run/user", "/dev/shm", "/run"];
}

/** The directory name for service tasks. `docker run` containers use a sibling directory. */
export function formatSecretDirectoryName(node: string): string {
  return `skein-${node}`;
}

const NAME = /^skein-[\w-]{1,80}$/;

/** Lists the task directories in `parent` that belong to this user or to root. */
export function listSecretDirectories(parent: string): readonly string[] {
  return readdirSync(parent)
    .filter((name) => NAME.test(name))
    .map((name) => join(parent, name))
    .filter((path) => [0, process.getuid?.()].includes(readOwner(path)));
}

/** True if another user has taken the path, which is possible in a world-writable location. */
export function isOwnedByOtherUser(path: string): boolean {
  const owner = readOwner(path);
  return owner !== undefined && owner !== process.getuid?.();
}

/** Creates a node's directory unless it exists. Returns false if another user has the path. */
export function maybeCreateSecretRoot(root: string): boolean {
  if (readOwner(root) === undefined) mkdirSync(root, { recursive: true, mode: 0o711 });
  if (isOwnedByOtherUser(root)) return false;
  chmodSync(root, 0o711);
  return true;
}

/** Returns the directory's uid, undefined if the path is missing, or -1 for a non-directory. */
function readOwner(path: string): number | undefined {
  const found = lstatSync(path, { throwIfNoEntry: false });
  return found === undefined || found.isDirectory() ? found?.uid : -1;
}

export function formatStandaloneOwnerId(node: string): string {
  return `${node}-single`;
}

/**
 * Deletes the secret files of a node whose tasks have ended. The directories themselves are removed
 * only with `isEnd`: other nodes' tasks have a mount that hides them, and would see into a
 * recreated directory. `isEnd` also removes the node's control groups, which have the same names.
 */
export function removeTaskSecrets(node: string, { isEnd }: { readonly isEnd: boolean }): void {
  const names = [node, formatStandaloneOwnerId(node)].map(formatSecretDirectoryName);
  if (isEnd) removeEmptyCgroups(names);
  for (const root of listTmpfsCandidates().flatMap((parent) =>
    names.map((name) => join(parent, name)),
  )) {
    for (const path of isEnd ? [root] : entries(root)) remove(path);
  }
}

function entries(directory: string): readonly string[] {
  try {
    return readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}

function remove(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch {
    // The path belongs to another user, so it was not this node's.
  }
}
