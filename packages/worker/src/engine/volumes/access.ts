/**
 * Admits work on a node's volumes. The freezer reaches only the processes in a task's cgroup. All
 * other work passes through here: preparing and starting a task, starting an exec, `docker cp`.
 *
 * Invariants:
 *   A1. No work begins on a locked volume.
 *   A2. No work that may write begins during a pause, and a pause knows all work in progress.
 */
import type { TaskId } from "@skein/common/ids";
import type { VolumeDirectory } from "@skein/common/model/volume-job";
import { fail, type Result } from "@skein/common/result";
import type { HealthCheckResult } from "../engine.ts";
import type { VolumeInventory } from "./inventory.ts";

export interface UsedVolume {
  readonly name: string;
  readonly readOnly?: boolean | undefined;
}

export interface VolumeUser {
  /** For messages: "web.1", "docker cp to web.1". */
  readonly name: string;
  readonly volumes: readonly UsedVolume[];
  /** The running task that the work is a part of. */
  readonly taskId?: TaskId;
}

/** A pause, from the moment that it holds back new work. */
export interface PauseGate {
  covers(user: VolumeUser): boolean;
  readonly ended: Promise<void>;
  /** Thaws at once, which voids the capture. */
  interrupt(reason: string): void;
}

type CheckRun = Result<HealthCheckResult, string>;

export class VolumeAccess {
  /** Set by writers/writers.ts. A node has one pause at a time. */
  pause: PauseGate | undefined;
  /** Called when work begins. */
  readonly watchers = new Set<(user: VolumeUser) => void>();
  readonly #inventory: VolumeInventory;
  readonly #users = new Set<VolumeUser>();
  /** How often each running task has been paused, if ever. */
  readonly #pauses = new Map<string, number>();

  constructor(inventory: VolumeInventory) {
    this.#inventory = inventory;
  }

  /** Replaces all locks, durably. */
  setLocks(locks: readonly VolumeDirectory[]): void {
    this.#inventory.locks.replace(locks);
  }

  /** The work in progress. */
  listUsers(): readonly VolumeUser[] {
    return [...this.#users];
  }

  /** Runs `work` after a pause has ended. Fails if a volume is locked. */
  async use<T, E>(
    user: VolumeUser,
    work: () => Promise<Result<T, E>>,
  ): Promise<Result<T, E | string>> {
    while (this.pause?.covers(user) === true) await this.pause.ended;
    const [lock] = user.volumes.flatMap(({ name }) => this.#inventory.findLock(name) ?? []);
    if (lock !== undefined) return fail(lock);
    this.#users.add(user);
    for (const watcher of this.watchers) watcher(user);
    try {
      return await work();
    } finally {
      this.#users.delete(user);
    }
  }

  /** Like `use`, for work on a running task. A lock lets that continue until the task stops. */
  useTask<T>(taskId: TaskId, name: string, work: () => Promise<Result<T, string>>) {
    return this.use({ name, volumes: [], taskId }, work);
  }

  /** Why the volume cannot be removed or replaced now. That cannot wait: a task could start. */
  checkChange(name: string): string | undefined {
    const isPaused = this.pause?.covers({ name: "", volumes: [{ name }] }) === true;
    if (isPaused) return `a snapshot of volume ${name} is being taken; try again in a moment`;
    return this.#inventory.findLock(name);
  }

  /** Throws what `checkChange` returns. */
  beginChange(name: string): void {
    const refusal = this.checkChange(name);
    if (refusal !== undefined) throw new Error(refusal);
    const user = { name: "a removal or restore", volumes: [{ name }] };
    for (const watcher of this.watchers) watcher(user);
  }

  /** A task that is stopped or killed must not wait for the thaw. */
  interrupt(taskId: TaskId): void {
    if (this.pause?.covers({ name: "", volumes: [], taskId }) !== true) return;
    this.pause.interrupt("a task was stopped or killed during the pause");
  }

  countPause(taskId: TaskId): void {
    this.#pauses.set(taskId, (this.#pauses.get(taskId) ?? 0) + 1);
  }

  /** If so, the task's execs and checks must enter its cgroups. */
  hasBeenPaused(taskId: TaskId): boolean {
    return this.#pauses.has(taskId);
  }

  forget(taskId: string): void {
    this.#pauses.delete(taskId);
  }

  /** A check that fails across a pause says nothing about the task, and so counts as not run. */
  async runCheck(taskId: TaskId, check: () => Promise<CheckRun>): Promise<CheckRun> {
    // A first pause waits for the check, which may be outside the task's cgroups.
    if (!this.hasBeenPaused(taskId)) return this.useTask(taskId, "a health check", check);
    while (this.pause?.covers({ name: "", volumes: [], taskId }) === true) await this.pause.ended;
    const pauses = this.#pauses.get(taskId);
    const ran = await check();
    const isVoid = ran.ok && !ran.value.healthy && pauses !== this.#pauses.get(taskId);
    return isVoid ? fail("the task was paused for a snapshot") : ran;
  }
}
