/** A queue from which services are served in round robin, and each service's items in order. */

/** Who waits for a turn. */
export interface ServiceClaim {
  readonly service: string;
  /** If false when the turn comes, the work is skipped. */
  isWanted(): boolean;
}

export class ServiceTurns<Item> {
  /** The next service comes first. Has no empty entries. */
  readonly #queues = new Map<string, Set<Item>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  add(service: string, item: Item): void {
    this.#queues.set(service, (this.#queues.get(service) ?? new Set<Item>()).add(item));
    this.#size += 1;
  }

  /** Does nothing unless the item waits. */
  delete(service: string, item: Item): void {
    const queue = this.#queues.get(service);
    if (queue?.delete(item) === true) this.#size -= 1;
    if (queue?.size === 0) this.#queues.delete(service);
  }

  take(): Item | undefined {
    const [[service, queue] = []] = this.#queues;
    if (service === undefined || queue === undefined) return undefined;

    const [item] = queue;
    if (item !== undefined) this.delete(service, item);
    if (this.#queues.delete(service)) this.#queues.set(service, queue);
    return item;
  }
}
