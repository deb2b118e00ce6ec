/**
 * Watches the cgroups of tasks and standalone containers for kills and for a lack of processes. It
 * reads each task's counters only when those of the whole machine show a reason.
 */
import { statSync } from "node:fs";
import { basename } from "node:path";
import type { TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import { untilTickMs } from "@skein/common/time";
import type { CgroupController, Cgroups } from "../../engine/limits/cgroup.ts";
import { listChildGroups, readCounter } from "../../engine/limits/cgroup-files.ts";
import {
  countNodeKills,
  countTaskKills,
  hasReachedLimit,
  readPeakBytes,
  readTotalUsedBytes,
  readUsedBytes,
} from "../../engine/limits/memory-counters.ts";
import { type MemoryKill, MemoryKills } from "../memory-kills.ts";
import { findProcessShortage, mayLackProcesses } from "../process-shortage.ts";
import { type Consumer, OTHER_PROGRAMS, type ShortageFault, type Usage } from "../usage.ts";

export const SHORTAGE_POLL_MS = 3000;
/** A lack of processes is reported this much longer, so that a short one causes an alert too. */
const PROCESS_NOTICE_MS = 60_000;

export interface WatchedEngine {
  readonly kind: Consumer["kind"];
  readonly cgroups: Pick<Cgroups, "findFolder" | "limitProcesses" | "onMemoryKill">;
  readonly findName: (taskId: TaskId) => string | undefined;
}

interface TaskGroup {
  readonly group: string;
  readonly consumer: Consumer;
}

interface Deps {
  readonly clock: Clock;
  readonly log: Log;
}

export class ShortageWatcher {
  readonly #deps: Deps;
  readonly #proc: string;
  readonly #kills = new MemoryKills();
  #engines: readonly WatchedEngine[] = [];
  #machineKills: number | undefined;
  #nodeKills = 0;
  /** By the group's inode: a task that restarts in place gets a new group of the same name. */
  #taskKills = new Map<number | undefined, number>();
  #processes: { readonly fault: ShortageFault; readonly until: number } | undefined;
  #timer: Timer | undefined;

  constructor(deps: Deps, proc = "/proc") {
    this.#deps = deps;
    this.#proc = proc;
  }

  /** Earlier kills are not reported, because their time is unknown. */
  start(engines: readonly WatchedEngine[]): void {
    this.#engines = engines;
    this.#takeKills();

    // The group of a task that has ended may be gone before the next poll.
    for (const { cgroups } of engines) cgroups.onMemoryKill(() => this.#checkMemory());
    this.#pollLater();
  }

  close(): void {
    this.#timer?.cancel();
  }

  faults(): readonly ShortageFault[] {
    const now = this.#deps.clock.now();
    const processes = this.#processes && now < this.#processes.until ? [this.#processes.fault] : [];
    return [...this.#kills.faults(now), ...processes];
  }

  #pollLater(): void {
    const { clock } = this.#deps;
    this.#timer = clock.after(untilTickMs(clock.now(), SHORTAGE_POLL_MS), () => {
      this.#pollLater();
      this.#checkMemory();
      this.#checkProcesses();
    });
  }

  #checkMemory(): void {
    const { clock, log } = this.#deps;
    const kills = this.#takeKills();
    if (kills.length === 0) return;

    const usages = this.#measureMemory();
    for (const kill of kills) {
      this.#kills.record(clock.now(), kill, usages);
      log.write("warn", "a process was killed for lack of memory", { of: kill.consumer.name });
    }
  }

  /** The kills since the last call. The machine's counter includes those of other containers. */
  #takeKills(): readonly MemoryKill[] {
    const machineKills = readCounter(this.#proc, "vmstat", "oom_kill");
    if (machineKills === this.#machineKills) return [];
    this.#machineKills = machineKills;

    const kills: MemoryKill[] = [];
    const before = this.#taskKills;
    this.#taskKills = new Map();
    for (const { group, consumer } of this.#listGroups("memory")) {
      const inode = statSync(group, { throwIfNoEntry: false })?.ino;
      const count = countTaskKills(group);
      this.#taskKills.set(inode, count);
      if (count <= (before.get(inode) ?? 0)) continue;
      kills.push({ consumer, peakBytes: readPeakBytes(group), isAtLimit: hasReachedLimit(group) });
    }

    const nodeKills = countNodeKills(this.#proc);
    if (nodeKills > this.#nodeKills) {
      kills.push({ consumer: OTHER_PROGRAMS, peakBytes: 0, isAtLimit: false });
    }
    this.#nodeKills = nodeKills;
    return kills;
  }

  #measureMemory(): readonly Usage[] {
    const folder = this.#engines[0]?.cgroups.findFolder("memory");
    if (folder === undefined) return [];

    const tasks = this.#listGroups("memory").map(({ group, consumer }) => ({
      consumer,
      amount: readUsedBytes(group),
    }));
    const total = readTotalUsedBytes(folder, this.#proc);
    const amount = tasks.reduce((rest, task) => rest - task.amount, total);
    return [...tasks, { consumer: OTHER_PROGRAMS, amount }];
  }

  #checkProcesses(): void {
    const budgets = this.#engines.flatMap(({ cgroups }) => cgroups.limitProcesses() ?? []);
    const budget = budgets.find(mayLackProcesses);
    if (budget === undefined) return;

    const tasks = this.#listGroups("pids").map(({ group, consumer }) => ({
      consumer,
      amount: readCounter(group, "pids.current") ?? 0,
      max: readCounter(group, "pids.max") ?? Infinity,
    }));
    const fault = findProcessShortage(budget, tasks);
    if (fault) this.#processes = { fault, until: this.#deps.clock.now() + PROCESS_NOTICE_MS };
  }

  #listGroups(controller: CgroupController): readonly TaskGroup[] {
    return this.#engines.flatMap(({ kind, cgroups, findName }) => {
      const folder = cgroups.findFolder(controller);
      return (folder === undefined ? [] : listChildGroups(folder)).map((group) => {
        // A task's group is named by its id.
        const name = findName(basename(group) as TaskId);
        return { group, consumer: name === undefined ? OTHER_PROGRAMS : { kind, name } };
      });
    });
  }
}
