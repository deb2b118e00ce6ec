/** The state of a client that has no backend yet, and the timing of its attempts. */
import type { TaskId } from "@skein/common/ids";
import type { Transport } from "@skein/common/model/routes";
import { addDelaySample, createRecentMax, recentMaxMs } from "@skein/common/recent-max";
import type { Instant } from "@skein/common/time";
import {
  BACKEND_WAIT_MS,
  BUSY_BACKEND_WAIT_MS,
  CONNECT_HEDGE_DELAY_MS,
  CONNECT_TIMEOUT_MS,
} from "../limits.ts";
import type { ClientInfo, PortRoute, RouteKey } from "./balancer.ts";
import type { RouteUsage } from "./route-usage.ts";

/** The longest timeout of a connection attempt, to which it grows while a route is slow. */
export const CONNECT_TIMEOUT_MS_MAX = 4000;
/** How long a slow connection lengthens the deadlines of its route. */
export const CONNECT_SLOW_WINDOW_MS = 10_000;

/** A client's connection or request. `id` is new for every connection, request and stream. */
export interface ClientRequest extends ClientInfo {
  readonly id: number;
  readonly publishedPort: number;
  /** Absent: TCP. */
  readonly transport?: Transport;
  /** The client can send the task no header that the ingress has not checked. */
  readonly isChecked?: boolean;
  /** The one task of this node that may serve the client (connections.ts, C10). */
  readonly pinnedTo?: TaskId | undefined;
}

/** A client's connection or request that has no backend yet, with its attempts. */
export interface PendingConnection {
  readonly id: number;
  readonly route: RouteKey;
  readonly client: ClientRequest;
  /** Tasks tried in this round. The latest, `last`, is added only if a retry is needed. */
  tried: Set<TaskId> | undefined;
  last: TaskId | undefined;
  /** The number of the latest attempt. `task` is set while that attempt is in progress. */
  attempt: number;
  task: TaskId | undefined;
  /** When the latest attempt began. */
  triedAt: number;
  /** The number of rounds that ended with a timeout. */
  slowRounds: number;
  /** How often it has left a task that had accepted it. */
  retries: number;
  /** Earlier attempts that are still in progress. */
  slow: Map<number, TaskId> | undefined;
  waits: boolean;
  /** The effect `hold` has been emitted for the request. */
  isHeld: boolean;
}

/** Lists each field, because an object spread would double the cost. Runs for every request. */
export function createPendingConnection(
  id: number,
  route: RouteKey,
  client: ClientRequest,
): PendingConnection {
  return {
    id,
    route,
    client,
    tried: undefined,
    last: undefined,
    attempt: 0,
    task: undefined,
    triedAt: 0,
    slowRounds: 0,
    retries: 0,
    slow: undefined,
    waits: false,
    isHeld: false,
  };
}

export function hasAttemptInFlight(pending: PendingConnection): boolean {
  return pending.task !== undefined || (pending.slow?.size ?? 0) > 0;
}

/**
 * Records how long the client's latest attempt had lasted when an attempt succeeded. Deadlines grow
 * while a route is slow. With fixed ones, a node that is short of CPU tries every backend for every
 * client, and aborts attempts just before they succeed, which keeps it slow after the cause ends.
 * Only a slow success counts for the route, so a dead backend does not delay others' failover.
 */
export function recordConnectTime(
  now: Instant,
  usage: RouteUsage,
  { triedAt }: PendingConnection,
): void {
  const tookMs = now - triedAt;
  if (2 * tookMs <= CONNECT_HEDGE_DELAY_MS) return;
  usage.connectTimes ??= createRecentMax();
  addDelaySample(usage.connectTimes, now, tookMs, CONNECT_SLOW_WINDOW_MS);
}

/** False while the latest attempt has taken less than twice as long as recent successful ones. */
export function isRaceDue(
  now: Instant,
  usage: RouteUsage,
  { triedAt }: PendingConnection,
): boolean {
  return now - triedAt >= Math.min(2 * slowestMs(now, usage), CONNECT_TIMEOUT_MS_MAX / 2);
}

/** Called once the usual timeout has passed. Each round that timed out doubles the next one's. */
export function isTimeoutDue(now: Instant, usage: RouteUsage, pending: PendingConnection): boolean {
  const timeoutMs = Math.max(
    CONNECT_TIMEOUT_MS * 2 ** pending.slowRounds,
    4 * slowestMs(now, usage),
  );
  if (timeoutMs === CONNECT_TIMEOUT_MS) return true;
  return now - pending.triedAt >= Math.min(timeoutMs, CONNECT_TIMEOUT_MS_MAX);
}

function slowestMs(now: Instant, { connectTimes }: RouteUsage): number {
  return connectTimes === undefined ? 0 : recentMaxMs(connectTimes, now);
}

/** When the route's waiting clients are rejected, if its outage began at `downSince`. */
export function planWaitEnd(downSince: Instant, route: PortRoute | undefined): number {
  const waitMs = route?.backends[0]?.suspect === "busy" ? BUSY_BACKEND_WAIT_MS : BACKEND_WAIT_MS;
  return Math.max(downSince + waitMs, route?.wait?.until ?? 0);
}
