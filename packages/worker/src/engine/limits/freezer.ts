/** Freezes and thaws a cgroup (the kernel's cgroup-v2.rst and freezer-subsystem.rst). */
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { findCgroupDirectory } from "@skein/common/system/process/cgroups";

export interface FreezerGroup {
  readonly version: 1 | 2;
  readonly directory: string;
}

/** The file that controls a group's freezer, and its values. */
export const FREEZER_CONTROLS = {
  1: { file: "freezer.state", freeze: "FROZEN", thaw: "THAWED" },
  2: { file: "cgroup.freeze", freeze: "1", thaw: "0" },
} as const;

/** The task's own groups that its wrapper is in. */
export function listFreezerGroups(taskId: string, wrapper: number): readonly FreezerGroup[] {
  try {
    return ([1, 2] as const).flatMap((version) => {
      const directory = findCgroupDirectory(version === 1 ? "freezer" : "", `/proc/${wrapper}`);
      if (directory === undefined || basename(directory) !== taskId) return [];
      return existsSync(join(directory, FREEZER_CONTROLS[version].file))
        ? { version, directory }
        : [];
    });
  } catch {
    return []; // The wrapper has ended.
  }
}

/** True from the request to freeze until the thaw. */
export function isFreezeRequested({ version, directory }: FreezerGroup): boolean {
  const { file, thaw } = FREEZER_CONTROLS[version];
  return (readOptional(join(directory, file))?.trim() ?? thaw) !== thaw;
}

/** True once every thread has stopped. A thread first finishes the write that it is in. */
export function isGroupFrozen({ version, directory }: FreezerGroup): boolean {
  if (version === 1) return readOptional(join(directory, "freezer.state")) === "FROZEN\n";
  return /^frozen 1$/m.test(readOptional(join(directory, "cgroup.events")) ?? "");
}

export function thawGroup({ version, directory }: FreezerGroup): void {
  const { file, thaw } = FREEZER_CONTROLS[version];
  try {
    writeFileSync(join(directory, file), thaw, { flag: "r+" });
  } catch {
    // The group has ended with its task.
  }
}

/** Lists the groups of a pause for the next agent. It is not synced: a reboot ends the groups. */
export function writePauseRecord(root: string, groups: readonly FreezerGroup[]): void {
  const lines = groups.map(({ version, directory }) => `${version} ${directory}\n`);
  writeFileSync(join(root, ".paused"), lines.join(""), { mode: 0o600 });
}

/** Thaws the groups of the record, and removes it. */
export function thawRecordedGroups(root: string): void {
  const path = join(root, ".paused");
  const text = readOptional(path);
  if (text === undefined) return;
  for (const [, version, directory = ""] of text.matchAll(/^([12]) (\/.*)\n/gm)) {
    thawGroup({ version: version === "1" ? 1 : 2, directory });
  }
  try {
    rmSync(path);
  } catch {
    // The disk has become read-only. A second thaw does no harm.
  }
}

function readOptional(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
