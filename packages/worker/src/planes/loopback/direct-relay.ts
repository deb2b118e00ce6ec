/**
 * On a local cluster, carries a Node.js task's connections to other tasks through its node, so that
 * injected faults reach them. The client is preload/connect.cjs.
 *
 * A program's `connect` must end as it would without the relay. So the preload first sends the line
 * `dial ADDRESS PORT` on a separate connection, and gets one of these responses:
 *
 *   direct ADDRESS   Connect there without the relay.
 *   error CODE       Fail with this code.
 *   ticket TICKET    The task has accepted. Connect to the relay, and send the line `claim TICKET`.
 */
import { randomUUID } from "node:crypto";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { ConnectTarget } from "../../dataplane/connections.ts";
import type { ChargeToTask } from "../../dataplane/shell/extension.ts";
import type {
  Conn,
  PendingDial,
  TcpBackend,
  TcpListener,
} from "../../dataplane/shell/sockets/conn.ts";
import { EMPTY, IGNORE_EVENTS } from "../../dataplane/shell/sockets/conn.ts";
import { splice } from "../../dataplane/shell/sockets/splice.ts";
import type { StreamDialer } from "../../dataplane/shell/streams/stream-dialer.ts";
import { dialUpstream, type UpstreamCallback } from "../../dataplane/shell/upstream.ts";
import { OVERLAY_RETRY_MS } from "../../limits.ts";

/** The longest first line of a connection. */
const LINE_BYTES_MAX = 64;
/** The wait for a first line, and for the claim of a ticket. */
const CLIENT_TIMEOUT_MS = 30_000;
/** How long a silent node is dialled. Linux repeats a SYN for as long. */
const SILENCE_TIMEOUT_MS = 127_000;

export type DirectPlan =
  | ConnectTarget
  | { readonly kind: "direct"; readonly address: string }
  | { readonly kind: "refuse" };

export interface DirectRelayOptions {
  readonly at: { readonly host: string; readonly port: number };
  readonly tcp: TcpBackend;
  readonly dialer: StreamDialer;
  readonly charge: ChargeToTask;
  readonly clock: Clock;
  readonly log: Log;
  readonly plan: (address: string, port: number) => DirectPlan;
}

interface HeldDial {
  readonly task: Conn;
  readonly address: string;
  readonly expiry: Timer;
}

export class DirectRelay {
  readonly #options: DirectRelayOptions;
  readonly #listener: TcpListener;
  readonly #clients = new Set<Conn>();
  readonly #tickets = new Map<string, HeldDial>();

  constructor(options: DirectRelayOptions) {
    this.#options = options;
    this.#listener = options.tcp.listen(options.at, {
      listening: () => undefined,
      failed: (error) => options.log.write("warn", "cannot relay direct connections", { error }),
      accepted: (client) => this.#accept(client),
    });
  }

  shut(): void {
    this.#listener.close();
    for (const client of this.#clients) client.reset();
    for (const ticket of this.#tickets.keys()) this.#take(ticket)?.reset();
  }

  #accept(client: Conn): void {
    const deadline = this.#options.clock.after(CLIENT_TIMEOUT_MS, () => client.reset());
    let received: Buffer = EMPTY;
    const data = (bytes: Buffer): void => {
      received = Buffer.concat([received, bytes]);
      const end = received.subarray(0, LINE_BYTES_MAX).indexOf("\n");
      if (end < 0) return received.length < LINE_BYTES_MAX ? undefined : client.reset();

      deadline.cancel();
      const [verb, subject = "", digits] = received.toString("latin1", 0, end).split(" ");
      const port = Number(digits);
      const isPort = Number.isInteger(port) && port > 0 && port < 2 ** 16;
      if (verb === "claim") this.#claim(client, subject, received.subarray(end + 1));
      else if (verb === "dial" && isPort) this.#dial(client, subject, port);
      else client.reset();
    };

    this.#clients.add(client);
    this.#watch(client, () => deadline.cancel(), data);
    client.resume();
  }

  #watch(client: Conn, onClosed: () => void, data = IGNORE_EVENTS.data): void {
    const closed = (): void => {
      this.#clients.delete(client);
      onClosed();
    };
    client.listen({ ...IGNORE_EVENTS, data, end: () => client.destroy(), closed });
  }

  #dial(client: Conn, address: string, port: number): void {
    const { clock, plan } = this.#options;
    let pending: PendingDial | undefined;
    const deadline = clock.after(SILENCE_TIMEOUT_MS, () => respond("error ETIMEDOUT"));
    const cancel = (): void => {
      pending?.cancel();
      deadline.cancel();
    };
    const respond = (line: string): void => {
      cancel();
      client.writeText(line);
      client.end();
    };

    const attempt = (): void => {
      const target = plan(address, port);
      if (target.kind === "direct") return respond(`direct ${target.address}`);
      if (target.kind === "refuse") return respond("error ECONNREFUSED");
      pending = dialUpstream(this.#options, { target, asProxy: false }, settle);
    };
    const settle: UpstreamCallback = (result) => {
      pending = undefined;
      if (!("error" in result)) respond(`ticket ${this.#hold(result, address)}`);
      else if (result.cause === "silent") pending = clock.after(OVERLAY_RETRY_MS, attempt);
      // A task runs on while its worker is dead, or has not adopted it yet.
      else if (result.cause === "absent") respond(`direct ${address}`);
      else respond("error ECONNREFUSED");
    };

    this.#watch(client, cancel);
    attempt();
  }

  #hold(task: Conn, address: string): string {
    const ticket = randomUUID();
    const expiry = this.#options.clock.after(CLIENT_TIMEOUT_MS, () => this.#take(ticket)?.reset());
    this.#tickets.set(ticket, { task, address, expiry });
    task.listen({ ...IGNORE_EVENTS, closed: () => this.#take(ticket) });
    return ticket;
  }

  #take(ticket: string): Conn | undefined {
    const held = this.#tickets.get(ticket);
    this.#tickets.delete(ticket);
    held?.expiry.cancel();
    return held?.task;
  }

  #claim(client: Conn, ticket: string, bytes: Buffer): void {
    const address = this.#tickets.get(ticket)?.address ?? "";
    const task = this.#take(ticket);
    if (task === undefined) return client.reset();

    for (const conn of [client, task]) this.#options.charge(conn, address);
    const onClosed = (): void => void this.#clients.delete(client);
    splice(client, task, { fromA: { bytes, ended: false }, onClosed });
  }
}
