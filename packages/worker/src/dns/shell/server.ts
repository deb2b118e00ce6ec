/** Serves DNS over UDP and TCP on one address. The `answer` option resolves the names. */
import { createSocket, type RemoteInfo, type Socket as UdpSocket } from "node:dgram";
import { createServer, type Server, type Socket } from "node:net";
import type { Log } from "@skein/common/io/log";
import { DNS_TCP_BYTES_MAX, DNS_UDP_BYTES_MIN, OVERLAY_RETRY_MS } from "../../limits.ts";
import { SharedPool } from "../../pools/shared-pool.ts";
import type { DnsDecision } from "../clients.ts";
import { DNS_CONNECTIONS_MAX } from "../limits.ts";
import type { DnsQuery, DnsResponse } from "../message.ts";
import { decodeDnsQuery, encodeDnsError, encodeDnsResponse } from "../message.ts";
import type { DnsDialer, DnsForwarder } from "./forwarder.ts";

/** A TCP client that is silent for this long is closed. */
const DNS_IDLE_MS = 10_000;
/** Attempts to bind a port that is in use. The previous data plane may still be exiting. */
const DNS_BUSY_TRIES_MAX = 4;
/** How long a query with a fallback waits for upstream servers. C libraries give up after 5 s. */
const DNS_FALLBACK_MS = 3000;

type TcpAddress = { readonly host: string; readonly port: number } | { readonly fd: number };
type BindAddress = Pick<DnsServerOptions, "address" | "port">;

/** Provides bound sockets in another network namespace. */
export interface DnsSockets extends DnsDialer {
  server(at: BindAddress): Promise<Server>;
}

export interface DnsServerOptions {
  readonly address: string;
  readonly port: number;
  readonly answer: (query: DnsQuery, source: string) => DnsDecision;
  /** Other sources get no response at all, so they cannot aim one at a third party. */
  readonly allows?: ((source: string) => boolean) | undefined;
  /** Exchanges an address for the listening socket of the previous data plane, if it left one. */
  readonly claim?: ((at: TcpAddress) => TcpAddress) | undefined;
  readonly forwarder: DnsForwarder;
  /** The account that pays for a source's queries and connections. */
  readonly findService: (source: string) => string;
  /** The source of the server's sockets. If absent, it binds in this process's own namespace. */
  readonly sockets?: DnsSockets | undefined;
  readonly log: Log;
  readonly count: (outcome: "answered" | "forwarded" | "refused" | "malformed") => void;
  /** `isFailing` may have changed. */
  readonly changed?: () => void;
}

export class DnsServer {
  readonly #options: DnsServerOptions;
  readonly #connections = new Set<Socket>();
  readonly #connectionPool = new SharedPool(DNS_CONNECTIONS_MAX);
  #udp: UdpSocket | undefined;
  #isUdpBound = false;
  #tcp: Server | undefined;
  readonly #retries = new Set<NodeJS.Timeout>();
  /** Opens the sockets whose port another program holds. */
  readonly #blocked: (() => void)[] = [];
  #failures = 0;
  #hasReported = false;
  #closed = false;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    if (options.sockets !== undefined) {
      this.#openInNamespace(options.sockets);
    } else {
      this.#openUdp();
      this.#openTcp();
    }
  }

  /** A socket cannot be opened, and that has been logged. */
  get isFailing(): boolean {
    return this.#hasReported && !(this.#isUdpBound && this.#tcp?.listening === true);
  }

  /**
   * Tries once more to bind a port that another program held. The server does not poll for it,
   * because it would take the port whenever that program restarts.
   */
  retry(): void {
    for (const open of this.#closed ? [] : this.#blocked.splice(0)) open();
  }

  close(): void {
    this.#closed = true;
    for (const timer of this.#retries) clearTimeout(timer);
    this.#udp?.close();
    this.#tcp?.close();
    for (const socket of this.#connections) socket.destroy();
  }

  #openInNamespace(sockets: DnsSockets): void {
    const opened = Promise.all([sockets.udp(this.#options), sockets.server(this.#options)]);
    opened.then(
      ([udp, tcp]) => {
        this.#udp = udp;
        udp.on("message", (bytes, from) => this.#datagram(udp, bytes, from));
        this.#tcp = tcp;
        tcp.on("connection", (socket) => this.#connection(socket));
        this.#hasReported = false;
        this.#options.changed?.();
      },
      (error: Error) => this.#retryLater(error, () => this.#openInNamespace(sockets)),
    );
  }

  #openUdp(tries = 1): void {
    const { address, port } = this.#options;
    const socket = createSocket("udp4");
    this.#udp = socket;
    socket.on("error", (error) => {
      socket.close();
      if (this.#udp === socket) this.#udp = undefined;
      this.#isUdpBound = false;
      this.#bindFailed(error, tries, () => this.#openUdp(tries + 1));
    });
    socket.on("message", (bytes, from) => this.#datagram(socket, bytes, from));
    socket.bind({ address, port, exclusive: true }, () => {
      this.#isUdpBound = true;
      this.#options.changed?.();
    });
  }

  #openTcp(tries = 1): void {
    const { address: host, port, claim = (at) => at } = this.#options;
    const server = createServer((socket) => this.#connection(socket));
    this.#tcp = server;
    server.on("error", (error) => this.#bindFailed(error, tries, () => this.#openTcp(tries + 1)));
    server.listen({ ...claim({ host, port }), exclusive: true }, this.#options.changed);
  }

  #bindFailed(error: NodeJS.ErrnoException, tries: number, open: () => void): void {
    if (error.code !== "EADDRINUSE" || tries < DNS_BUSY_TRIES_MAX) {
      return this.#retryLater(error, open);
    }
    this.#report("cannot serve DNS: another program uses the port", error);
    this.#blocked.push(open);
  }

  #report(message: string, error: Error): void {
    const { log, address, port, changed } = this.#options;
    log.write("warn", message, { address, port, error: error.message });
    this.#hasReported = true;
    changed?.();
  }

  #retryLater(error: NodeJS.ErrnoException, open: () => void): void {
    if (this.#closed) return;
    const isBusy = error.code === "EADDRINUSE";
    if (!isBusy) this.#failures += 1;
    // The first UDP and TCP failures are not logged: the plane may still be adding the address.
    if (!isBusy && this.#failures === 3) this.#report("cannot serve DNS", error);
    const isSlow = this.#failures > 4 && !isBusy;
    const timer = setTimeout(
      () => {
        this.#retries.delete(timer);
        open();
      },
      OVERLAY_RETRY_MS * (isSlow ? 4 : 1),
    );
    this.#retries.add(timer.unref());
  }

  #datagram(socket: UdpSocket, bytes: Uint8Array, from: RemoteInfo): void {
    // A reply to port 0 would throw.
    if (from.port === 0 || !this.#allows(from.address)) return;
    this.#handleQuery(bytes, from.address, {
      maxBytes: (query) => query.udpBytes ?? DNS_UDP_BYTES_MIN,
      reply: (answer) => {
        if (!this.#closed) socket.send(answer, from.port, from.address, () => undefined);
      },
    });
  }

  /** Each message has a length prefix. A client may pipeline several. */
  #connection(socket: Socket): void {
    const source = socket.remoteAddress ?? "";
    const service = this.#options.findService(source);
    if (!this.#allows(source) || !this.#connectionPool.hasRoom(service)) {
      return void socket.destroy();
    }
    this.#connections.add(socket);
    this.#connectionPool.take(service);
    let pending = Buffer.alloc(0);
    socket.setTimeout(DNS_IDLE_MS, () => socket.destroy());
    socket.on("error", () => undefined);
    socket.on("close", () => {
      this.#connections.delete(socket);
      this.#connectionPool.release(service);
    });
    socket.on("data", (chunk) => {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length >= 2 && pending.length >= 2 + pending.readUInt16BE(0)) {
        const end = 2 + pending.readUInt16BE(0);
        const message = pending.subarray(2, end);
        pending = pending.subarray(end);
        this.#handleQuery(message, source, {
          maxBytes: () => DNS_TCP_BYTES_MAX,
          reply: (answer) => writeFramed(socket, answer),
        });
      }
    });
  }

  #allows(source: string): boolean {
    const { allows, count } = this.#options;
    if (allows === undefined || allows(source)) return true;
    count("refused");
    return false;
  }

  #handleQuery(
    bytes: Uint8Array,
    source: string,
    client: { maxBytes(query: DnsQuery): number; reply(answer: Uint8Array): void },
  ): void {
    const { answer: resolve, forwarder, findService, count, sockets: dialer } = this.#options;
    const query = decodeDnsQuery(bytes);
    if (!query.ok) {
      count("malformed");
      // Never reply to a response, or two servers could loop forever.
      if (bytes.length >= 3 && ((bytes[2] ?? 0) & 0x80) !== 0) return;
      return client.reply(encodeDnsError(query.error.id, query.error.rcode));
    }
    const maxBytes = client.maxBytes(query.value);
    const fail = (rcode: "refused" | "servfail" | "badvers"): void => {
      count("refused");
      const none = { answers: [], authority: [], additional: [] };
      client.reply(
        encodeDnsResponse(query.value, { rcode, authoritative: false, ...none }, maxBytes),
      );
    };
    if (query.value.hasLaterEdns) return fail("badvers");
    const respond = (response: DnsResponse): void => {
      count("answered");
      client.reply(encodeDnsResponse(query.value, response, maxBytes));
    };
    const decision = resolve(query.value, source);
    if ("rcode" in decision) return respond(decision);
    const { upstreams, fallback } = decision;
    // The name is not local, and the client did not ask for recursion.
    if (!query.value.recursionDesired) return fallback ? respond(fallback) : fail("refused");
    let isOver = false;
    const timer = fallback && setTimeout(() => onOutcome(undefined), DNS_FALLBACK_MS);
    const onOutcome = (outcome: Uint8Array | undefined): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      const isError = outcome === undefined || ((outcome[3] ?? 0) & 15) !== 0;
      if (isError && fallback !== undefined) return respond(fallback);
      if (outcome === undefined) return fail("servfail");
      count("forwarded");
      client.reply(outcome);
    };
    forwarder.forward(bytes, maxBytes, onOutcome, {
      service: findService(source),
      upstreams,
      dialer,
    });
  }
}

function writeFramed(socket: Socket, answer: Uint8Array): void {
  if (socket.destroyed) return;
  const framed = Buffer.alloc(2 + answer.length);
  framed.writeUInt16BE(answer.length, 0);
  framed.set(answer, 2);
  socket.write(framed);
}
