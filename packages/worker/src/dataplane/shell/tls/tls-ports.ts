/**
 * Terminates TLS on published ports. Certificates come from the agent and stay in memory. A TLS
 * port without a certificate refuses its clients and never falls back to plaintext.
 */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { createSecureContext, type SecureContext, TLSSocket } from "node:tls";
import { must } from "@skein/common/assert";
import type { Clock } from "@skein/common/io/clock";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import type { ServingPlan } from "../../dataplane.ts";
import type { CertificateHostnames } from "../../http/certificate-choice.ts";
import { chooseCertificate, parseCertificateHosts } from "../../http/certificate-choice.ts";
import type { IngressDeps } from "../ingress-context.ts";
import type { Conn } from "../sockets/conn.ts";
import { loadTcpBinding } from "../sockets/raw-tcp.ts";
import { HandshakeTurns } from "./handshake-turns.ts";
import { createTlsConn } from "./tls-conn.ts";

/** Timeout of a client's handshake on a TLS port, as in nginx. It may wait behind downloads. */
const TLS_HANDSHAKE_MS = 60_000;
/** A handshake of this age gives up its place to a new client, if there is no other. */
const TLS_HANDSHAKE_SLOW_MS = 10_000;
/** TLS handshakes in progress at once, each of which takes about 30 KiB. */
const TLS_HANDSHAKES_MAX = 2000;

interface Certificate extends CertificateHostnames {
  readonly context: SecureContext;
}

/** Receives a client after its handshake. */
export interface TlsClientReceiver {
  /** The start of the handshake, if it was read together with a PROXY header. */
  readonly early: Buffer;
  /** Gets the plaintext connection. */
  secured(conn: Conn): void;
  /** Gets a client that chose HTTP/2. Absent if the port does not offer it. */
  readonly http2: ((socket: TLSSocket) => void) | undefined;
}

type TlsPortsDeps = Pick<IngressDeps, "log" | "metrics" | "clock" | "findRoute">;

/** A connection before or during its handshake. */
interface Pending {
  destroy(): void;
}

export class TlsPorts {
  readonly #binding = loadTcpBinding();
  readonly #log: Log;
  readonly #metrics: Metrics;
  readonly #certificates = new Map<string, Certificate>();
  #ports: ServingPlan["certificates"] = new Map();
  /** Clients whose handshake is in progress, with its start. The oldest is first. */
  readonly #handshakes = new Map<Pending, number>();
  readonly #turns: HandshakeTurns;
  readonly #clock: Clock;
  readonly #findRoute: TlsPortsDeps["findRoute"];

  constructor({ log, metrics, clock, findRoute }: TlsPortsDeps) {
    this.#turns = new HandshakeTurns(clock);
    this.#findRoute = findRoute;
    this.#clock = clock;
    this.#log = log;
    this.#metrics = metrics;
  }

  put(name: string, data: Uint8Array): void {
    try {
      const pem = Buffer.from(data);
      const context = createSecureContext({ cert: pem, key: pem });
      const hosts = parseCertificateHosts(new X509Certificate(pem).subjectAltName);
      this.#certificates.set(name, { context, hosts });
    } catch (error) {
      // The previous certificate stays in use: an old one is better than none.
      const message =
        "invalid certificate: the secret must contain a certificate and its key in PEM format";
      this.#log.write("warn", message, { secret: name, error });
    }
  }

  /** Takes a new table; a certificate that no port names any more is forgotten. */
  serve({ certificates }: ServingPlan): void {
    const used = new Set([...certificates.values()].flat());
    for (const name of [...this.#ports.values()].flat()) {
      if (!used.has(name)) this.#certificates.delete(name);
    }
    this.#ports = certificates;
  }

  usesTls(publishedPort: number): boolean {
    return this.#ports.has(publishedPort);
  }

  secure(publishedPort: number, conn: Conn, receiver: TlsClientReceiver): void {
    const names = this.#ports.get(publishedPort) ?? [];
    const certificates = names.flatMap((name) => this.#certificates.get(name) ?? []);
    const [first] = certificates;
    if (first === undefined || !this.#maybeMakeRoom()) {
      this.#failed(first === undefined ? "no certificate" : "too many");
      return conn.reset();
    }

    const stopWatch = this.#watch(conn);
    this.#turns.add({
      conn,
      early: receiver.early,
      findService: (host) =>
        this.#findRoute(publishedPort, { host, target: "/" })?.serviceName ?? "",
      queued: stopWatch,
      start: (hello) => {
        stopWatch();
        const socket = must(conn.release?.(), "the socket of an accepted connection");
        socket.unshift(hello);
        const secured = new TLSSocket(socket, {
          isServer: true,
          secureContext: first.context,
          SNICallback: (name, callback) =>
            callback(null, chooseCertificate(certificates, name)?.context),
          ...(receiver.http2 && { ALPNCallback: chooseProtocol }),
        });
        this.#handshake(secured, socket, receiver);
      },
      left: () => {
        stopWatch();
        this.#failed("handshake");
      },
    });
  }

  /** The clients that wait for their handshake to start. */
  countQueued(): number {
    return this.#turns.size;
  }

  shut(): void {
    this.#turns.shut();
    for (const socket of this.#handshakes.keys()) socket.destroy();
  }

  #maybeMakeRoom(): boolean {
    if (this.#handshakes.size < TLS_HANDSHAKES_MAX) return true;

    const [oldest] = this.#handshakes;
    if (oldest === undefined || this.#clock.now() - oldest[1] < TLS_HANDSHAKE_SLOW_MS) return false;
    this.#handshakes.delete(oldest[0]);
    oldest[0].destroy();
    return true;
  }

  /** Limits the time that the node waits for the client, until the returned function is called. */
  #watch(pending: Pending): () => void {
    this.#handshakes.set(pending, this.#clock.now());
    const timer = setTimeout(() => pending.destroy(), TLS_HANDSHAKE_MS);
    return () => {
      clearTimeout(timer);
      this.#handshakes.delete(pending);
    };
  }

  #handshake(secured: TLSSocket, tcpSocket: Socket, receiver: TlsClientReceiver): void {
    const ended = this.#watch(secured);
    const failed = (): void => {
      ended();
      this.#failed("handshake");
    };
    secured.on("error", () => secured.destroy());
    secured.once("close", failed);
    // The socket allows a half-close, so it would wait for the timeout.
    const abort = (): void => void secured.destroy();
    secured.once("end", abort);
    secured.once("secure", () => {
      const isHttp2 = secured.alpnProtocol === "h2";
      if (!isHttp2) secured.off("end", abort);
      const conn = isHttp2 ? undefined : createTlsConn(this.#binding, secured, tcpSocket);
      // Deferred: OpenSSL is on the stack, and must return before the connection can be closed.
      setImmediate(() => {
        if (secured.destroyed) return;
        secured.off("close", failed);
        ended();
        if (conn === undefined) receiver.http2?.(secured);
        else receiver.secured(conn);
      });
    });
  }

  #failed(reason: string): void {
    this.#metrics.count("skein_ingress_tls_failures_total", 1, { reason });
  }
}

/** The port may carry another protocol, whose client Node.js would reject if none is chosen. */
function chooseProtocol({ protocols }: { readonly protocols: string[] }): string | undefined {
  return ["h2", "http/1.1"].find((known) => protocols.includes(known)) ?? protocols[0];
}
