/**
 * Counts requests per entry, which is a published port or a domain of one service. The leader
 * compares these counts with the minutes before a deployment.
 *
 * The rules are those of request-evidence.ts. But a request counts once, as its client saw it,
 * however many tasks it was sent to, and it has failed if it found no task.
 */
import type { EntryCounts } from "@skein/common/api/site";
import { HTTPS_PORT } from "@skein/common/model/domain";
import type { Refusal, RequestTally } from "@skein/common/model/trial";
import type { PortRoute, RouteKey } from "../balancer.ts";
import type { RequestHead } from "./http-head.ts";
import { RequestEvidence, type TaskEvidence, type WatchedRequest } from "./request-evidence.ts";
import { ServedPages } from "./served-pages.ts";

/** How long an entry's recent requests are remembered. */
export const ENTRY_HISTORY_MS = 300_000;
/** That time is divided into intervals of this length. */
const INTERVAL_MS = 10_000;
/** The longest host name with a port. A longer `Host` is not remembered. */
const HOST_LENGTH_MAX = 259;

/** An entry's totals before the first request of an interval. */
interface Mark extends Pick<TaskEvidence, "answered" | "failed" | Refusal> {
  readonly interval: number;
}

interface Entry {
  readonly key: string;
  readonly name: Pick<EntryCounts, "service" | "port" | "host">;
  /** Oldest first. An interval without requests has none. */
  readonly marks: Mark[];
  route: PortRoute;
  /** When the entry's route left the table. */
  unroutedAt: number | undefined;
  /** A task has responded in HTTP. */
  hasResponse: boolean;
  /** Every request that has ended, and those of them that failed. */
  readonly ended: { requests: number; errors: number };
  lastGoodHost: string | undefined;
}

/** One request of a client. Its fields belong to `EntryEvidence`. */
export interface EntryRequest {
  readonly entry: Entry;
  readonly host: string;
  readonly watched: WatchedRequest;
}

export class EntryEvidence {
  readonly pages = new ServedPages();
  /** Each entry takes the place of a task. */
  readonly #evidence = new RequestEvidence();
  readonly #entries = new Map<string, Entry>();
  readonly #byRoute = new Map<RouteKey, Entry>();

  /** Takes all routes of a new table. */
  serve(now: number, routes: Iterable<PortRoute>): void {
    for (const entry of this.#entries.values()) entry.unroutedAt ??= now;
    this.#byRoute.clear();

    for (const route of routes) {
      const isRead = route.transport === "tcp" && route.options.protocol !== "tcp";
      if (isRead && route.redirectTo === undefined) this.#byRoute.set(route.key, this.#put(route));
    }

    this.#forgetUnrouted(now);
  }

  /** The request asks for a task. Only the first outcome that is reported for it counts. */
  begin(
    now: number,
    route: RouteKey,
    client: string,
    { method, target, host }: Pick<RequestHead, "method" | "target" | "host">,
  ): EntryRequest | undefined {
    const entry = this.#byRoute.get(route);
    if (entry === undefined) return undefined;
    const identity = { service: entry.key, task: entry.key, client, method, target };
    return { entry, host, watched: this.#evidence.begin(now, identity) };
  }

  /** The request has arrived whole, and waits for a task or for its response. */
  sent(now: number, { watched }: EntryRequest): void {
    this.#evidence.sent(now, watched);
  }

  /** With `isWarmingUp`, the status is an early 503 of its task. Returns how it refused a page. */
  responded(
    now: number,
    request: EntryRequest,
    status: number,
    isWarmingUp: boolean,
  ): Refusal | undefined {
    const { entry, host, watched } = request;
    entry.hasResponse = true;
    if (isWarmingUp) this.#evidence.dismiss(watched);
    else if (status >= 500) this.failed(now, request);
    if (status >= 500) return undefined;

    const { method, target } = watched.identity;
    const refusal = this.pages.record(now, { port: entry.name.port, host, method, target }, status);
    markInterval(now, request);
    this.#evidence.responded(now, watched, status, refusal);
    if (status < 400 && host !== entry.lastGoodHost) rememberHost(entry, host);
    return refusal;
  }

  /** The request has found no task, or its last task has failed it. */
  failed(now: number, request: EntryRequest): void {
    markInterval(now, request);
    this.#evidence.failed(now, request.watched);
  }

  clientLeft(now: number, request: EntryRequest): void {
    markInterval(now, request);
    this.#evidence.clientLeft(now, request.watched);
  }

  /** The request no longer waits. This alone is no evidence. */
  release({ watched }: EntryRequest): void {
    this.#evidence.release(watched);
  }

  /** Counts a request of the route, also one that is no evidence. */
  count(route: RouteKey, hasFailed: boolean): void {
    const ended = this.#byRoute.get(route)?.ended;
    if (ended === undefined) return;
    ended.requests += 1;
    if (hasFailed) ended.errors += 1;
  }

  /** Call it about once a second. */
  tick(now: number): void {
    this.#evidence.tick(now);
  }

  /** The `Host` of the last request that succeeded at the route's entry. */
  getLastGoodHost(route: RouteKey): string | undefined {
    return this.#byRoute.get(route)?.lastGoodHost;
  }

  /** The entries that have had a request, and are known to speak HTTP. */
  read(now: number): EntryCounts[] {
    this.#forgetUnrouted(now);
    const totals = this.#evidence.read(now);

    return [...this.#entries.values()].flatMap((entry) => {
      const { key, name, marks, route, hasResponse, ended } = entry;
      const counts = totals.get(key);
      // A client's request proves nothing: scanners send HTTP to databases too.
      const isHttp = hasResponse || route.options.protocol === "http";
      if (counts === undefined || !isHttp) return [];

      const { answered, failed, denied, missing, stalled } = counts;
      const minutes = tallySince(now - ENTRY_HISTORY_MS + INTERVAL_MS, marks, counts);
      const seconds = tallySince(now - INTERVAL_MS, marks, counts);
      return [{ answered, failed, denied, missing, stalled, minutes, seconds, ...ended, ...name }];
    });
  }

  #put(route: PortRoute): Entry {
    const { serviceName: service, domain, options } = route;
    // Behind a proxy that terminates TLS, a domain's requests arrive at port 80.
    const port = domain === undefined ? route.port : HTTPS_PORT;
    const key = `${service} ${port} ${options.host ?? ""}`;

    const entry = this.#entries.get(key) ?? {
      key,
      name: { service, port, ...(options.host !== undefined && { host: options.host }) },
      marks: [],
      route,
      unroutedAt: undefined,
      hasResponse: false,
      ended: { requests: 0, errors: 0 },
      lastGoodHost: undefined,
    };
    entry.route = route;
    entry.unroutedAt = undefined;
    this.#entries.set(key, entry);
    return entry;
  }

  /** A host-mode port has a route only while a task runs here, so it waits for the next task. */
  #forgetUnrouted(now: number): void {
    for (const { key, route, unroutedAt } of this.#entries.values()) {
      const keptMs = route.isHostMode ? ENTRY_HISTORY_MS : 0;
      if (unroutedAt !== undefined && now - unroutedAt >= keptMs) this.#entries.delete(key);
    }
    this.#evidence.retain(new Set(this.#entries.keys()));
  }
}

/** Call it before the totals change. */
function markInterval(now: number, { entry: { marks }, watched }: EntryRequest): void {
  const interval = Math.floor(now / INTERVAL_MS);
  if (interval <= (marks.at(-1)?.interval ?? -Infinity)) return;

  const { answered, failed, denied, missing } = watched.counts;
  marks.push({ interval, answered, failed, denied, missing });
  if (marks.length > ENTRY_HISTORY_MS / INTERVAL_MS) marks.shift();
}

/** The requests that have ended since the start of the interval that contains `time`. */
function tallySince(time: number, marks: readonly Mark[], totals: TaskEvidence): RequestTally {
  const first = Math.floor(time / INTERVAL_MS);
  const before = marks.find(({ interval }) => interval >= first) ?? totals;
  const failures = totals.failed - before.failed;
  const [denied, missing] = [totals.denied - before.denied, totals.missing - before.missing];
  const requests = totals.answered - before.answered + failures;
  return { requests, failures, ...(denied + missing > 0 && { denied, missing }) };
}

function rememberHost(entry: Entry, host: string): void {
  // A copy, because a slice would keep the request's whole head in memory.
  if (host !== "" && host.length <= HOST_LENGTH_MAX) entry.lastGoodHost = ` ${host}`.slice(1);
}
