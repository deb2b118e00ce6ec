/**
 * Sockets of published UDP ports, and the clients that send to them. Each address has its own
 * socket, so a reply leaves from the address that the client sent to.
 */

import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import { UDP_CLIENTS_MAX } from "../../limits.ts";
import type { IngressClient, IngressContext } from "./ingress-context.ts";
import { type Conn, discard } from "./sockets/conn.ts";
import {
  type BackendRequester,
  ConnectAttempts,
  type ConnectEffect,
  type RejectEffect,
} from "./upstream.ts";

/** A UDP client is forgotten after this long without a datagram in either direction. */
const UDP_IDLE_MS = 60_000;
/** Unanswered datagrams kept per client, to resend to the next task if this one refuses. */
const UDP_RESEND_QUEUE_MAX = 8;

export class UdpPorts {
  readonly #context: IngressContext;
  readonly #ports = new Map<number, UdpPort>();

  constructor(context: IngressContext) {
    this.#context = context;
  }

  open(publishedPort: number, host: string): void {
    const { submit } = this.#context;
    const port = this.#ports.get(publishedPort) ?? new UdpPort(this.#context, publishedPort);
    this.#ports.set(publishedPort, port);
    const id = { publishedPort, host, transport: "udp" } as const;
    port.bind(host, {
      opened: () => submit({ kind: "port-opened", ...id }),
      failed: (error) => {
        this.close(publishedPort, host);
        submit({ kind: "port-failed", error, ...id });
      },
    });
  }

  close(publishedPort: number, host: string): void {
    const port = this.#ports.get(publishedPort);
    port?.unbind(host);
    if (port?.hosts().length === 0) this.#ports.delete(publishedPort);
  }

  /** Ends the sessions of tasks that left rotation, so that their clients get another task. */
  retain(tasks: ReadonlySet<string>): void {
    for (const port of this.#ports.values()) port.retain(tasks);
  }

  shut(): void {
    for (const [publishedPort, port] of this.#ports) {
      for (const host of port.hosts()) this.close(publishedPort, host);
    }
  }
}

interface BindEvents {
  readonly opened: () => void;
  readonly failed: (error: string) => void;
}

class UdpPort {
  readonly #context: IngressContext;
  readonly #port: number;
  readonly #sockets = new Map<string, Socket>();
  /** Keyed by the address that the client sent to, and its own. Least recently used first. */
  readonly #clients = new Map<string, UdpSession>();

  constructor(context: IngressContext, port: number) {
    this.#context = context;
    this.#port = port;
  }

  hosts(): readonly string[] {
    return [...this.#sockets.keys()];
  }

  retain(tasks: ReadonlySet<string>): void {
    for (const client of this.#clients.values()) client.retain(tasks);
  }

  bind(host: string, { opened, failed }: BindEvents): void {
    const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
    this.#sockets.set(host, socket);
    const isCurrent = (): boolean => this.#sockets.get(host) === socket;
    socket.on("error", (error) => isCurrent() && failed(error.message));
    socket.on("listening", () => isCurrent() && opened());
    socket.on("message", (bytes, from) => {
      // Source port 0 is forged, and cannot be replied to.
      if (from.port === 0) return;
      this.#received(socket, bytes, { key: `${host} ${from.address} ${from.port}`, from });
    });
    socket.bind({ address: host, port: this.#port, exclusive: true });
  }

  unbind(host: string): void {
    for (const [key, client] of this.#clients) if (key.startsWith(`${host} `)) client.shut();
    this.#sockets.get(host)?.close();
    this.#sockets.delete(host);
  }

  #received(socket: Socket, bytes: Buffer, { key, from }: { key: string; from: RemoteInfo }): void {
    const known = this.#clients.get(key);
    if (known === undefined) return this.#begin(socket, bytes, { key, from });
    this.#clients.delete(key);
    this.#clients.set(key, known);
    known.received(bytes);
  }

  #begin(socket: Socket, bytes: Buffer, { key, from }: { key: string; from: RemoteInfo }): void {
    const [oldest] = this.#clients.values();
    if (this.#clients.size >= UDP_CLIENTS_MAX) oldest?.shut();
    const client = new UdpSession(this.#context, {
      publishedPort: this.#port,
      source: from.address,
      // Send errors are ignored: an unreachable client does not mean that the port failed.
      reply: (reply) => socket.send(reply, from.port, from.address, () => undefined),
      ended: () => void this.#clients.delete(key),
    });
    this.#clients.set(key, client);
    client.received(bytes);
    client.begin();
  }
}

interface UdpSessionOptions {
  readonly publishedPort: number;
  /** The client's address. */
  readonly source: string;
  readonly reply: (bytes: Buffer) => void;
  readonly ended: () => void;
}

/**
 * One client of a published UDP port. Its datagrams all go to one task, and replies go back, until
 * the session is idle for a while or the task leaves rotation.
 *
 * Only sending a datagram reveals that a task is not listening. So the last few unanswered
 * datagrams are kept and resent to the next task.
 */
class UdpSession implements BackendRequester, IngressClient {
  readonly #context: IngressContext;
  readonly #options: UdpSessionOptions;
  readonly #attempts: ConnectAttempts;
  readonly #id: number;
  #upstream: Conn | undefined;
  #task = "";
  #service = "";
  /** The latest datagrams that have no reply yet. */
  #unanswered: Buffer[] = [];
  #usedAt: number;
  #bytesIn = 0;
  #bytesOut = 0;
  #over = false;

  constructor(context: IngressContext, options: UdpSessionOptions) {
    this.#context = context;
    this.#options = options;
    this.#usedAt = context.now();
    const { connectUdp: connect, dialer, buffers, submit } = context;
    const client = context.isTransparent("udp", options.publishedPort) ? options.source : undefined;
    const deps = { tcp: { connect }, dialer, buffers, transport: "udp", client } as const;
    this.#attempts = new ConnectAttempts(deps, submit);
    this.#id = context.register(this);
    context.add(this);
  }

  /** Requests a task; the result may come before this returns. */
  begin(): void {
    const { publishedPort, source } = this.#options;
    const request = { id: this.#id, publishedPort, source, transport: "udp" } as const;
    this.#context.submit({ kind: "asked", ...request });
  }

  received(bytes: Buffer): void {
    this.#usedAt = this.#context.now();
    this.#bytesIn += bytes.length;
    this.#unanswered.push(bytes);
    if (this.#unanswered.length > UDP_RESEND_QUEUE_MAX) this.#unanswered.shift();
    this.#upstream?.write(bytes);
  }

  connect(connect: ConnectEffect): void {
    this.#service = connect.service;
    this.#attempts.begin(connect);
  }

  abort(attempt: number): void {
    this.#attempts.abort(attempt);
  }

  pipe(attempt: number): void {
    const upstream = this.#attempts.take(attempt);
    if (upstream === undefined) return this.#lost();
    this.#task = upstream.connect.taskId;
    this.#upstream = upstream.conn;
    upstream.conn.listen({
      data: (bytes) => this.#onReply(bytes),
      end: () => undefined,
      drained: () => undefined,
      closed: () => this.#lost(),
    });
    upstream.conn.resume();
    for (const bytes of this.#unanswered) upstream.conn.write(bytes);
  }

  /** UDP has no way to reject, so the client just gets no reply. */
  reject(_reject: RejectEffect): void {
    this.shut();
  }

  reportBytes(): void {
    const service = this.#service;
    const bytesIn = this.#bytesIn;
    const bytesOut = this.#bytesOut;
    if (service === "" || bytesIn + bytesOut === 0) return;
    this.#bytesIn = 0;
    this.#bytesOut = 0;
    this.#context.submit({ kind: "carried", service, bytesIn, bytesOut });
  }

  tick(now: number): void {
    if (now - this.#usedAt > UDP_IDLE_MS) this.shut();
  }

  /** Ends the session if its task is not in `tasks`. The next datagram starts a new one. */
  retain(tasks: ReadonlySet<string>): void {
    if (this.#task !== "" && !tasks.has(this.#task)) this.shut();
  }

  shut(): void {
    if (this.#over) return;
    this.#over = true;
    this.reportBytes();
    this.#attempts.abortAll();
    discard(this.#upstream);
    this.#context.remove(this);
    this.#context.forget(this.#id);
    this.#context.submit({ kind: "closed", id: this.#id });
    this.#options.ended();
  }

  #onReply(bytes: Buffer): void {
    this.#usedAt = this.#context.now();
    this.#bytesOut += bytes.length;
    this.#unanswered = [];
    this.#options.reply(bytes);
  }

  #lost(): void {
    this.#upstream = undefined;
    this.#task = "";
    if (!this.#over) this.#context.submit({ kind: "lost", id: this.#id });
  }
}
