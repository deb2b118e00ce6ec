/**
 * Joins two connections: bytes both ways, half-close and reset forwarded, memory bounded by
 * back-pressure.
 */
import type { Conn, ConnEvents } from "./conn.ts";

/** What a connection has delivered before the splice. */
export interface EarlyInput {
  readonly bytes: Buffer;
  readonly ended: boolean;
}

export interface SpliceOptions {
  readonly fromA?: EarlyInput;
  readonly fromB?: EarlyInput;
  /** Called once: when both have closed, or when one broke and the other was reset. */
  readonly onClosed: () => void;
}

/** Whether each connection has delivered all its bytes, and its end. */
export type Splice = Readonly<Record<"a" | "b", { readonly hasEnded: boolean }>>;

export function splice(a: Conn, b: Conn, { fromA, fromB, onClosed }: SpliceOptions): Splice {
  const shared = { open: 2, onClosed };
  const [sideA, sideB] = [new Side(a, b, shared), new Side(b, a, shared)];
  a.listen(sideA);
  b.listen(sideB);
  if (fromB !== undefined) sideB.replay(fromB);
  if (fromA !== undefined) sideA.replay(fromA);
  a.resume();
  b.resume();
  return { a: sideA, b: sideB };
}

interface SharedState {
  open: number;
  readonly onClosed: () => void;
}

class Side implements ConnEvents {
  readonly borrowsData: boolean;
  readonly #own: Conn;
  readonly #other: Conn;
  readonly #shared: SharedState;
  hasEnded = false;

  constructor(own: Conn, other: Conn, shared: SharedState) {
    this.borrowsData = other.copiesWrites === true;
    this.#own = own;
    this.#other = other;
    this.#shared = shared;
  }

  replay({ bytes, ended }: EarlyInput): void {
    if (bytes.length > 0) this.#other.write(bytes);
    if (ended) this.end();
  }

  data(bytes: Buffer): void {
    if (!this.#other.write(bytes)) this.#own.pause();
  }

  text(text: string): boolean {
    if (!this.#other.writeText(text)) this.#own.pause();
    return true;
  }

  end(): void {
    this.hasEnded = true;
    this.#other.end();
  }

  drained(): void {
    this.#other.resume();
  }

  closed(error: string | undefined): void {
    const shared = this.#shared;
    if (shared.open === 0) return;
    // After a clean close the other side still writes its queue. After any other it is reset, so
    // that it knows the data is incomplete.
    const isClean = error === undefined && this.hasEnded;
    shared.open = isClean ? shared.open - 1 : 0;
    if (!isClean) this.#other.reset();
    if (shared.open === 0) shared.onClosed();
  }
}
