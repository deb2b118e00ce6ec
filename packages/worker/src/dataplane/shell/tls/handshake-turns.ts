/** Reads the first bytes of each TLS client, and runs the handshake queue on the event loop. */
import type { Clock } from "@skein/common/io/clock";
import { readServerName } from "../../client-hello.ts";
import { HandshakeQueue } from "../../handshake-queue.ts";
import { type Conn, EMPTY, IGNORE_EVENTS } from "../sockets/conn.ts";

/** A client that sends more than this while it waits starts at once. Browsers send 2 kB. */
const HELLO_BYTES_MAX = 4096;

/** A client before its handshake. Either `start` or `left` is called, once. */
export interface TlsApplicant {
  readonly conn: Conn;
  /** What was read together with a PROXY header. */
  readonly early: Buffer;
  findService(serverName: string): string;
  /** Its first bytes have arrived, so it now waits for the node. */
  queued(): void;
  /** Gets all that was read. The connection is paused. */
  start(hello: Buffer): void;
  left(): void;
}

export class HandshakeTurns {
  readonly #queue = new HandshakeQueue<() => void>();
  readonly #conns = new Set<Conn>();
  readonly #clock: Clock;
  #isTurnOpen = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The clients that wait for their turn. */
  get size(): number {
    return this.#queue.size;
  }

  /** Reading goes on during the wait, so a client that has left costs no handshake. */
  add(applicant: TlsApplicant): void {
    const { conn, early } = applicant;
    let hello: Buffer = EMPTY;
    let service = "";

    const leave = (): void => {
      this.#queue.cancel(service, start);
      this.#conns.delete(conn);
      conn.listen(IGNORE_EVENTS);
    };
    const start = (): void => {
      leave();
      conn.pause();
      applicant.start(hello);
    };
    const data = (bytes: Buffer): void => {
      const isFirst = hello.length === 0;
      hello = Buffer.concat([hello, bytes]);
      if (hello.length > HELLO_BYTES_MAX) return start();
      if (!isFirst) return;

      service = applicant.findService(readServerName(hello));
      applicant.queued();
      this.#queue.add(service, start);
      this.#openTurn();
    };
    const closed = (): void => {
      leave();
      applicant.left();
    };

    this.#queue.accepted();
    this.#openTurn();
    this.#conns.add(conn);
    conn.listen({ ...IGNORE_EVENTS, data, closed, end: () => conn.destroy(), borrowsData: true });
    conn.resume();
    if (early.length > 0) data(early);
  }

  shut(): void {
    for (const conn of this.#conns) conn.destroy();
  }

  #openTurn(): void {
    if (!this.#isTurnOpen) setImmediate(this.#endTurn);
    this.#isTurnOpen = true;
  }

  readonly #endTurn = (): void => {
    const started = this.#queue.endTurn(this.#clock.now());
    this.#isTurnOpen = false;
    if (this.#queue.size > 0) this.#openTurn();

    for (const start of started) start();
  };
}
