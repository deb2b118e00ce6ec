/**
 * Decides when a request starts, and which requests an overloaded node sheds.
 *
 * Only a few requests start in one turn of the event loop. Turns then stay short, and the excess
 * waits here, where its age is known, and not in the kernel. A thread with spare time empties the
 * queue at once, so a slow task or a slow client causes no shedding.
 *
 * Invariants:
 * Q1. A request starts or is shed, once. Those of one service start in order.
 * Q2. A request is shed only after HTTP_QUEUE_WAIT_MS_MAX, or if its service has no place left.
 * Q3. The services that wait start one request each, in round robin.
 */
import { SharedPool } from "../../pools/shared-pool.ts";
import { HTTP_QUEUE_MAX, HTTP_QUEUE_WAIT_MS_MAX } from "./limits.ts";

const STARTS_PER_TURN = 64;
/** libuv accepts one connection per port and turn, so further ones need a quick next turn. */
const STARTS_AFTER_ACCEPT = 2;
/** Shedding takes time too. This many sheds allow another start, or a flood would leave no time. */
const SHEDS_PER_START = 7;
/** Keeps a turn short, however many requests were shed. */
const STARTS_PER_TURN_MAX = 256;

interface Waiting<Request> {
  readonly request: Request;
  readonly deadline: number;
}

export class RequestQueue<Request> {
  readonly places = new SharedPool(HTTP_QUEUE_MAX);
  /** By service, with the next to start first. Has no empty entries. */
  readonly #waiting = new Map<string, Waiting<Request>[]>();
  #turn = { starts: 0, sheds: 0, hasAccepted: false };

  isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  hasOverdue(now: number): boolean {
    for (const [oldest] of this.#waiting.values()) {
      if (oldest !== undefined && oldest.deadline <= now) return true;
    }
    return false;
  }

  /** A published port has accepted a connection in this turn. */
  accepted(): void {
    this.#turn.hasAccepted = true;
  }

  /** True if a new request starts at once, whatever its service. */
  maybeStart(): boolean {
    if (!this.isEmpty() || this.#turn.starts >= STARTS_PER_TURN) return false;
    this.#turn.starts += 1;
    return true;
  }

  /** True if a new request of the service is shed at once. */
  maybeShed(service: string): boolean {
    if (this.places.hasRoom(service)) return false; // Q2
    this.#turn.sheds += 1;
    return true;
  }

  /** Adds a new request that has neither started nor been shed. */
  add(now: number, service: string, request: Request): void {
    const waiting = { request, deadline: now + HTTP_QUEUE_WAIT_MS_MAX };
    const queue = this.#waiting.get(service);
    if (queue === undefined) this.#waiting.set(service, [waiting]);
    else queue.push(waiting);
    this.places.take(service);
  }

  /** An overdue request still starts if it is next. */
  endTurn(now: number): Readonly<Record<"started" | "overdue", readonly Request[]>> {
    const { hasAccepted, sheds } = this.#turn;
    const usual = hasAccepted ? STARTS_AFTER_ACCEPT : STARTS_PER_TURN;
    const count = Math.min(usual + Math.floor(sheds / SHEDS_PER_START), STARTS_PER_TURN_MAX);

    const started = this.#takeNext(count);
    const overdue = this.#takeOverdue(now);
    this.#turn = { starts: 0, sheds: overdue.length, hasAccepted: false };
    return { started, overdue };
  }

  /** Q3. The loop meets a service again after it has moved to the end. */
  #takeNext(count: number): readonly Request[] {
    const taken: Request[] = [];
    for (const [service, queue] of this.#waiting) {
      if (taken.length === count) break;
      this.#take(service, this.#waiting.size === 1 ? count - taken.length : 1, taken);
      if (this.#waiting.delete(service)) this.#waiting.set(service, queue);
    }
    return taken;
  }

  #takeOverdue(now: number): readonly Request[] {
    const taken: Request[] = [];
    for (const [service, queue] of this.#waiting) {
      const timely = queue.findIndex(({ deadline }) => deadline > now); // Q2
      if (timely !== 0) this.#take(service, timely < 0 ? queue.length : timely, taken);
    }
    return taken;
  }

  #take(service: string, count: number, into: Request[]): void {
    const queue = this.#waiting.get(service) ?? [];
    const oldest = queue.splice(0, count);
    for (const { request } of oldest) into.push(request);

    this.places.release(service, oldest.length);
    if (queue.length === 0) this.#waiting.delete(service);
  }
}
