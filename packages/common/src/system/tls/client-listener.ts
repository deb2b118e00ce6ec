/**
 * Serves the API over TCP with TLS 1.3, only to clients listed in the cluster's row. An accepted
 * connection is served like one on the unix socket, or by a proxy if its certificate is read-only.
 *
 * A refused client completes the handshake so that it can read the reason, and counts as
 * unauthenticated (`HandshakeLimiter`) meanwhile. A client's row is checked when it connects and
 * whenever the rows change, so revoking a client closes its connections. So does the expiry of its
 * certificate, and the end of the root that signed it.
 */
import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type Server, type TLSSocket } from "node:tls";
import { errorMessage } from "../../error-message.ts";
import type { Log } from "../../io/log.ts";
import type { Metrics } from "../../io/metrics.ts";
import { API_BACKLOG_MAX, API_CONNECTIONS_MAX } from "../../limits.ts";
import type { ApiClientRow } from "../../model/client.ts";
import { getListenHost, type NodeConfig } from "../../model/node-config.ts";
import { fail, ok, type Result } from "../../result.ts";
import { setApiCaller } from "../http/caller.ts";
import type { HttpStreamServer } from "../http/http-server.ts";
import { createReadOnlyProxy, type ReadOnlyProxyOptions } from "../http/read-only-proxy.ts";
import { buildTlsServerOptions, formatRemote } from "../link/link-listener.ts";
import { HandshakeLimiter } from "./handshake-limiter.ts";
import { type NodeIdentity, parseClientSubject, splitPemCertificates } from "./identity.ts";
import { ConnectionRejectionLog } from "./rejection-log.ts";

/** Time for a TCP client to finish its handshake, or to read why it was refused. */
const API_HANDSHAKE_MS = 10_000;

/** The wall clock may jump, so the time until a certificate expires is measured this often. */
const EXPIRY_POLL_MS = 1000;

export interface TlsApiListenerOptions extends ReadOnlyProxyOptions {
  readonly identity: NodeIdentity;
  /** Returns undefined until this node has received the client list. */
  readonly clients: () => readonly ApiClientRow[] | undefined;
  readonly wall: () => number;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** Returns undefined if `node.json` sets no API port. Rejects if the port is in use. */
export async function serveApiOverTls(
  config: Pick<NodeConfig, "address" | "listenAddress" | "apiPort">,
  options: TlsApiListenerOptions,
): Promise<TlsApiListener | undefined> {
  if (config.apiPort === undefined) return undefined;
  const listener = new TlsApiListener(options);
  const host = getListenHost(config);
  const failed = await listener.listen(host, config.apiPort);
  if (failed === undefined) {
    options.log.write("info", "api served over TCP", { address: `${host}:${config.apiPort}` });
    return listener;
  }
  throw new Error(`Cannot serve the API at ${host}:${config.apiPort}: ${failed}`);
}

export class TlsApiListener {
  readonly #options: TlsApiListenerOptions;
  readonly #server: Server;
  readonly #handshakes = new HandshakeLimiter();
  readonly #rejections: ConnectionRejectionLog;
  readonly #open = new Map<TLSSocket, string>();
  readonly #readOnlyProxy: HttpStreamServer;
  #identity: NodeIdentity;
  /** The earliest expiry among the open connections, on the wall clock. */
  #firstExpiry = Infinity;
  #expiryTimer: NodeJS.Timeout | undefined;

  constructor(options: TlsApiListenerOptions) {
    this.#options = options;
    this.#rejections = new ConnectionRejectionLog(options.log, () => performance.now());
    this.#identity = options.identity;
    this.#readOnlyProxy = createReadOnlyProxy(options);
    this.#server = createServer({
      ...buildTlsServerOptions(options.identity),
      requestCert: true,
      // `#authenticate` checks the certificate, so that the client can be told the reason.
      rejectUnauthorized: false,
      handshakeTimeout: API_HANDSHAKE_MS,
      // `docker exec -i` closes its input and keeps reading.
      allowHalfOpen: true,
    });
    this.#server.maxConnections = API_CONNECTIONS_MAX;
    this.#server.on("connection", (socket: Socket) => {
      this.#handshakes.admit(formatRemote(socket), socket, performance.now());
    });
    this.#server.on("tlsClientError", (error, socket) => {
      this.#logRejection(error.message, socket);
      socket.destroy();
    });
    this.#server.on("secureConnection", (socket) => this.#authenticate(socket));
  }

  /** Resolves with the system's error text if the address cannot be bound. */
  listen(host: string, port: number): Promise<string | undefined> {
    return new Promise((resolve) => {
      this.#server.once("error", (error) => resolve(error.message));
      this.#server.listen({ host, port, backlog: API_BACKLOG_MAX }, () => {
        this.#server.removeAllListeners("error");
        // The listener survives accept errors, such as running out of file descriptors.
        this.#server.on("error", (error) => this.#logRejection(error.message));
        resolve(undefined);
      });
    });
  }

  port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  setIdentity(identity: NodeIdentity): void {
    const hasOtherRoots = identity.caPem !== this.#identity.caPem;
    this.#identity = identity;
    this.#server.setSecureContext(buildTlsServerOptions(identity));
    if (!hasOtherRoots) return;
    const roots = splitPemCertificates(identity.caPem).map((pem) => new X509Certificate(pem));
    for (const socket of this.#open.keys()) {
      const { raw } = socket.getPeerCertificate() ?? {};
      const isTrusted =
        raw !== undefined && roots.some((root) => new X509Certificate(raw).verify(root.publicKey));
      if (!isTrusted) socket.destroy();
    }
  }

  /** Call when the list of API clients changes. Disconnects clients that are no longer valid. */
  clientsChanged(): void {
    let until = Infinity;
    for (const [socket, id] of this.#open) {
      const row = this.#lookupRow(id);
      if (row.ok) until = Math.min(until, row.value.until);
      else socket.destroy();
    }
    this.#checkAt(until);
  }

  close(): Promise<void> {
    this.#handshakes.destroy();
    clearTimeout(this.#expiryTimer);
    for (const socket of this.#open.keys()) socket.destroy();
    return new Promise((resolve) => void this.#server.close(() => resolve()));
  }

  #checkAt(until: number): void {
    clearTimeout(this.#expiryTimer);
    this.#firstExpiry = until;
    if (until === Infinity) return;
    const waitMs = Math.min(EXPIRY_POLL_MS, Math.max(0, until - this.#options.wall()));
    this.#expiryTimer = setTimeout(() => this.clientsChanged(), waitMs).unref();
  }

  #authenticate(socket: TLSSocket): void {
    socket.on("error", () => socket.destroy());
    const client = this.#verifyCertificate(socket);
    const row = client.ok ? this.#lookupRow(client.value.id) : client;
    if (!client.ok || !row.ok) {
      const reason = row.ok ? "" : row.error;
      this.#logRejection(reason, socket);
      return rejectClient(socket, reason);
    }
    this.#handshakes.authenticated(formatRemote(socket));
    this.#open.set(socket, client.value.id);
    socket.once("close", () => this.#open.delete(socket));
    if (row.value.until < this.#firstExpiry) this.#checkAt(row.value.until);
    setApiCaller(socket, { kind: "client", name: row.value.name });
    (client.value.readOnly ? this.#readOnlyProxy : this.#options).accept(socket);
  }

  #logRejection(reason: string, socket?: Socket): void {
    const { metrics } = this.#options;
    metrics.count("skein_api_clients_refused_total");
    const remote = socket === undefined ? "" : formatRemote(socket);
    this.#rejections.record("client refused", "client", { remote, reason });
  }

  #verifyCertificate(socket: TLSSocket): Result<{ id: string; readOnly: boolean }, string> {
    if (!socket.authorized) {
      const code = errorMessage(socket.authorizationError ?? "none");
      if (code === "CERT_HAS_EXPIRED") return fail("its certificate has expired");
      return fail(`its certificate is not signed by this cluster's CA (${code})`);
    }
    const subject = socket.getPeerCertificate().subject ?? {};
    const client = parseClientSubject(subject, this.#identity.clusterId);
    return client === undefined ? fail("it has no client certificate of this cluster") : ok(client);
  }

  #lookupRow(id: string): Result<ApiClientRow, string> {
    const { clients, wall } = this.#options;
    const rows = clients();
    if (rows === undefined) return fail("this node has no client list yet; try again");
    const row = rows.find((client) => client.id === id);
    if (row === undefined) return fail("its certificate was revoked");
    return row.until > wall() ? ok(row) : fail("its certificate has expired");
  }
}

/** Responds to the first request with a 403 in Docker's error format and closes the connection. */
function rejectClient(socket: TLSSocket, reason: string): void {
  const remedy = "Run: skein context create NAME";
  const message = `Cannot authenticate this client: ${reason}\n${remedy}`;
  const body = `${JSON.stringify({ message })}\n`;
  const head = [
    "HTTP/1.1 403 Forbidden",
    "Content-Type: application/json",
    `Content-Length: ${Buffer.byteLength(body)}`,
    "Connection: close",
  ];
  socket.once("data", () => socket.end(`${head.join("\r\n")}\r\n\r\n${body}`));
  setTimeout(() => socket.destroy(), API_HANDSHAKE_MS).unref();
}
