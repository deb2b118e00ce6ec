/**
 * Deadlines that all have the same delay. Insertion order is therefore deadline order, so a linked
 * list needs no sorting or search.
 */
import { type Instant, later } from "@skein/common/time";

interface Deadline<Key> {
  readonly key: Key;
  readonly at: Instant;
  previous: Deadline<Key> | undefined;
  next: Deadline<Key> | undefined;
}

/** A `Map` or an `IdMap`. */
interface DeadlineIndex<Key> {
  readonly size: number;
  get(key: Key): Deadline<Key> | undefined;
  set(key: Key, deadline: Deadline<Key>): void;
  delete(key: Key): boolean;
}

export class DeadlineQueue<Key> {
  readonly #delayMs: number;
  readonly #index: DeadlineIndex<Key>;
  #first: Deadline<Key> | undefined;
  #last: Deadline<Key> | undefined;

  constructor(delayMs: number, index: DeadlineIndex<Key> = new Map()) {
    this.#delayMs = delayMs;
    this.#index = index;
  }

  put(key: Key, now: Instant): void {
    this.delete(key);
    const deadline = { key, at: later(now, this.#delayMs), previous: this.#last, next: undefined };
    if (this.#last === undefined) this.#first = deadline;
    else this.#last.next = deadline;
    this.#last = deadline;
    this.#index.set(key, deadline);
  }

  delete(key: Key): boolean {
    const deadline = this.#index.get(key);
    if (deadline === undefined) return false;
    const { previous, next } = deadline;
    if (previous === undefined) this.#first = next;
    else previous.next = next;
    if (next === undefined) this.#last = previous;
    else next.previous = previous;
    // A deleted entry in the old generation would keep all its successors alive.
    deadline.next = undefined;
    return this.#index.delete(key);
  }

  size(): number {
    return this.#index.size;
  }

  all(): readonly Key[] {
    const keys: Key[] = [];
    for (let entry = this.#first; entry !== undefined; entry = entry.next) keys.push(entry.key);
    return keys;
  }

  first(): Instant | undefined {
    return this.#first?.at;
  }

  /** Removes and returns the keys that are due. */
  take(now: Instant): readonly Key[] {
    const keys: Key[] = [];
    while (this.#first !== undefined && this.#first.at <= now) {
      keys.push(this.#first.key);
      this.delete(this.#first.key);
    }
    return keys;
  }
}
