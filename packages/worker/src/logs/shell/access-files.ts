/**
 * The files of a node's access logs. A log belongs to a service's ID, but lies under the service's
 * name, where collectors expect it.
 *
 *   NAME.log, NAME.log.1   the log
 *   NAME.id                its owner. A log without one goes to the service that has its name.
 *   removed/NAME.ID/       a log that was set aside. The directory's mtime says when.
 *
 * The data plane and the agent both call these functions, so each step allows for the other
 * process, and for a crash. Nothing here deletes a log.
 */
import { mkdir, readdir, readFile, rename, rm, rmdir, stat, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { accessLogPath, accessOwnerPath, toFileName } from "../log-files.ts";

/** Below the directory of the access logs. */
export const REMOVED_ACCESS_DIRECTORY = "removed";
/** Stands for the owner of a log that was written without one. No service has this ID. */
export const UNKNOWN_ACCESS_OWNER = "unknown";

export interface CurrentAccessLog {
  readonly name: string;
  readonly owner: string | undefined;
}

export interface RemovedAccessLog {
  readonly name: string;
  readonly owner: string;
  readonly path: string;
  /** Wall-clock milliseconds. */
  readonly removedAt: number;
}

/** Makes the log of this name the service's. Another service's log is set aside first. */
export async function claimAccessLog(directory: string, name: string, id: string): Promise<void> {
  const owner = await readAccessOwner(directory, name);
  if (owner === id) return;
  if (owner !== undefined) await setAccessLogAside(directory, { name, owner });

  // Stale routes, or a restored backup, can bring a service back.
  const earlier = getRemovedPath(directory, { name, owner: id });
  await moveLog(name, earlier, directory);
  await rmdir(earlier).catch(() => undefined);
  await writeFile(getOwnerPath(directory, name), id, { mode: 0o600 });
}

export async function setAccessLogAside(directory: string, log: CurrentAccessLog): Promise<void> {
  const target = getRemovedPath(directory, log);
  await mkdir(target, { recursive: true, mode: 0o700 });
  await moveLog(log.name, directory, target);
  await rm(getOwnerPath(directory, log.name), { force: true });
}

/** A crash can leave an empty file, which names no owner. */
export async function readAccessOwner(
  directory: string,
  name: string,
): Promise<string | undefined> {
  const owner = await unlessMissing(readFile(getOwnerPath(directory, name), "utf8"));
  return owner === "" ? undefined : owner;
}

export async function listCurrentAccessLogs(
  directory: string,
): Promise<readonly CurrentAccessLog[]> {
  const files = (await unlessMissing(readdir(directory))) ?? [];
  const names = new Set(files.flatMap((file) => /^(.+)\.(log|log\.1|id)$/.exec(file)?.[1] ?? []));
  const logs: CurrentAccessLog[] = [];
  for (const name of names) logs.push({ name, owner: await readAccessOwner(directory, name) });
  return logs;
}

export async function listRemovedAccessLogs(
  directory: string,
): Promise<readonly RemovedAccessLog[]> {
  const parent = join(directory, REMOVED_ACCESS_DIRECTORY);
  const logs: RemovedAccessLog[] = [];
  for (const entry of (await unlessMissing(readdir(parent))) ?? []) {
    const [, name, owner] = /^(.+)\.([^.]+)$/.exec(entry) ?? [];
    const path = join(parent, entry);
    const stats = await unlessMissing(stat(path));
    if (name === undefined || owner === undefined || stats === undefined) continue;
    logs.push({ name, owner, path, removedAt: stats.mtimeMs });
  }
  return logs;
}

/** Replaces no file: if the target has one, the other process has moved the log already. */
async function moveLog(name: string, from: string, to: string): Promise<void> {
  const newest = basename(accessLogPath(name));
  for (const file of [`${newest}.1`, newest]) {
    if ((await unlessMissing(stat(join(to, file)))) !== undefined) continue;
    await unlessMissing(rename(join(from, file), join(to, file)));
  }
}

function getOwnerPath(directory: string, name: string): string {
  return join(directory, basename(accessOwnerPath(name)));
}

function getRemovedPath(directory: string, { name, owner }: CurrentAccessLog): string {
  const entry = toFileName(`${name}.${owner ?? UNKNOWN_ACCESS_OWNER}`);
  return join(directory, REMOVED_ACCESS_DIRECTORY, entry);
}

function unlessMissing<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
}
