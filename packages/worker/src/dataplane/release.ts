/**
 * Decides when the clients that have waited for a route go to its tasks.
 *
 * A full listen queue drops a new connection silently. That alone loses nothing. But the kernel
 * repeats many dropped connections at once, and those that overflow the queue then are reset after
 * their request was sent. So only a window of clients is in progress, and an attempt that hangs is
 * withdrawn before the kernel repeats it.
 *
 * Nothing shows that a program has accepted a connection, except that it ends the request. A
 * request that takes long must therefore leave the window without that proof.
 *
 * Invariants:
 * R1. Clients start in the order in which they were added. A withdrawn client goes first.
 * R2. The window has at most RELEASE_WINDOW_MAX clients. Its first size fits a backlog of 5.
 * R3. A connected client leaves the window within UNANSWERED_MS_MAX, and much sooner if no client
 *     ends at all.
 * R4. An attempt is withdrawn only before the kernel repeats it, and later the longer no
 *     client has connected. So clients also connect over a slow path, or time out as usual.
 */
import type { Instant } from "@skein/common/time";
import { RELEASE_WINDOW_MAX } from "../limits.ts";

/** The interval of `tick`. */
export const RELEASE_TICK_MS = 25;
const WINDOW_MIN = 4;
/** If no client has ended for this long, the connected ones are slow requests or long polls. */
const SILENCE_MS = 50;
export const UNANSWERED_MS_MAX = 1000;
/** An attempt hangs after this long. By then another task has been tried, if there is one. */
const HANGS_MS_MIN = 200;
/** The kernel repeats a dropped SYN after a second (RFC 6298, 2.1). */
const WITHDRAWAL_MS_MAX = 900;
/** The window does not grow for this long after an attempt has hung. */
const RECOVERY_MS = 500;

/** A client's latest attempt to connect. */
export interface ReleasedAttempt {
  readonly id: number;
  readonly triedAt: number;
}

export class Release<Client extends ReleasedAttempt> {
  readonly #queued = new Set<Client>();
  readonly #withdrawn = new Set<Client>();
  readonly #connecting = new Set<Client>();
  /** By id, with the time of the connection. These and the connecting clients fill the window. */
  readonly #connected = new Map<number, Instant>();
  /** The ids of clients that have left the window, and have not ended. */
  readonly #slow = new Set<number>();
  #window = WINDOW_MIN;
  /** Some client had to wait for the window. Fewer clients cannot overflow a queue. */
  #isCrowd = false;
  #endsInTick = 0;
  #endedAt = -Infinity;
  #hungAt = -Infinity;
  /** When the latest client connected, and how long that took. */
  #connectedAt: Instant;
  #connectMs = 0;

  constructor(now: Instant) {
    this.#connectedAt = now;
  }

  /** The clients that wait for their turn. */
  get size(): number {
    return this.#queued.size + this.#withdrawn.size;
  }

  isOver(): boolean {
    return this.size === 0 && this.#connecting.size === 0;
  }

  listQueued(): readonly Client[] {
    return [...this.#withdrawn, ...this.#queued];
  }

  add(client: Client): void {
    this.#queued.add(client);
  }

  /** Returns the client that connects now, if the window has room. */
  takeNext(): Client | undefined {
    const queue = this.#withdrawn.size > 0 ? this.#withdrawn : this.#queued; // R1
    const [client] = queue;
    if (client === undefined) return undefined;
    if (this.#connecting.size + this.#connected.size >= this.#window) {
      this.#isCrowd = true;
      return undefined; // R2
    }

    queue.delete(client);
    this.#connecting.add(client);
    return client;
  }

  /** Ignores a client that has not waited. */
  connected(now: Instant, client: Client): void {
    if (!this.#connecting.delete(client)) return;
    this.#connected.set(client.id, now);
    this.#connectedAt = now;
    this.#connectMs = now - client.triedAt;
  }

  /** The client neither waits for its turn nor connects any more. */
  remove(client: Client): void {
    this.#queued.delete(client);
    this.#withdrawn.delete(client);
    this.#connecting.delete(client);
  }

  /** A client's request or connection has ended. */
  ended(now: Instant, id: number): void {
    if (!this.#connected.delete(id) && !this.#slow.delete(id)) return;
    this.#endedAt = now;
    this.#endsInTick += 1;
  }

  /** Returns the clients whose attempts must be aborted. They wait for their turn again. */
  tick(now: Instant): readonly Client[] {
    const withdrawn = this.#isCrowd ? this.#withdrawHanging(now) : [];
    this.#dismissSlow(now);

    // A task that ends two windows within a tick is kept busy by that window.
    const isTooSmall = this.size > 0 && this.#endsInTick < 2 * this.#window;
    if (isTooSmall && now - this.#hungAt >= RECOVERY_MS) {
      this.#window = Math.min(2 * this.#window, RELEASE_WINDOW_MAX);
    }
    this.#endsInTick = 0;
    return withdrawn;
  }

  #withdrawHanging(now: Instant): readonly Client[] {
    const hangsMs = Math.max(HANGS_MS_MIN, 2 * this.#connectMs);
    const withdrawn: Client[] = [];
    for (const client of this.#connecting) {
      if (now - client.triedAt < hangsMs) continue;
      this.#hungAt = now;
      const limitMs = Math.max(hangsMs, client.triedAt - this.#connectedAt); // R4
      if (limitMs > WITHDRAWAL_MS_MAX || now - client.triedAt < limitMs) continue;

      this.#connecting.delete(client);
      this.#withdrawn.add(client);
      withdrawn.push(client);
    }
    this.#window = Math.max(this.#window - withdrawn.length, WINDOW_MIN);
    return withdrawn;
  }

  /** R3. */
  #dismissSlow(now: Instant): void {
    const patienceMs = now - this.#endedAt >= SILENCE_MS ? SILENCE_MS : UNANSWERED_MS_MAX;
    for (const [id, connectedAt] of this.#connected) {
      if (now - connectedAt < patienceMs) return;
      this.#connected.delete(id);
      this.#slow.add(id);
    }
  }
}
