/**
 * Gives each replica of cluster k a loopback address in 127.k.0.0/16, where it answers at the
 * published ports themselves. So it takes no port from another program. A service has a block of
 * 256 addresses, and the last byte is the slot if that is free. Where 127.0.0.1 is the only
 * loopback address, each port of a replica gets a port of the cluster's own block instead.
 *
 * Invariants:
 * A1. No two replicas have the same number.
 * A2. A replica keeps its number. Only a full table forgets one: that unused for the longest time.
 */
import {
  getReplicaPort,
  REPLICA_PORTS_MAX,
  SHARED_LOOPBACK,
} from "@skein/common/model/shared-loopback";

/** The replicas whose addresses are remembered, running or not. */
export const REPLICA_NUMBERS_MAX = 4096;
const BLOCK_SIZE = 256;
const HOSTS = BLOCK_SIZE * BLOCK_SIZE;

export interface ReplicaEndpoint {
  readonly host: string;
  readonly port: number;
}

/** The keys are names such as "web.1", or "web.1:8080" on one address. The oldest is first. */
export type ReplicaNumberEntries = readonly (readonly [string, number])[];

export class ReplicaNumbers {
  readonly #index: number;
  readonly #hasOneAddress: boolean;
  readonly #numbers = new Map<string, number>();

  /** Skips the entries of a damaged file that would break A1, or lie outside the range. */
  constructor(index: number, hasOneAddress: boolean, entries: ReplicaNumberEntries) {
    this.#index = index;
    this.#hasOneAddress = hasOneAddress;
    const taken = new Set<number>();
    for (const [key, number] of entries) {
      if (taken.has(number) || number >= (hasOneAddress ? REPLICA_PORTS_MAX : HOSTS)) continue;
      taken.add(number);
      this.#numbers.set(key, number);
    }
  }

  listEntries(): ReplicaNumberEntries {
    return [...this.#numbers];
  }

  /** Undefined if every number belongs to a replica that `isRunning`. */
  assign(
    replica: string,
    publishedPort: number,
    isRunning: (replica: string) => boolean,
  ): ReplicaEndpoint | undefined {
    const key = this.#hasOneAddress ? `${replica}:${publishedPort}` : replica;
    const number = this.#numbers.get(key) ?? this.#findFree(replica, isRunning);
    if (number === undefined) return undefined;
    this.#numbers.delete(key);
    this.#numbers.set(key, number);

    if (this.#hasOneAddress)
      return { host: SHARED_LOOPBACK, port: getReplicaPort(this.#index, number) };
    return { host: `127.${this.#index}.${number >> 8}.${number & 255}`, port: publishedPort };
  }

  #findFree(replica: string, isRunning: (replica: string) => boolean): number | undefined {
    if (this.#numbers.size >= (this.#hasOneAddress ? REPLICA_PORTS_MAX : REPLICA_NUMBERS_MAX)) {
      const unused = [...this.#numbers.keys()].find((key) => !isRunning(key.replace(/:\d+$/, "")));
      if (unused === undefined) return undefined;
      this.#numbers.delete(unused); // A2
    }

    const taken = new Set(this.#numbers.values());
    let number = this.#hasOneAddress ? 0 : this.#findPreferred(replica);
    while (taken.has(number)) number = (number + 1) % HOSTS; // A1
    return number;
  }

  #findPreferred(replica: string): number {
    const service = getReplicaService(replica);
    const used = new Set<number>();
    let own: number | undefined;
    for (const [key, number] of this.#numbers) {
      const block = Math.floor(number / BLOCK_SIZE);
      used.add(block);
      if (getReplicaService(key) === service) own = Math.min(own ?? block, block);
    }
    let unused = 0;
    while (used.has(unused)) unused += 1;

    // A global service has a node's ID in place of the slot.
    const slot = Number(/\.(\d{1,9})$/.exec(replica)?.[1] ?? 1);
    return ((own ?? unused) * BLOCK_SIZE + slot) % HOSTS;
  }
}

/** "web" for "web.1" */
export function getReplicaService(replica: string): string {
  return replica.slice(0, replica.lastIndexOf("."));
}
