/**
 * Counts what requests show about each task, so that the leader can compare a new version with the
 * old one. Unlike the request metrics, it leaves out failures that say nothing about the task, and
 * includes those that a retry has hidden from the client.
 *
 * A failure is a repeat if the same client's previous request for that method and path failed too,
 * on any task. Repeats are not counted, because one client's retries are not independent. The
 * same holds for a refusal (served-pages.ts).
 */
import type { Refusal } from "@skein/common/model/trial";
import { ArraySet, type ArraySetMember } from "../array-set.ts";
import { hashText } from "../balancing-policies.ts";

/** A client that leaves sooner has changed its mind, and has not given up on the task. */
export const GIVEN_UP_AFTER_MS = 1000;
/** A request is stalled once it has waited this long for the head of its response. */
export const STALLED_AFTER_MS = 5000;
/** After its first request, a task may answer 503 for this long while it warms up. */
export const WARM_UP_MS = 3000;
/** Failures that are remembered to recognize repeats. The oldest is forgotten first. */
export const FAILURES_REMEMBERED_MAX = 4096;
/** A failure is then forgotten, so that successes need no lookup while nothing fails. */
export const FAILURE_REMEMBERED_MS = 60_000;

export interface RequestIdentity {
  readonly service: string;
  readonly task: string;
  readonly client: string;
  readonly method: string;
  /** The path. A query is ignored. */
  readonly target: string;
}

export interface TaskEvidence {
  readonly service: string;
  readonly firstRequestAt: number;
  answered: number;
  failed: number;
  denied: number;
  missing: number;
  stalled: number;
}

/** One request to one task. Its fields belong to `RequestEvidence`. */
export interface WatchedRequest extends ArraySetMember {
  readonly identity: RequestIdentity;
  readonly counts: TaskEvidence;
  sentAt: number;
  /** `repeat` is a stalled request that is not counted. */
  state: "open" | "stalled" | "repeat" | "judged";
}

export class RequestEvidence {
  readonly #tasks = new Map<string, TaskEvidence>();
  readonly #waiting = new ArraySet<WatchedRequest>();
  /** When each kind of request last failed, oldest first. */
  readonly #failures = new Map<number, number>();

  /** A task has accepted a request. Only the first outcome that is reported for it counts. */
  begin(now: number, identity: RequestIdentity): WatchedRequest {
    const { service, task } = identity;
    let counts = this.#tasks.get(task);
    if (counts === undefined) {
      counts = {
        service,
        firstRequestAt: now,
        answered: 0,
        failed: 0,
        denied: 0,
        missing: 0,
        stalled: 0,
      };
      this.#tasks.set(task, counts);
    }
    return { identity, counts, sentAt: Infinity, state: "open", position: 0 };
  }

  /** The request was sent whole, and waits for the head of its response. */
  sent(now: number, request: WatchedRequest): void {
    if (request.state !== "open" || request.sentAt <= now) return;
    request.sentAt = now;
    this.#waiting.add(request);
  }

  responded(now: number, request: WatchedRequest, status: number, refusal?: Refusal): void {
    if (request.state === "judged") return;
    if (status >= 500 && !isWarmingUp(now, request, status)) return this.failed(now, request);

    this.dismiss(request);
    if (refusal && !this.#remember(now, request)) request.counts[refusal] += 1;
    if (status >= 400) return;
    request.counts.answered += 1;
    if (this.#failures.size > 0) this.#failures.delete(hashRequest(request.identity));
  }

  /** The task dropped the request, sent an invalid response, or let it time out. */
  failed(now: number, request: WatchedRequest): void {
    const { state, counts } = request;
    if (state === "judged") return;

    this.dismiss(request);
    const isRepeat = this.#remember(now, request);
    if (state === "stalled" || (state === "open" && !isRepeat)) counts.failed += 1;
  }

  /** The client has left. If that is no failure, the request stays open until `release`. */
  clientLeft(now: number, request: WatchedRequest): void {
    if (hasGivenUp(now, request)) this.failed(now, request);
  }

  /** The request no longer waits. This alone is no evidence. */
  release(request: WatchedRequest): void {
    if (request.state === "stalled" && this.#waiting.has(request)) request.counts.stalled -= 1;
    this.#waiting.delete(request);
  }

  /** Ends the request without counting it. */
  dismiss(request: WatchedRequest): void {
    this.release(request);
    request.state = "judged";
  }

  /** Finds stalled requests, and forgets old failures. Call it about once a second. */
  tick(now: number): void {
    const stalled = [...this.#waiting].filter(
      ({ state, sentAt }) => state === "open" && now - sentAt >= STALLED_AFTER_MS,
    );
    for (const request of stalled.toSorted((a, b) => a.sentAt - b.sentAt)) {
      request.state = this.#remember(now, request) ? "repeat" : "stalled";
      if (request.state === "stalled") request.counts.stalled += 1;
    }

    for (const [key, failedAt] of this.#failures) {
      if (now - failedAt < FAILURE_REMEMBERED_MS) break;
      this.#failures.delete(key);
    }
  }

  /** The counts by task id. Later calls change them in place. */
  read(now: number): ReadonlyMap<string, Readonly<TaskEvidence>> {
    this.tick(now);
    return this.#tasks;
  }

  /** Forgets all other tasks. */
  retain(tasks: ReadonlySet<string>): void {
    for (const task of this.#tasks.keys()) if (!tasks.has(task)) this.#tasks.delete(task);
  }

  /** Returns true if the failure is a repeat. */
  #remember(now: number, { identity }: WatchedRequest): boolean {
    const key = hashRequest(identity);
    const isRepeat = this.#failures.delete(key);
    this.#failures.set(key, now);
    if (this.#failures.size > FAILURES_REMEMBERED_MAX) {
      const [oldest = key] = this.#failures.keys();
      this.#failures.delete(oldest);
    }
    return isRepeat;
  }
}

export function hasGivenUp(leftAt: number, { sentAt }: WatchedRequest): boolean {
  return leftAt - sentAt >= GIVEN_UP_AFTER_MS;
}

/** True for a 503 that is no evidence, because the request's task has only just begun to serve. */
export function isWarmingUp(now: number, { counts }: WatchedRequest, status: number): boolean {
  return status === 503 && now - counts.firstRequestAt < WARM_UP_MS;
}

/** A hash, because a path can be long. A collision misjudges only one request. */
function hashRequest({ service, client, method, target }: RequestIdentity): number {
  return hashText(`${service} ${client} ${method} ${target.split("?", 1)[0]}`);
}
