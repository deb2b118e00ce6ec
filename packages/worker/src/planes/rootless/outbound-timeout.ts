/**
 * Ends the egress proxy's connections to servers that have vanished. A task's own keep-alive and
 * TCP_USER_TIMEOUT cannot do that, because the proxy acknowledges everything.
 *
 * Keep-alive covers an idle connection. The kernel sends no such probes while it retransmits, and
 * Node.js cannot set TCP_USER_TIMEOUT. So retransmissions are read from the socket table.
 */
import { readFile } from "node:fs/promises";
import type { Timer } from "@skein/common/io/clock";
import type { Conn } from "../../dataplane/shell/sockets/conn.ts";
import type { TcpHandle } from "../../dataplane/shell/sockets/raw-tcp.ts";
import { formatTcpConnection, parseTcpSockets } from "../kernel/tcp-connections.ts";
import { OUTBOUND_TIMEOUT_MS } from "./limits.ts";

/**
 * libuv asks for ten keep-alive probes, one a second, and Node.js 20 cannot change that. The kernel
 * rounds a long timer up, so the first probe may be five seconds late.
 */
const KEEP_ALIVE_PROBES_MS = 15_000;
/** Pause between reads of the socket table. The kernel walks all connections for each. */
const SWEEP_MS = 4000;
/** Timeouts in a row that a lossy but working path does not cause at every sweep. */
const RETRANSMISSIONS_MIN = 4;
/** A row whose count of retransmissions is not zero. A host may have 100,000 others. */
const RETRANSMITTING = /^.* 01:[0-9A-F]{8} (?!0{8}).*$/gm;

interface Timers {
  now(): number;
  after(ms: number, run: () => void): Timer;
}

interface Watched {
  readonly key: string;
  /** `bytesWritten` at the last sweep. */
  written: number;
  /** The kernel may hold unacknowledged bytes until then. */
  activeUntil: number;
  stall: { readonly since: number; readonly count: number } | undefined;
}

export class OutboundTimeout {
  readonly #clock: Timers;
  readonly #readTable: () => Promise<string>;
  readonly #watched = new Map<Conn, Watched>();
  #timer: Timer | undefined;

  constructor(clock: Timers, readTable = readSocketTable) {
    this.#clock = clock;
    this.#readTable = readTable;
  }

  /** Call `forget` when the connection has closed. */
  watch(conn: Conn, handle: Pick<TcpHandle, "setKeepAlive" | "getsockname">): void {
    handle.setKeepAlive(true, (OUTBOUND_TIMEOUT_MS - KEEP_ALIVE_PROBES_MS) / 1000);
    const local = { address: "", port: 0 };
    handle.getsockname(local);
    const key = formatTcpConnection({ local, peer: conn.peer() });
    this.#watched.set(conn, { key, written: 0, activeUntil: 0, stall: undefined });
    this.#timer ??= this.#clock.after(SWEEP_MS, () => void this.#sweep());
  }

  forget(conn: Conn): void {
    this.#watched.delete(conn);
  }

  close(): void {
    this.#watched.clear();
    this.#timer?.cancel();
  }

  async #sweep(): Promise<void> {
    const now = this.#clock.now();
    let isActive = false;
    for (const [conn, watched] of this.#watched) {
      conn.closeIfBroken?.();
      if (conn.bytesWritten !== watched.written || watched.stall !== undefined) {
        watched.activeUntil = now + OUTBOUND_TIMEOUT_MS;
      }
      watched.written = conn.bytesWritten;
      isActive ||= now < watched.activeUntil;
    }
    if (isActive) this.#check(now, await this.#readTable());
    const isNeeded = this.#watched.size > 0;
    this.#timer = isNeeded ? this.#clock.after(SWEEP_MS, () => void this.#sweep()) : undefined;
  }

  #check(now: number, table: string): void {
    const sockets = parseTcpSockets((table.match(RETRANSMITTING) ?? []).join("\n"));
    const counts = new Map(sockets.map((one) => [formatTcpConnection(one), one.retransmissions]));
    for (const [conn, watched] of this.#watched) {
      const count = counts.get(watched.key) ?? 0;
      // An acknowledgment sets the count back to zero.
      if (count === 0 || count < (watched.stall?.count ?? 0)) watched.stall = undefined;
      if (count === 0) continue;
      watched.stall = { since: watched.stall?.since ?? now, count };
      // The stall began up to one sweep before it was seen, and the next sweep would be late.
      const isOver = now - watched.stall.since >= OUTBOUND_TIMEOUT_MS - 2.5 * SWEEP_MS;
      if (isOver && count >= RETRANSMISSIONS_MIN) conn.reset();
    }
  }
}

function readSocketTable(): Promise<string> {
  return readFile("/proc/self/net/tcp", "latin1").catch(() => "");
}
