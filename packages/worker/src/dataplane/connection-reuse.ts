/**
 * Decides whether a request that cannot be retried may use an idle connection to a task on another
 * node. A request is lost if the task closes the connection before it reads it. So a connection is
 * used only where the task has been seen to keep one open (docs/internals/ingress.md).
 *
 * Invariants:
 * R1. Another connection has served at least as many requests, and then stayed open for
 *     REUSE_OBSERVED_MS.
 * R2. When the task's node writes the request, it wrote the previous one at most REUSE_AGE_MS_MAX
 *     ago. The task's idle timer cannot have started before that.
 * R3. The task has never closed a connection sooner than REUSE_OBSERVED_MS without saying so.
 */

/** How long an idle connection must stay open to show that its task keeps connections. */
export const REUSE_OBSERVED_MS = 500;
/** The other half of the observed time is left for the task to read the request. */
export const REUSE_AGE_MS_MAX = REUSE_OBSERVED_MS / 2;

/** What one node has seen of one port of a task. */
export class KeepAliveHistory {
  #requestsMax = 0;
  #closesEarly = false;

  /**
   * For a connection that has served `requests`, the last of which was sent `ageMs` ago. That age
   * includes a round trip, and a ping may take another. The task's node would then refuse (R2).
   */
  allowsReuse(requests: number, ageMs: number): boolean {
    if (this.#closesEarly || requests === 0) return false; // R3
    return requests <= this.#requestsMax && 2 * ageMs <= REUSE_AGE_MS_MAX; // R1
  }

  /** True if it would allow more reuse to see such a connection stay open. */
  needsObserving(requests: number): boolean {
    return !this.#closesEarly && requests > this.#requestsMax;
  }

  /** A connection has stayed open for REUSE_OBSERVED_MS after `requests`. */
  stayedOpen(requests: number): void {
    this.#requestsMax = Math.max(this.#requestsMax, requests);
  }

  /** The task closed a connection within REUSE_OBSERVED_MS of a response that had left it open. */
  closedEarly(): void {
    this.#closesEarly = true;
  }
}
