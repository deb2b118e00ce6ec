/**
 * Allows one process per state directory. The file `lock` names its holder by pid, start time and
 * boot id, so a stale lock is recognised even if the pid has been reused.
 *
 * Invariants:
 *   L1. The lock appears with its full content: it is hard-linked, never written in place.
 *   L2. A stale lock is moved aside, checked again and only then deleted. A live lock that was
 *       moved by mistake is put back.
 */
import {
  linkSync,
  lstatSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import * as v from "valibot";
import { errorMessage } from "../../error-message.ts";
import { fail, ok, type Result } from "../../result.ts";
import { count, decodeWith, shortText } from "../../schema.ts";
import { readProcOrEmpty } from "../process/proc-file.ts";
import { readProcessStartTime } from "../process/process-stat.ts";
import { withBallast } from "./ballast.ts";
import { isDiskFullError } from "./no-space.ts";

export interface DirectoryLock {
  /** Only needed if the process keeps running. A process may exit without releasing. */
  release(): void;
}

export interface DirectoryLockError {
  readonly code: "locked" | "lock-failed";
  readonly message: string;
}

const holderSchema = v.object({ pid: count, startTime: count, bootId: shortText });
type Holder = v.InferOutput<typeof holderSchema>;

/** Locking is retried when another process takes or drops the lock between two checks. */
const ATTEMPTS_MAX = 10;

/** `directory` must exist. */
export function lockDirectory(directory: string): Result<DirectoryLock, DirectoryLockError> {
  const path = join(directory, "lock");
  const mine = `${path}.${process.pid}`;
  try {
    writeHolder(mine, self());
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      if (tryLink(mine, path)) return ok({ release: () => rmSync(path, { force: true }) });
      const holder = readHolder(path);
      if (holder !== undefined && isAlive(holder)) {
        const message = `Cannot use ${directory}: it is locked by process ${holder.pid}`;
        return fail({ code: "locked", message });
      }
      removeStale(path);
    }
    return fail({
      code: "lock-failed",
      message: `Cannot lock ${directory}: other processes are competing for the lock`,
    });
  } catch (error) {
    const reason = errorMessage(error);
    return fail({ code: "lock-failed", message: `Cannot lock ${directory}: ${reason}` });
  } finally {
    rmSync(mine, { force: true });
  }
}

/** On a full disk the lock is a symbolic link: a target under 60 bytes needs no block. */
function writeHolder(path: string, holder: Holder): void {
  try {
    writeFileSync(path, JSON.stringify(holder), { mode: 0o600 });
  } catch (error) {
    if (!isDiskFullError(error)) throw error;
    rmSync(path, { force: true });
    withBallast(() => symlinkSync(`${holder.pid} ${holder.startTime} ${holder.bootId}`, path));
  }
}

function parseHolder(path: string): unknown {
  if (!lstatSync(path).isSymbolicLink()) return JSON.parse(readFileSync(path, "utf8"));
  const [pid, startTime, boot] = readlinkSync(path).split(" ");
  return { pid: Number(pid), startTime: Number(startTime), bootId: boot };
}

function self(): Holder {
  return { pid: process.pid, startTime: readProcessStartTime(process.pid) ?? 0, bootId: bootId() };
}

/** Returns the pid of the live process that has locked `directory`. */
export function findLockHolder(directory: string): number | undefined {
  const holder = readHolder(join(directory, "lock"));
  return holder !== undefined && isAlive(holder) ? holder.pid : undefined;
}

function isAlive(holder: Holder): boolean {
  return holder.bootId === bootId() && readProcessStartTime(holder.pid) === holder.startTime;
}

/** Deletes a lock that is stale; one that turns out to be fresh is put back (L2). */
function removeStale(path: string): void {
  const aside = `${path}.stale.${process.pid}`;
  try {
    renameSync(path, aside);
  } catch (error) {
    if (isCode(error, "ENOENT")) return; // Another process released or moved the lock. Retry.
    throw error;
  }
  const holder = readHolder(aside);
  if (holder !== undefined && isAlive(holder)) tryLink(aside, path);
  rmSync(aside, { force: true });
}

function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch (error) {
    if (isCode(error, "EEXIST")) return false;
    throw error;
  }
}

/** Returns undefined if the file is missing or is not a valid lock. */
function readHolder(path: string): Holder | undefined {
  try {
    const decoded = decodeWith(holderSchema, parseHolder(path));
    return decoded.ok ? decoded.value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Returns "" on systems without /proc. There a process's start time is a date, which already
 * differs between boots.
 */
function bootId(): string {
  return readProcOrEmpty("/proc/sys/kernel/random/boot_id").trim();
}

function isCode(error: unknown, code: string): boolean {
  return error instanceof Error && "code" in error && error.code === code;
}
