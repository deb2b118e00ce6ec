/**
 * Decides when the requests of one HTTP/2 client start while their service is short of memory. A
 * browser asks for all photos of a page at once. If its line is full, starting them brings it no
 * byte sooner, and each response fills buffers in the proxy, the kernel and the task.
 *
 * Invariants:
 * A1. A request waits only for its own client, and is never refused.
 * A2. A waiting request starts at least every PAUSE_MS_MAX, even if no open one ever ends.
 */
import { type Allowance, LEAST_ALLOWANCE } from "../../pools/buffer-allowance.ts";

/** One response is sent while the task prepares the next. */
const OPEN_MIN = 2;
/** The time that open requests get to fill the client's line, before more start. */
const PROBE_MS = 900;
const PAUSE_MS_MAX = 15_000;

export interface ClientLine {
  /** The client takes no more bytes of any response now. */
  readonly isFull: boolean;
  /** Its responses that have stated a large length, and that it still reads. */
  readonly downloads: number;
  /** That of the next request's service. */
  readonly allowance: Allowance;
}

export class ClientPacer<Request> {
  readonly #waiting = new Set<Request>();
  #open = 0;
  #openMax = OPEN_MIN;
  #probedAt = 0;
  #startedAt = 0;

  add(now: number, request: Request, isPaced: boolean): "starts" | "waits" {
    if (!isPaced || this.#open < this.#openMax) {
      this.#open += 1;
      return "starts";
    }

    if (this.#waiting.size === 0) this.#probedAt = this.#startedAt = now;
    this.#waiting.add(request);
    return "waits";
  }

  /** The request has ended, or its client has cancelled it. Returns those that start now. */
  remove(now: number, request: Request): readonly Request[] {
    if (!this.#waiting.delete(request)) this.#open -= 1;
    return this.#take(now, this.#openMax - this.#open);
  }

  /** Call about once a second. Returns the requests that start now. */
  tick(now: number, readLine: (next: Request) => ClientLine): readonly Request[] {
    const [next] = this.#waiting;
    if (next === undefined || now - this.#probedAt < PROBE_MS) return [];

    this.#probedAt = now;
    this.#openMax = hasEnough(readLine(next)) ? OPEN_MIN : 2 * this.#open;

    const isOverdue = now - this.#startedAt >= PAUSE_MS_MAX; // A2
    return this.#take(now, Math.max(this.#openMax - this.#open, isOverdue ? 1 : 0));
  }

  #take(now: number, count: number): readonly Request[] {
    if (this.#waiting.size === 0 || count <= 0) return [];

    const started = [...this.#waiting].slice(0, count);
    for (const request of started) this.#waiting.delete(request);
    this.#open += started.length;
    this.#startedAt = now;
    return started;
  }
}

/**
 * A line also looks free while the node, its link or the kernel's TCP memory holds up responses.
 * If a crowd opened more downloads then, it would deepen that shortage, and open still more.
 */
function hasEnough({ isFull, downloads, allowance }: ClientLine): boolean {
  return isFull || (allowance === LEAST_ALLOWANCE && downloads >= OPEN_MIN);
}
