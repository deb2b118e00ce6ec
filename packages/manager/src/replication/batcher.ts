/** Collects items and delivers them together at the end of the current event loop turn. */
export class Batcher<Item> {
  readonly #soon: ((what: () => void) => void) | undefined;
  readonly #deliver: (items: readonly Item[]) => void;
  #items: Item[] = [];

  /** Without `soon`, each item is delivered immediately, in a batch of one. */
  constructor(
    soon: ((what: () => void) => void) | undefined,
    deliver: (items: readonly Item[]) => void,
  ) {
    this.#soon = soon;
    this.#deliver = deliver;
  }

  /** An item that is alone is delivered at once: there is nothing to wait for. */
  add(item: Item, isAlone = false): void {
    this.#items.push(item);
    if (this.#soon === undefined || isAlone) this.#flush();
    else if (this.#items.length === 1) this.#soon(() => this.#flush());
  }

  #flush(): void {
    const items = this.#items;
    this.#items = [];
    if (items.length > 0) this.#deliver(items);
  }
}
