/** Remembers which writes the app has acknowledged, and looks for them in each replica's list. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { ok } from "@skein/common/result";
import { type CatchUp, countMissingIds, shouldListAgain } from "./catch-up.ts";
import {
  buildFailedCheck,
  compareWrites,
  countListedIds,
  type Listing,
  listAwaitedIds,
  type Read,
  type WriteCheck,
  type WriteHistory,
} from "./comparison.ts";
import type { DataClient, DataRun } from "./data-client.ts";
import type { Route, WritePlan } from "./routes.ts";

/** The pause between two lists, while the app catches up. */
export const LIST_PAUSE_MS = 500;

export class WriteLedger implements WriteHistory {
  readonly acknowledged: string[] = [];
  readonly client: DataClient;
  earlier = 0;
  reads: Read[] = [];
  /** The baseline sets these three. */
  writePlan: WritePlan = { routes: [], hasStandbys: false };
  listRoutes: readonly Route[] = [];
  standbys = 0;
  /** How long the fastest list of the last comparison took. */
  listMs = 0;
  /** It is independent of the seed, so that an earlier run's ID never hides a loss. */
  readonly #prefix = `skein-${randomBytes(5).toString("hex")}-`;
  readonly #comparisons: { readonly check: WriteCheck; readonly since: number }[] = [];
  #written = 0;

  constructor(client: DataClient) {
    this.client = client;
  }

  get checks(): readonly WriteCheck[] {
    return this.#comparisons.map(({ check }) => check);
  }

  get replicas(): readonly string[] {
    return this.listRoutes.flatMap(({ replica }) => replica ?? []);
  }

  beginFault(): void {
    this.earlier = this.acknowledged.length;
  }

  /** These replicas have moved to where no address reaches them. */
  dropReplicas(names: readonly string[]): void {
    const drop = (routes: readonly Route[]): readonly Route[] => {
      const rest = routes.filter(({ replica = "" }) => !names.includes(replica));
      return rest.length > 0 ? rest : routes;
    };
    this.writePlan = { ...this.writePlan, routes: drop(this.writePlan.routes) };
    this.listRoutes = drop(this.listRoutes);
  }

  createId(): string {
    this.#written += 1;
    return `${this.#prefix}${this.#written}`;
  }

  async write(id: string, route: Route, signal: AbortSignal): Promise<DataRun> {
    const run = await this.client.write.run(route, signal, id);
    // The comparison may have begun once the writes are aborted.
    if (run.output.ok && !signal.aborted) this.acknowledged.push(id);
    return run;
  }

  /** Lists during a fault, and notes what is missing. */
  async read(route: Route, signal: AbortSignal): Promise<void> {
    const [startedAt, due] = [performance.now(), this.acknowledged.length];
    const { replica, ids } = await this.#list(route, signal);
    if (signal.aborted) return;

    const read = { replica, startedAt, endedAt: performance.now() };
    if (!ids.ok) return void this.reads.push({ ...read, error: ids.error, missing: [] });
    const lost = new Set(listAwaitedIds(this.checks));
    const isMissing = (id: string): boolean => !ids.value.has(id) && !lost.has(id);
    this.reads.push({ ...read, missing: this.acknowledged.slice(0, due).filter(isMissing) });
  }

  async listAll(signal: AbortSignal): Promise<readonly Listing[]> {
    signal.throwIfAborted();
    const since = performance.now();
    const times: number[] = [];
    const listings = await Promise.all(
      this.listRoutes.map(async (route) => {
        const listing = await this.#list(route, signal);
        if (listing.ids.ok) times.push(performance.now() - since);
        return listing;
      }),
    );
    signal.throwIfAborted();
    this.listMs = times[0] ?? this.listMs;
    return listings;
  }

  /** Repeats the lists while the app may still catch up. `onWait` gets each unfinished result. */
  async compare(
    limits: Pick<CatchUp, "timeoutMs" | "isLast">,
    signal: AbortSignal,
    onWait: (catchUp: CatchUp) => void,
  ): Promise<WriteCheck> {
    const since = performance.now();
    let fewest = { missing: Infinity, at: since };
    for (;;) {
      const check = compareWrites(this, await this.listAll(signal));
      const [now, missing] = [performance.now(), countMissingIds(check, this.checks)];
      if (check.error === undefined && missing < fewest.missing) fewest = { missing, at: now };

      const earlier = this.#comparisons.map((each) => ({
        check: each.check,
        ageMs: now - each.since,
      }));
      const times = { elapsedMs: now - since, quietMs: now - fewest.at };
      const catchUp = { check, earlier, standbys: this.standbys, ...limits, ...times };
      if (!shouldListAgain(catchUp)) return this.#record(check, since);
      onWait(catchUp);
      await sleep(LIST_PAUSE_MS);
    }
  }

  skipComparison(reason: string): WriteCheck {
    return this.#record(buildFailedCheck(this, reason), performance.now());
  }

  async #list(route: Route, signal: AbortSignal): Promise<Listing> {
    const { output, isOnRoute } = await this.client.list.run(route, signal);
    if (!output.ok) return { replica: route.replica, ids: output };
    const ids = ok(countListedIds(this.#prefix, output.value));
    return { replica: isOnRoute ? route.replica : undefined, ids };
  }

  #record(check: WriteCheck, since: number): WriteCheck {
    this.#comparisons.push({ check, since });
    this.reads = [];
    return check;
  }
}
