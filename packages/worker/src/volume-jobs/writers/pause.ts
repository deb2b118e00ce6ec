/**
 * One pause of the writers of some volumes.
 *
 * Invariants:
 *   Z1. Only a guard freezes, and it thaws at the limit whatever becomes of the agent.
 *   Z2. `thaw` succeeds only if every group is still frozen. No group is frozen again after
 *       `freeze` has resolved, so that notices any thaw, also by the guard of an earlier agent.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Clock, Timer } from "@skein/common/io/clock";
import { fail, ok, type Result } from "@skein/common/result";
import {
  type FreezerGroup,
  isFreezeRequested,
  isGroupFrozen,
  thawGroup,
  thawRecordedGroups,
  writePauseRecord,
} from "../../engine/limits/freezer.ts";
import { PauseGuard } from "./pause-guard.ts";

/** Longest wait for the guard to start, or to end after SIGKILL. */
const GUARD_WAIT_MS = 10_000;
/**
 * A freeze is requested again after this many polls. Version 1 of the freezer misses a process that
 * begins to wait for its `vfork` child just then, and that child is frozen.
 */
const FREEZE_POLLS_MAX = 10;

export class GroupPause {
  /** Resolves when nothing is frozen, and the guard is gone. */
  readonly ended: Promise<void>;
  readonly #root: string;
  readonly #clock: Clock;
  #resolve: () => void = () => undefined;
  #groups: readonly FreezerGroup[] = [];
  #guard: PauseGuard | undefined;
  #timer: Timer | undefined;
  #since: number | undefined;
  #result: Result<number, string> | undefined;

  /** `root` is the directory of the volumes. */
  constructor(root: string, clock: Clock) {
    this.#root = root;
    this.#clock = clock;
    this.ended = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  /** Throws if the pause has ended. */
  requireActive(): void {
    if (this.#result?.ok === false) throw new Error(this.#result.error);
  }

  /** Resolves when every thread is frozen. After a rejection, call `interrupt`. */
  async freeze(groups: readonly FreezerGroup[], limitMs: number): Promise<void> {
    this.requireActive();
    const overLimit = `the pause reached its limit of ${limitMs} ms`;
    if (groups.length > 0) {
      writePauseRecord(this.#root, groups);
      this.#groups = groups;
      const guard = new PauseGuard(groups, limitMs);
      this.#guard = guard;
      void guard.ended.then((error) => {
        const isLate = this.#since !== undefined && this.#clock.now() - this.#since >= limitMs;
        this.interrupt(isLate ? overLimit : `the guard of the pause ended: ${error || "killed"}`);
      });
      this.#timer = this.#clock.after(GUARD_WAIT_MS, () =>
        this.interrupt("the guard of the pause did not start: the node is overloaded"),
      );
      await Promise.race([guard.ready, this.ended]);
      this.#timer.cancel();
      this.requireActive();
    }
    this.#since = this.#clock.now();
    this.#timer = this.#clock.after(limitMs, () => this.interrupt(overLimit));
    for (let polls = 0; ; polls += 1) {
      if (polls % FREEZE_POLLS_MAX === 0) await Promise.race([this.#guard?.freeze(), this.ended]);
      if (groups.every(isGroupFrozen)) break;
      await sleep(1);
      if (this.#result?.ok !== false) continue;
      throw new Error(`${this.#result.error}, before every process had finished its system call`);
    }
    this.requireActive();
  }

  async thaw(): Promise<Result<number, string>> {
    const result = this.#end(
      this.#groups.every(isFreezeRequested) // Z2
        ? ok(Math.ceil(this.#clock.now() - (this.#since ?? 0)))
        : fail("the tasks were thawed early, at the limit of the pause or by another program"),
    );
    await this.ended;
    return result;
  }

  interrupt(reason: string): void {
    this.#end(fail(reason));
  }

  #end(result: Result<number, string>): Result<number, string> {
    if (this.#result !== undefined) return this.#result;
    this.#result = result;
    this.#timer?.cancel();
    // The guard goes last, because this process may die at any line.
    for (const group of this.#groups) thawGroup(group);
    this.#guard?.kill();
    const gone = this.#guard && [this.#guard.ended, sleep(GUARD_WAIT_MS, "", { ref: false })];
    void Promise.race(gone ?? [""]).then(() => {
      // The guard may have been about to freeze.
      thawRecordedGroups(this.#root);
      this.#resolve();
    });
    return result;
  }
}
