/** Reads the counters of cgroups and /proc. A group may vanish at any time, so nothing throws. */
import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { readProcOrEmpty } from "@skein/common/system/process/proc-file";

/** The file's number, or the one after `key`. Undefined if there is none, as for "max". */
export function readCounter(directory: string, file: string, key = ""): number | undefined {
  const found = new RegExp(`^${key}\\s*(\\d+)`, "m").exec(readProcOrEmpty(join(directory, file)));
  return found === null ? undefined : Number(found[1]);
}

/** Nearest first. */
export function listAncestorGroups(group: string): readonly string[] {
  const parent = dirname(group);
  const isGroup = parent !== group && existsSync(join(parent, "cgroup.procs"));
  return isGroup ? [parent, ...listAncestorGroups(parent)] : [];
}

export function listChildGroups(group: string): readonly string[] {
  try {
    const entries = readdirSync(group, { withFileTypes: true });
    return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(group, name));
  } catch {
    return [];
  }
}
