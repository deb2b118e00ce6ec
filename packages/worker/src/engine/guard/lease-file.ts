/**
 * The file `lease` in a singleton's directory passes the deadline from the agent to the guard.
 * Where possible it is a link to a file in memory, so that a renewal needs no disk.
 */
import {
  closeSync,
  constants,
  lstatSync,
  openSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { basename, dirname, join } from "node:path";
import { maybeCreateSecretRoot } from "@skein/common/system/fs/secret-directories";
import * as v from "valibot";
import { LEASE_FILE_PREFIX } from "../mounts/secrets.ts";
import type { ProcessIdentity } from "../process/stat.ts";
import { processRecordSchema } from "../task-files.ts";

/** Milliseconds since boot, suspension included (proc_uptime(5)). Nobody can set this clock. */
export function readUptimeMs(): number {
  return Math.round(Number.parseFloat(readFileSync("/proc/uptime", "latin1")) * 1000);
}

/** Writes in place, which needs no free space. The value is repeated to expose a torn read. */
export function writeLeaseDeadline(directory: string, deadline: number, memory?: string): void {
  let path = join(directory, "lease");
  if (memory && !lstatSync(path, { throwIfNoEntry: false }) && maybeCreateSecretRoot(memory))
    symlinkSync(join(memory, LEASE_FILE_PREFIX + basename(directory)), path);
  // To open the link itself with O_CREAT would wait for a frozen file system.
  if (lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()) {
    path = readlinkSync(path);
    if (!maybeCreateSecretRoot(dirname(path))) throw new Error(`${path} belongs to another user`);
  }
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    writeFileSync(file, `${String(deadline).padStart(16, "0")}\n`.repeat(2));
  } finally {
    closeSync(file);
  }
}

/** Returns undefined if the file is missing or being written. */
export function readLeaseDeadline(directory: string): number | undefined {
  try {
    const digits = /^(\d{16})\n\1\n$/.exec(readFileSync(join(directory, "lease"), "latin1"))?.[1];
    return digits === undefined ? undefined : Number(digits);
  } catch {
    return undefined;
  }
}

const identitySchema = v.pick(processRecordSchema, ["pid", "startTime", "bootId"]);

/** Reads the identity of the task's wrapper (task.json) or of its guard (guard.json). */
export function readProcessIdentity(
  directory: string,
  file: "task.json" | "guard.json",
): ProcessIdentity | undefined {
  try {
    return v.parse(identitySchema, JSON.parse(readFileSync(join(directory, file), "utf8")));
  } catch {
    return undefined;
  }
}
