/** Locates this process's Linux control groups (cgroups). */
import { accessSync, constants, existsSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { totalmem } from "node:os";
import { basename, dirname, join } from "node:path";

const KINDS = ["", "cpu", "memory", "pids", "cpuset", "freezer"] as const;
type Kind = (typeof KINDS)[number];

/**
 * A child cgroup that takes over its parent's processes, because a cgroup that delegates
 * controllers cannot hold processes itself.
 */
export const AGENT_CGROUP = "skein-agent";

/**
 * Returns this process's cgroup directory for a controller ("" means cgroup v2). For a process in
 * `AGENT_CGROUP`, returns the parent group.
 */
export function findCgroupDirectory(kind: Kind, proc = "/proc/self"): string | undefined {
  // macOS has no /proc, and a kernel may be built without cgroups.
  if (!existsSync(join(proc, "cgroup"))) return undefined;
  const lines = readFileSync(join(proc, "cgroup"), "utf8").split("\n");
  const line = lines.find((entry) => entry.split(":")[1]?.split(",").includes(kind) === true);
  const path = line?.split(":").slice(2).join(":");
  const mount = mountPoint(kind, proc);
  if (path === undefined || mount === undefined) return undefined;
  const directory = join(mount, basename(path) === AGENT_CGROUP ? dirname(path) : path);
  // A container may see its own group as the root of the mount.
  return existsSync(directory) ? directory : mount;
}

/** The machine's memory, or the lowest limit of this process's cgroup and those above it. */
export function readUsableMemoryBytes(proc = "/proc/self"): number {
  const own = findCgroupDirectory("memory", proc) ?? findCgroupDirectory("", proc) ?? "/";
  let bytes = totalmem();

  for (let group = own; group !== dirname(group); group = dirname(group)) {
    for (const file of ["memory.limit_in_bytes", "memory.max", "memory.high"]) {
      const path = join(group, file);
      const limit = existsSync(path) ? Number(readFileSync(path, "utf8")) : 0;
      if (limit > 0) bytes = Math.min(bytes, limit);
    }
  }
  return bytes;
}

function mountPoint(kind: Kind, proc: string): string | undefined {
  for (const line of readFileSync(join(proc, "mounts"), "utf8").split("\n")) {
    const [, point, type, options = ""] = line.split(" ");
    if (kind === "" ? type === "cgroup2" : type === "cgroup" && options.split(",").includes(kind)) {
      return point;
    }
  }
  return undefined;
}

/** Whether this process could limit a child group in these ways. Changes nothing. */
export function probeCgroupSupport(proc = "/proc/self") {
  const memory = findWritableCgroup("memory", proc);
  return {
    cpu: findWritableCgroup("cpu", proc) !== undefined,
    cpuset: findWritableCgroup("cpuset", proc) !== undefined,
    pids: findWritableCgroup("pids", proc) !== undefined,
    memory: memory !== undefined,
    swap: memory !== undefined && countsSwap(memory),
  };
}

function findWritableCgroup(kind: Kind, proc: string): string | undefined {
  try {
    const first = findCgroupDirectory(kind, proc);
    const directory = first ?? findCgroupDirectory("", proc);
    if (directory === undefined) return undefined;
    accessSync(directory, constants.W_OK);
    if (first !== undefined) return first;
    const offered = readFileSync(join(directory, "cgroup.controllers"), "utf8");
    return offered.split(/\s/).includes(kind) ? directory : undefined;
  } catch {
    return undefined;
  }
}

/** The root group of version 2 has no limits, so its children are checked too. */
function countsSwap(directory: string): boolean {
  const files = ["memory.memsw.limit_in_bytes", "memory.swap.max"];
  return ["", ...readdirSync(directory)].some((child) =>
    files.some((file) => existsSync(join(directory, child, file))),
  );
}

/** Removes the empty groups with these names from this process's cgroup directories. */
export function removeEmptyCgroups(names: readonly string[]): void {
  for (const base of listOwnCgroups()) {
    for (const name of names) removeEmpty(join(base, name));
  }
}

function listOwnCgroups(): ReadonlySet<string> {
  try {
    return new Set(KINDS.flatMap((kind) => findCgroupDirectory(kind) ?? []));
  } catch {
    return new Set(); // No Linux, or no /proc.
  }
}

function removeEmpty(directory: string): void {
  try {
    for (const child of readdirSync(directory, { withFileTypes: true })) {
      if (child.isDirectory()) rmdirSync(join(directory, child.name));
    }
    rmdirSync(directory);
  } catch {
    // The group is missing or not empty.
  }
}
