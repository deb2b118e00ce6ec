/**
 * Tracks each unit of client work on a published port: a TCP connection, an HTTP request, or the
 * datagrams of one client. Decides which backend to try, when to try the next, and when to reject
 * the client. The shell owns the sockets and bytes.
 *
 * Each unit is `connecting` (to one backend, or to several in a race), `waiting` (all backends
 * failed, or there are none) or `active`.
 *
 * Invariants:
 * C1. No client data is consumed before a backend responds, so every attempt can be retried.
 * C2. A round tries each backend once. After CONNECT_HEDGE_DELAY_MS without a response, the next is
 *     tried in parallel. Rounds repeat until BACKEND_WAIT_MS after the port's last task failed;
 *     only then is the client rejected. They repeat for longer if the tasks are busy, or if a
 *     successor is starting (successor-wait.ts). A change of the table starts a round at once, and
 *     a client whose attempts are all slow tries a new backend in parallel.
 * C3. A response to an aborted attempt is ignored.
 * C4. A port's units, and its waiting units, are limited in number. Any excess is rejected.
 * C5. An active unit is retried (`lost`) only within a budget, so that a service that fails every
 *     request does not get twice as many. One unit is retried at most RETRIES_MAX times.
 * C6. An active request whose node is silent may also be `connecting` (`hedge`), for one round and
 *     within the same budget. It keeps its task until another accepts, and is never rejected.
 * C7. A request of which no byte reached its task (`unsent`) starts again, and that is no retry.
 * C8. A request that went out with a ping, to a node that never answered, moves outside the budget
 *     (`isFree`). Had it waited for the ping, it would have cost nothing either.
 * C9. A unit that has waited starts its next round only in its turn (release.ts).
 * C10. A pinned unit tries its own task once, and is then rejected. It never waits or moves, so it
 *     starts no outage of its route and spends no retry.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import { earliest, type Instant, instant, later } from "@skein/common/time";
import {
  CONNECT_HEDGE_DELAY_MS,
  CONNECT_TIMEOUT_MS,
  PORT_CONNECTIONS_MAX,
  PORT_WAITING_MAX,
} from "../limits.ts";
import type { Balancer, PickedBackend, PortRoute, RouteKey } from "./balancer.ts";
import { DeadlineQueue } from "./deadline-queue.ts";
import { IdMap } from "./id-map.ts";
import {
  type ClientRequest,
  createPendingConnection,
  hasAttemptInFlight,
  isRaceDue,
  isTimeoutDue,
  type PendingConnection,
  planWaitEnd,
  recordConnectTime,
} from "./pending-connection.ts";
import { RELEASE_TICK_MS, Release } from "./release.ts";
import { RetryBudget } from "./retry-budget.ts";
import { RouteUsageTable } from "./route-usage.ts";
import type { ServiceCounter, ServiceCounters } from "./service-counters.ts";

/** Clients trying several backends at once: if all backends are slow, more tries do not help. */
const RACES_MAX = 128;
/** Retries of one request, which may be what crashes the tasks. */
export const RETRIES_MAX = 5;
/** Pause between two rounds over backends that all failed. */
export const BACKEND_RETRY_MS = 100;

/** Where a backend is reached from this node. */
export type ConnectTarget =
  | { readonly kind: "local"; readonly address: string; readonly port: number }
  | {
      readonly kind: "remote";
      readonly dataAddress: string;
      readonly nodeId: NodeId;
      readonly taskId: TaskId;
      readonly port: number;
    };

/**
 * `unknown`: no service matches. `full`: the connection limit is reached. `down`: no task
 * responded.
 */
type RejectCode = "unknown" | "full" | "down";

/** Effects that the shell performs for a client of a published port. */
export type ConnectionEffect =
  | {
      readonly kind: "connect";
      readonly id: number;
      /** Numbers the attempts of one connection. Later inputs and effects refer to this number. */
      readonly attempt: number;
      readonly taskId: TaskId;
      readonly service: string;
      readonly target: ConnectTarget;
      /** The task should see the proxy address as the source, and not its gateway. */
      readonly asProxy: boolean;
    }
  | { readonly kind: "abort"; readonly id: number; readonly attempt: number }
  /** A request gets no task at once, so the shell holds its body and watches its client. */
  | { readonly kind: "hold"; readonly id: number }
  /** Relay bytes between the client and the backend that responded. */
  | { readonly kind: "pipe"; readonly id: number; readonly attempt: number }
  | {
      readonly kind: "reject";
      readonly id: number;
      readonly code: RejectCode;
      readonly reason: string;
    };

/** Resolves a task to a target. Undefined if the task cannot take this client now. */
export interface BackendResolver {
  picked(now: Instant, pick: PickedBackend, client: ClientRequest): ConnectTarget | undefined;
  pinned(route: PortRoute, taskId: TaskId): ConnectTarget | undefined;
}

interface ChosenTask {
  readonly taskId: TaskId;
  readonly target: ConnectTarget;
}

interface Active {
  readonly route: RouteKey;
  readonly client: ClientRequest;
  readonly task: TaskId;
  readonly attempt: number;
  readonly retries: number;
  /** False for a plain connection, and for a request after its upgrade. */
  isRequest: boolean;
}

/** Deadlines are rounded up to this, so that a busy port does not re-arm a timer per connection. */
const GRID_MS = 25;
const NO_TASKS: ReadonlySet<TaskId> = new Set();

export class ProxyConnections {
  readonly #balancer: Balancer;
  readonly #counters: ServiceCounters;
  readonly #resolve: BackendResolver;
  readonly #budget = new RetryBudget();
  readonly #pending = new IdMap<PendingConnection>();
  readonly #active = new IdMap<Active>();
  readonly #usage: RouteUsageTable;
  /** By connection id: when to try the next backend in parallel. */
  readonly #races = new DeadlineQueue<number>(CONNECT_HEDGE_DELAY_MS, new IdMap());
  /** By "id.attempt": when a slow attempt times out. */
  readonly #overdue = new DeadlineQueue<string>(CONNECT_TIMEOUT_MS - CONNECT_HEDGE_DELAY_MS);
  readonly #waiting = new DeadlineQueue<number>(BACKEND_RETRY_MS);
  /** Waiting clients whose route has a task again, until it is their turn. */
  readonly #releases = new Map<RouteKey, Release<PendingConnection>>();
  #releaseTickAt: Instant | undefined;
  #racing = 0;

  constructor(balancer: Balancer, counters: ServiceCounters, resolve: BackendResolver) {
    this.#balancer = balancer;
    this.#counters = counters;
    this.#resolve = resolve;
    this.#usage = new RouteUsageTable((key) => balancer.route(key) !== undefined);
  }

  begin(now: Instant, client: ClientRequest): readonly ConnectionEffect[] {
    const { id, publishedPort: port, transport, request } = client;
    const route =
      transport === "udp" ? this.#balancer.findUdp(port) : this.#balancer.find(port, request);
    if (route === undefined)
      return [buildRejection(id, "unknown", `port ${port} has no matching service`)];
    const usage = this.#usage.get(route.key);
    if (usage.active + usage.pending >= PORT_CONNECTIONS_MAX) {
      this.#counters.add(route.serviceName, "rejected"); // C4
      return [buildRejection(id, "full", `port ${port} has too many connections`)];
    }
    usage.pending += 1;
    const meter: ServiceCounter = request === undefined ? "connections" : "requests";
    this.#counters.add(route.serviceName, meter);
    this.#budget.earn(route.key);
    return this.#enqueue(now, createPendingConnection(id, route.key, client));
  }

  connected(now: Instant, id: number, attempt: number): readonly ConnectionEffect[] {
    const pending = this.#pending.get(id);
    const task = pending === undefined ? undefined : this.trying(id, attempt);
    if (pending === undefined || task === undefined) return []; // C3
    this.#balancer.succeeded(task);
    for (const [slow, slowTask] of pending.slow ?? []) {
      // A backend that was overtaken by a later attempt is tried last for a while.
      if (slow < attempt) this.#balancer.failed(slowTask, now);
    }
    const losers = this.#losers(pending, attempt);
    this.#endActive(now, id); // C6
    this.#findRelease(pending.route)?.connected(now, pending);
    this.#settle(pending);
    const { route, client, retries } = pending;
    const usage = this.#usage.get(route);
    usage.active += 1;
    usage.downSince = undefined;
    recordConnectTime(now, usage, pending);
    const isRequest = client.request !== undefined;
    this.#active.set(id, { route, client, task, attempt, retries, isRequest });
    this.#balancer.count(task, isRequest, 1);
    return losers.length === 0
      ? [{ kind: "pipe", id, attempt }]
      : [...losers, { kind: "pipe", id, attempt }];
  }

  connectFailed(now: Instant, id: number, attempt: number): readonly ConnectionEffect[] {
    const pending = this.#pending.get(id);
    const task = this.trying(id, attempt);
    return pending === undefined || task === undefined ? [] : this.#failed(now, pending, attempt);
  }

  /** The task of an attempt that is in progress. */
  trying(id: number, attempt: number): TaskId | undefined {
    const pending = this.#pending.get(id);
    if (pending?.attempt === attempt && pending.task !== undefined) return pending.task;
    return pending?.slow?.get(attempt);
  }

  isOpen(id: number): boolean {
    return (this.#active.get(id) ?? this.#pending.get(id)) !== undefined;
  }

  /** The task that serves an active connection or request. */
  serving(id: number): TaskId | undefined {
    return this.#active.get(id)?.task;
  }

  /** The task has switched protocols, so the request goes on as a plain connection. */
  upgraded(id: number): readonly ConnectionEffect[] {
    const active = this.#active.get(id);
    if (active?.isRequest !== true) return [];
    active.isRequest = false;
    this.#balancer.count(active.task, true, -1);
    this.#balancer.count(active.task, false, 1);
    return [];
  }

  /** The client disconnected, or its request is complete. */
  closed(now: Instant, id: number): readonly ConnectionEffect[] {
    const route = this.#endActive(now, id)?.route;
    const aborts = this.stopConnecting(id);
    const release = route === undefined ? undefined : this.#findRelease(route);
    return release === undefined ? aborts : [...aborts, ...this.#startTurns(now, release)];
  }

  /** Aborts the attempts of a client. An active request keeps its task. */
  stopConnecting(id: number): readonly ConnectionEffect[] {
    const pending = this.#pending.get(id);
    if (pending === undefined) return [];
    const losers = this.#losers(pending, undefined);
    this.#settle(pending);
    return losers;
  }

  /** The backend failed before the client got a byte from it, and the request is retryable. */
  lost(now: Instant, id: number, isFree = false): readonly ConnectionEffect[] {
    const active = this.#endActive(now, id);
    if (active === undefined) return [];
    this.#balancer.failed(active.task, now);
    if (this.#pending.get(id) !== undefined) return []; // Its hedge goes on as a retry.
    if (this.#spendRetry(active, isFree)) return this.#retry(now, id, active);
    return [buildRejection(id, "down", "retry budget exhausted")];
  }

  /** C7. The task has not failed, so it may be chosen again. */
  unsent(now: Instant, id: number): readonly ConnectionEffect[] {
    const active = this.#endActive(now, id);
    return active === undefined ? [] : this.#enqueue(now, this.#reopen(id, active));
  }

  /** The task lacks the requested file, so the request starts again for the other version. */
  missed(now: Instant, id: number): readonly ConnectionEffect[] {
    const active = this.#endActive(now, id);
    if (active === undefined) return [];
    const client = { ...active.client, missedAt: active.task };
    const aborts = this.stopConnecting(id);
    return [...aborts, ...this.#enqueue(now, this.#reopen(id, { ...active, client }))];
  }

  /** Looks for another task for an active request whose node is silent (C6). */
  hedge(now: Instant, id: number, isFree = false): readonly ConnectionEffect[] {
    const active = this.#active.get(id);
    if (active === undefined || this.#pending.get(id) !== undefined) return [];
    if (!this.#balancer.hasOtherReachable(active.route, active.task, now)) return [];
    return this.#spendRetry(active, isFree) ? this.#retry(now, id, active) : [];
  }

  /** Retries waiting clients after a table change, or rejects them if their route is gone. */
  tableChanged(now: Instant): readonly ConnectionEffect[] {
    this.#usage.endOutages((key) => (this.#balancer.route(key)?.backends.length ?? 0) > 0);
    this.#budget.retain((key) => this.#balancer.route(key) !== undefined);
    const effects: ConnectionEffect[] = [];
    for (const pending of this.#racing > 0 ? this.#pending.values() : []) {
      const isSlow = pending.task === undefined && hasAttemptInFlight(pending);
      if (isSlow) effects.push(...this.#next(now, pending));
    }
    effects.push(...this.#newRounds(now, this.#waiting.all()));
    this.#usage.forgetAllUnused();
    return effects;
  }

  wake(now: Instant): readonly ConnectionEffect[] {
    const effects: ConnectionEffect[] = [];
    for (const key of this.#overdue.take(now)) effects.push(...this.#timedOut(now, key));
    for (const id of this.#races.take(now)) effects.push(...this.#overtake(now, id));
    if (now >= (this.#releaseTickAt ?? Infinity)) effects.push(...this.#tickReleases(now));
    effects.push(...this.#newRounds(now, this.#waiting.take(now)));
    return effects;
  }

  wakeAt(): Instant | undefined {
    const tries = earliest(this.#races.first(), this.#overdue.first());
    const tickAt = this.#releases.size > 0 ? this.#releaseTickAt : undefined;
    const at = earliest(tries, earliest(this.#waiting.first(), tickAt));
    return at === undefined ? undefined : instant(Math.ceil(at / GRID_MS) * GRID_MS);
  }

  counts(): { readonly waiting: number; readonly connecting: number; readonly active: number } {
    let waiting = this.#waiting.size();
    for (const release of this.#releases.values()) waiting += release.size;
    return { waiting, connecting: this.#pending.size - waiting, active: this.#active.size };
  }

  #spendRetry({ route, retries, client }: Active, isFree: boolean): boolean {
    if (retries >= RETRIES_MAX || client.pinnedTo !== undefined) return false; // C10
    return isFree || this.#budget.spend(route); // C5, C8
  }

  #retry(now: Instant, id: number, active: Active): readonly ConnectionEffect[] {
    this.#count(active.route, "retries");
    const pending = this.#reopen(id, active);
    pending.last = active.task;
    pending.retries += 1;
    return this.#enqueue(now, pending);
  }

  #reopen(id: number, active: Active): PendingConnection {
    this.#usage.get(active.route).pending += 1;
    const pending = createPendingConnection(id, active.route, active.client);
    pending.attempt = active.attempt;
    pending.retries = active.retries;
    return pending;
  }

  #enqueue(now: Instant, pending: PendingConnection): readonly ConnectionEffect[] {
    this.#pending.set(pending.id, pending);
    return this.#next(now, pending);
  }

  /** Tries the round's next backend. Waits if none is left and no attempt is in progress. */
  #next(now: Instant, pending: PendingConnection): readonly ConnectionEffect[] {
    const route = this.#balancer.route(pending.route);
    const found = route === undefined ? undefined : this.#pick(now, route, pending);
    if (route === undefined || found === undefined) {
      return hasAttemptInFlight(pending) ? [] : this.#wait(now, pending);
    }
    const { id } = pending;
    const { taskId, target } = found;
    pending.attempt += 1;
    pending.task = taskId;
    pending.triedAt = now;
    this.#races.put(id, now);
    const { attempt } = pending;
    const asProxy = pending.client.isChecked === true && route.options.usesProxyAddress === true;
    return [{ kind: "connect", id, attempt, taskId, service: route.serviceName, target, asProxy }];
  }

  #pick(now: Instant, route: PortRoute, pending: PendingConnection): ChosenTask | undefined {
    const { pinnedTo } = pending.client;
    if (pinnedTo !== undefined) {
      const target = pending.last === undefined ? this.#resolve.pinned(route, pinnedTo) : undefined;
      pending.last = pinnedTo; // C10
      return target && { taskId: pinnedTo, target };
    }
    for (;;) {
      if (pending.last !== undefined) {
        pending.tried ??= new Set();
        pending.tried.add(pending.last);
      }
      const tried = pending.tried ?? NO_TASKS;
      const pick = this.#balancer.pick(pending.route, now, tried, pending.client);
      if (pick === undefined) return undefined;
      const { taskId } = pick.backend;
      pending.last = taskId;
      const target = this.#resolve.picked(now, pick, pending.client);
      if (target !== undefined) return { taskId, target };
    }
  }

  /** The latest attempt is slow: keeps it running and starts another in parallel. */
  #overtake(now: Instant, id: number): readonly ConnectionEffect[] {
    const pending = this.#pending.get(id);
    if (pending?.task === undefined) return [];
    if (!isRaceDue(now, this.#usage.get(pending.route), pending)) {
      this.#races.put(id, now);
      return [];
    }
    this.#overdue.put(`${id}.${pending.attempt}`, now);
    const hold = this.#hold(pending);
    if (pending.slow === undefined) {
      if (this.#racing >= RACES_MAX) return hold;
      pending.slow = new Map();
      this.#racing += 1;
    }
    pending.slow.set(pending.attempt, pending.task);
    pending.task = undefined;
    return [...this.#next(now, pending), ...hold];
  }

  #timedOut(now: Instant, key: string): readonly ConnectionEffect[] {
    const [id = 0, attempt = 0] = key.split(".").map(Number);
    const pending = this.#pending.get(id);
    if (pending === undefined || this.trying(id, attempt) === undefined) return [];
    if (!isTimeoutDue(now, this.#usage.get(pending.route), pending)) {
      this.#overdue.put(key, now);
      return [];
    }
    const effects = this.#failed(now, pending, attempt);
    if (pending.waits) pending.slowRounds += 1;
    return [{ kind: "abort", id, attempt }, ...effects];
  }

  /** Records a failed attempt and tries the next backend, unless a newer attempt is running. */
  #failed(now: Instant, pending: PendingConnection, attempt: number): readonly ConnectionEffect[] {
    const task = this.trying(pending.id, attempt);
    if (task !== undefined) this.#balancer.failed(task, now);
    this.#count(pending.route, "retries");
    this.#overdue.delete(`${pending.id}.${attempt}`);
    if (!this.#drop(pending, attempt)) return [];
    this.#races.delete(pending.id);
    return this.#next(now, pending);
  }

  /** Removes an attempt. True if it was the latest, or if no other is in progress. */
  #drop(pending: PendingConnection, attempt: number): boolean {
    pending.slow?.delete(attempt);
    if (pending.attempt === attempt) pending.task = undefined;
    return pending.attempt === attempt || !hasAttemptInFlight(pending);
  }

  /** Aborts every attempt in progress except `winner`. */
  #losers(pending: PendingConnection, winner: number | undefined): readonly ConnectionEffect[] {
    const { id } = pending;
    const aborts: ConnectionEffect[] = [];
    for (const [attempt] of pending.slow ?? []) {
      this.#overdue.delete(`${id}.${attempt}`);
      if (attempt !== winner) aborts.push({ kind: "abort", id, attempt });
    }
    if (pending.task !== undefined && pending.attempt !== winner) {
      aborts.push({ kind: "abort", id, attempt: pending.attempt });
    }
    return aborts;
  }

  #wait(now: Instant, pending: PendingConnection): readonly ConnectionEffect[] {
    if (this.#active.get(pending.id) !== undefined) return this.stopConnecting(pending.id); // C6
    if (pending.client.pinnedTo !== undefined) return this.#rejectUnavailable(pending); // C10
    const usage = this.#usage.get(pending.route);
    usage.downSince ??= now;
    const until = planWaitEnd(usage.downSince, this.#balancer.route(pending.route));
    if (now >= until || usage.waiting >= PORT_WAITING_MAX) return this.#rejectUnavailable(pending);
    this.#leaveRelease(pending);
    this.#enterWaiting(pending);
    this.#waiting.put(pending.id, now);
    return this.#hold(pending);
  }

  #hold(pending: PendingConnection): readonly ConnectionEffect[] {
    if (pending.isHeld || pending.client.request === undefined) return [];
    pending.isHeld = true;
    return [{ kind: "hold", id: pending.id }];
  }

  /** Ids follow the order of arrival, which the rounds have mixed up. */
  #newRounds(now: Instant, ids: readonly number[]): readonly ConnectionEffect[] {
    const effects = ids.toSorted((a, b) => a - b).flatMap((id) => this.#newRound(now, id));
    for (const release of this.#releases.values()) effects.push(...this.#startTurns(now, release));
    return effects;
  }

  #newRound(now: Instant, id: number): readonly ConnectionEffect[] {
    const pending = this.#pending.get(id);
    if (pending === undefined) return [];
    const route = this.#balancer.route(pending.route);
    if (route === undefined) return this.#rejectUnavailable(pending);
    if (route.backends.length === 0) {
      this.#leaveWaiting(pending);
      return this.#wait(now, pending);
    }

    if (this.#releases.size === 0) this.#releaseTickAt = later(now, RELEASE_TICK_MS);
    const release = this.#releases.get(route.key) ?? new Release(now);
    this.#releases.set(route.key, release);
    this.#waiting.delete(id);
    release.add(pending); // C9
    return [];
  }

  #startTurns(now: Instant, release: Release<PendingConnection>): readonly ConnectionEffect[] {
    const effects: ConnectionEffect[] = [];
    for (let pending = release.takeNext(); pending; pending = release.takeNext()) {
      this.#leaveWaiting(pending);
      effects.push(...this.#next(now, pending));
    }
    return effects;
  }

  #tickReleases(now: Instant): readonly ConnectionEffect[] {
    // A timer fires a little late, and must not make the next tick miss its place on the grid.
    this.#releaseTickAt = instant(now - (now % GRID_MS) + RELEASE_TICK_MS);
    const effects: ConnectionEffect[] = [];
    for (const [key, release] of this.#releases) {
      for (const pending of release.tick(now)) {
        effects.push(...this.#losers(pending, undefined));
        this.#forgetAttempts(pending);
        this.#enterWaiting(pending);
      }
      const { downSince } = this.#usage.get(key);
      if (downSince === undefined || now < planWaitEnd(downSince, this.#balancer.route(key)))
        continue;
      for (const queued of release.listQueued()) effects.push(...this.#rejectUnavailable(queued));
    }
    return effects;
  }

  /** Spares the lookup while no client has waited. */
  #findRelease(route: RouteKey): Release<PendingConnection> | undefined {
    return this.#releases.size === 0 ? undefined : this.#releases.get(route);
  }

  #leaveRelease(pending: PendingConnection): void {
    const release = this.#findRelease(pending.route);
    release?.remove(pending);
    if (release?.isOver() === true) this.#releases.delete(pending.route);
  }

  #rejectUnavailable(pending: PendingConnection): readonly ConnectionEffect[] {
    this.#count(pending.route, "failures");
    if (pending.client.request === undefined) this.#count(pending.route, "connectionFailures");
    this.#settle(pending);
    const service = this.#balancer.route(pending.route)?.serviceName ?? "the service";
    const where = pending.client.pinnedTo === undefined ? "" : " at this replica's address";
    return [buildRejection(pending.id, "down", `no task of ${service} is available${where}`)];
  }

  #settle(pending: PendingConnection): void {
    this.#pending.delete(pending.id);
    this.#leaveWaiting(pending);
    this.#leaveRelease(pending);
    this.#forgetAttempts(pending);
    this.#usage.get(pending.route).pending -= 1;
    this.#usage.forgetUnused(pending.route);
  }

  #forgetAttempts(pending: PendingConnection): void {
    this.#races.delete(pending.id);
    if (pending.slow !== undefined) {
      this.#racing -= 1;
      for (const attempt of pending.slow.keys()) this.#overdue.delete(`${pending.id}.${attempt}`);
    }
    if (this.#overdue.size() > 0) this.#overdue.delete(`${pending.id}.${pending.attempt}`);
    pending.slow = undefined;
    pending.task = undefined;
  }

  #enterWaiting(pending: PendingConnection): void {
    pending.tried = undefined;
    pending.last = undefined;
    pending.waits = true;
    this.#usage.get(pending.route).waiting += 1;
  }

  #leaveWaiting(pending: PendingConnection): void {
    if (!pending.waits) return;
    pending.waits = false;
    this.#waiting.delete(pending.id);
    this.#usage.get(pending.route).waiting -= 1;
  }

  #endActive(now: Instant, id: number): Active | undefined {
    const active = this.#active.get(id);
    if (active === undefined) return undefined;
    this.#active.delete(id);
    this.#findRelease(active.route)?.ended(now, id);
    this.#balancer.count(active.task, active.isRequest, -1);
    this.#usage.get(active.route).active -= 1;
    this.#usage.forgetUnused(active.route);
    return active;
  }

  #count(key: RouteKey, meter: ServiceCounter): void {
    const route: PortRoute | undefined = this.#balancer.route(key);
    if (route !== undefined) this.#counters.add(route.serviceName, meter);
  }
}

export function buildRejection(
  id: number,
  code: RejectCode,
  reason: string,
): Extract<ConnectionEffect, { kind: "reject" }> {
  return { kind: "reject", id, code, reason };
}
