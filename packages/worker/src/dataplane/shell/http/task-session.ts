/**
 * A cleartext HTTP/2 connection to a task. It carries one call at a time and is pooled in between,
 * so a slow call delays no other, and a cancelled call simply closes it.
 */
import { type ClientHttp2Session, connect } from "node:http2";
import { Duplex } from "node:stream";
import { type Conn, type ConnEvents, discard, IGNORE_EVENTS } from "../sockets/conn.ts";
import type { PooledConn } from "../upstream.ts";

export class TaskSession implements PooledConn {
  readonly session: ClientHttp2Session;
  readonly checkAlive?: (onAlive: () => void) => void;
  readonly #conn: Conn;
  #events: ConnEvents = IGNORE_EVENTS;

  constructor(conn: Conn) {
    this.#conn = conn;
    if (conn.checkAlive !== undefined) this.checkAlive = conn.checkAlive.bind(conn);
    const options = { createConnection: () => toDuplex(conn), settings: { enablePush: false } };
    this.session = connect("http://task", options);
    // Every error is followed by "close".
    this.session.on("error", () => undefined);
    this.session.once("goaway", () => this.#events.end());
    this.session.once("close", () => this.#events.closed(undefined));
  }

  /** The receiver gets `end` when the task accepts no further calls, and `closed`. */
  listen(events: ConnEvents): void {
    this.#events = events;
  }

  resume(): void {
    // The session always reads.
  }

  /** Sends no GOAWAY, after which a task would go on with a cancelled call. */
  destroy(): void {
    this.#conn.destroy();
    this.session.destroy();
  }

  isRetiring(): boolean {
    return this.session.closed || this.session.destroyed || this.#conn.isRetiring?.() === true;
  }

  isSilent(): boolean {
    return this.#conn.isSilent?.() === true;
  }

  hasReceived(): boolean {
    return this.#conn.bytesRead > 0;
  }
}

function toDuplex(conn: Conn): Duplex {
  let written: (() => void) | undefined;
  const release = (): void => {
    const done = written;
    written = undefined;
    done?.();
  };
  const duplex = new Duplex({
    allowHalfOpen: false,
    read: () => conn.resume(),
    write: (bytes: Buffer, _encoding, done) => {
      if (conn.write(bytes)) done();
      else written = done;
    },
    destroy: (error, done) => {
      discard(conn);
      done(error);
    },
  });
  // The session does not notice the end of a stream that is not a socket, only its close.
  duplex.once("end", () => duplex.destroy());
  conn.listen({
    data: (bytes) => {
      if (!duplex.push(bytes)) conn.pause();
    },
    end: () => void duplex.push(null),
    drained: release,
    closed: () => {
      release();
      duplex.push(null);
    },
  });
  return duplex;
}
