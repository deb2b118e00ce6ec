/**
 * The listening side of links: TLS 1.3 with client certificates, the WebSocket upgrade, and
 * rejections that state their reason.
 *
 * A peer without a valid certificate completes the TLS handshake, so it can be told why it is
 * refused. Except for `/ca`, it gets nothing else: every request passes `authorize` first. Until
 * then it counts against HANDSHAKES_MAX and has HANDSHAKE_STEP_MS for each step.
 */
import { X509Certificate } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer, type Server } from "node:https";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import { TLSSocket } from "node:tls";
import { type WebSocket, WebSocketServer } from "ws";
import { errorMessage } from "../../error-message.ts";
import type {
  LinkAcceptor,
  LinkCloseInfo,
  LinkPath,
  LinkReceiver,
  PeerIdentity,
} from "../../io/network.ts";
import {
  DIAL_TIMEOUT_MS,
  HANDSHAKE_STEP_MS,
  HANDSHAKES_MAX,
  LINK_REJECTION_BYTES_MAX,
} from "../../limits.ts";
import { fail, ok, type Result } from "../../result.ts";
import { SPLIT_REFUSAL } from "../../trust/refusal-cause.ts";
import { readBody } from "../http/http-server.ts";
import { HandshakeLimiter } from "../tls/handshake-limiter.ts";
import {
  isSignedByRoot,
  type NodeIdentity,
  type PeerCertificate,
  readPeerCertificate,
} from "../tls/identity.ts";
import { LINK_ADDRESS_HEADER, LINK_PROTOCOL_HEADER, LINK_REJECTION_HEADER } from "./link-dial.ts";
import {
  decidePeerAccess,
  formatUnknownManager,
  isSplitBrainPath,
  type PeerCheck,
} from "./peer-check.ts";
import { truncateUtf8, WEBSOCKET_OPTIONS } from "./ws-link.ts";

/** Longest request on `/ca`: a key, a proof, a token and a few addresses. */
const CA_REQUEST_BYTES_MAX = 16 * 1024;
/** Concurrent requests on `/ca` at one manager. Further clients are told to retry. */
const CA_REQUESTS_MAX = 64;
/**
 * Links from one peer to one listener. Each forwarded stream is a link, so the limit is high. It
 * only stops leaks.
 */
const LINKS_PER_PEER_MAX = 4096;

export interface AcceptedLink {
  readonly peer: PeerIdentity;
  readonly certificate: PeerCertificate;
  readonly peerHost: string;
  readonly remote: string;
  readonly path: LinkPath;
  readonly socket: TLSSocket;
  readonly ws: WebSocket;
  readonly receiver: LinkReceiver;
  /** To be called once when the link has ended. */
  readonly released: () => void;
}

/** A request on `/ca`, the only path open to unauthenticated peers. */
export interface CaHttpRequest {
  readonly method: string;
  /** "/ca/root", "/ca/join", "/ca/renew", "/ca/rejoin". */
  readonly path: string;
  readonly body: Buffer;
  /** Undefined if the caller has no valid node certificate. */
  readonly peer: PeerIdentity | undefined;
  /** The caller's certificate. The handshake has proved its key, but nobody has verified it. */
  readonly certificatePem?: string | undefined;
  readonly remote: string;
}

export interface CaHttpResponse {
  readonly status: number;
  readonly type: "application/json" | "text/plain" | "application/gzip";
  readonly text: string | Buffer;
}

export type CaRequestHandler = (call: CaHttpRequest) => Promise<CaHttpResponse>;

/** Node status from the cluster's store, which overrides what certificates say. */
export interface PeerDenyList {
  /** Removed nodes, whose certificates are refused. */
  readonly removed: ReadonlySet<string>;
  /** Nodes that are workers now, whatever their certificates say. */
  readonly demoted: ReadonlySet<string>;
}

export type ListenAddress =
  | { readonly host: string; readonly port: number }
  | { readonly fd: number };

export interface LinkListenerOptions {
  readonly identity: NodeIdentity;
  readonly isRemoved: (node: string) => boolean;
  /** Returns the peer with its current role. */
  readonly resolve: (peer: PeerIdentity) => PeerIdentity;
  readonly check: PeerCheck | undefined;
  readonly wall: () => number;
  /** If undefined, `/ca` is not served. */
  readonly ca: CaRequestHandler | undefined;
  readonly accept: Partial<Record<LinkPath, LinkAcceptor>>;
  readonly protocol: number;
  readonly isCut: (host: string, node: string) => boolean;
  /** Calls `upgrade` at once, or later on a simulated slow link. */
  readonly delay: (upgrade: () => void) => void;
  readonly opened: (opening: AcceptedLink) => void;
  readonly rejected: (cause: LinkRejectionCause, detail: Readonly<Record<string, unknown>>) => void;
}

export type LinkRejectionCause =
  | "handshake"
  | "handshakes-full"
  | "certificate"
  | "cluster"
  | "removed"
  | "version"
  | "path"
  | "links-full"
  | "not-upgrade"
  | "accept"
  | "ca-full"
  | "cut";

interface Rejection {
  readonly status: 403 | 404 | 408 | 426 | 503;
  readonly cause: LinkRejectionCause;
  readonly reason: string;
}

const STATUS_TEXT: Readonly<Record<Rejection["status"], string>> = {
  403: "Forbidden",
  404: "Not Found",
  408: "Request Timeout",
  426: "Upgrade Required",
  503: "Service Unavailable",
};

const NOT_UPGRADE: Rejection = {
  status: 426,
  cause: "not-upgrade",
  reason: "This port accepts only WebSocket connections from cluster nodes.",
};

const SPLIT: Rejection = { status: 403, cause: "accept", reason: SPLIT_REFUSAL };

const CUT: Rejection = { status: 408, cause: "cut", reason: "no response" };

export class LinkListener {
  readonly #options: LinkListenerOptions;
  readonly #server: Server;
  readonly #upgrader = new WebSocketServer({
    ...WEBSOCKET_OPTIONS,
    noServer: true,
    clientTracking: false,
  });
  readonly #handshakes = new HandshakeLimiter();
  readonly #linksByPeer = new Map<string, number>();
  readonly #deadlines = new RequestDeadlines();
  #caCalls = 0;
  #identity: NodeIdentity;

  constructor(options: LinkListenerOptions) {
    this.#options = options;
    this.#identity = options.identity;
    this.#server = createServer({
      ...buildTlsServerOptions(options.identity),
      requestCert: true,
      // `authorize` checks the certificate and tells the peer the reason.
      rejectUnauthorized: false,
      handshakeTimeout: HANDSHAKE_STEP_MS,
      maxHeaderSize: 8192,
    });
    this.#server.on("connection", (socket: Socket) => this.#admit(socket));
    this.#server.on("secureConnection", (socket) => this.#deadlines.watch(socket));
    this.#server.on("tlsClientError", (error: NodeJS.ErrnoException) => {
      // Nodes probe each other this way (`DialTarget.isProbe`).
      if (error.code === "ERR_SSL_NO_SHARED_CIPHER") return;
      this.#options.rejected("handshake", { error: error.message });
    });
    this.#server.on("upgrade", (request, socket, head) => this.#upgrade(request, socket, head));
    this.#server.on("request", (request, response) => this.#respond(request, response));
  }

  /** `ready` gets the system's error text if the address cannot be bound. */
  listen(where: ListenAddress, ready: (error: string | undefined) => void): void {
    this.#server.once("error", (error) => ready(error.message));
    this.#server.listen(where, () => {
      this.#server.removeAllListeners("error");
      // The listener survives accept errors, such as running out of file descriptors.
      this.#server.on("error", (error) => {
        this.#options.rejected("handshake", { error: error.message });
      });
      ready(undefined);
    });
  }

  port(): number {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  setIdentity(identity: NodeIdentity): void {
    this.#identity = identity;
    this.#server.setSecureContext(buildTlsServerOptions(identity));
  }

  close(): void {
    this.#server.close();
    this.#handshakes.destroy();
  }

  #admit(socket: Socket): void {
    const closed = this.#handshakes.admit(formatRemote(socket), socket, performance.now());
    if (closed !== undefined) {
      this.#options.rejected("handshakes-full", { bound: HANDSHAKES_MAX, closed });
    }
  }

  #respond(request: IncomingMessage, response: ServerResponse): void {
    this.#deadlines.began(request.socket, request);
    const [path] = splitOnce(request.url ?? "/", "?");
    if (this.#options.ca !== undefined && path.startsWith("/ca/")) {
      void this.#respondCa(this.#options.ca, request, response);
      return;
    }
    const authorized = this.#authorize(request);
    const rejection = authorized.ok ? NOT_UPGRADE : authorized.error;
    this.#options.rejected(rejection.cause, { remote: formatRemote(request.socket) });
    response.writeHead(rejection.status, {
      "Content-Type": "text/plain; charset=utf-8",
      Connection: "close",
    });
    response.end(`${rejection.reason}\n`);
  }

  async #respondCa(ca: CaRequestHandler, request: IncomingMessage, response: ServerResponse) {
    const send = ({ status, type, text }: CaHttpResponse): void => {
      response.writeHead(status, { "Content-Type": type, Connection: "close" });
      response.end(text);
    };
    if (this.#caCalls >= CA_REQUESTS_MAX) {
      this.#options.rejected("ca-full", { remote: formatRemote(request.socket) });
      return send(
        caErrorResponse(503, "unreachable", "too many nodes are joining; try again later"),
      );
    }
    this.#caCalls += 1;
    try {
      const body = await readBody(request, CA_REQUEST_BYTES_MAX);
      if (!body.ok) return send(caErrorResponse(body.error.status, "refused", body.error.message));
      const authorized = this.#authorize(request);
      const peer = authorized.ok ? this.#options.resolve(authorized.value.peer) : undefined;
      const [path] = splitOnce(request.url ?? "/", "?");
      const remote = formatRemote(request.socket);
      const certificatePem = readShownCertificate(request.socket)?.toString();
      const method = request.method ?? "";
      send(await ca({ method, path, body: body.value, peer, certificatePem, remote }));
    } finally {
      this.#caCalls -= 1;
    }
  }

  #upgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    this.#deadlines.began(socket, { complete: true });
    socket.on("error", () => socket.destroy());
    this.#options.delay(() => {
      if (!socket.destroyed) this.#completeUpgrade(request, socket, head);
    });
  }

  #completeUpgrade(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const opening = this.#checkUpgrade(request);
    if (opening.ok) {
      this.#open({ ...opening.value, request, head });
      return;
    }
    const isWithheld = opening.error.cause === "removed" && this.#options.check?.isSplit();
    const rejection = isWithheld ? SPLIT : opening.error;
    this.#options.rejected(rejection.cause, {
      remote: formatRemote(request.socket),
      reason: rejection.reason,
    });
    const send = (): void => sendRejection(socket, rejection, this.#options.protocol);
    // A real partition would drop the first packet, so the dial must time out after that long.
    if (rejection.cause === "cut") setTimeout(send, DIAL_TIMEOUT_MS).unref();
    else send();
  }

  #checkUpgrade(
    request: IncomingMessage,
  ): Result<Omit<AcceptedLink, "ws" | "released">, Rejection> {
    const socket = request.socket;
    const authorized = this.#authorize(request);
    if (!authorized.ok) return authorized;
    if (!(socket instanceof TLSSocket)) return fail(notANode());
    const certificate = authorized.value;
    const peer = this.#options.resolve(certificate.peer);
    const header = request.headers[LINK_ADDRESS_HEADER];
    const peerHost = typeof header === "string" ? header : (socket.remoteAddress ?? "");
    if (this.#options.isCut(peerHost, peer.nodeId)) return fail(CUT);
    const invalid = this.#checkRequest(request, peer);
    if (invalid !== undefined) return fail(invalid);
    const [pathname, query] = splitOnce(request.url ?? "/", "?");
    // The cast is safe: an unknown path gives undefined, which is handled.
    const path = pathname as LinkPath;
    const accept = Object.hasOwn(this.#options.accept, path)
      ? this.#options.accept[path]
      : undefined;
    if (accept === undefined) {
      return fail({ status: 404, cause: "path", reason: `Nothing is served at ${path} here.` });
    }
    const receiver = accept(peer, new URLSearchParams(query));
    if (typeof receiver === "string") {
      return fail({ status: 403, cause: "accept", reason: receiver });
    }
    return ok({
      peer,
      certificate,
      peerHost,
      remote: formatRemote(socket),
      path,
      socket,
      receiver,
    });
  }

  #checkRequest(request: IncomingMessage, peer: PeerIdentity): Rejection | undefined {
    const { protocol } = this.#options;
    const version = request.headers[LINK_PROTOCOL_HEADER];
    if (version !== String(protocol)) {
      const reason = `This node speaks protocol ${protocol}, not ${String(version ?? "none")}.`;
      return { status: 426, cause: "version", reason };
    }
    if ((this.#linksByPeer.get(peer.nodeId) ?? 0) < LINKS_PER_PEER_MAX) return undefined;
    const reason = `Node ${peer.nodeId} has ${LINKS_PER_PEER_MAX} links to this port already.`;
    return { status: 503, cause: "links-full", reason };
  }

  /** The only authentication check: a node certificate of our cluster, signed by our root. */
  #authorize(request: IncomingMessage): Result<PeerCertificate, Rejection> {
    const socket = request.socket;
    if (!(socket instanceof TLSSocket)) return fail(notANode());
    if (!socket.authorized)
      return fail(
        this.#explainUntrusted(socket, errorMessage(socket.authorizationError ?? "none")),
      );
    const certificate = readPeerCertificate(socket);
    if (certificate === undefined) return fail(notANode());
    // OpenSSL does not verify the certificate of a resumed session again.
    if (socket.isSessionReused() && this.#options.wall() > certificate.notAfter)
      return fail(this.#explainUntrusted(socket, "CERT_HAS_EXPIRED"));
    const { peer } = certificate;
    const own = this.#identity.clusterId;
    if (this.#options.isRemoved(peer.nodeId) && !isSplitBrainPath(request.url))
      return fail(removed(peer));
    if (peer.clusterId !== own) {
      const reason = `This node belongs to cluster ${own}, not ${peer.clusterId}.`;
      return fail({ status: 403, cause: "cluster", reason });
    }
    const decision = decidePeerAccess(this.#options.check, certificate, request.url ?? "/");
    if (decision === "accepted") return ok(certificate);
    if (decision === "removed") return fail(removed(peer));
    return fail({ status: 403, cause: "certificate", reason: formatUnknownManager(peer.nodeId) });
  }

  /** OpenSSL reports only its last error, so a wrong date says nothing about the signature. */
  #explainUntrusted(socket: TLSSocket, code: string): Rejection {
    const { check, isRemoved } = this.#options;
    if (check === undefined || !DATE_ERRORS.includes(code)) return untrusted(code);
    const [shown, certificate] = [readShownCertificate(socket), readPeerCertificate(socket)];
    if (!shown || !certificate || !isSignedByRoot(shown, this.#identity.caPem))
      return untrusted(code);
    // A leader that was paused has an old date, and does not know the nodes that joined since.
    const isUnlisted = check.expired(certificate) === "removed" && code === "CERT_HAS_EXPIRED";
    const isGone = isRemoved(certificate.peer.nodeId) || isUnlisted;
    return isGone ? removed(certificate.peer) : untrusted(code);
  }

  #open(
    opening: Omit<AcceptedLink, "ws" | "released"> & {
      readonly request: IncomingMessage;
      readonly head: Buffer;
    },
  ): void {
    const { request, head, socket, peer } = opening;
    let upgraded = false;
    const count = this.#linksByPeer.get(peer.nodeId) ?? 0;
    this.#linksByPeer.set(peer.nodeId, count + 1);
    const released = () => this.#release(peer.nodeId);
    const abandoned = () => {
      if (upgraded) return;
      upgraded = true;
      released();
      const end: LinkCloseInfo = {
        kind: "closed",
        reason: "the connection was lost while it opened",
      };
      setImmediate(() => opening.receiver.closed(end));
    };
    socket.once("close", abandoned);
    this.#upgrader.handleUpgrade(request, socket, head, (ws) => {
      upgraded = true;
      socket.removeListener("close", abandoned);
      this.#handshakes.authenticated(formatRemote(socket));
      this.#options.opened({ ...opening, ws, released });
    });
  }

  #release(peer: string): void {
    const left = (this.#linksByPeer.get(peer) ?? 1) - 1;
    if (left > 0) this.#linksByPeer.set(peer, left);
    else this.#linksByPeer.delete(peer);
  }
}

export function caErrorResponse(status: number, code: string, message: string): CaHttpResponse {
  return { status, type: "application/json", text: JSON.stringify({ code, message }) };
}

export function buildTlsServerOptions(identity: NodeIdentity) {
  return {
    ca: identity.caPem,
    cert: identity.certificatePem,
    key: identity.privateKeyPem,
    minVersion: "TLSv1.3",
  } as const;
}

const DATE_ERRORS = ["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID"];

function readShownCertificate(socket: Socket): X509Certificate | undefined {
  const raw = socket instanceof TLSSocket ? socket.getPeerCertificate()?.raw : undefined;
  return raw === undefined ? undefined : new X509Certificate(raw);
}

function removed({ nodeId }: PeerIdentity): Rejection {
  return { status: 403, cause: "removed", reason: `Node ${nodeId} was removed from the cluster.` };
}

function untrusted(code: string): Rejection {
  const reason = `Cannot trust the client certificate: ${code}.`;
  return { status: 403, cause: "certificate", reason };
}

function notANode(): Rejection {
  return {
    status: 403,
    cause: "certificate",
    reason: "The client certificate is not a node certificate.",
  };
}

export function formatRemote(socket: Socket): string {
  return `${socket.remoteAddress ?? "?"}:${socket.remotePort ?? "?"}`;
}

function splitOnce(text: string, mark: string): [string, string] {
  const at = text.indexOf(mark);
  return at === -1 ? [text, ""] : [text.slice(0, at), text.slice(at + 1)];
}

function sendRejection(socket: Duplex, rejection: Rejection, protocol: number): void {
  const body = truncateUtf8(rejection.reason, LINK_REJECTION_BYTES_MAX);
  const head = [
    `HTTP/1.1 ${rejection.status} ${STATUS_TEXT[rejection.status]}`,
    `${LINK_PROTOCOL_HEADER}: ${protocol}`,
    `${LINK_REJECTION_HEADER}: ${rejection.cause}`,
    "Content-Type: text/plain; charset=utf-8",
    `Content-Length: ${Buffer.byteLength(body)}`,
    "Connection: close",
  ];
  socket.end(`${head.join("\r\n")}\r\n\r\n${body}`);
  setTimeout(() => socket.destroy(), DIAL_TIMEOUT_MS).unref();
}

/**
 * A connection carries one request, which must be complete within HANDSHAKE_STEP_MS. The HTTP
 * server's own timeouts would need a timer that runs even without connections.
 */
class RequestDeadlines {
  readonly #requests = new WeakMap<Duplex, { readonly complete: boolean }>();

  /** Starts the deadline. Call after the TLS handshake. */
  watch(socket: Duplex): void {
    const timer = setTimeout(() => {
      if (this.#requests.get(socket)?.complete !== true) socket.destroy();
    }, HANDSHAKE_STEP_MS).unref();
    socket.once("close", () => clearTimeout(timer));
  }

  /** Records that the request's headers have arrived. `complete` is read at the deadline. */
  began(socket: Duplex, request: { readonly complete: boolean }): void {
    this.#requests.set(socket, request);
  }
}
