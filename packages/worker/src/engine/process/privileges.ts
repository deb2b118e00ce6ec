/**
 * Sets a task's groups and capabilities with `setpriv` of util-linux. It starts with the worker's
 * privileges and switches to the task's user, keeping only the requested ones.
 *
 * A task of another user than root has the added capabilities without needing a file capability.
 * Docker gives it none. An unprivileged worker has none to drop, so there `--cap-drop` only keeps
 * setuid programs from gaining any.
 *
 * Invariants:
 *   N3. `setpriv` runs as root inside the task's mounts, so it must not execute or link a file from
 *       them. A task with a mount on a system directory cannot change its privileges.
 */
import { capabilityBit, type TaskPrivileges } from "@skein/common/model/privileges";
import { fail, ok, type Result } from "@skein/common/result";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { readOwnCapabilities } from "@skein/common/system/process/process-stat";
import type { RunSpec } from "../engine.ts";
import { containsPath } from "../mounts/mount-plan.ts";
import { resolveHostGroup, type TaskUser } from "./user.ts";

/** The paths from which root's programs and libraries are loaded. */
const SYSTEM = ["/bin", "/sbin", "/lib", "/lib64", "/usr/bin", "/usr/sbin", "/usr/lib"];
const LOADER = ["/etc/ld.so.preload", "/etc/ld.so.cache"];

/**
 * Returns the command prefix that gives the program the requested privileges, or undefined if there
 * are none. On failure, returns the reason to reject the task.
 */
export async function buildSetprivCommand(
  { rights, mounts = [] }: Pick<RunSpec, "rights" | "mounts">,
  user: Pick<TaskUser, "uid" | "gid"> = { uid: 0, gid: 0 },
): Promise<Result<readonly string[] | undefined, string>> {
  if (rights === undefined) return ok(undefined);
  const tool = findHostTool("setpriv");
  if (tool === "") return fail("cannot set privileges: setpriv (util-linux) is not installed");
  if (process.getuid?.() !== 0) return forUnprivileged(rights, tool);
  const above = mounts.find(({ target }) =>
    [...SYSTEM, ...LOADER].some((at) => containsPath(target, at)),
  );
  const within = mounts.find(({ target }) => SYSTEM.some((at) => containsPath(at, target)));
  const covered = above ?? within;
  if (covered !== undefined) {
    return fail(`cannot set privileges: the mount at ${covered.target} covers system files`);
  }
  const groups = await resolveGroups(rights.groups ?? []);
  if (!groups.ok) return groups;
  const missing = findMissingCapability(rights.add ?? []);
  if (missing !== undefined)
    return fail(`cannot add ${missing}: the worker does not have this capability`);
  const { uid, gid } = user;
  return ok([
    ...[tool, `--reuid=${uid}`, `--regid=${gid}`, groups.value],
    ...buildCapabilityOptions(rights, uid === 0),
    ...(rights.locked === true ? ["--no-new-privs"] : []),
    "--",
  ]);
}

/** An ordinary user's task has no capabilities. `--no-new-privs` keeps it from gaining any. */
function forUnprivileged({ groups, add, drop, locked }: TaskPrivileges, tool: string) {
  const requested = groups === undefined ? add : groups;
  if (requested !== undefined) {
    return fail(`cannot add ${requested.join(", ")}: the worker does not run as root`);
  }
  const isRestricted = drop !== undefined || locked === true;
  return ok(isRestricted ? [tool, "--no-new-privs", "--"] : undefined);
}

async function resolveGroups(wanted: readonly string[]): Promise<Result<string, string>> {
  const found: number[] = [];
  for (const name of wanted) {
    const group = await resolveHostGroup(name, undefined);
    if (!group.ok) return group;
    found.push(group.value);
  }
  return ok(found.length === 0 ? "--clear-groups" : `--groups=${found.join(",")}`);
}

/**
 * Follows Docker: an added capability wins over a dropped one, except that drops still apply when
 * "ALL" is added. Root gets its bounding set. Other users get only their ambient set.
 */
export function buildCapabilityOptions(
  { add = [], drop = [] }: TaskPrivileges,
  isRoot: boolean,
): readonly string[] {
  const isAll = add.includes("ALL");
  const dropped = drop.filter((name) => name !== "ALL" && (isAll || !add.includes(name)));
  const none = drop.includes("ALL") && !isAll;
  const minus = none ? ["-all"] : dropped.map((name) => `-${toSetprivName(name)}`);
  const plus = add.map((name) => `+${toSetprivName(name)}`);
  const bound = none ? [...minus, ...plus] : minus;
  const ambient = ["-all", ...plus, ...(isAll ? minus : [])].join(",");
  return [
    ...(bound.length === 0 ? [] : [`--bounding-set=${bound.join(",")}`]),
    ...(isRoot ? ["--inh-caps=-all"] : [`--inh-caps=${ambient}`, `--ambient-caps=${ambient}`]),
  ];
}

function toSetprivName(capability: string): string {
  return capability.replace(/^CAP_/, "").toLowerCase();
}

/** The numbers of the capabilities that this process may pass on. */
export function readCapabilityBoundingSet(): readonly number[] {
  const bits = readOwnCapabilities("CapBnd");
  return [...Array(64).keys()].filter((at) => ((bits >> BigInt(at)) & 1n) === 1n);
}

function findMissingCapability(wanted: readonly string[]): string | undefined {
  const available = readCapabilityBoundingSet();
  return wanted.find((name) => name !== "ALL" && !available.includes(capabilityBit(name)));
}
