/**
 * Joins two connections: bytes both ways, half-close and reset forwarded, memory bounded by
 * back-pressure.
 */
import type { Conn, ConnEvents } from "./conn.ts";

export interface SpliceOptions {
  /** `a` has already ended its half. */
  readonly ended?: boolean;
  /** Called when `a` has closed. */
  readonly onClosed: () => void;
}

export function splice(a: Conn, b: Conn, { ended = false, onClosed }: SpliceOptions): void {
  a.listen(new Side(a, b, { ended, onClosed }));
  b.listen(new Side(b, a, { ended: false, onClosed: () => undefined }));
  a.resume();
  b.resume();
}

class Side implements ConnEvents {
  readonly #own: Conn;
  readonly #other: Conn;
  readonly #onClosed: () => void;
  #ended: boolean;

  constructor(own: Conn, other: Conn, { ended, onClosed }: Required<SpliceOptions>) {
    this.#own = own;
    this.#other = other;
    this.#onClosed = onClosed;
    this.#ended = ended;
  }

  data(bytes: Buffer): void {
    if (!this.#other.write(bytes)) this.#own.pause();
  }

  text(text: string): boolean {
    if (!this.#other.writeText(text)) this.#own.pause();
    return true;
  }

  end(): void {
    this.#ended = true;
    this.#other.end();
  }

  drained(): void {
    this.#other.resume();
  }

  closed(error: string | undefined): void {
    // After an unclean close, reset the other side so that it knows the data is incomplete.
    if (error !== undefined || !this.#ended) this.#other.reset();
    this.#onClosed();
  }
}
