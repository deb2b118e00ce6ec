/** A connection from a trusted proxy, until its PROXY header is complete. */

import { PROXY_HEADER_WITHIN_MS } from "../http/limits.ts";
import type { ProxyHeader } from "../proxy-header.ts";
import { parseProxyHeader } from "../proxy-header-parser.ts";
import type { IngressClient, IngressContext } from "./ingress-context.ts";
import type { Conn, ConnEvents } from "./sockets/conn.ts";

const REMEDY =
  "Enable the PROXY protocol at the proxy, or see: skein swarm update --proxy-protocol";

/** Gets the paused connection's header, and the bytes that were read beyond it. */
type Receiver = (header: ProxyHeader, early: Buffer) => void;

export class ProxyHeaderReader implements IngressClient, ConnEvents {
  readonly #context: IngressContext;
  readonly #conn: Conn;
  readonly #receiver: Receiver;
  readonly #since: number;
  #bytes: Buffer = Buffer.alloc(0);

  constructor(context: IngressContext, conn: Conn, receiver: Receiver) {
    this.#context = context;
    this.#conn = conn;
    this.#receiver = receiver;
    this.#since = context.now();
    context.add(this);
    conn.listen(this);
    conn.resume();
  }

  data(bytes: Buffer): void {
    this.#bytes = Buffer.concat([this.#bytes, bytes]);
    const parsed = parseProxyHeader(this.#bytes);
    if (parsed.kind === "more") return;
    if (parsed.kind === "bad") return this.#reject(parsed.reason);
    this.#conn.pause();
    this.#context.remove(this);
    this.#receiver(parsed.header, this.#bytes.subarray(parsed.length));
  }

  tick(now: number): void {
    if (now - this.#since > PROXY_HEADER_WITHIN_MS) this.#reject("no PROXY header arrived in time");
  }

  /** A health check may only connect and close. */
  end(): void {
    this.#conn.destroy();
  }

  closed(): void {
    this.#context.remove(this);
  }

  shut(): void {
    this.#conn.reset();
  }

  drained(): void {
    // Nothing is written.
  }

  reportBytes(): void {
    // The service is not known yet.
  }

  #reject(cause: string): void {
    const { address } = this.#conn.peer();
    this.#context.policy.log("warn", "rejected a trusted proxy", {
      cause,
      remedy: REMEDY,
      address,
    });
    this.#conn.reset();
  }
}
