/**
 * Finds the files to which a frozen process may still be writing. An asynchronous write with
 * O_DIRECT sets the ctime when it is submitted, and neither the freezer nor fsync waits for it.
 */
import { constants, readdirSync, readFileSync, statSync } from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import type { FreezerGroup } from "../../engine/limits/freezer.ts";

/** A write that was submitted this long ago has ended: ten times a disk's usual timeout. */
const DIRECT_WRITE_MS_MAX = 5 * 60_000;
/** Before Linux 5.12, kernel threads outside the cgroup carry out the requests of an io_uring. */
const UNFROZEN_IO_URING = /^5\.(\d|1[01])\./;

/** Returns inode numbers. Throws if a process cannot be inspected, or cannot be frozen. */
export function listUnsettledFiles(
  groups: readonly FreezerGroup[],
  wall: number,
  proc = "/proc",
): Set<bigint> {
  const inodes = new Set<bigint>();
  for (const pid of groups.flatMap(({ directory }) => listProcesses(directory))) {
    // Both interfaces map a ring into the process.
    const maps = unlessGone(() => readFileSync(`${proc}/${pid}/maps`, "latin1")) ?? "";
    const hasRing = maps.includes("[io_uring]");
    if (hasRing && UNFROZEN_IO_URING.test(release()))
      throw new Error(`process ${pid} uses io_uring, which needs Linux 5.12 to be paused`);
    if (!hasRing && !maps.includes("/[aio]")) continue;
    for (const fd of unlessGone(() => readdirSync(`${proc}/${pid}/fdinfo`)) ?? []) {
      const info = unlessGone(() => readFileSync(`${proc}/${pid}/fdinfo/${fd}`, "latin1")) ?? "";
      const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "0", 8);
      const isWritable = (flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0;
      if (!isWritable || (flags & constants.O_DIRECT) === 0) continue;
      const inode = unlessGone(() => findRecentInode(`${proc}/${pid}/fd/${fd}`, info, wall));
      if (inode !== undefined) inodes.add(inode);
    }
  }
  return inodes;
}

function findRecentInode(path: string, info: string, wall: number): bigint | undefined {
  try {
    const file = statSync(path, { bigint: true });
    const isRecent = wall - Number(file.ctimeMs) < DIRECT_WRITE_MS_MAX;
    return file.isFile() && isRecent ? file.ino : undefined;
  } catch (error) {
    // Of a process with a subordinate ID, a rootless node can read only fdinfo (from Linux 5.14).
    const inode = /^ino:\s*(\d+)/m.exec(info)?.[1];
    if (inode === undefined) throw error;
    return BigInt(inode);
  }
}

function listProcesses(directory: string): readonly string[] {
  const children = readdirSync(directory, { withFileTypes: true }).filter((e) => e.isDirectory());
  return [
    ...(readFileSync(join(directory, "cgroup.procs"), "latin1").match(/\d+/g) ?? []),
    ...children.flatMap(({ name }) => listProcesses(join(directory, name))),
  ];
}

function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (["ENOENT", "ESRCH"].includes(Object(error).code)) return undefined;
    throw error;
  }
}
