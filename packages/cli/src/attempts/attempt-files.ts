/**
 * Stores this user's attempts. Each command has a file of its own, so two commands need no lock.
 * Nothing here throws, because a record must never stop a deployment.
 */
import fs from "node:fs";
import { isAbsolute, join } from "node:path";
import { decodeWith } from "@skein/common/schema";
import * as v from "valibot";
import { findHomeDirectory, isOwnPath } from "../api/home.ts";
import { makePrivateDirectory, type UserEnvironment } from "../local/paths.ts";
import { type Attempt, attemptSchema, isAttemptRecent } from "./attempt.ts";

const EXTENSION = ".json";

/** The second is for a home that is missing, read-only or full, as on some CI machines. */
export function listAttemptDirectories({ env, uid, temporary }: UserEnvironment): string[] {
  const given = env["XDG_STATE_HOME"] ?? "";
  const home = findHomeDirectory(env["HOME"]);
  const base = isAbsolute(given) ? given : home && join(home, ".local", "state");
  // Every name below `skein` is that of a local cluster.
  const usual = base === undefined ? [] : [join(base, "skein-attempts")];
  return [...usual, join(temporary, `skein-${uid}-attempts`)];
}

/** Replaces the attempts of command `id`. Returns false if no directory takes them. */
export function writeAttempts(
  directories: readonly string[],
  id: string,
  attempts: readonly Attempt[],
): boolean {
  const taker = directories.find((directory) => tryWrite(directory, id, attempts));
  // An earlier write may have gone to another directory.
  for (const directory of directories)
    if (directory !== taker) tryRemove(join(directory, id + EXTENSION));
  return taker !== undefined;
}

export function readAttempts(directories: readonly string[]): readonly Attempt[] {
  return directories
    .flatMap(listFiles)
    .filter((path) => path.endsWith(EXTENSION))
    .flatMap(readFile);
}

export function removeOldAttempts(directories: readonly string[], now: number): void {
  for (const path of directories.flatMap(listFiles)) {
    try {
      if (!isAttemptRecent(fs.lstatSync(path).mtimeMs, now)) tryRemove(path);
    } catch {
      // Another command has removed or renamed it.
    }
  }
}

/** A reader sees the whole file or none. A script does not outlive a power loss, so no fsync. */
function tryWrite(directory: string, id: string, attempts: readonly Attempt[]): boolean {
  try {
    if (!isOwnPath(directory)) return false;
    makePrivateDirectory(directory);
    if (!isOwnDirectory(directory)) return false;
    const temporary = join(directory, `${id}.new`);
    fs.writeFileSync(temporary, JSON.stringify(attempts), { mode: 0o600 });
    fs.renameSync(temporary, join(directory, id + EXTENSION));
    return true;
  } catch {
    return false;
  }
}

/** In a shared place, another user may have taken the name with a directory or a link. */
function isOwnDirectory(directory: string): boolean {
  const stats = fs.lstatSync(directory);
  return stats.isDirectory() && stats.uid === process.getuid?.();
}

function listFiles(directory: string): readonly string[] {
  try {
    if (!isOwnDirectory(directory)) return [];
    return fs.readdirSync(directory).map((name) => join(directory, name));
  } catch {
    return [];
  }
}

/** A damaged file counts as none. */
function readFile(path: string): readonly Attempt[] {
  try {
    const decoded = decodeWith(v.array(attemptSchema), JSON.parse(fs.readFileSync(path, "utf8")));
    return decoded.ok ? decoded.value : [];
  } catch {
    return [];
  }
}

function tryRemove(path: string): void {
  try {
    fs.unlinkSync(path);
  } catch {
    // The file does not exist, or its directory is read-only.
  }
}
