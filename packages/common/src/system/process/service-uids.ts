/** Picks the range of user ids for tasks that specify no user. */
import { readFileSync } from "node:fs";
import type { UidRange } from "../../model/service-user.ts";
import { readOwnCapabilities } from "./process-stat.ts";
import { HAS_PROCFS } from "./ps.ts";

/**
 * In systemd's uid allocation, the first range is unused and is not given to containers. The second
 * range is for a worker inside a container, which often has only 65,536 ids.
 */
const RANGES: readonly UidRange[] = [
  { first: 0x70000000, count: 0x08000000 },
  { first: 20_000, count: 40_000 },
];
/** CAP_CHOWN, CAP_SETGID and CAP_SETUID. Root needs them to run a task as another user. */
const NEEDED = (1n << 0n) | (1n << 6n) | (1n << 7n);

/** Returns undefined if the worker cannot switch users. Tasks then run as the worker's user. */
export function findServiceUidRange(): UidRange | undefined {
  if (process.getuid?.() !== 0 || !HAS_PROCFS) return undefined;
  if ((readOwnCapabilities("CapEff") & NEEDED) !== NEEDED) return undefined;
  const maps = ["uid_map", "gid_map"].map((name) => readFileSync(`/proc/self/${name}`, "utf8"));
  return RANGES.find((range) => maps.every((map) => mapsRange(map, range)));
}

/** Each line of `map` holds the first id inside, the first id outside, and the count. */
function mapsRange(map: string, { first, count }: UidRange): boolean {
  return map.split("\n").some((line) => {
    const [from = 0, , length = 0] = line.trim().split(/\s+/).map(Number);
    return from <= first && first + count <= from + length;
  });
}

/** The warning that `docker info` shows about the users of host tasks. */
export function formatHostTaskWarning(users = findServiceUidRange()): string {
  const prefix = 'WARNING: tasks of the image "host" are plain processes on this node';
  return users === undefined
    ? `${prefix} and can read the files of the worker's user; run only what you trust`
    : `${prefix}; each service runs as its own user, unless it names another (--user root)`;
}
