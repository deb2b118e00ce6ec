/**
 * A task's connection to an outside server. It is an orphan once the task's socket is gone.
 *
 * A task that closes its socket sends the same FIN as one that waits for an answer, so no timeout
 * can tell them apart. Keep-alive can: the task's kernel answers only while it has the socket.
 */
import type { Conn } from "../../dataplane/shell/sockets/conn.ts";
import type { TcpHandle } from "../../dataplane/shell/sockets/raw-tcp.ts";
import { type Splice, splice } from "../../dataplane/shell/sockets/splice.ts";
import { ORPHAN_STALL_MS_MAX } from "./limits.ts";

/** The probes also keep a half-closed connection in conntrack, which forgets it after 60 s. */
const PROBE_AFTER_SECONDS = 10;

export interface OutboundEnds {
  readonly client: Conn;
  readonly clientHandle: Pick<TcpHandle, "setKeepAlive">;
  readonly server: Conn;
}

export class OutboundConnection {
  readonly #ends: OutboundEnds;
  readonly #splice: Splice;
  #isProbed = false;
  /** What the kernel had taken for the server when the orphan last made progress. */
  #progress: { readonly bytes: number; readonly at: number } | undefined;

  constructor(ends: OutboundEnds, onClosed: () => void) {
    this.#ends = ends;
    this.#splice = splice(ends.client, ends.server, { onClosed });
  }

  /** Call every few seconds. Without `hasTimeout`, an orphan's bytes wait for ever. */
  sweep(now: number, hasTimeout: boolean): void {
    const { client, clientHandle, server } = this.#ends;
    const { a, b } = this.#splice;
    const { queuedBytes = 0 } = server;
    // A socket that is being read reports its own failure.
    if (!a.hasEnded && !b.hasEnded && queuedBytes === 0) return;

    const isOrphan = client.peer().address === "";
    if (!isOrphan) {
      if (!this.#isProbed) clientHandle.setKeepAlive(true, PROBE_AFTER_SECONDS);
      this.#isProbed = true;
      return;
    }

    if (a.hasEnded && queuedBytes === 0) {
      // Unlike a reset, a close lets the kernel deliver what it has taken.
      server.destroy();
      return client.reset();
    }

    const bytes = server.bytesWritten - queuedBytes;
    if (this.#progress?.bytes !== bytes) this.#progress = { bytes, at: now };
    else if (hasTimeout && now - this.#progress.at >= ORPHAN_STALL_MS_MAX) server.reset();
  }
}
