/**
 * Sets the access logs of removed services aside, and deletes them later (access-files.ts).
 *
 * Invariants:
 *   A1. A log is deleted only after a manager's linearizable read has found its service gone. The
 *       routes cannot tell: they may be stale, and they omit a service without ports.
 *   A2. The files are listed before that read, so their services were created before it.
 */
import { utimes } from "node:fs/promises";
import { join } from "node:path";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Eviction, EvictionSource } from "@skein/common/system/fs/disk-space";
import { removeTree, resumeRemovals } from "@skein/common/system/fs/remove-tree";
import { ACCESS_LOG_RETENTION_MS } from "../../limits.ts";
import {
  type CurrentAccessLog,
  claimAccessLog,
  listCurrentAccessLogs,
  listRemovedAccessLogs,
  REMOVED_ACCESS_DIRECTORY,
  type RemovedAccessLog,
  readAccessOwner,
  setAccessLogAside,
  UNKNOWN_ACCESS_OWNER,
} from "./access-files.ts";

/** How often a node asks whether the services of its access logs still exist. */
const ACCESS_SWEEP_MS = 10 * 60_000;
/** The pause before the first sweep, and between sweeps while the disk is short. */
const ACCESS_SWEEP_SOON_MS = 10_000;

export interface AccessSweeperDeps {
  readonly directory: string;
  readonly clock: Clock;
  /** The wall clock for deleting by age. It follows a jump ahead only later. */
  readonly settledWall: () => number;
  readonly log: Log;
  /** The ID of each name that a service has. Undefined if no manager can tell. */
  readonly fetchIds: (names: readonly string[]) => Promise<ReadonlyMap<string, string> | undefined>;
}

export class AccessLogSweeper implements EvictionSource {
  readonly kind = "access-logs";
  readonly directory: string;
  readonly #deps: AccessSweeperDeps;
  /** The logs whose services the last sweep found gone (A1), oldest first. */
  #evictable: RemovedAccessLog[] = [];
  #next: { readonly at: number; readonly timer: Timer } | undefined;
  #isClosed = false;

  constructor(deps: AccessSweeperDeps) {
    this.#deps = deps;
    this.directory = deps.directory;
  }

  start(): void {
    void resumeRemovals(join(this.directory, REMOVED_ACCESS_DIRECTORY), this.#deps.log);
    this.#schedule(ACCESS_SWEEP_SOON_MS);
  }

  close(): void {
    this.#isClosed = true;
    this.#next?.timer.cancel();
  }

  /** It does not wait for a manager, so later removals are left to the next call. */
  async evict({ findNeed, remove }: Eviction): Promise<void> {
    while (findNeed() !== undefined) {
      const oldest = this.#evictable.shift();
      if (oldest === undefined) return this.#hurry();
      await remove(oldest.path);
    }
  }

  async sweep(): Promise<void> {
    const current = await listCurrentAccessLogs(this.directory); // A2
    const earlier = await listRemovedAccessLogs(this.directory);
    const names = new Set([...current, ...earlier].map(({ name }) => name));
    const ids = await this.#deps.fetchIds([...names]);
    if (ids === undefined || this.#isClosed) return;

    this.#evictable = [];
    // A full disk may refuse a new directory, so the deletions must not depend on this step.
    for (const log of current) await this.#reassign(log, ids.get(log.name)).catch(this.#warn);

    const listed = new Set([...current, ...earlier].map(describeOwnership));
    const kept: RemovedAccessLog[] = [];
    for (const log of await listRemovedAccessLogs(this.directory)) {
      if (!listed.has(describeOwnership(log))) continue; // A2
      if (ids.get(log.name) === log.owner)
        await claimAccessLog(this.directory, log.name, log.owner);
      else if (!(await this.#maybeExpire(log))) kept.push(log);
    }
    this.#evictable = kept.toSorted((a, b) => a.removedAt - b.removedAt);
  }

  /** `id` is that of the service that has the log's name, if any. */
  async #reassign(log: CurrentAccessLog, id: string | undefined): Promise<void> {
    if (id !== undefined && id === log.owner) return;
    // The data plane may have given the name to a service that is newer than the response.
    if ((await readAccessOwner(this.directory, log.name)) !== log.owner) return;
    if (id === undefined) await setAccessLogAside(this.directory, log);
    else await claimAccessLog(this.directory, log.name, id);
  }

  async #maybeExpire({ path, removedAt }: RemovedAccessLog): Promise<boolean> {
    const isExpired = this.#deps.settledWall() - removedAt >= ACCESS_LOG_RETENTION_MS;
    if (isExpired) await removeTree(path);
    // A clock that was far ahead must not keep the log for that long.
    const now = new Date(this.#deps.clock.wall());
    if (removedAt - now.getTime() > ACCESS_SWEEP_MS) await utimes(path, now, now);
    return isExpired;
  }

  #hurry(): void {
    if (this.#next === undefined) return;
    if (this.#next.at - this.#deps.clock.now() <= ACCESS_SWEEP_SOON_MS) return;
    this.#next.timer.cancel();
    this.#schedule(ACCESS_SWEEP_SOON_MS);
  }

  #schedule(pauseMs: number): void {
    if (this.#isClosed) return;
    const { clock } = this.#deps;
    const timer = clock.after(pauseMs, async () => {
      this.#next = undefined;
      await this.sweep().catch(this.#warn);
      this.#schedule(ACCESS_SWEEP_MS);
    });
    this.#next = { at: clock.now() + pauseMs, timer };
  }

  readonly #warn = (error: unknown): void =>
    this.#deps.log.write("warn", "access logs were not swept", { error: String(error) });
}

function describeOwnership({ name, owner = UNKNOWN_ACCESS_OWNER }: CurrentAccessLog): string {
  return `${name} ${owner}`;
}
