/**
 * The state of one target port of a task, derived from successive readings.
 *
 * Invariants:
 * O1. An open port counts as closed only after PROBE_REFUSALS_MAX readings in a row. One reading of
 *     a socket table that changes meanwhile can miss a socket.
 * O2. A port is stalled when its program has accepted none of the queued connections for
 *     PROBE_STALL_MS. A program that is behind, but accepts connections, is not stalled.
 */
import type { Instant } from "@skein/common/time";

/** Probes in a row that must find a port closed: two rule out a hiccup. */
const PROBE_REFUSALS_MAX = 2;
/** Probe connections in a row that time out before a task counts as busy. */
const PROBE_TIMEOUTS_MAX = 5;
/** A program that accepts none of its queued connections for this long counts as busy. */
const PROBE_STALL_MS = 700;

export interface PortProbeReading {
  readonly port: number;
  /**
   * `foreign`: the listener belongs to another program. `refused`: a listener is in the table, but
   * it refused a connection. `silent`: a connection timed out.
   */
  readonly state: "open" | "closed" | "foreign" | "refused" | "silent";
  /** The length of the accept queue. */
  readonly waiting?: number;
  /** The client addresses of all queued connections. Absent if they are not known. */
  readonly peers?: readonly string[];
  /** The program holds a connection on this port. Known only when `peers` was asked for. */
  readonly hasClient?: true;
}

/** An accept queue that has made no progress since `since`. */
interface Backlog {
  readonly since: Instant;
  readonly waiting: number;
  readonly peers: readonly string[] | undefined;
}

export class TargetPortState {
  readonly port: number;
  /** A client was refused, so the socket table alone is not trusted. */
  needsConnection = false;
  /** The program has been seen to accept a connection. Without a socket table it is assumed. */
  hasAccepted = false;
  #isOpen = false;
  #misses = 0;
  #silences = 0;
  #backlog: Backlog | undefined;

  constructor(port: number) {
    this.port = port;
  }

  record(now: Instant, reading: PortProbeReading): void {
    const { state } = reading;
    this.#silences = state === "silent" ? this.#silences + 1 : 0;
    this.#misses = state === "open" || state === "silent" ? 0 : this.#misses + 1;
    this.#isOpen = state === "open" || (this.#isOpen && this.#misses < PROBE_REFUSALS_MAX); // O1
    const previous = this.#backlog;
    this.#backlog = nextBacklog(now, previous, reading);
    const hasMoved = previous !== undefined && previous.since !== this.#backlog?.since;
    if (state === "open" && (hasMoved || reading.hasClient || reading.waiting === undefined))
      this.hasAccepted = true;
  }

  isOpen(): boolean {
    return this.#isOpen;
  }

  /** True while a failed reading of an open port awaits confirmation. */
  isFailing(): boolean {
    return this.#isOpen && this.#misses + this.#silences > 0;
  }

  waiting(): number {
    return this.#backlog?.waiting ?? 0;
  }

  /** O2. Without a socket table, connections that time out are the only sign of a full queue. */
  isStalled(now: Instant): boolean {
    if (this.#silences >= PROBE_TIMEOUTS_MAX) return this.#isOpen;
    return this.#backlog !== undefined && now - this.#backlog.since >= PROBE_STALL_MS;
  }
}

function nextBacklog(
  now: Instant,
  previous: Backlog | undefined,
  { waiting = 0, peers }: PortProbeReading,
): Backlog | undefined {
  if (waiting === 0) return undefined;
  if (previous === undefined || waiting < previous.waiting) return { since: now, waiting, peers };
  // The queue is first in, first out. If it has the same length but other clients, it moves.
  const queued = new Set(peers);
  const hasMoved =
    peers !== undefined && previous.peers?.some((peer) => !queued.has(peer)) === true;
  return { since: hasMoved ? now : previous.since, waiting, peers: peers ?? previous.peers };
}
