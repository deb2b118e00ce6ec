/**
 * The real network: WebSockets over mutual TLS 1.3. A peer's identity comes only from its
 * certificate (docs/internals/trust.md).
 */

import { createSecureContext, type SecureContext } from "node:tls";
import { parseHost, parseHostPort } from "../../host-port.ts";
import type { Clock, Timer } from "../../io/clock.ts";
import type { Log, LogEvent } from "../../io/log.ts";
import type { Metrics } from "../../io/metrics.ts";
import type {
  Dial,
  DialTarget,
  LinkAcceptor,
  LinkCloseInfo,
  LinkPath,
  LinkReceiver,
  Listener,
  Network,
} from "../../io/network.ts";
import { LINK_QUEUE_BYTES_MAX } from "../../limits.ts";
import type { NodeConfig } from "../../model/node-config.ts";
import { type PortMap, toMappedAddress } from "../../model/port-map.ts";
import { DemotedNodes, needsManager } from "../../relay/demoted-nodes.ts";
import { untilTickMs } from "../../time.ts";
import { isValidAt } from "../../trust/expiry.ts";
import { hasRelayCaller } from "../../wire/relay-messages.ts";
import { DelayQueue } from "../delay-queue.ts";
import { systemRandom } from "../system-random.ts";
import type { NodeIdentity } from "../tls/identity.ts";
import { ConnectionRejectionLog } from "../tls/rejection-log.ts";
import { type CachedTlsSession, LinkDial } from "./link-dial.ts";
import type {
  AcceptedLink,
  CaRequestHandler,
  ListenAddress,
  PeerDenyList,
} from "./link-listener.ts";
import { buildTlsServerOptions, LinkListener } from "./link-listener.ts";
import { MappedListener } from "./mapped-listener.ts";
import { isSplitBrainPath, type PeerCheck } from "./peer-check.ts";
import { PeerExpiry } from "./peer-expiry.ts";
import { checkRenewal, type NodeDirectory } from "./renewal-check.ts";
import { type LinkTrafficStats, type PartitionMode, WsLink } from "./ws-link.ts";

/**
 * TLS sessions cached for fast reconnects, one per peer address. Even in a large cluster a node
 * dials fewer peers than this.
 */
const TLS_SESSIONS_MAX = 1024;
/** The version of all link protocols. A peer with another version is refused with the reason. */
export const LINK_PROTOCOL_VERSION = 1;

export interface TlsNetworkOptions {
  readonly identity: NodeIdentity;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: Metrics;
  /** The host part of this node's address ("127.0.1.4"). Simulated partitions use it. */
  readonly host?: string;
  /** A local node also listens at its mapped ports. Any other node dials those. */
  readonly config?: Pick<NodeConfig, "local" | "portMap">;
  /** Maps an address to an already listening socket, if there is one. */
  readonly claim?: (where: ListenAddress) => ListenAddress;
  /** Serves `/ca` on every listener. If absent, unauthenticated peers are always refused. */
  readonly ca?: CaRequestHandler;
  /** Checks peers against the present members. If absent, self-issued certificates are refused. */
  readonly check?: PeerCheck;
  /** For tests of version mismatch. */
  readonly protocol?: number;
}

export interface TlsListener extends Listener {
  /** The bound port. Valid after `ready` was called without an error. */
  port(): number;
}

export interface TlsNetwork extends Network {
  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): TlsListener;
  /**
   * Simulates a partition from these hosts ("127.0.1.3"; a port is ignored) and heals all others.
   * As in a real partition, links go silent and end after LINK_SILENCE_MAX_MS, and dials time out.
   * Nothing is refused, because a refusal would prove that a process is gone. `deafTo` is a one-way
   * partition: messages to these hosts arrive, but theirs do not, and new connections fail.
   * A node id can take the place of a host, for nodes that share one.
   */
  setCut(addresses: Iterable<string>, deafTo?: Iterable<string>): void;
  /**
   * Simulates a slow link, as `tc netem delay` does: what this side sends leaves `delayMs` later,
   * in order. So each round trip takes that much longer, and a handshake has three. 0 ends it.
   */
  setDelay(delayMs: number): void;
  /** Moves a local node's mapped ports. Links that are up stay. */
  setPortMap(map: PortMap | undefined): void;
  /**
   * Applies the cluster's current node status. Links with removed nodes end at once, and new ones
   * are refused. A demoted node counts as a worker, whatever its certificate says, and loses the
   * links that need a manager.
   */
  setDenyList(denyList: PeerDenyList): void;
  /** For a layer above, to apply demotions to the links that it relays. */
  readonly demoted: DemotedNodes;
  /** Sets how to reach a node whose certificate is about to expire (peer-expiry.ts). */
  setDirectory(directory: NodeDirectory): void;
  /** For new connections; links that are up keep the identity they were made with. */
  setIdentity(identity: NodeIdentity): void;
  /** Links that are up now. */
  linkCount(): number;
  /** Closes every listener, link and dial. */
  close(reason: string): void;
}

export function createTlsNetwork(options: TlsNetworkOptions): TlsNetwork {
  return new WsNetwork(options);
}

type Acceptors = Partial<Record<LinkPath, LinkAcceptor>>;

/** TCP, TLS 1.3 and the WebSocket upgrade take one round trip each. */
const HANDSHAKE_ROUND_TRIPS = 3;
const SWEEP_MS = 1000;
/** A longer gap between the periodic checks of all links means that this process stalled. */
const STALL_MS = 2 * SWEEP_MS;

class WsNetwork implements TlsNetwork {
  readonly #options: TlsNetworkOptions;
  readonly #protocol: number;
  #identity: NodeIdentity;
  #context: SecureContext;
  #cut: ReadonlySet<string> = new Set();
  #deafTo: ReadonlySet<string> = new Set();
  #delayMs = 0;
  readonly #handshakes: DelayQueue;
  #removed: ReadonlySet<string> = new Set();
  readonly demoted = new DemotedNodes();
  #directory: NodeDirectory | undefined;
  readonly #expiry: PeerExpiry;
  readonly #listeners = new Set<LinkListener>();
  readonly #mapped = new Set<MappedListener>();
  #listenMap: PortMap | undefined;
  readonly #dialMap: PortMap | undefined;
  readonly #links = new Set<WsLink>();
  readonly #dials = new Set<LinkDial>();
  /** Keyed by address, oldest first. */
  readonly #sessions = new Map<string, CachedTlsSession>();
  readonly #traffic: LinkTrafficStats = {
    messagesSent: 0,
    bytesSent: 0,
    messagesReceived: 0,
    bytesReceived: 0,
  };
  readonly #rejections: ConnectionRejectionLog;
  #timer: Timer | undefined;
  #sweptAt = 0;
  #closed = false;

  constructor(options: TlsNetworkOptions) {
    this.#options = options;
    if (options.config?.local) this.#listenMap = options.config.portMap;
    else this.#dialMap = options.config?.portMap;
    this.#handshakes = new DelayQueue(options.clock);
    this.#rejections = new ConnectionRejectionLog(options.log, () => options.clock.now());
    this.#protocol = options.protocol ?? LINK_PROTOCOL_VERSION;
    this.#identity = options.identity;
    this.#context = createSecureContext(buildTlsServerOptions(options.identity));
    this.#expiry = new PeerExpiry({
      clock: options.clock,
      random: systemRandom(),
      check: (node, done) => checkRenewal(node, { direct: this, directory: this.#directory }, done),
      expired: (peer, links) =>
        options.log.write("warn", "peer certificate expired", { peer, links }),
    });
  }

  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): TlsListener {
    const own = this.#listenAt(address, accept, ready);
    const { log } = this.#options;
    const mapped = new MappedListener(address, (at, done) => this.#listenAt(at, accept, done), log);
    this.#mapped.add(mapped);
    mapped.follow(this.#listenMap);
    return {
      port: own.port,
      close: () => {
        this.#mapped.delete(mapped);
        mapped.close();
        own.close();
      },
    };
  }

  setPortMap(map: PortMap | undefined): void {
    this.#listenMap = map;
    for (const mapped of this.#mapped) mapped.follow(map);
  }

  #listenAt(
    address: string,
    accept: Acceptors,
    ready: (error: string | undefined) => void,
  ): TlsListener {
    const parsed = parseHostPort(address);
    const where = parsed.ok ? { ...parsed.value, port: parsed.value.port ?? 0 } : undefined;
    const listener = new LinkListener({
      identity: this.#identity,
      isRemoved: (node) => this.#removed.has(node),
      resolve: (peer) => this.demoted.resolve(peer),
      check: this.#options.check,
      wall: () => this.#options.clock.wall(),
      ca: this.#options.ca,
      accept: this.#guardAcceptors(accept),
      protocol: this.#protocol,
      isCut: (host, node) => this.#partitionTo(host, node) !== "none",
      delay: (upgrade) => this.#handshakes.run(upgrade),
      opened: (opening) => this.#accepted(opening),
      rejected: (cause, detail) => {
        this.#options.metrics.count("skein_link_refusals_total", 1, { cause });
        this.#rejections.record("link refused", cause, detail);
      },
    });
    this.#listeners.add(listener);
    if (where === undefined) setImmediate(() => ready(`not an address: ${address}`));
    else listener.listen(this.#options.claim?.(where) ?? where, ready);
    return {
      port: () => listener.port(),
      close: () => {
        this.#listeners.delete(listener);
        listener.close();
      },
    };
  }

  dial(target: DialTarget, given: LinkReceiver): Dial {
    const receiver = target.expectRole === "manager" ? this.demoted.watch(given) : given;
    const host = parseHost(target.address) ?? "";
    const identity = this.#identity;
    let link: WsLink | undefined;
    const mapped = toMappedAddress(this.#dialMap, target.address);
    const dial = new LinkDial({
      target: mapped === undefined ? target : { ...target, address: mapped },
      identity,
      secureContext: this.#context,
      session: this.#findSession(target.address),
      cacheSession: (session) => {
        if (this.#identity === identity) this.#cacheSession(target.address, session);
      },
      protocol: this.#protocol,
      ownHost: this.#options.host,
      cut: this.#partitionTo(host, target.expect) !== "none",
      delay: (start) => this.#handshakes.run(start),
      clock: this.#options.clock,
      isDemoted: (node) => this.demoted.has(node),
      isRemoved: (node) => this.#removed.has(node),
      check: this.#options.check,
      verified: (certificate) => this.#expiry.observe(certificate),
      opened: (socket, ws, certificate) => {
        const { peer } = certificate;
        this.#dials.delete(dial);
        if (this.#removed.has(peer.nodeId) && !isSplitBrainPath(target.path)) {
          ws.terminate();
          receiver.closed({ kind: "forbidden", reason: removedReason(peer.nodeId) });
          return;
        }
        const handshake = socket.isSessionReused() ? "resumed" : "full";
        this.#options.metrics.count("skein_dials_total", 1, { handshake });
        const remote = target.address;
        const opening = { socket, ws, peer, certificate, remote, peerHost: host, receiver };
        link = this.#adopt(opening, () => undefined, remote);
      },
      failed: (end) => {
        this.#dials.delete(dial);
        if (!target.isProbe)
          this.#options.metrics.count("skein_dial_failures_total", 1, { kind: end.kind });
        receiver.closed(end);
      },
    });
    this.#dials.add(dial);
    if (this.#closed) dial.cancel("the network is closed");
    return {
      cancel: () => {
        dial.cancel("cancelled");
        link?.close("cancelled");
      },
      isConnected: () => dial.isConnected,
    };
  }

  setCut(addresses: Iterable<string>, deafTo: Iterable<string> = []): void {
    const hosts = (texts: Iterable<string>): ReadonlySet<string> =>
      new Set(Array.from(texts, (text) => parseHost(text) ?? text));
    this.#cut = hosts(addresses);
    this.#deafTo = hosts(deafTo);
    for (const link of this.#links)
      link.setPartition(this.#partitionTo(link.peerHost, link.peer.nodeId));
  }

  setDelay(delayMs: number): void {
    this.#delayMs = delayMs;
    this.#handshakes.setDelay(HANDSHAKE_ROUND_TRIPS * delayMs);
    for (const link of this.#links) link.setDelay(delayMs);
  }

  setDenyList(denyList: PeerDenyList): void {
    this.#removed = denyList.removed;
    for (const link of this.#links) {
      if (denyList.removed.has(link.peer.nodeId)) link.close(removedReason(link.peer.nodeId));
    }
    this.demoted.set(denyList.demoted);
  }

  setDirectory(directory: NodeDirectory): void {
    this.#directory = directory;
  }

  setIdentity(identity: NodeIdentity): void {
    this.#identity = identity;
    this.#context = createSecureContext(buildTlsServerOptions(identity));
    // A resumed session would keep using the old certificate.
    this.#sessions.clear();
    for (const listener of this.#listeners) listener.setIdentity(identity);
  }

  linkCount(): number {
    return this.#links.size;
  }

  close(reason: string): void {
    this.#closed = true;
    for (const listener of this.#listeners) listener.close();
    for (const dial of this.#dials) dial.cancel(reason);
    for (const link of this.#links) link.close(reason);
    this.#listeners.clear();
    this.#mapped.clear();
    this.#handshakes.clear();
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #guardAcceptors(accept: Acceptors): Acceptors {
    const guarded: Acceptors = {};
    // The cast restores the key type that `Object.entries` loses.
    for (const [path, serve] of Object.entries(accept) as [LinkPath, LinkAcceptor][]) {
      guarded[path] = this.demoted.guard(
        serve,
        (query) => needsManager(path, query) || hasRelayCaller(query),
      );
    }
    return guarded;
  }

  #accepted(opening: AcceptedLink): void {
    const link = this.#adopt(opening, opening.released);
    if (this.#closed) link.close("the network is closed");
  }

  #adopt(
    opening: Omit<AcceptedLink, "path" | "released">,
    released: () => void,
    dialled?: string,
  ): WsLink {
    const link = new WsLink({
      ...opening,
      traffic: this.#traffic,
      clock: this.#options.clock,
      ended: (ended, end) => {
        this.#links.delete(ended);
        this.#expiry.delete(ended);
        released();
        this.#ended(ended, end);
      },
    });
    this.#links.add(link);
    this.#expiry.add(link, opening.certificate, dialled);
    link.setPartition(this.#partitionTo(link.peerHost, link.peer.nodeId));
    link.setDelay(this.#delayMs);
    this.#arm();
    opening.receiver.opened(link);
    return link;
  }

  #partitionTo(host: string, node = host): PartitionMode {
    if (this.#cut.has(host) || this.#cut.has(node)) return "cut";
    return this.#deafTo.has(host) || this.#deafTo.has(node) ? "deaf" : "none";
  }

  #ended(link: WsLink, end: LinkCloseInfo): void {
    this.#options.metrics.count("skein_links_closed_total", 1, { kind: end.kind });
    if (end.kind === "closed") return;
    const event: LogEvent = "link-ended";
    const fields = { event, peer: link.peer.nodeId, remote: link.remote, ...end };
    this.#options.log.write("warn", "link ended", fields);
  }

  /** A resumed session would not show that the peer's certificate has expired, or is new. */
  #findSession(address: string): CachedTlsSession | undefined {
    const session = this.#sessions.get(address);
    return session && isValidAt(session.certificate, this.#options.clock.wall())
      ? session
      : undefined;
  }

  #cacheSession(address: string, session: CachedTlsSession | undefined): void {
    this.#sessions.delete(address);
    if (session === undefined) return;
    const oldest = this.#sessions.keys().next();
    if (this.#sessions.size >= TLS_SESSIONS_MAX && !oldest.done)
      this.#sessions.delete(oldest.value);
    this.#sessions.set(address, session);
  }

  #arm(): void {
    if (this.#timer !== undefined || this.#closed) return;
    const { clock } = this.#options;
    const now = clock.now();
    this.#sweptAt = now;
    this.#timer = clock.after(untilTickMs(now, SWEEP_MS), () => this.#sweep());
  }

  #sweep(): void {
    this.#timer = undefined;
    const { clock, metrics } = this.#options;
    const now = clock.now();
    const gap = now - this.#sweptAt;
    let deepest = 0;
    for (const link of this.#links) {
      deepest = Math.max(deepest, link.queuedBytes());
      link.sweep(now, gap > STALL_MS ? gap : 0);
    }
    this.#expiry.sweep();
    metrics.gauge("skein_links", this.#links.size);
    metrics.gauge("skein_link_queue_bytes", deepest, { of: "deepest" });
    metrics.gauge("skein_link_queue_bytes", LINK_QUEUE_BYTES_MAX, { of: "limit" });
    this.#report();
    if (this.#links.size > 0) this.#arm();
  }

  #report(): void {
    const { metrics } = this.#options;
    const traffic = this.#traffic;
    const sent = { direction: "sent" };
    const received = { direction: "received" };
    metrics.count("skein_link_messages_total", traffic.messagesSent, sent);
    metrics.count("skein_link_messages_total", traffic.messagesReceived, received);
    metrics.count("skein_link_bytes_total", traffic.bytesSent, sent);
    metrics.count("skein_link_bytes_total", traffic.bytesReceived, received);
    traffic.messagesSent = 0;
    traffic.bytesSent = 0;
    traffic.messagesReceived = 0;
    traffic.bytesReceived = 0;
  }
}

function removedReason(node: string): string {
  return `Node ${node} was removed from the cluster.`;
}
