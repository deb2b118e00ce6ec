/**
 * Decides when the requests of one HTTP/2 client start while their service is short of memory. A
 * browser asks for all photos of a page at once. If its line is full, starting them brings it no
 * byte sooner, and each response fills buffers in the proxy, the kernel and the task.
 *
 * Invariants:
 * A1. A request waits only for its own client, and is never refused.
 * A2. A waiting request starts at least every PAUSE_MS_MAX, even if no open one ever ends.
 * A3. A response that the client takes at once starts two waiting requests, as in TCP's slow start.
 */
import { type Allowance, LEAST_ALLOWANCE } from "../../pools/buffer-allowance.ts";

/** One response is sent while the task prepares the next. */
const OPEN_MIN = 2;
/** The time that open requests get to fill the client's line, before more start. */
const PROBE_MS = 900;
const PAUSE_MS_MAX = 15_000;
/** A response counts as taken at once if its last byte passes this soon after its first. */
const AT_ONCE_MS = 100;

export interface ClientLine {
  /** The client takes no more bytes of any response now. */
  readonly isFull: boolean;
  /** Its responses that have stated a large length, and that it still reads. */
  readonly downloads: number;
  /** That of the next request's service. */
  readonly allowance: Allowance;
}

export class ClientPacer<Request> {
  readonly #readLine: (next: Request) => ClientLine;
  readonly #waiting = new Set<Request>();
  #open = 0;
  #openMax = OPEN_MIN;
  #probedAt = 0;
  #startedAt = 0;
  /** The last response since the last probe was taken at once. */
  #keepsUp = false;

  constructor(readLine: (next: Request) => ClientLine) {
    this.#readLine = readLine;
  }

  add(now: number, request: Request, isPaced: boolean): "starts" | "waits" {
    if (!isPaced || this.#open < this.#openMax) {
      this.#open += 1;
      return "starts";
    }

    if (this.#waiting.size === 0) this.#probedAt = this.#startedAt = now;
    this.#waiting.add(request);
    return "waits";
  }

  /**
   * The request has ended. `sendingMs` is the time from its response's first byte to the last, and
   * absent without a whole response. Returns the requests that start now.
   */
  remove(now: number, request: Request, sendingMs = Infinity): readonly Request[] {
    if (this.#waiting.delete(request)) return this.#take(now, this.#openMax - this.#open);

    const [next] = this.#waiting;
    this.#keepsUp = next !== undefined && sendingMs <= AT_ONCE_MS && !this.#readLine(next).isFull;
    if (this.#keepsUp) this.#openMax = Math.max(this.#openMax, this.#open) + 1; // A3
    this.#open -= 1;
    return this.#take(now, this.#openMax - this.#open);
  }

  /** Call about once a second. Returns the requests that start now. */
  tick(now: number): readonly Request[] {
    const [next] = this.#waiting;
    if (next === undefined || now - this.#probedAt < PROBE_MS) return [];

    this.#probedAt = now;
    this.#openMax = this.#chooseOpenMax(this.#readLine(next));
    this.#keepsUp = false;

    const isOverdue = now - this.#startedAt >= PAUSE_MS_MAX; // A2
    return this.#take(now, Math.max(this.#openMax - this.#open, isOverdue ? 1 : 0));
  }

  #chooseOpenMax({ isFull, downloads, allowance }: ClientLine): number {
    if (isFull) return OPEN_MIN;
    if (this.#keepsUp) return this.#openMax;

    // A line also looks free while the node, its link or the kernel's TCP memory holds up
    // responses. If a crowd opened more downloads then, it would deepen that shortage.
    const isShort = allowance === LEAST_ALLOWANCE && downloads >= OPEN_MIN;
    return isShort ? OPEN_MIN : 2 * this.#open;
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
