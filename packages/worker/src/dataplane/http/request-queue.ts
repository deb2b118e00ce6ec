/**
 * Decides when a request starts, and which requests an overloaded node sheds.
 *
 * Only a few requests start in one turn of the event loop. Turns then stay short, and the excess
 * waits here, where its age is known, and not in the kernel. A thread with spare time empties the
 * queue at once, so a slow task causes no shedding.
 *
 * Invariants:
 * Q1. A request is shed when it arrives, or never. The others start once, in order.
 * Q2. Nothing is shed while fewer than HTTP_QUEUE_SHORT requests wait, however slow the node is.
 * Q3. An overloaded node keeps its queue that short, until it has shed nothing for CALM_MS.
 */
import { HTTP_QUEUE_MAX, HTTP_QUEUE_SHORT, HTTP_QUEUE_WAIT_MS_MAX } from "./limits.ts";

const STARTS_PER_TURN = 64;
/** libuv accepts one connection per port and turn, so further ones need a quick next turn. */
const STARTS_AFTER_ACCEPT = 2;
/** Shedding takes time too. This many sheds allow another start, or a flood would leave no time. */
const SHEDS_PER_START = 7;
/** Many clients that connect at once are no overload yet. */
const ACCEPTING_MS_MAX = 1000;
const CALM_MS = 1000;

export class RequestQueue<Request> {
  readonly #waiting: { readonly request: Request; readonly since: number }[] = [];
  #turn = { starts: 0, sheds: 0, hasAccepted: false };
  /** Every turn since then has accepted a connection, so others wait in the kernel. */
  #acceptingSince: number | undefined;
  #shedAt = Number.NEGATIVE_INFINITY;

  isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** A published port has accepted a connection in this turn. */
  accepted(): void {
    this.#turn.hasAccepted = true;
  }

  /** Call once for each new request, and `add` it unless it is shed. */
  shedsNext(now: number): boolean {
    const { length } = this.#waiting;
    if (length < HTTP_QUEUE_SHORT) return false; // Q2

    const isOverloaded =
      now - this.#shedAt < CALM_MS || // Q3
      length >= HTTP_QUEUE_MAX ||
      now - (this.#waiting[0]?.since ?? now) > HTTP_QUEUE_WAIT_MS_MAX ||
      now - (this.#acceptingSince ?? now) > ACCEPTING_MS_MAX;
    if (!isOverloaded) return false;

    this.#shedAt = now;
    this.#turn.sheds += 1;
    return true;
  }

  add(now: number, request: Request): "starts" | "waits" {
    if (this.isEmpty() && this.#turn.starts < STARTS_PER_TURN) {
      this.#turn.starts += 1;
      return "starts";
    }

    this.#waiting.push({ request, since: now });
    return "waits";
  }

  /** Returns the requests that start now. */
  endTurn(now: number): readonly Request[] {
    const { hasAccepted, sheds } = this.#turn;
    this.#turn = { starts: 0, sheds: 0, hasAccepted: false };

    const usual = hasAccepted ? STARTS_AFTER_ACCEPT : STARTS_PER_TURN;
    const count = Math.min(usual + Math.floor(sheds / SHEDS_PER_START), HTTP_QUEUE_SHORT);
    const started = this.#waiting.splice(0, count);

    this.#acceptingSince =
      hasAccepted && !this.isEmpty() ? (this.#acceptingSince ?? now) : undefined;
    return started.map(({ request }) => request);
  }
}
