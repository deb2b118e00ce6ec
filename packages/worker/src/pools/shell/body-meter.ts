/**
 * Counts the memory of a request's body that no task has yet. It is charged to the node's budget,
 * and to the part of that which bodies may take.
 */
import { type BufferBudget, BufferMeter, UNIT_BYTES } from "./buffer-budget.ts";

export class BodyMeter {
  readonly #budget: BufferBudget;
  readonly #service: string;
  readonly #meter = new BufferMeter();
  #bytes = 0;
  #isClosed = false;

  constructor(budget: BufferBudget, service: string) {
    this.#budget = budget;
    this.#service = service;
    this.#meter.open(budget, service);
  }

  /** Like `set`, but false if the bytes do not fit. A body below one unit always fits. */
  maybeSet(heldBytes: number): boolean {
    const grows = heldBytes - this.#bytes >= UNIT_BYTES;
    if (grows && !this.#budget.admitsBody(this.#service)) return false;
    this.set(heldBytes);
    return true;
  }

  set(heldBytes: number): void {
    if (this.#isClosed) return;
    const bytes = heldBytes - (heldBytes % UNIT_BYTES);
    this.#budget.bodies.take(this.#service, bytes - this.#bytes);
    this.#bytes = bytes;
    this.#meter.set(bytes);
  }

  close(): void {
    this.set(0);
    this.#isClosed = true;
    this.#meter.close();
  }
}
