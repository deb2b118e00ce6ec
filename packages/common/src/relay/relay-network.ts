/**
 * A `Network` for clusters in which some nodes cannot be dialled. It finds routes to those nodes
 * and answers relay calls. Reachable nodes are dialled directly (docs/internals/gossip.md).
 *
 * Invariants:
 *   X1. A node that was never found silent is dialled only directly, unless the handshake stalls.
 *   X2. `refused` is reported only when it proves that a process is gone: the dialler is not behind
 *       a firewall, and the target can be dialled.
 */
import { hashText } from "../hash.ts";
import type { NodeId } from "../ids.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type {
  Dial,
  DialTarget,
  Link,
  LinkAcceptor,
  LinkCloseInfo,
  LinkPath,
  LinkReceiver,
  Listener,
  Network,
  PeerIdentity,
} from "../io/network.ts";
import type { Random } from "../io/random.ts";
import { chooseTlsTimeoutMs } from "../io/tls-timeout.ts";
import { DIAL_TIMEOUT_MS, HANDSHAKE_STEP_MS } from "../limits.ts";
import {
  type RelayCall,
  type RelayCallRequest,
  type RelayedPath,
  resolveRelayCaller,
  toRelayedPath,
} from "../wire/relay-messages.ts";
import { type DemotedNodes, needsManager } from "./demoted-nodes.ts";
import { type DirectPath, type MovableLink, movableReceiver } from "./movable-link.ts";
import { parseNodeAddress } from "./node-address.ts";
import { bindReceiver, OutgoingRelayCall, relayedReceiver } from "./outgoing-call.ts";
import type { RelayServer } from "./relay-server.ts";
import { dialIfResponsive, dialWithBackup, type StartDial } from "./stalled-dial.ts";

/** After a direct dial or link gets no response, dials there also try relays for this long. */
const RELAY_UNREACHABLE_TTL_MS = 60_000;
/**
 * Addresses that a node remembers as not responding. This is more than the neighbours and tasks
 * that a node has to reach.
 */
const RELAY_UNREACHABLE_MAX = 1024;
/** If a route to a node has not responded after this long, the next route is tried in parallel. */
const RELAY_HEAD_START_MS = 300;
/**
 * The further wait if the node's host has accepted the connection. The node is then most likely
 * slow, and another route would only cost it another handshake. `#dialDirect` covers a fast node.
 */
const RELAY_CONNECTED_WAIT_MS = 5000;
/** The longest pause between a relayed link's attempts at the direct path. */
const RELAY_DIRECT_RETRY_MS_MAX = 8000;
/** The same for a node that is known to accept no connections. */
const RELAY_SHUT_RETRY_MS_MAX = 60_000;
/** The query parameter that names a relayed link, when it is made and when it is moved. */
const MOVE = "move";
/** Silence is the result that these dials test for, and relays would delay it. */
const PROBE_PATHS: ReadonlySet<LinkPath> = new Set(["/ping", "/identity"]);

/** A node that this one reaches through a manager. */
export interface RelayedPeer {
  readonly nodeId: NodeId;
  readonly relay: NodeId;
}

export interface RelayNetworkDeps {
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly self: PeerIdentity;
  /** The host address under which other nodes know this node. */
  readonly host: string;
  /** Managers' ports: "10.0.0.1:2377". */
  readonly managers: () => readonly string[];
  /** Returns true if this node cannot be dialled. */
  readonly isUnreachable: () => boolean;
  /** The service that relays links for other nodes. Only a manager has it. */
  readonly relayServer?: RelayServer;
  /** Applies demotions to the callers of relayed links. Absent in the simulator. */
  readonly demoted?: DemotedNodes;
}

/** A target that can be called through a relay: its node id is known and its path is relayed. */
interface Callee {
  readonly target: DialTarget;
  readonly to: PeerIdentity["nodeId"];
  readonly path: RelayedPath;
  readonly address: string;
  readonly via: string | undefined;
  readonly isStalled?: boolean;
}

export class RelayNetwork implements Network {
  readonly #deps: RelayNetworkDeps;
  /** The acceptors for callers that a manager names. */
  readonly #accept: Partial<Record<LinkPath, LinkAcceptor>> = {};
  readonly #calls = new Map<string, OutgoingRelayCall>();
  /** Addresses that recently did not respond, with the time each entry expires. Oldest first. */
  readonly #silentUntil = new Map<string, number>();
  /** The open links that began relayed: those that this process dialled, and by id the others. */
  readonly #dialled = new Set<MovableLink>();
  readonly #accepted = new Map<string, MovableLink>();
  /** This process's address, which a called node dials back. */
  #ownAddress = "";
  #listenAddress = "";

  constructor(deps: RelayNetworkDeps) {
    this.#deps = deps;
  }

  listen(
    address: string,
    accept: Partial<Record<LinkPath, LinkAcceptor>>,
    ready: (error: string | undefined) => void,
  ): Listener {
    this.#ownAddress = `${this.#deps.host}${address.slice(address.lastIndexOf(":"))}`;
    this.#listenAddress = address;
    const wrapped: Partial<Record<LinkPath, LinkAcceptor>> = { "/back": this.#acceptDialBack };
    // The cast restores the key type that `Object.keys` loses.
    for (const path of Object.keys(accept) as LinkPath[]) {
      const serve = accept[path];
      if (serve === undefined) continue;
      const relayed = this.#withMoves(
        this.#deps.demoted?.guard(serve, (query) => needsManager(path, query)) ?? serve,
      );
      this.#accept[path] = relayed;
      wrapped[path] = withRelayedCallers(serve, relayed);
    }
    return this.#deps.network.listen(address, wrapped, ready);
  }

  dial(target: DialTarget, receiver: LinkReceiver): Dial {
    const { address, via } = parseNodeAddress(target.address);
    const path = toRelayedPath(target.path);
    const { network, clock } = this.#deps;
    const to = target.expect;
    if (path === undefined || to === undefined) {
      return network.dial({ ...target, address }, receiver);
    }
    if (target.isSilent === true) this.#markSilent(address);
    const callee = { target, to, path, address, via };
    if (via === undefined && !this.#deps.isUnreachable() && !this.#isSilent(address)) {
      return this.#dialDirectFirst(callee, receiver); // X1
    }
    // A call takes several handshakes, and nothing shows the caller their progress.
    const timeoutMs = via === undefined ? DIAL_TIMEOUT_MS : chooseTlsTimeoutMs(target);
    const direct = via === undefined ? [this.#directRoute(callee)] : [];
    return new DialRace(clock, [...direct, ...this.#relayRoutes(callee)], receiver, timeoutMs);
  }

  /** Answers a call that a manager forwarded to this node. Returns the reason if it is refused. */
  acceptCall(call: RelayCall, manager: string): string | undefined {
    const { network, clock, self } = this.#deps;
    const caller = { ...call.caller, clusterId: self.clusterId };
    const accept = this.#accept[call.path];
    const receiver = accept?.(caller, new URLSearchParams(call.query));
    if (receiver === undefined) return `this node does not serve ${call.path}`;
    if (typeof receiver === "string") return receiver;
    const query = new URLSearchParams({ call: call.call }).toString();
    const back = { address: call.back, path: "/back", query, expect: caller.nodeId } as const;
    const relayQuery = new URLSearchParams({ answer: call.call }).toString();
    const relay = { address: manager, path: "/relay", query: relayQuery } as const;
    const routes: DialRoute[] =
      call.back === "" ? [] : [{ dial: (racer) => network.dial(back, racer) }];
    routes.push({
      dial: (racer) =>
        network.dial({ ...relay, expectRole: "manager" }, relayedReceiver(racer, caller)),
    });
    new DialRace(clock, routes, receiver, HANDSHAKE_STEP_MS);
    return undefined;
  }

  /** The peers of the links that this process dialled and that are still relayed. */
  listRelayed(): readonly RelayedPeer[] {
    const relays = new Map<NodeId, RelayedPeer>();
    for (const { peer, relay } of this.#dialled) {
      if (relay !== undefined) relays.set(peer.nodeId, { nodeId: peer.nodeId, relay });
    }
    return [...relays.values()];
  }

  readonly #acceptDialBack: LinkAcceptor = (peer, query) =>
    this.#calls.get(query.get("call") ?? "")?.acceptDialBack(peer) ??
    this.#accepted.get(`${peer.nodeId} ${query.get(MOVE)}`)?.acceptMove(peer) ??
    "the call has ended";

  #withMoves(serve: LinkAcceptor): LinkAcceptor {
    return (peer, query) => {
      const receiver = serve(peer, query);
      if (typeof receiver === "string" || !query.has(MOVE)) return receiver;
      const key = `${peer.nodeId} ${query.get(MOVE)}`;
      const track = (link: MovableLink) => {
        this.#accepted.set(key, link);
        return () => this.#accepted.delete(key);
      };
      return movableReceiver(receiver, { track });
    };
  }

  #directPath({ to, address, via }: Callee, call: string): DirectPath {
    const { network, clock } = this.#deps;
    const query = new URLSearchParams({ [MOVE]: call }).toString();
    return {
      clock,
      retryMsMax: via === undefined ? RELAY_DIRECT_RETRY_MS_MAX : RELAY_SHUT_RETRY_MS_MAX,
      dial: (receiver) => network.dial({ address, path: "/back", query, expect: to }, receiver),
      moved: () => this.#silentUntil.delete(address),
    };
  }

  #relayRoutes(callee: Callee): readonly DialRoute[] {
    const { relayServer, managers } = this.#deps;
    const { to, address, via } = callee;
    const routes: DialRoute[] = [];
    // For a node that can be dialled, a manager's own relay takes the path that has stalled.
    if (relayServer !== undefined && !callee.isStalled)
      routes.push(this.#localRelayRoute(relayServer, callee));
    // The order of managers depends on the called node's id. So all callers reach a node through
    // the same manager, and different nodes are spread over all managers.
    const all = managers().filter((manager) => manager !== via);
    const first = all.length === 0 ? 0 : (hashText(to, 0) >>> 0) % all.length;
    const order = [...all.slice(first), ...all.slice(0, first)];
    for (const manager of via === undefined ? order : [via, ...order]) {
      if (manager !== this.#ownAddress && manager !== address)
        routes.push(this.#relayRoute(manager, callee));
    }
    return routes;
  }

  #dialDirect(callee: Callee, receiver: LinkReceiver): Dial {
    const { network, clock } = this.#deps;
    const direct: StartDial = (next) => network.dial(callee.target, next);
    if (PROBE_PATHS.has(callee.path)) return direct(receiver);
    const relayed: StartDial = (next) =>
      new DialRace(
        clock,
        this.#relayRoutes({ ...callee, isStalled: true }),
        next,
        HANDSHAKE_STEP_MS,
      );
    const backup: StartDial = (next) =>
      dialIfResponsive(network, this.#listenAddress, relayed, next);
    return dialWithBackup(clock, direct, backup, receiver);
  }

  #directRoute(callee: Callee): DialRoute {
    const { isUnreachable } = this.#deps;
    return {
      isConclusive: ({ kind }) => kind === "refused" || kind === "forbidden",
      dial: (racer) => {
        const closed = (end: LinkCloseInfo): void => {
          const isProof = end.kind !== "refused" || !isUnreachable(); // X2
          racer.closed(isProof ? end : { ...end, kind: "unreachable" });
        };
        return this.#dialDirect(callee, { ...bindReceiver(racer), closed });
      },
    };
  }

  #localRelayRoute(relayServer: RelayServer, callee: Callee): DialRoute {
    const { nodeId, role } = this.#deps.self;
    return {
      dial: (racer) => relayServer.call({ nodeId, role }, this.#request(callee, ""), racer),
    };
  }

  #relayRoute(manager: string, callee: Callee): DialRoute {
    return {
      dial: (receiver) => {
        const request = this.#request(callee, this.#deps.isUnreachable() ? "" : this.#ownAddress);
        let movable: MovableLink | undefined;
        const track = (link: MovableLink) => {
          movable = link;
          this.#dialled.add(link);
          return () => this.#dialled.delete(link);
        };
        const path = this.#directPath(callee, request.call);
        const call = new OutgoingRelayCall({
          network: this.#deps.network,
          manager,
          request,
          receiver: movableReceiver(receiver, { path, track }),
          ended: () => this.#calls.delete(request.call),
        });
        this.#calls.set(request.call, call);
        return { cancel: () => (movable ? movable.close("cancelled") : call.cancel()) };
      },
    };
  }

  #request({ target, to, path, address, via, isStalled }: Callee, back: string): RelayCallRequest {
    const call = this.#deps.random.id();
    const query = [target.query ?? "", `${MOVE}=${call}`].filter((part) => part !== "").join("&");
    const shut = via === undefined ? "" : "yes";
    return { call, path, query, back, to, address, shut, ...(isStalled && { stalled: "yes" }) };
  }

  /**
   * If the host does not answer, the dial continues through the relays. Later dials then try them
   * from the start, as they do after a link has gone silent.
   */
  #dialDirectFirst(callee: Callee, receiver: LinkReceiver): Dial {
    const { clock } = this.#deps;
    let mayContinue = !PROBE_PATHS.has(callee.path);
    let race: Dial | undefined;
    let isOpen = false;
    const opened = (link: Link): void => {
      isOpen = true;
      receiver.opened(link);
    };
    const bound = { ...bindReceiver(receiver), opened };
    const isConnected = (): boolean => isOpen || direct.isConnected?.() === true;

    const closed = (end: LinkCloseInfo): void => {
      if (end.kind !== "timeout" && end.kind !== "unreachable") return receiver.closed(end);
      this.#markSilent(callee.address);
      const routes = mayContinue && !isConnected() ? this.#relayRoutes(callee) : [];
      if (routes.length === 0) return receiver.closed(end);
      // If the relays fail too, the direct dial's error says more.
      const ended = (last: LinkCloseInfo): void => receiver.closed(isOpen ? last : end);
      race = new DialRace(clock, routes, { ...bound, closed: ended }, DIAL_TIMEOUT_MS);
    };
    const direct = this.#dialDirect(callee, { ...bound, closed });

    const cancel = (): void => {
      mayContinue = false;
      (race ?? direct).cancel();
    };
    return { cancel, isConnected };
  }

  #markSilent(address: string): void {
    this.#silentUntil.delete(address);
    this.#silentUntil.set(address, this.#deps.clock.now() + RELAY_UNREACHABLE_TTL_MS);
    const [oldest] = this.#silentUntil.keys();
    if (this.#silentUntil.size > RELAY_UNREACHABLE_MAX && oldest !== undefined)
      this.#silentUntil.delete(oldest);
  }

  #isSilent(address: string): boolean {
    const until = this.#silentUntil.get(address);
    if (until === undefined || until > this.#deps.clock.now()) return until !== undefined;
    this.#silentUntil.delete(address);
    return false;
  }
}

function withRelayedCallers(direct: LinkAcceptor, relayed: LinkAcceptor): LinkAcceptor {
  return (peer, query) => {
    const caller = resolveRelayCaller(peer, query);
    if (caller === undefined) return "only a manager may relay a link for another node";
    if (caller === peer) return direct(peer, query);
    const receiver = relayed(caller, query);
    return typeof receiver === "string" ? receiver : relayedReceiver(receiver, caller);
  };
}

interface DialRoute {
  dial(receiver: LinkReceiver): Dial;
  /** Returns true if this failure is conclusive, so no other route is tried. */
  isConclusive?(end: LinkCloseInfo): boolean;
}

/**
 * Races several routes to one node, as RFC 8305 does with addresses. The next route is tried when
 * one fails or is slow to respond. The first route to open wins and the others are cancelled.
 *
 * Invariants:
 *   O1. The receiver sees one link or one end, as with a single dial.
 *   O2. The race's deadline does not end a handshake with the node itself, which has its own.
 */
class DialRace {
  readonly #clock: Clock;
  readonly #routes: readonly DialRoute[];
  readonly #receiver: LinkReceiver;
  readonly #dials = new Map<number, Dial>();
  readonly #deadline: Timer;
  #next = 0;
  #timer: Timer | undefined;
  #winner: number | undefined;
  #isOver = false;

  constructor(
    clock: Clock,
    routes: readonly DialRoute[],
    receiver: LinkReceiver,
    timeoutMs: number,
  ) {
    this.#clock = clock;
    this.#routes = routes;
    this.#receiver = receiver;
    const reason = `no route connected within ${timeoutMs} ms`;
    this.#deadline = clock.after(timeoutMs, () => {
      if (!this.#isConnected()) this.#finish({ kind: "timeout", reason }); // O2
    });
    this.#tryNext();
  }

  cancel(): void {
    if (this.#winner !== undefined) return this.#dials.get(this.#winner)?.cancel();
    if (this.#isOver) return;
    this.#stop();
    const end: LinkCloseInfo = { kind: "closed", reason: "cancelled" };
    this.#clock.after(0, () => this.#receiver.closed(end));
  }

  #tryNext(): void {
    this.#timer?.cancel();
    const number = this.#next;
    const route = this.#routes[number];
    if (route === undefined || this.#isOver) return;
    this.#next += 1;
    this.#timer = this.#clock.after(RELAY_HEAD_START_MS, () => {
      if (!this.#isConnected()) return this.#tryNext();
      this.#timer = this.#clock.after(RELAY_CONNECTED_WAIT_MS, () => this.#tryNext());
    });
    this.#dials.set(number, route.dial(this.#receiverFor(number, route)));
  }

  /** Only the first route can lead straight to the node. */
  #isConnected(): boolean {
    return this.#dials.get(0)?.isConnected?.() === true;
  }

  #receiverFor(number: number, route: DialRoute): LinkReceiver {
    const won = (): boolean => this.#winner === number;
    return {
      opened: (link) => this.#opened(number, link),
      message: (bytes) => {
        if (won()) this.#receiver.message(bytes);
      },
      closed: (end) => {
        if (won()) this.#receiver.closed(end);
        else this.#failed(number, route, end);
      },
      drained: () => {
        if (won()) this.#receiver.drained?.();
      },
    };
  }

  #opened(number: number, link: Link): void {
    if (this.#isOver) return link.close("another route connected first");
    this.#winner = number;
    const own = this.#dials.get(number);
    this.#dials.delete(number);
    this.#stop();
    if (own !== undefined) this.#dials.set(number, own);
    this.#receiver.opened(link);
  }

  #failed(number: number, route: DialRoute, end: LinkCloseInfo): void {
    this.#dials.delete(number);
    if (this.#isOver) return;
    const isLast = this.#next >= this.#routes.length && this.#dials.size === 0;
    if (isLast || route.isConclusive?.(end) === true) this.#finish(end);
    else this.#tryNext();
  }

  #finish(end: LinkCloseInfo): void {
    if (this.#isOver) return;
    this.#stop();
    this.#receiver.closed(end);
  }

  #stop(): void {
    this.#isOver = true;
    this.#timer?.cancel();
    this.#deadline.cancel();
    for (const dial of this.#dials.values()) dial.cancel();
    this.#dials.clear();
  }
}
