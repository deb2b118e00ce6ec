/** A binary heap whose top item may change in place, as the best node does when it gets a task. */
export class Heap<Item> {
  readonly #items: Item[];
  readonly #before: (a: Item, b: Item) => boolean;

  /**
   * Takes ownership of `items`. `before` must be a strict total order; otherwise the result depends
   * on the order of earlier operations.
   */
  constructor(items: Item[], before: (a: Item, b: Item) => boolean) {
    this.#items = items;
    this.#before = before;
    for (let index = (items.length >> 1) - 1; index >= 0; index -= 1) this.#sink(index);
  }

  get size(): number {
    return this.#items.length;
  }

  top(): Item | undefined {
    return this.#items[0];
  }

  add(item: Item): void {
    const items = this.#items;
    let hole = items.length;
    while (hole > 0) {
      const parentIndex = (hole - 1) >> 1;
      const parent = items[parentIndex];
      if (parent === undefined || !this.#before(item, parent)) break;
      items[hole] = parent;
      hole = parentIndex;
    }
    items[hole] = item;
  }

  /** Restores the heap order after the top item has changed. */
  topChanged(): void {
    this.#sink(0);
  }

  removeTop(): void {
    const last = this.#items.pop();
    if (last === undefined || this.#items.length === 0) return;
    this.#items[0] = last;
    this.#sink(0);
  }

  #sink(start: number): void {
    const items = this.#items;
    const item = items[start];
    if (item === undefined) return;
    let hole = start;
    for (;;) {
      let childIndex = 2 * hole + 1;
      let child = items[childIndex];
      const right = items[childIndex + 1];
      if (child === undefined) break;
      if (right !== undefined && this.#before(right, child)) {
        child = right;
        childIndex += 1;
      }
      if (!this.#before(child, item)) break;
      items[hole] = child;
      hole = childIndex;
    }
    items[hole] = item;
  }
}
