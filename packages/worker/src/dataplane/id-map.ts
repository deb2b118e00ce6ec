/**
 * A map for short-lived entries whose keys come from a counter. A `Map` reallocates its table after
 * every few deletions. V8 puts those tables in the old generation, where they keep finished
 * requests alive until a full collection. Here the low bits of an id select a slot in an array, and
 * an entry moves to a `Map` only if a later id needs its slot.
 */

/** A power of two, and more than the requests that usually begin while one is in progress. */
export const ID_MAP_SLOTS = 1024;

export class IdMap<Value extends object> {
  readonly #ids = new Float64Array(ID_MAP_SLOTS).fill(Number.NaN);
  readonly #values = Array.from<Value | undefined>({ length: ID_MAP_SLOTS });
  readonly #overflow = new Map<number, Value>();
  #usedSlots = 0;

  get size(): number {
    return this.#usedSlots + this.#overflow.size;
  }

  get(id: number): Value | undefined {
    const slot = id & (ID_MAP_SLOTS - 1);
    return this.#ids[slot] === id ? this.#values[slot] : this.#overflow.get(id);
  }

  set(id: number, value: Value): void {
    this.delete(id);
    const slot = id & (ID_MAP_SLOTS - 1);
    const previous = this.#values[slot];
    if (previous === undefined) this.#usedSlots += 1;
    else this.#overflow.set(this.#ids[slot] ?? Number.NaN, previous);
    this.#ids[slot] = id;
    this.#values[slot] = value;
  }

  delete(id: number): boolean {
    const slot = id & (ID_MAP_SLOTS - 1);
    if (this.#ids[slot] !== id) return this.#overflow.size > 0 && this.#overflow.delete(id);
    this.#ids[slot] = Number.NaN;
    this.#values[slot] = undefined;
    this.#usedSlots -= 1;
    return true;
  }

  /** A copy, in the order of the ids. */
  values(): readonly Value[] {
    const ids = [...this.#overflow.keys(), ...this.#ids.filter((id) => !Number.isNaN(id))];
    return ids.toSorted((a, b) => a - b).flatMap((id) => this.get(id) ?? []);
  }
}
