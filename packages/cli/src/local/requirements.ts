/** Checks that this machine has what a local cluster needs. */

import { accessSync, constants } from "node:fs";
import { measureDiskSpace } from "@skein/common/system/fs/disk-space";
import { HAS_PROCFS } from "@skein/common/system/process/ps";
import { formatSize } from "../output/text.ts";

/** The free disk space that a new manager needs for two log segments and a snapshot. */
const MANAGER_DISK_BYTES_MIN = 20 * 1024 * 1024;
export const SHARED_LOOPBACK_WARNING =
  "This host has one loopback address, so each node and task gets a port on it.\n" +
  "Programs other than Node.js must listen on $PORT. Service names and UDP\n" +
  "are not supported; limits, mounts, secrets and images need Linux.";

export interface HostCapabilities {
  readonly platform: string;
  readonly listsProcesses: boolean;
  readonly hasShell: boolean;
}

export function readHostCapabilities(): HostCapabilities {
  return {
    platform: process.platform,
    listsProcesses: HAS_PROCFS || isExecutable("/bin/ps"),
    hasShell: isExecutable("/bin/sh"),
  };
}

/** Completes "Cannot start cluster default: …"; undefined when nothing is missing. */
export function checkHostRequirements(host: HostCapabilities): string | undefined {
  const isKnown = host.platform === "linux" || host.platform === "darwin";
  const missing = [
    ...(isKnown ? [] : [`Linux or macOS (this is ${host.platform})`]),
    ...(host.listsProcesses ? [] : ["/proc or ps, to identify processes"]),
    ...(host.hasShell ? [] : ["/bin/sh, to start tasks"]),
  ];
  if (missing.length === 0) return undefined;
  const remedy = isKnown
    ? "Mount or install it."
    : "Run Skein on a Linux host, virtual machine, container or WSL 2.";
  return `Skein requires ${missing.join(", ")}\n${remedy}`;
}

/**
 * Like `checkHostRequirements`, but for the disk space of a new cluster. The directory must exist.
 */
export function checkDiskSpace(
  stateDir: string,
  managers: number,
  free = freeBytes(stateDir),
): string | undefined {
  const needed = managers * MANAGER_DISK_BYTES_MIN;
  if (free >= needed) return undefined;
  return (
    `the disk of ${stateDir} has ${formatSize(free)} free, ${managers} managers need ` +
    `${formatSize(needed)}\nFree some space, or use another --state-dir.`
  );
}

function freeBytes(path: string): number {
  return measureDiskSpace(path).freeBytes;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
