/** One outgoing connection: TCP, mutual TLS and upgrade, each step with its own deadline. */
import type { ClientRequest, IncomingMessage } from "node:http";
import { type ConnectionOptions, connect, type SecureContext, type TLSSocket } from "node:tls";
import { WebSocket } from "ws";
import { errorMessage } from "../../error-message.ts";
import type { NodeId } from "../../ids.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { DialTarget, LinkCloseInfo, LinkPath, PeerIdentity } from "../../io/network.ts";
import { chooseTlsTimeoutMs } from "../../io/tls-timeout.ts";
import { DIAL_TIMEOUT_MS, HANDSHAKE_STEP_MS, LINK_REJECTION_BYTES_MAX } from "../../limits.ts";
import { formatDemotion } from "../../relay/demoted-nodes.ts";
import { readRefusalCause } from "../../trust/refusal-cause.ts";
import { type NodeIdentity, type PeerCertificate, readPeerCertificate } from "../tls/identity.ts";
import { FrameReader } from "./frame-reader.ts";
import { decidePeerAccess, formatUnknownManager, type PeerCheck } from "./peer-check.ts";
import { WEBSOCKET_OPTIONS } from "./ws-link.ts";

export const LINK_PROTOCOL_HEADER = "x-skein-protocol";
/** Holds the cause of a rejection. The dialler acts on the value "removed". */
export const LINK_REJECTION_HEADER = "x-skein-refused";
export const LINK_ADDRESS_HEADER = "x-skein-address";

/** Node.js supports this cipher, but does not enable it. */
const PROBE_TLS: ConnectionOptions = {
  minVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_CCM_SHA256",
  ca: [],
};

/**
 * A TLS session to resume, which saves both sides the costly half of a handshake. A resumed
 * handshake presents no certificate, so the verified one is stored with the session.
 */
export interface CachedTlsSession {
  readonly ticket: Buffer;
  readonly certificate: PeerCertificate;
}

export interface LinkDialOptions {
  readonly target: DialTarget;
  readonly identity: NodeIdentity;
  readonly secureContext: SecureContext;
  /** The TLS session of the last connection to this address. */
  readonly session: CachedTlsSession | undefined;
  /** Stores the session for the next dial. Undefined discards the stored session. */
  readonly cacheSession: (session: CachedTlsSession | undefined) => void;
  readonly protocol: number;
  /** This node's host, sent in LINK_ADDRESS_HEADER. Only simulated partitions use it. */
  readonly ownHost: string | undefined;
  /** True during a simulated partition: nothing is sent and the dial times out. */
  readonly cut: boolean;
  /** Calls `start` at once, or later on a simulated slow link. The deadline runs meanwhile. */
  readonly delay: (start: () => void) => void;
  readonly clock: Clock;
  readonly isDemoted: (node: NodeId) => boolean;
  readonly isRemoved: (node: NodeId) => boolean;
  readonly check: PeerCheck | undefined;
  /** Called after the handshake, even if the peer then refuses the link. */
  readonly verified: (certificate: PeerCertificate) => void;
  readonly opened: (socket: TLSSocket, ws: WebSocket, certificate: PeerCertificate) => void;
  readonly failed: (end: LinkCloseInfo) => void;
}

/**
 * Exactly one of `opened` and `failed` is called, never from within the constructor or `cancel`.
 */
export class LinkDial {
  isConnected = false;
  readonly #options: LinkDialOptions;
  #timer: Timer | undefined;
  #ws: WebSocket | undefined;
  #socket: TLSSocket | undefined;
  #certificate: PeerCertificate | undefined;
  #done = false;

  constructor(options: LinkDialOptions) {
    this.#options = options;
    this.#restartDeadline(options.target.connectTimeoutMs);
    if (!options.cut) options.delay(() => this.#start());
  }

  cancel(reason: string): void {
    this.#fail("closed", reason);
  }

  /** A peer that has completed a step is slow at worst, so the next step gets the full time. */
  #restartDeadline(timeoutMs = DIAL_TIMEOUT_MS): void {
    if (this.#done) return;
    const { clock, target } = this.#options;
    const reason = `no response from ${target.address} within ${timeoutMs} ms`;
    this.#timer?.cancel();
    this.#timer = clock.after(timeoutMs, () => this.#fail("timeout", reason));
  }

  #start(): void {
    if (this.#done) return;
    const { target, protocol, ownHost } = this.#options;
    const query = target.query === undefined ? "" : `?${target.query}`;
    const headers: Record<string, string> = { [LINK_PROTOCOL_HEADER]: String(protocol) };
    if (ownHost !== undefined) headers[LINK_ADDRESS_HEADER] = ownHost;
    const options = {
      ...WEBSOCKET_OPTIONS,
      headers,
      // Use a zero mask. Masking protects plain-text proxies, and there are none inside TLS.
      generateMask: () => undefined,
      createConnection: (where: ConnectionOptions) => this.#connect(where),
    };
    try {
      // The cast is needed because ws types this hook with all overloads of net.createConnection,
      // but only calls it with options.
      this.#ws = new WebSocket(
        `wss://${target.address}${target.path}${query}`,
        options as unknown as WebSocket.ClientOptions,
      );
    } catch (error) {
      this.#fail("unreachable", `${target.address}: ${errorMessage(error)}`);
      return;
    }
    this.#ws.on("error", (error) => this.#onError(error));
    this.#ws.on("unexpected-response", (request, response) => this.#rejected(request, response));
    this.#ws.on("open", () => this.#open());
  }

  #connect(where: ConnectionOptions): TLSSocket {
    const { secureContext, session, cacheSession, target } = this.#options;
    const reader = target.lentBytesMax ? new FrameReader(target.lentBytesMax) : undefined;
    const onread = reader && {
      buffer: () => reader.getSpace(),
      callback: (count: number) => reader.read(socket, count),
    };
    const socket: TLSSocket = connect({
      ...(onread && { onread }),
      ...(where.host === undefined ? {} : { host: where.host }),
      ...(where.port === undefined ? {} : { port: where.port }),
      ...(target.isProbe ? PROBE_TLS : { secureContext, session: session?.ticket }),
      rejectUnauthorized: true,
      // Peers are identified by the node id in their certificate, not by their address.
      checkServerIdentity: () => undefined,
    });
    // Node.js would copy the whole chain for that callback, which takes about a millisecond.
    const readCertificate = socket.getPeerCertificate.bind(socket);
    Object.assign(socket, { getPeerCertificate: () => readCertificate(false) });
    socket.setNoDelay(true);
    socket.once("connect", () => {
      this.isConnected = true;
      this.#restartDeadline(chooseTlsTimeoutMs(target));
    });
    socket.once("secureConnect", () => {
      this.#restartDeadline(HANDSHAKE_STEP_MS);
      const certificate = this.#identifyPeer(socket);
      if (certificate === undefined) return;
      const { check, verified } = this.#options;
      if (decidePeerAccess(check, certificate, target.path) === "accepted")
        return verified(certificate);
      // Fail before the response is read, so that not even a rejection by this peer counts.
      cacheSession(undefined);
      this.#fail(
        "forbidden",
        `${target.address}: ${formatUnknownManager(certificate.peer.nodeId)}`,
      );
    });
    socket.on("session", (ticket) => {
      const certificate = this.#identifyPeer(socket);
      // The peer may have a better certificate in a moment, which a resumed session would hide.
      if (certificate?.isSelfIssued === false) cacheSession({ ticket, certificate });
    });
    this.#socket = socket;
    return socket;
  }

  #open(): void {
    const { target, identity } = this.#options;
    const ws = this.#ws;
    const socket = this.#socket;
    if (this.#done || ws === undefined || socket === undefined) return;
    const certificate = this.#identifyPeer(socket);
    const mismatch =
      certificate === undefined
        ? "its certificate is not a node certificate"
        : checkPeer(certificate.peer, this.#options);
    if (certificate === undefined || mismatch !== undefined) {
      // The cached identity may be stale. Make the next dial do a full handshake.
      this.#options.cacheSession(undefined);
      this.#fail("forbidden", `${target.address}: ${mismatch}`);
    } else if (certificate.peer.clusterId !== identity.clusterId) {
      this.#fail("forbidden", `${target.address} belongs to cluster ${certificate.peer.clusterId}`);
    } else {
      this.#finish();
      this.#options.opened(socket, ws, certificate);
    }
  }

  #identifyPeer(socket: TLSSocket): PeerCertificate | undefined {
    if (socket.isSessionReused()) return this.#options.session?.certificate;
    this.#certificate ??= readPeerCertificate(socket);
    return this.#certificate;
  }

  #rejected(request: ClientRequest, response: IncomingMessage): void {
    let body = "";
    const { identity, isDemoted, isRemoved } = this.#options;
    const isFormer = (node: NodeId): boolean => isDemoted(node) || isRemoved(node);
    const by = this.#socket && this.#identifyPeer(this.#socket)?.peer;
    const isRemoval = response.headers[LINK_REJECTION_HEADER] === "removed";
    response.setEncoding("utf8");
    response.on("data", (text: string) => {
      if (body.length < LINK_REJECTION_BYTES_MAX)
        body += text.slice(0, LINK_REJECTION_BYTES_MAX - body.length);
    });
    const finish = () => {
      request.destroy();
      const reason = body || `status ${response.statusCode}`;
      const cause = readRefusalCause({ by, isRemoval, reason }, identity.clusterId, isFormer);
      this.#fail(classifyStatus(response.statusCode), reason, cause);
    };
    response.on("end", finish);
    response.on("error", finish);
  }

  #onError(error: Error): void {
    const code = "code" in error && typeof error.code === "string" ? error.code : "";
    this.#fail(classifyError(code), `${this.#options.target.address}: ${errorMessage(error)}`);
  }

  #fail(kind: LinkCloseInfo["kind"], reason: string, cause?: LinkCloseInfo["cause"]): void {
    if (!this.#finish()) return;
    this.#ws?.terminate();
    this.#socket?.destroy();
    const end: LinkCloseInfo = { kind, reason, ...(cause && { cause }) };
    setImmediate(() => this.#options.failed(end));
  }

  #finish(): boolean {
    if (this.#done) return false;
    this.#done = true;
    this.#timer?.cancel();
    return true;
  }
}

/**
 * A node learns of promotions over these paths. If they refused a demoted peer, a node that missed
 * the promotion of today's leader could never catch up.
 */
const CATCH_UP_PATHS: ReadonlySet<LinkPath> = new Set(["/dispatch", "/members"]);

function checkPeer(peer: PeerIdentity, { target, isDemoted }: LinkDialOptions): string | undefined {
  if (target.expect !== undefined && peer.nodeId !== target.expect) {
    return `the node at this address is ${peer.nodeId}, not ${target.expect}`;
  }
  if (target.expectRole !== undefined && peer.role !== target.expectRole) {
    return `node ${peer.nodeId} is a ${peer.role}, not a ${target.expectRole}`;
  }
  const needsManager = target.expectRole === "manager" && !CATCH_UP_PATHS.has(target.path);
  return needsManager && isDemoted(peer.nodeId) ? formatDemotion(peer.nodeId) : undefined;
}

const STATUS_KINDS: Readonly<Record<number, LinkCloseInfo["kind"]>> = {
  403: "forbidden",
  408: "timeout",
  426: "version",
  503: "overflow",
};

function classifyStatus(status: number | undefined): LinkCloseInfo["kind"] {
  return STATUS_KINDS[status ?? 0] ?? "protocol";
}

const ERROR_KINDS: Readonly<Record<string, LinkCloseInfo["kind"]>> = {
  ECONNREFUSED: "refused",
  ETIMEDOUT: "timeout",
  EHOSTUNREACH: "unreachable",
  ENETUNREACH: "unreachable",
  EHOSTDOWN: "unreachable",
  ENETDOWN: "unreachable",
  EADDRNOTAVAIL: "unreachable",
  EACCES: "unreachable",
  EPERM: "unreachable",
  EINVAL: "unreachable",
  ENOTFOUND: "unreachable",
  EAI_AGAIN: "unreachable",
  EMFILE: "unreachable",
  ENFILE: "unreachable",
  ECONNRESET: "closed",
  EPIPE: "closed",
};
/** OpenSSL's error codes for an untrusted certificate, on either side. */
const CERTIFICATE_ERRORS =
  /^(CERT_|UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|INVALID_CA|INVALID_PURPOSE)|CERTIFICATE|UNKNOWN_CA/;

function classifyError(code: string): LinkCloseInfo["kind"] {
  const known = ERROR_KINDS[code];
  if (known !== undefined) return known;
  return CERTIFICATE_ERRORS.test(code) ? "forbidden" : "protocol";
}
