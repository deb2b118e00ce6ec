/** A data plane's budget for buffered bytes, and the meters that charge them to services. */
import type { Clock } from "@skein/common/io/clock";
import {
  type Allowance,
  chooseAllowance,
  FULL_ALLOWANCE,
  LEAST_ALLOWANCE,
} from "../buffer-allowance.ts";
import { BUFFER_WAIT_MS_MAX } from "../limits.ts";
import type { PoolMonitor } from "../pool-monitor.ts";
import { SharedPool } from "../shared-pool.ts";
import { type GatedWork, PoolGate } from "./pool-gate.ts";

/** About the memory of a request or a connection that waits. */
export const WAITING_BYTES = 6 * 1024;
/** Bytes are charged in these units, so that a small response costs no bookkeeping. */
export const UNIT_BYTES = 2048;
/** Work that has waited holds this much for a moment, or all of it would start at once. */
const DEPOSIT = { bytes: 64 * 1024, ms: 100 };
/** The share of the budget for bodies without a task. The rest keeps other requests going. */
const BODIES_SHARE = 2 / 3;

export interface BufferBudgetOptions {
  readonly limit: number;
  readonly clock: Clock;
  readonly monitor: PoolMonitor;
}

interface Account {
  readonly service: string;
  allowance: Allowance;
  meters: number;
  /** Called when the allowance shrinks. */
  readonly watchers: Set<() => void>;
}

export class BufferBudget {
  readonly gate: PoolGate;
  /** Bodies without a task. They count in the pool of `gate` too. */
  readonly bodies: SharedPool;
  readonly #clock: Clock;
  readonly #monitor: PoolMonitor;
  /** The services that have an open meter. */
  readonly #accounts = new Map<string, Account>();

  constructor(options: BufferBudgetOptions) {
    const { limit, clock } = options;
    this.#clock = clock;
    this.#monitor = options.monitor;
    this.bodies = new SharedPool(Math.floor(limit * BODIES_SHARE));
    // Open connections can overdraw the pool. That must not stop a service that holds little.
    const limits = { freeMin: limit / 256, waitMsMax: BUFFER_WAIT_MS_MAX, waitingMax: limit / 4 };
    this.gate = new PoolGate({ name: "buffers", ...limits, ...options });
  }

  getAllowance(service: string): Allowance {
    return this.#accounts.get(service)?.allowance ?? FULL_ALLOWANCE;
  }

  /** False if a further body of the service must be refused. That is reported as a shortage. */
  admitsBody(service: string): boolean {
    if (this.bodies.hasRoom(service)) return true;
    this.#monitor.record(this.#clock.now(), "buffers", this.bodies);
    return false;
  }

  /** For work that the gate does not admit now. Returns a function that cancels the wait. */
  wait(service: string, work: GatedWork): () => void {
    const waiting: GatedWork = {
      places: WAITING_BYTES + (work.places ?? 0),
      admitted: () => {
        this.gate.pool.take(service, DEPOSIT.bytes);
        this.#clock.after(DEPOSIT.ms, () => this.gate.release(service, DEPOSIT.bytes));
        work.admitted();
      },
      refused: () => work.refused(),
    };

    this.gate.enter(service, waiting);
    return () => this.gate.cancel(service, waiting);
  }

  openAccount(service: string): Account {
    let account = this.#accounts.get(service);
    if (account === undefined) {
      account = { service, allowance: FULL_ALLOWANCE, meters: 0, watchers: new Set() };
      this.#accounts.set(service, account);
    }

    account.meters += 1;
    // Other services may have released their bytes since the last charge.
    if (account.allowance !== FULL_ALLOWANCE) this.charge(account, 0);
    return account;
  }

  closeAccount(account: Account): void {
    account.meters -= 1;
    if (account.meters === 0) this.#accounts.delete(account.service);
  }

  /** Negative bytes are released. */
  charge(account: Account, bytes: number): void {
    const { service, allowance: before } = account;
    if (bytes < 0) this.gate.release(service, -bytes);
    else this.gate.pool.take(service, bytes);

    account.allowance = chooseAllowance(before, this.gate.pool.share(service));
    if (account.allowance.fromShare <= before.fromShare) return;
    for (const watcher of account.watchers) watcher();
  }
}

/** Counts the bytes that one connection holds. It charges nobody until `open`. */
export class BufferMeter {
  readonly #onShrink: (() => void) | undefined;
  #budget: BufferBudget | undefined;
  #account: Account | undefined;
  #bytes = 0;
  #isClosed = false;

  /** `onShrink` is called when the allowance may have become smaller. */
  constructor(onShrink?: () => void) {
    this.#onShrink = onShrink;
  }

  get service(): string {
    return this.#account?.service ?? "";
  }

  get allowance(): Allowance {
    return this.#account?.allowance ?? FULL_ALLOWANCE;
  }

  /** Moves the connection's bytes to the service's account. */
  open(budget: BufferBudget, service: string): void {
    if (this.#isClosed || this.#account?.service === service) return;
    this.#leave();

    const account = budget.openAccount(service);
    this.#budget = budget;
    this.#account = account;
    if (this.#bytes > 0) budget.charge(account, this.#bytes);

    if (this.#onShrink !== undefined) account.watchers.add(this.#onShrink);
    this.#onShrink?.();
  }

  set(heldBytes: number): void {
    const change = heldBytes - (heldBytes % UNIT_BYTES) - this.#bytes;
    if (change === 0) return;

    this.#bytes += change;
    if (this.#account !== undefined) this.#budget?.charge(this.#account, change);
  }

  /**
   * A socket's next read has its size long before it happens, and one broadcast can wake all idle
   * sockets. So they get small reads if full ones together could take half of the budget.
   */
  chooseReadBytes(isBusy: boolean): number {
    const { readBytes } = this.allowance;
    if (isBusy || this.#account === undefined || this.#budget === undefined) return readBytes;

    const isCrowded = this.#account.meters * readBytes > this.#budget.gate.pool.limit;
    return isCrowded ? LEAST_ALLOWANCE.readBytes : readBytes;
  }

  close(): void {
    this.#isClosed = true;
    this.#leave();
  }

  #leave(): void {
    const account = this.#account;
    if (account === undefined) return;

    this.#account = undefined;
    if (this.#onShrink !== undefined) account.watchers.delete(this.#onShrink);
    if (this.#bytes > 0) this.#budget?.charge(account, -this.#bytes);
    this.#budget?.closeAccount(account);
  }
}
