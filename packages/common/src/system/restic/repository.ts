/** What Skein does with any restic repository: open it, list its snapshots, and wait for locks. */

import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import * as v from "valibot";
import { getSnapshotRank } from "../../model/offsite-retention.ts";
import { isVersionBelow } from "../../preflight/host.ts";
import { parseProcessStat } from "../../proc-stat.ts";
import { decodeJson } from "../../schema.ts";
import { requireRoom } from "../fs/disk-space.ts";
import { readProcOrEmpty } from "../process/proc-file.ts";
import type { Restic, RunOptions } from "./restic.ts";
import { ignoreResticError, isResticError, ResticError } from "./restic-error.ts";

/** restic's own rule. A running restic renews its lock every five minutes. */
const LOCK_STALE_MS = 30 * 60_000;
/** Attempts of a command while another restic holds a lock. */
const LOCK_ATTEMPTS_MAX = 4;
const LOCK_RETRY_MS = 2000;

/** Writes nothing to the repository. */
export async function queryRestic<S extends v.GenericSchema>(
  restic: Restic,
  args: readonly string[],
  schema: S,
): Promise<v.InferOutput<S>> {
  const value = decodeJson(schema, await restic.run([...args, "--no-lock", "--json"]));
  if (value !== undefined) return value;
  throw new ResticError("failed", `the output of restic ${args[0]} cannot be read`);
}

export async function readRepositoryId(restic: Restic): Promise<string> {
  return (await queryRestic(restic, ["cat", "config"], v.object({ id: v.string() }))).id;
}

export async function isResticBelow(restic: Restic, minor: number): Promise<boolean> {
  return isVersionBelow(/\d+\.\d+/.exec(await restic.run(["version"]))?.[0] ?? "", [0, minor]);
}

/** Stands for a repository's URL in the store. */
export function hashLocation(url: string): string {
  return createHash("sha256").update(url).digest("hex").slice(0, 16);
}

/** False if it exists and the password opens it. `permit` may throw to keep it from being made. */
export async function maybeCreateRepository(
  restic: Restic,
  permit?: () => Promise<void>,
): Promise<boolean> {
  if (await readRepositoryId(restic).catch(ignoreResticError("no-repository"))) return false;
  await permit?.();
  try {
    await restic.run(["init", "--repository-version", "2"]);
    return true;
  } catch (error) {
    // The previous leader may have been creating it too.
    if (await readRepositoryId(restic).catch(() => undefined)) return false;
    throw error;
  }
}

const snapshotsSchema = v.nullable(
  v.array(
    v.object({
      id: v.string(),
      time: v.string(),
      hostname: v.optional(v.string(), ""),
      paths: v.array(v.string()),
      tags: v.optional(v.array(v.string()), []),
    }),
  ),
);

export interface ResticSnapshot {
  readonly id: string;
  readonly takenAt: number;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags: readonly string[];
}

/** Newest first. A suspect one comes after the one of the same time that its repair sent. */
export async function listResticSnapshots(restic: Restic): Promise<readonly ResticSnapshot[]> {
  const listed = (await queryRestic(restic, ["snapshots"], snapshotsSchema)) ?? [];
  return listed
    .map(({ time, ...snapshot }) => ({ ...snapshot, takenAt: Date.parse(time) }))
    .sort((a, b) => Number(isSnapshotSuspect(a)) - Number(isSnapshotSuspect(b)))
    .sort((a, b) => getSnapshotRank(b) - getSnapshotRank(a) || b.takenAt - a.takenAt);
}

/** The tags that make a new snapshot the newest, although another's date is ahead of the clock. */
export function listOrderTags(all: readonly ResticSnapshot[], wall: number): readonly string[] {
  const rank = all[0] ? getSnapshotRank(all[0]) : 0;
  return rank > wall ? [`after=${rank + 1}`] : [];
}

/** The values of the tags `NAME=VALUE`. */
export function readTags({ tags }: ResticSnapshot, name: string): readonly string[] {
  return tags.filter((tag) => tag.startsWith(`${name}=`)).map((tag) => tag.slice(name.length + 1));
}

/** A repair has found that it lacks data, which may yet come back (repair.ts). */
export function isSnapshotSuspect(snapshot: ResticSnapshot): boolean {
  return readTags(snapshot, "suspect").length > 0;
}

/** Runs a command that locks the repository. It removes stale locks that are in its way. */
export async function runLocking(
  restic: Restic,
  ...command: Parameters<Restic["run"]>
): Promise<string> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await restic.run(...command);
    } catch (error) {
      if (!isResticError(error, "locked")) throw error;
      if (attempt === LOCK_ATTEMPTS_MAX) {
        const remedy = "The lock expires 30 minutes after that restic has ended.";
        throw new ResticError("locked", `${error.message}\n${remedy}`);
      }
      if (!(await maybeUnlock(restic))) await sleep(LOCK_RETRY_MS);
    }
  }
}

const lockSchema = v.object({ time: v.string(), hostname: v.string(), pid: v.number() });

/**
 * `restic unlock` tests a lock of this host by sending SIGHUP to its PID, which may belong to a
 * task by now. So the locks are examined here first.
 */
async function maybeUnlock(restic: Restic): Promise<boolean> {
  const ids = (await restic.run(["list", "locks", "--no-lock"])).match(/^[0-9a-f]{64}$/gm) ?? [];
  let isPidReused = false;
  for (const id of ids) {
    const lock = await queryRestic(restic, ["cat", "lock", id], lockSchema).catch(() => undefined);
    // A lock that has just been released or renewed cannot be read.
    if (lock === undefined) return false;
    if (Date.now() - Date.parse(lock.time) > LOCK_STALE_MS) continue;
    const stat = parseProcessStat(readProcOrEmpty(`/proc/${lock.pid}/stat`));
    const isHeld = stat?.name.startsWith("restic") && stat.state !== "Z";
    if (lock.hostname !== hostname() || isHeld) return false;
    isPidReused ||= stat !== undefined;
  }
  await restic.run(isPidReused ? ["unlock", "--remove-all"] : ["unlock"]);
  return true;
}

const statsSchema = v.object({ total_size: v.number(), total_file_count: v.number() });

/** Throws unless the snapshot's files fit into the session's directory. Returns their size. */
export async function requireRoomForSnapshot(restic: Restic, id: string): Promise<number> {
  const stats = await queryRestic(restic, ["stats", id], statsSchema);
  await requireRoom(dirname(restic.directory), {
    bytes: stats.total_size,
    files: stats.total_file_count,
  });
  return stats.total_size;
}

/**
 * restic writes each pack to the disk before it sends it, up to six at a time. Most backups fill
 * less than one, and must not be refused for the room of six.
 */
const PACK_BYTES = 16 * 2 ** 20;

interface SnapshotRequest {
  /** Wall time of the data. */
  readonly takenAt: number;
  readonly host: string;
  readonly tags: readonly string[];
  readonly flags: readonly string[];
  /** Relative, so that they are the same in the snapshot wherever it is taken. */
  readonly paths: readonly string[];
}

const summarySchema = v.object({ snapshot_id: v.string(), total_bytes_processed: v.number() });

/** Runs `restic backup`. Before 0.17, the ID that it returns is abbreviated. */
export async function saveSnapshot(
  restic: Restic,
  { takenAt, host, tags, flags, paths }: SnapshotRequest,
  options: RunOptions,
): Promise<{ readonly id: string; readonly bytes: number }> {
  await requireRoom(dirname(restic.directory), { bytes: PACK_BYTES, priority: "urgent" });

  const time = new Date(takenAt).toISOString().replace("T", " ").replace("Z", "");
  const args = ["backup", "--json", "--time", time, "--host", host, "--tag", tags.join(",")];
  const output = await runLocking(restic, [...args, ...flags, "--", ...paths], options);
  const [summary] = output.split("\n").flatMap((line) => decodeJson(summarySchema, line) ?? []);
  if (summary === undefined) throw new ResticError("failed", "restic reported no snapshot");
  return { id: summary.snapshot_id, bytes: summary.total_bytes_processed };
}
