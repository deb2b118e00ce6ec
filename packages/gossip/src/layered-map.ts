/**
 * A copy-on-write map: a shared base plus this map's own changes. Tests simulate many members with
 * the same knowledge, and sharing keeps one copy of it in memory.
 */
export class LayeredMap<K, V> {
  private base: ReadonlyMap<K, V>;
  /** Changes to the base. An undefined value marks a deleted key. */
  private own = new Map<K, V | undefined>();
  private count: number;

  constructor(base: ReadonlyMap<K, V> = new Map<K, V>()) {
    this.base = base;
    this.count = base.size;
  }

  get size(): number {
    return this.count;
  }

  get(key: K): V | undefined {
    const own = this.own.get(key);
    return own !== undefined || this.own.has(key) ? own : this.base.get(key);
  }

  has(key: K): boolean {
    return this.get(key) !== undefined;
  }

  /** True if the value comes from the shared base. Such a value must not be mutated. */
  isShared(key: K): boolean {
    return !this.own.has(key) && this.base.has(key);
  }

  set(key: K, value: V): void {
    if (!this.has(key)) this.count += 1;
    this.own.set(key, value);
  }

  delete(key: K): boolean {
    if (!this.has(key)) return false;
    this.count -= 1;
    if (this.base.has(key)) this.own.set(key, undefined);
    else this.own.delete(key);
    return true;
  }

  /** Yields the keys of the base first, in the base's order. */
  *entries(): IterableIterator<[K, V]> {
    for (const [key, value] of this.base) {
      const now = this.own.has(key) ? this.own.get(key) : value;
      if (now !== undefined) yield [key, now];
    }
    for (const [key, value] of this.own) {
      if (value !== undefined && !this.base.has(key)) yield [key, value];
    }
  }

  *keys(): IterableIterator<K> {
    for (const [key] of this.entries()) yield key;
  }

  *values(): IterableIterator<V> {
    for (const [, value] of this.entries()) yield value;
  }

  /** Returns a map with the same content. The base is rebuilt only if this map has changes. */
  share(): LayeredMap<K, V> {
    if (this.own.size > 0) this.base = new Map(this.entries());
    this.own = new Map();
    return new LayeredMap(this.base);
  }
}
