/**
 * Creates a control group (version 1 or 2) for each task, if the machine allows it. The group
 * enforces limits and identifies every process that the task starts (common's task-marks.ts). The
 * leader is told which limits this node cannot enforce, and places no such task here. A task that
 * arrives anyway is rejected, never run without its limit.
 *
 * Invariants:
 *   C1. A task's processes are in its group before its command begins: the wrapper waits.
 *   C2. Groups of other nodes of this machine are never touched: each node has a folder of its own.
 *   C3. Every task is in a group of the `cpu` controller, if the node has one, so that all tasks
 *       together compete with the agent as one.
 *   C4. A task has its own group of every controller, with or without a limit. The node reads its
 *       usage there. A container sees them in /sys/fs/cgroup, and must find any later limit there.
 *   C5. Tasks cannot take the machine's last processes (process-budget.ts).
 */
import { spawnSync } from "node:child_process";
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { fail, ok, type Result } from "@skein/common/result";
import { AGENT_CGROUP, findCgroupDirectory } from "@skein/common/system/process/cgroups";
import { hasSystemd, isSystemdLingerEnabled } from "@skein/common/system/process/systemd";
import type { RunSpec } from "../engine.ts";
import { describeSystemError } from "../process/resolve.ts";
import { FREEZER_CONTROLS, type FreezerGroup } from "./freezer.ts";
import { countTaskKills } from "./memory-counters.ts";
import type { ProcessBudget } from "./process-budget.ts";
import { applyProcessBudget, tryLimitProcesses } from "./process-limits.ts";
import { type ContainerResources, isCpusetWithin, RESOURCE_UNLIMITED } from "./resources.ts";
import { openSystemdTaskScope, SYSTEMD_TIMEOUT_MS } from "./systemd-scope.ts";

/** The CPU weight of all tasks of a node, in percent of the weight of one of Skein's processes. */
const TASKS_CPU_WEIGHT = 25;

export type CgroupController = "cpu" | "memory" | "pids";
const KINDS: readonly CgroupController[] = ["cpu", "memory", "pids"];
const CPU_PERIOD_US = 100_000;
/** The range of `cpu.shares` in version 1, and its default. */
const CPU_SHARES = { min: 2, usual: 1024, max: 262_144 };
/** The same for `cpu.weight` in version 2. */
const CPU_WEIGHT = { min: 1, usual: 100, max: 10_000 };
const SWAP_FILES = { 1: "memory.memsw.limit_in_bytes", 2: "memory.swap.max" };
const SOFT_LIMIT_FILE = "memory.soft_limit_in_bytes";
const NANO = 1_000_000_000;

interface Hierarchy {
  readonly version: 1 | 2;
  /** This node's folder in the hierarchy. */
  readonly directory: string;
}

export class Cgroups {
  readonly #hierarchies = new Map<CgroupController, Hierarchy>();
  /** The system's error for each kind of limit that is unavailable. */
  readonly #missing = new Map<CgroupController, string>();
  /** This node's folder for groups without controllers. Undefined if it cannot create any. */
  readonly #trackingDirectory: string | undefined;

  readonly #unified: Unified;
  /** This node's folder in version 1's `cpuset` hierarchy. It exists only after its first use. */
  readonly #cpusetDirectory: string | undefined;
  /** The same in version 1's `freezer` hierarchy. */
  readonly #freezerDirectory: string | undefined;
  readonly #proc: string;
  #onMemoryKill: () => void = () => undefined;

  /** `name` names this node's cgroup. `proc` is this process's directory in /proc. */
  constructor(name: string, proc = PROC_SELF) {
    const unified = createUnified({ name, proc });
    this.#unified = unified;
    this.#proc = proc;
    const cpuset = findCgroupDirectory("cpuset", proc);
    this.#cpusetDirectory = cpuset && join(cpuset, name);
    const freezer = findCgroupDirectory("freezer", proc);
    this.#freezerDirectory = freezer && join(freezer, name);
    for (const kind of KINDS) {
      try {
        this.#hierarchies.set(kind, createHierarchy(kind, { name, proc }, unified));
      } catch (error) {
        this.#missing.set(kind, describeSystemError(error));
      }
    }
    this.#trackingDirectory = unified.ok
      ? unified.value.directory
      : (createTrackingGroup({ name, proc }) ?? this.#hierarchies.get("pids")?.directory);
    const cpu = this.#hierarchies.get("cpu");
    if (cpu !== undefined) lowerCpuWeight(cpu);
  }

  /** The parent of the tasks' groups in the `cpu` controller. */
  get cpuDirectory(): string | undefined {
    return this.findFolder("cpu");
  }

  findFolder(kind: CgroupController): string | undefined {
    return this.#hierarchies.get(kind)?.directory;
  }

  /** Fits the limit of all tasks together to what other programs use now (C5). */
  limitProcesses(): ProcessBudget | undefined {
    const folder = this.findFolder("pids");
    return folder === undefined ? undefined : applyProcessBudget(folder, this.#proc);
  }

  /** Calls `listener` when `readExitCause` finds a kill. The task's group still exists then. */
  onMemoryKill(listener: () => void): void {
    this.#onMemoryKill = listener;
  }

  /** Whether every task has a group. */
  get tracksTasks(): boolean {
    return this.#trackingDirectory !== undefined;
  }

  /** The folder in which tasks can be frozen, or the cause and remedy if there is none. */
  findFreezer(): Result<FreezerGroup, string> {
    const [tracking, old] = [this.#trackingDirectory, this.#freezerDirectory];
    if (tracking !== undefined && isWritable(join(tracking, FREEZER_CONTROLS[2].file)))
      return ok({ version: 2, directory: tracking });
    if (old !== undefined && isWritable(dirname(old))) return ok({ version: 1, directory: old });
    if (this.#unified.ok) return fail("the kernel has no cgroup freezer; use Linux 5.2 or later");
    const remedy = "run the node as root or as a service of skein install";
    return fail(`no writable cgroup freezer (${this.#unified.error}); ${remedy}`);
  }

  /** Why this node cannot take a snapshot of a volume that is in use. Undefined if it can. */
  checkFreezer(): string | undefined {
    const found = this.findFreezer();
    return found.ok ? undefined : found.error;
  }

  /** The kinds of limit that this node can enforce. */
  kinds(): readonly CgroupController[] {
    return [...this.#hierarchies.keys()];
  }

  /** Why each of the other kinds cannot be enforced. */
  unsupported(): Readonly<Record<string, string>> {
    return Object.fromEntries(this.#missing);
  }

  /** Reports whether the kernel killed a process of the task for lack of memory. */
  readExitCause(taskId: string): { readonly outOfMemory?: true } {
    const folder = this.findFolder("memory");
    if (folder === undefined || countTaskKills(join(folder, taskId)) === 0) return {};

    this.#onMemoryKill();
    return { outOfMemory: true };
  }

  /** Returns why a limit of the spec cannot be enforced, or undefined if all can. */
  checkSpec(spec: RunSpec): string | undefined {
    return this.#checkControllers(spec) ?? (spec.resources && this.checkResources(spec.resources));
  }

  /** Like `checkSpec`, for the settings that only a standalone container has. */
  checkResources(resources: ContainerResources): string | undefined {
    return (
      this.#checkControllers({ resources }) ??
      this.#checkSwap(resources) ??
      this.#checkReservation(resources) ??
      this.#checkCpuset(resources)
    );
  }

  /** Version 2 has no such setting for a group. */
  get hasSwappiness(): boolean {
    return this.#hierarchies.get("memory")?.version === 1;
  }

  #checkControllers(limits: Limits): string | undefined {
    const kind = requiredControllers(limits).find((wanted) => !this.#hierarchies.has(wanted));
    if (kind === undefined) return undefined;
    return `cannot limit ${kind}: no writable cgroup: ${this.#missing.get(kind) ?? "unknown"}`;
  }

  #checkSwap({ MemorySwap = RESOURCE_UNLIMITED }: ContainerResources): string | undefined {
    const memory = this.#hierarchies.get("memory");
    if (MemorySwap === RESOURCE_UNLIMITED) return undefined;
    if (memory && existsSync(join(memory.directory, SWAP_FILES[memory.version]))) return undefined;
    return "cannot limit swap: the node's cgroups do not count it; omit --memory-swap";
  }

  #checkReservation({ MemoryReservation }: ContainerResources): string | undefined {
    const memory = this.#hierarchies.get("memory");
    if (MemoryReservation === undefined || memory?.version !== 1) return undefined;
    if (keepsSoftLimit(memory.directory)) return undefined;
    return "cannot reserve memory: this node's kernel supports that only with cgroup version 2";
  }

  /** Version 2 would ignore the CPUs that the node lacks, and use all if none is left. */
  #checkCpuset(resources: ContainerResources): string | undefined {
    try {
      for (const [kind, wanted] of listCpusets(resources)) {
        const available = readEffectiveCpuset(this.#openCpuset(), kind);
        if (isCpusetWithin(wanted, available)) continue;
        const what = kind === "cpus" ? "CPUs" : "memory nodes";
        return `Requested ${what} are not available - requested ${wanted}, available: ${available}`;
      }
      return undefined;
    } catch (error) {
      return `cannot limit cpuset: no writable cgroup: ${describeSystemError(error)}`;
    }
  }

  /** Opened on demand, because every process in a cpuset costs time to move and few need one. */
  #openCpuset(): Hierarchy {
    if (this.#cpusetDirectory !== undefined) {
      createFirstCpuset(this.#cpusetDirectory, []);
      return { version: 1, directory: this.#cpusetDirectory };
    }
    if (!this.#unified.ok) throw new Error(this.#unified.error);
    const { directory } = this.#unified.value;
    const offered = enableCgroupControllers(dirname(directory), ["cpuset"]);
    if (enableCgroupControllers(directory, offered).length > 0) return { version: 2, directory };
    throw new Error(`controller cpuset is not delegated to ${dirname(directory)}`);
  }

  /** Returns the task's group in the `cpuset` hierarchy, if it needs one. */
  #createCpuset({ taskId, resources = {} }: RunSpec): readonly string[] {
    const lists = listCpusets(resources);
    if (lists.length === 0) return [];
    const { version, directory: folder } = this.#openCpuset();
    const directory = join(folder, taskId);
    if (version === 1) {
      createFirstCpuset(directory, lists);
      return [directory];
    }
    mkdirSync(directory, { recursive: true });
    for (const [kind, list] of lists) writeFileSync(join(directory, `cpuset.${kind}`), list);
    return [directory];
  }

  /** Moves the wrapper shell into the task's groups, before it starts the command (C1). */
  async enter(spec: RunSpec, pid: number): Promise<void> {
    // A container that starts again must not inherit the counters of its last run.
    this.remove(spec.taskId);
    const groups = new Set(this.#createCpuset(spec));
    for (const kind of requiredControllers(spec)) {
      const hierarchy = this.#hierarchies.get(kind);
      if (hierarchy === undefined) continue;
      const directory = join(hierarchy.directory, spec.taskId);
      mkdirSync(directory, { recursive: true });
      for (const [file, value] of SETTINGS[kind](spec, { ...hierarchy, directory })) {
        writeFileSync(join(directory, file), value);
      }
      groups.add(directory);
    }
    // Asynchronous, because the kernel takes 10 ms to move a process.
    for (const directory of groups) await writeFile(join(directory, "cgroup.procs"), String(pid));
    const folders = this.#folders(); // C3, C4
    await Promise.all([...folders].map((path) => this.#mark(join(path, spec.taskId), groups, pid)));

    const [folder, budget] = [this.findFolder("pids"), this.limitProcesses()];
    if (folder === undefined || budget === undefined || spec.limitPids !== undefined) return;
    tryLimitProcesses(join(folder, spec.taskId), budget.taskMax);
  }

  /** Best effort: without this group the task still runs, and task-marks.ts can find it. */
  async #mark(directory: string, entered: ReadonlySet<string>, pid: number): Promise<void> {
    if (entered.has(directory)) return;
    try {
      mkdirSync(directory, { recursive: true });
      await writeFile(join(directory, "cgroup.procs"), String(pid));
    } catch {
      tryRemove(directory);
    }
  }

  /** The directories of a task's groups, for a further process to enter. */
  listGroups(taskId: string): readonly string[] {
    return this.#usedFolders()
      .map((folder) => join(folder, taskId))
      .filter(existsSync);
  }

  /** Call after the task's processes have ended: the kernel removes only empty groups. */
  remove(taskId: string): void {
    for (const directory of this.#usedFolders()) tryRemove(join(directory, taskId));
  }

  /** Removes the empty groups that a previous agent left. */
  sweep(): void {
    for (const directory of this.#usedFolders()) {
      for (const entry of readdirSync(directory, { withFileTypes: true })) {
        if (entry.isDirectory()) tryRemove(join(directory, entry.name));
      }
    }
  }

  #usedFolders(): readonly string[] {
    const onDemand = [this.#cpusetDirectory ?? [], this.#freezerDirectory ?? []].flat();
    return [...this.#folders(), ...onDemand.filter((folder) => existsSync(folder))];
  }

  #folders(): ReadonlySet<string> {
    const limiting = [...this.#hierarchies.values()].map(({ directory }) => directory);
    return new Set(
      this.#trackingDirectory === undefined ? limiting : [...limiting, this.#trackingDirectory],
    );
  }
}

type Limits = Pick<RunSpec, "limitNanoCpus" | "limitMemoryBytes" | "limitPids" | "resources">;

function requiredControllers(limits: Limits): readonly CgroupController[] {
  const { CpuShares, CpuPeriod, CpuQuota, MemoryReservation, MemorySwappiness } =
    limits.resources ?? {};
  const wanted = {
    cpu: limits.limitNanoCpus ?? CpuShares ?? CpuPeriod ?? CpuQuota,
    memory: limits.limitMemoryBytes ?? MemoryReservation ?? MemorySwappiness,
    pids: limits.limitPids,
  };
  return KINDS.filter((kind) => wanted[kind] !== undefined);
}

type Setting = readonly [file: string, value: string];

/** The files to write, in order. `group` is the task's own. */
const SETTINGS: Readonly<
  Record<CgroupController, (limits: Limits, group: Hierarchy) => readonly Setting[]>
> = {
  cpu: (limits, { version }) => [...cpuWeight(limits, version), ...cpuQuota(limits, version)],
  memory: (limits, group) => [
    ...memoryLimits(limits, group),
    ...memoryReservation(limits, group),
    ...memorySwappiness(limits, group),
  ],
  pids: ({ limitPids = 0 }) => [["pids.max", String(limitPids)]],
};

/** Scales the default to the default, so that shares keep their ratios in version 2. */
function cpuWeight({ resources }: Limits, version: 1 | 2): readonly Setting[] {
  if (resources?.CpuShares === undefined) return [];
  const { min, usual, max } = version === 1 ? CPU_SHARES : CPU_WEIGHT;
  const weight = Math.round((resources.CpuShares * usual) / CPU_SHARES.usual);
  const file = version === 1 ? "cpu.shares" : "cpu.weight";
  return [[file, String(Math.min(max, Math.max(min, weight)))]];
}

function cpuQuota({ limitNanoCpus, resources = {} }: Limits, version: 1 | 2): readonly Setting[] {
  const { CpuPeriod: period = CPU_PERIOD_US, CpuQuota = RESOURCE_UNLIMITED } = resources;
  if ((limitNanoCpus ?? resources.CpuPeriod ?? resources.CpuQuota) === undefined) return [];
  const quota =
    limitNanoCpus === undefined
      ? CpuQuota
      : Math.max(1000, Math.round((limitNanoCpus / NANO) * period));
  if (version === 2) return [["cpu.max", `${formatLimit(quota, version)} ${period}`]];
  return [
    ["cpu.cfs_period_us", String(period)],
    ["cpu.cfs_quota_us", String(quota)],
  ];
}

/** As in Docker, a task may by default swap as much as its memory limit. */
function memoryLimits(limits: Limits, { version, directory }: Hierarchy): readonly Setting[] {
  const { limitMemoryBytes: bytes, resources } = limits;
  if (bytes === undefined) return [];
  const memory: Setting = [version === 1 ? "memory.limit_in_bytes" : "memory.max", String(bytes)];
  // A kernel that does not count swap has no such file.
  if (!existsSync(join(directory, SWAP_FILES[version]))) return [memory];
  const total = resources?.MemorySwap ?? 2 * bytes;
  const amount = version === 1 || total === RESOURCE_UNLIMITED ? total : total - bytes;
  const swap: Setting = [SWAP_FILES[version], formatLimit(amount, version)];
  // Version 1 limits the sum of both, and refuses a write that would put it below the memory limit.
  const isRaised =
    existsSync(join(directory, memory[0])) && bytes > Number(readFields(directory, memory[0])[0]);
  return isRaised ? [swap, memory] : [memory, swap];
}

function memoryReservation({ resources }: Limits, { version }: Hierarchy): readonly Setting[] {
  if (resources?.MemoryReservation === undefined) return [];
  const file = version === 1 ? SOFT_LIMIT_FILE : "memory.low";
  return [[file, String(resources.MemoryReservation)]];
}

function memorySwappiness({ resources }: Limits, { version }: Hierarchy): readonly Setting[] {
  if (resources?.MemorySwappiness === undefined || version !== 1) return [];
  return [["memory.swappiness", String(resources.MemorySwappiness)]];
}

/** Recent kernels still have version 1's file for a soft limit, but ignore what is written. */
function keepsSoftLimit(folder: string): boolean {
  const probe = join(folder, "soft-limit-probe");
  try {
    mkdirSync(probe, { recursive: true });
    writeFileSync(join(probe, SOFT_LIMIT_FILE), "0");
    return readFields(probe, SOFT_LIMIT_FILE)[0] === "0";
  } catch {
    return false;
  } finally {
    tryRemove(probe);
  }
}

function formatLimit(amount: number, version: 1 | 2): string {
  return version === 2 && amount === RESOURCE_UNLIMITED ? "max" : String(amount);
}

type Cpuset = readonly [kind: "cpus" | "mems", list: string];

function listCpusets({ CpusetCpus, CpusetMems }: ContainerResources): readonly Cpuset[] {
  return [
    ...(CpusetCpus === undefined ? [] : [["cpus", CpusetCpus] as const]),
    ...(CpusetMems === undefined ? [] : [["mems", CpusetMems] as const]),
  ];
}

function readEffectiveCpuset({ version, directory }: Hierarchy, kind: Cpuset[0]): string {
  const file = version === 1 ? `cpuset.${kind}` : `cpuset.${kind}.effective`;
  return readFields(directory, file).join("");
}

/** In version 1 a new cpuset is empty and takes no process, so it copies what `lists` omits. */
function createFirstCpuset(directory: string, lists: readonly Cpuset[]): void {
  mkdirSync(directory, { recursive: true });
  const parent = { version: 1, directory: dirname(directory) } as const;
  for (const kind of ["cpus", "mems"] as const) {
    const list = new Map(lists).get(kind) ?? readEffectiveCpuset(parent, kind);
    writeFileSync(join(directory, `cpuset.${kind}`), list);
  }
}

interface Location {
  readonly name: string;
  readonly proc: string;
}

/** This node's folder in version 2, with the controllers that its tasks can have. */
type Unified = Result<
  { readonly directory: string; readonly kinds: readonly CgroupController[] },
  string
>;

function createUnified({ name, proc }: Location): Unified {
  try {
    const parent = findParentCgroup(proc);
    const directory = join(parent, name);
    mkdirSync(directory, { recursive: true });
    return ok({
      directory,
      kinds: enableCgroupControllers(directory, enableCgroupControllers(parent, KINDS)),
    });
  } catch (error) {
    return fail(describeSystemError(error));
  }
}

function createHierarchy(
  kind: CgroupController,
  { name, proc }: Location,
  unified: Unified,
): Hierarchy {
  const first = findCgroupDirectory(kind, proc);
  if (first !== undefined) {
    const directory = join(first, name);
    mkdirSync(directory, { recursive: true });
    return { version: 1, directory };
  }
  if (!unified.ok) throw new Error(unified.error);
  const { directory, kinds } = unified.value;
  if (kinds.includes(kind)) return { version: 2, directory };
  throw new Error(`controller ${kind} is not delegated to ${dirname(directory)}`);
}

/** Where tasks cannot be limited, a group without controllers still identifies their processes. */
function createTrackingGroup({ name, proc }: Location): string | undefined {
  try {
    const own = findCgroupDirectory("", proc);
    if (own === undefined) return undefined;
    mkdirSync(join(own, name), { recursive: true });
    return join(own, name);
  } catch {
    return undefined; // The group belongs to another user and is not delegated to this worker.
  }
}

/**
 * A weight counts only against the group's siblings, and only while they compete for a CPU. In the
 * root group those are all programs of the machine, so the folder keeps the default weight there.
 */
function lowerCpuWeight({ version, directory }: Hierarchy): void {
  const has = (file: string): boolean => existsSync(join(dirname(directory), file));
  if (version === 1 ? has("release_agent") : !has("cgroup.type")) return;
  const [file, { usual }] = version === 1 ? ["cpu.shares", CPU_SHARES] : ["cpu.weight", CPU_WEIGHT];
  try {
    writeFileSync(join(directory, file), String((usual * TASKS_CPU_WEIGHT) / 100));
  } catch {
    // The kernel has no group scheduling. Limits work without it.
  }
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

function tryRemove(directory: string): void {
  try {
    rmdirSync(directory);
  } catch {
    // The group is missing or not yet empty. `sweep` retries at the next start.
  }
}

/** Rounds of moving processes out of a control group: they may fork meanwhile. */
const CGROUP_DRAIN_ROUNDS_MAX = 10;
const PROC_SELF = "/proc/self";

/** The systemd scope's directory, shared by all engines of this process. */
let scope: string | undefined;

/** Finds the parent cgroup of all tasks. Throws with the cause and remedy if there is none. */
function findParentCgroup(proc: string): string {
  const own = findCgroupDirectory("", proc);
  if (own === undefined) throw new Error("no cgroup file system is mounted");
  // When version 1 is mounted too, it holds the controllers and version 2 has none.
  const isMixed = findCgroupDirectory("memory", proc) !== undefined;
  if (proc !== PROC_SELF || isMixed || !hasSystemd()) return own;
  const uid = process.getuid?.();
  if (uid !== 0 && !own.includes("/user@")) {
    if (statSync(own).uid === uid) return delegatedUnit(own);
    // The user's systemd ends at logout, and would end the node with it.
    if (!isSystemdLingerEnabled())
      throw new Error("run loginctl enable-linger, then start the node again");
  }
  scope ??= openSystemdTaskScope(own);
  // The next worker joins the scope through this group, even if no controller is delegated.
  mkdirSync(join(scope, AGENT_CGROUP), { recursive: true });
  return scope;
}

/** A system unit with `User=` and `Delegate=yes`, which may not request a scope. */
function delegatedUnit(own: string): string {
  const args = ["show", "--property=KillMode", basename(own)];
  const shown = spawnSync("systemctl", args, { encoding: "utf8", timeout: SYSTEMD_TIMEOUT_MS });
  if (!String(shown.stdout).includes("KillMode=process")) return own;
  throw new Error(
    `${basename(own)} could not restart while tasks with limits run; use skein install`,
  );
}

/**
 * Enables the available controllers of `wanted` for the group's children, and returns them.
 *
 * Except for the root, a group must be empty first. The kernel refuses `memory` otherwise. It
 * accepts `cpu` and `pids`, but makes the group a threaded domain whose children take no process
 * (cgroup-v2.rst, "Threads").
 */
function enableCgroupControllers<Kind extends string>(
  group: string,
  wanted: readonly Kind[],
): Kind[] {
  const offered = readFields(group, "cgroup.controllers");
  const kinds = wanted.filter((kind) => offered.includes(kind));
  const enabled = readFields(group, "cgroup.subtree_control");
  if (kinds.every((kind) => enabled.includes(kind))) return kinds;
  // Only the real root has no cgroup.type. A container's apparent root has one.
  if (existsSync(join(group, "cgroup.type"))) moveToLeaf(group);
  writeFileSync(join(group, "cgroup.subtree_control"), kinds.map((kind) => `+${kind}`).join(" "));
  return kinds;
}

/** The processes stay below the group, so its limits still apply to them. */
function moveToLeaf(group: string): void {
  for (let round = 0; round < CGROUP_DRAIN_ROUNDS_MAX; round += 1) {
    const pids = readFields(group, "cgroup.procs");
    if (pids.length === 0) return;
    mkdirSync(join(group, AGENT_CGROUP), { recursive: true });
    for (const pid of pids) {
      try {
        writeFileSync(join(group, AGENT_CGROUP, "cgroup.procs"), pid);
      } catch {
        // The process has ended, or the next round retries it.
      }
    }
  }
  throw new Error(`${group} holds processes that cannot be moved`);
}

function readFields(group: string, file: string): readonly string[] {
  return readFileSync(join(group, file), "utf8").match(/\S+/g) ?? [];
}
