/**
 * Decides when a client's TLS handshake starts.
 *
 * libuv accepts one connection per port in each turn of the event loop. A handshake and its
 * requests make a turn long, so a crowd would wait in the kernel, ahead of the clients of other
 * services. Accepting therefore comes first, and the crowd waits here, where its service is known.
 *
 * Invariants:
 * H1. A handshake starts once, unless it is cancelled. None is refused.
 * H2. Those of one service start in order, and the services take turns.
 * H3. Each service that waits starts one in every PERIOD_MS, however many clients arrive.
 */
import { SharedPool } from "../pools/shared-pool.ts";
import { TLS_HANDSHAKE_QUEUE_MAX } from "./http/limits.ts";

const PERIOD_MS = 100;
/** A turn makes up for this many that only accepted. More would hold up the next client. */
const CATCH_UP_MAX = 8;

export class HandshakeQueue<Handshake> {
  readonly #places = new SharedPool(TLS_HANDSHAKE_QUEUE_MAX);
  /** By service, with the next to start first. Has no empty entries. */
  readonly #waiting = new Map<string, Set<Handshake>>();
  /** The services that have started a handshake in this period. */
  readonly #served = new Set<string>();
  #periodEnd = 0;
  #hasAccepted = false;
  #acceptingTurns = 0;

  get size(): number {
    return this.#places.used;
  }

  /** A TLS port has accepted a connection in this turn, so more may wait in the kernel. */
  accepted(): void {
    this.#hasAccepted = true;
  }

  add(service: string, handshake: Handshake): void {
    this.#waiting.set(service, (this.#waiting.get(service) ?? new Set<Handshake>()).add(handshake));
    this.#places.take(service);
  }

  /** Does nothing unless the handshake waits. */
  cancel(service: string, handshake: Handshake): void {
    const queue = this.#waiting.get(service);
    if (queue?.delete(handshake) === true) this.#places.release(service);
    if (queue?.size === 0) this.#waiting.delete(service);
  }

  /** Returns the handshakes that start now. */
  endTurn(now: number): readonly Handshake[] {
    if (now >= this.#periodEnd) {
      this.#served.clear();
      this.#periodEnd = now + PERIOD_MS;
    }

    const started: Handshake[] = [];
    for (const service of [...this.#waiting.keys()]) {
      if (!this.#served.has(service)) this.#take(service, started); // H3
      while (this.#isOverfull(service)) this.#take(service, started); // H1
    }

    const count = this.#hasAccepted ? 0 : 1 + Math.min(this.#acceptingTurns, CATCH_UP_MAX);
    // H2. The loop meets a service again after it has moved to the end.
    for (const service of this.#waiting.keys()) {
      if (started.length >= count) break;
      this.#take(service, started);
    }

    this.#acceptingTurns = this.#hasAccepted ? this.#acceptingTurns + 1 : 0;
    this.#hasAccepted = false;
    return started;
  }

  #isOverfull(service: string): boolean {
    return this.#waiting.has(service) && !this.#places.hasRoom(service);
  }

  #take(service: string, into: Handshake[]): void {
    const queue = this.#waiting.get(service);
    const [oldest] = queue ?? [];
    if (queue === undefined || oldest === undefined) return;

    into.push(oldest);
    this.#served.add(service);
    this.cancel(service, oldest);
    if (this.#waiting.delete(service)) this.#waiting.set(service, queue);
  }
}
