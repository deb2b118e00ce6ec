/**
 * The user ids that containers get. Root has all. An ordinary user has one, and also the
 * subordinate ids of /etc/subuid where `newuidmap` is installed. Files of those ids can only be
 * read or deleted from a user namespace with the same map.
 */
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";

type Command = [program: string, args: string[]];
/** Builds a command that makes a user namespace, and then acts as `unshare` with `args`. */
type IdMapper = (unshare: string, args: readonly string[]) => Command;

const ONE_ID = ["--user", "--map-root-user"];

/**
 * Writes the map of `--map-auto`, which `unshare` lacks before util-linux 2.38: root is the user,
 * and the ids from 1 are the user's first range. Only a process outside the namespace can write
 * it. The command keeps the shell's pid, and has no child that it did not start.
 */
const MAP_SCRIPT = `outside=$(readlink /proc/$$/ns/user)
map() {
  while IFS=: read -r owner first count || [ -n "$owner" ]; do
    [ "$owner" = "$(id -u)" ] || [ "$owner" = "$(id -un)" ] || continue
    "new$1map" $$ 0 "$2" 1 1 "$first" $((count - 1))
    return
  done <"/etc/sub$1"
  return 1
}
( (
  while now=$(readlink /proc/$$/ns/user) || exit; [ "$now" = "$outside" ]; do sleep 0.01; done
  map uid "$(id -u)" && map gid "$(id -g)" || kill $$
) & )
wait='until read -r _ </proc/self/gid_map; do sleep 0.01; done; exec "$@"'
exec "$0" --user -- /bin/sh -c "$wait" sh "$0" "$@"`;

/** The ways to map subordinate ids, the fastest first. */
const MAPPERS: readonly IdMapper[] = [
  (unshare, args) => [unshare, [...ONE_ID, "--map-auto", ...args]],
  (unshare, args) => ["/bin/sh", ["-c", MAP_SCRIPT, unshare, ...args]],
];

/**
 * A command that tests the id map: images use ids up to that of `nobody`, and their programs set
 * their groups.
 */
const BECOME_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "true"];
/** Longest wait for that test. It may ask a directory service for the user's name. */
const PROBE_TIMEOUT_MS = 60_000;

let probed: { readonly mapper: IdMapper | undefined } | undefined;

/** Probed once and cached. */
function findMapper(): IdMapper | undefined {
  if (process.getuid?.() === 0) return undefined;
  const options = { stdio: "ignore", timeout: PROBE_TIMEOUT_MS } as const;
  const works = (mapper: IdMapper): boolean =>
    spawnSync(...mapper("unshare", BECOME_NOBODY), options).status === 0;
  probed ??= { mapper: MAPPERS.find(works) };
  return probed.mapper;
}

/**
 * Always false for root. An existing `userNamespace` keeps its map: one that was created before the
 * user got subordinate ids still has only one id.
 */
export function hasSubordinateIds(userNamespace?: string): boolean {
  if (userNamespace === undefined) return findMapper() !== undefined;
  return readFileSync(join(userNamespace, "../../uid_map"), "latin1").trim().includes("\n");
}

export function canMapMultipleUids(userNamespace?: string): boolean {
  return process.getuid?.() === 0 || hasSubordinateIds(userNamespace);
}

/** Runs the program `unshare` with `args`, as the root of this user's containers. */
export function buildUnshareCommand(unshare: string, args: readonly string[]): Command {
  if (process.getuid?.() === 0) return [unshare, [...args]];
  return findMapper()?.(unshare, args) ?? [unshare, [...ONE_ID, ...args]];
}

/** Returns the command and arguments that run a program with access to containers' files. */
export function wrapInUserNamespace(program: string, args: readonly string[]): Command {
  return findMapper()?.("unshare", ["--", program, ...args]) ?? [program, [...args]];
}
