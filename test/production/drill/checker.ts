/** Runs the drill's clients, checks what they see, and keeps the record of a run. */
import { AssertionError } from "chai";
import { until, WaitTimeoutError } from "../../support/wait.ts";
import { ALL, DEADLINE_MS, type Site } from "../site.ts";
import { getArrivalsFile } from "./deployment.ts";
import * as outages from "./outages.ts";
import { Posts } from "./posts.ts";
import { readNumbers, readRows } from "./probes.ts";
import { Sockets } from "./sockets.ts";
import { StatusChecks } from "./status.ts";

const { RECOVERY_MS } = outages;
/** A recovery that is too slow is still measured. After this time the drill ends. */
const GIVE_UP_MS = 45_000;

export class Checker {
  readonly posts: Posts;
  readonly sockets: Sockets;
  readonly status: StatusChecks;
  /** The checks that failed. A missed bound on time is a `WaitTimeoutError`. */
  readonly failures: Error[] = [];
  slowestRecoveryMs = 0;
  readonly #site: Site;
  #stepBegan = performance.now();
  #outages: outages.Outage[] = [];

  constructor(site: Site) {
    this.#site = site;
    this.posts = new Posts(site);
    this.sockets = new Sockets(site);
    this.status = new StatusChecks(site, this.posts);
  }

  note(text: string): void {
    console.log(`      ${formatTime(performance.now())} ${text}`);
  }

  fail(error: Error): void {
    this.failures.push(error);
    this.note(`  FAILED: ${error.message}`);
  }

  /** Clients stop using a server that is about to go off. */
  leave(at: number): void {
    this.posts.leave(at);
    this.sockets.close([at]);
  }

  /** From now on, requests to these servers may fail. */
  allowFailures(entries: readonly number[]): outages.Outage {
    const outage = { entries, from: performance.now(), until: Infinity };
    this.#outages.push(outage);
    return outage;
  }

  /** The cause of the outage ended at `since`, so the app must work in time. */
  async expectRecovery(outage: outages.Outage, cause: string, since: number): Promise<void> {
    outage.until = since + RECOVERY_MS;
    const what = `the app works at server ${outage.entries.join(", ")} after ${cause}`;
    const tookMs = await until(GIVE_UP_MS, what, () =>
      outages.measureRecovery(this.posts.listSince(outage.from), outage.entries, since),
    );
    this.slowestRecoveryMs = Math.max(this.slowestRecoveryMs, tookMs);
    if (tookMs <= RECOVERY_MS) return this.note(`  ${what}: ${tookMs} ms`);
    outage.until = since + tookMs + 1;
    this.fail(new WaitTimeoutError(`not within ${RECOVERY_MS} ms, but ${tookMs} ms: ${what}`));
  }

  /** Every WebSocket must get a message or be closed. */
  async expectNoSilentSocket(): Promise<void> {
    const since = performance.now();
    await until(RECOVERY_MS, "no WebSocket hangs", () => {
      const silent = this.sockets.listSilent(since);
      if (silent.length > 0) throw new Error(silent.join("; "));
      return true;
    });
  }

  /** Checks a step that is over. It may have closed WebSockets that use the `touched` servers. */
  async endStep(touched: readonly number[]): Promise<void> {
    await this.status.expectCluster(ALL);
    await this.expectNoSilentSocket();
    const closed = this.sockets.check(touched);
    if (closed.length > 0) this.#failCheck(`WebSockets were closed: ${closed.join("; ")}`);
    const posts = this.posts.listSince(this.#stepBegan);
    const now = performance.now();
    await until(DEADLINE_MS, "the step's requests end", () =>
      posts.every(({ endedAt }) => endedAt !== undefined),
    );
    const unexcused = outages.listUnexcused(posts, this.#outages);
    const lines = outages.summarizeFailures(unexcused, formatTime);
    if (lines.length > 0) this.#failCheck(lines.join("\n"));
    this.#stepBegan = now;
    this.#outages = [];
  }

  /** Describes the requests that failed since `time`, whether or not a fault excuses them. */
  describeFailedPosts(time: number): readonly string[] {
    return outages.summarizeFailures(this.posts.listSince(time), formatTime);
  }

  /** Stops the clients, and checks the table and the arrivals against their record. */
  async finish(): Promise<void> {
    for (const at of ALL) this.leave(at);
    const acknowledged = this.posts.all.filter(({ replica }) => replica !== undefined);
    const numbers = acknowledged.map(({ number }) => number);
    // A POST may still be on its way. It arrives before its row exists, so the rows come first.
    const rows = await readRows(this.#site);
    const arrivals = readNumbers(getArrivalsFile(this.#site));
    this.#expectNone("POSTs arrived twice", listRepeated(arrivals));
    this.#expectNone("rows were inserted twice", listRepeated(rows));
    this.#expectNone("acknowledged rows are lost", listMissing(numbers, rows));
    this.#expectNone("rows have no record of their arrival", listMissing(rows, arrivals));
    const { kept, closed } = this.sockets.counts;
    this.note(
      `${this.posts.all.length} POSTs: ${arrivals.length} arrived, ${rows.length} rows, ` +
        `${numbers.length} acknowledged. WebSockets: ${kept} outlasted a step, ${closed} closed. ` +
        `Slowest recovery: ${this.slowestRecoveryMs} ms`,
    );
  }

  #expectNone(what: string, numbers: readonly number[]): void {
    if (numbers.length > 0) this.#failCheck(`${numbers.length} ${what}: ${numbers.slice(0, 20)}`);
  }

  #failCheck(message: string): void {
    this.fail(new AssertionError(message));
  }
}

function listRepeated(numbers: readonly number[]): readonly number[] {
  return numbers.toSorted((a, b) => a - b).filter((number, at, all) => number === all[at - 1]);
}

function listMissing(numbers: readonly number[], from: readonly number[]): readonly number[] {
  const present = new Set(from);
  return numbers.filter((number) => !present.has(number));
}

/** The time of day in UTC, as in the nodes' logs. */
function formatTime(time: number): string {
  return new Date(performance.timeOrigin + time).toISOString().slice(11, 21);
}
