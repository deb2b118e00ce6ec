/** What `statfs` does not tell about the file system of a directory. */

import { spawnSync } from "node:child_process";
import { realpathSync, type StatsFs, statfsSync, statSync } from "node:fs";
import { findStoragePool } from "../../mount-table.ts";
import { readProcOrEmpty } from "../process/proc-file.ts";
import { isHangInjected } from "./slow-disk.ts";

/** Values of `f_type` in statfs(2). virtiofs has that of FUSE. */
const TYPES = { ext4: 0xef53, tmpfs: 0x1021994, fuse: 0x65735546 } as const;
const STAT_TIMEOUT_MS = 1000;

/** By device number. */
const blockSizes = new Map<number, number>();

/**
 * Block counts are in units of `f_frsize`, which most versions of Node.js omit. It equals `f_bsize`
 * except with FUSE: virtiofs has 4 KiB and 1 MiB.
 */
export function getBlockBytes(directory: string, { type, bsize }: StatsFs): number {
  if (type !== TYPES.fuse) return bsize;

  const { dev } = statSync(directory);
  const options = { cwd: directory, encoding: "utf8", timeout: STAT_TIMEOUT_MS } as const;
  const ask = (): number => Number(spawnSync("stat", ["-f", "-c", "%S", "."], options).stdout);
  const bytes = blockSizes.get(dev) ?? (ask() || bsize);
  blockSizes.set(dev, bytes);
  return bytes;
}

/** The same for all directories that share their free space. */
export function identifyDisk(directory: string): string {
  const mounts = readProcOrEmpty("/proc/self/mountinfo", "utf8");
  return findStoragePool(mounts, realpathSync(directory)) ?? String(statSync(directory).dev);
}

/** Btrfs, ZFS and XFS free a deleted file's blocks in the background. An unknown type may too. */
export function freesSpaceLate(directory: string): boolean {
  const { type } = statfsSync(directory);
  return type !== TYPES.ext4 && type !== TYPES.tmpfs;
}

/** The writes that the directory's block device has completed. Btrfs, ZFS and NFS have none. */
export function countDeviceWrites(directory: string): number | undefined {
  if (isHangInjected()) return undefined;
  const { dev = 0 } = statSync(directory, { throwIfNoEntry: false }) ?? {};
  const device = `${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}`;
  const fields = readProcOrEmpty(`/sys/dev/block/${device}/stat`, "utf8").trim().split(/ +/);
  return Number(fields[4]) || undefined;
}
