/**
 * The manager's side of the relay. Unreachable nodes keep a link to the manager, and other nodes
 * call them through it. The manager forwards the call, and joins the two links if neither node can
 * dial the other (docs/internals/gossip.md). Any manager does this, even without a quorum.
 *
 * Invariants:
 *   Y1. Only the called node can answer a call.
 *   Y2. A caller's link carries nothing before it is joined.
 */
import type { NodeId } from "../ids.ts";
import type { Clock, Timer } from "../io/clock.ts";
import type { Metrics } from "../io/metrics.ts";
import type {
  Link,
  LinkAcceptor,
  LinkPath,
  LinkReceiver,
  Network,
  PeerIdentity,
} from "../io/network.ts";
import { HANDSHAKE_STEP_MS } from "../limits.ts";
import { decode, encode } from "../wire/codec.ts";
import {
  addRelayCaller,
  fromRelayClientSchema,
  type MessageToRelayClient,
  parseRelayQuery,
  type RelayCall,
  type RelayCallRequest,
} from "../wire/relay-messages.ts";
import { FairShareLimiter, RelayPair, type RelayPairSide } from "./relay-pair.ts";
import { dialIfResponsive, type StartDial } from "./stalled-dial.ts";

/** Requests for a relayed link that wait at one manager for the target node's response. */
const RELAY_CALLS_MAX = 1024;
/** Pairs of links that one manager relays. With all queues full they hold half a gigabyte. */
const RELAY_PAIRS_MAX = 1024;
/** Length of the time slices in which a manager shares out its relay bandwidth. */
export const RELAY_SLICE_MS = 10;
/** Bytes relayed per time slice: 100 MB/s, a quarter of a CPU's capacity, as Raft comes first. */
export const RELAY_SLICE_BYTES = 1024 * 1024;
/** How often a manager checks whether a node behind a firewall has become reachable. */
const RELAY_CHECK_MS = 60_000;
/** Delay before a reachability check is retried, because a silent host may just be busy. */
const RELAY_CHECK_RETRY_MS = 1000;

export interface RelayServerDeps {
  readonly network: Network;
  readonly clock: Clock;
  readonly metrics: Metrics;
}

interface PendingCall {
  /** The link on which the call was sent. */
  readonly client: Link | undefined;
  readonly receiver: LinkReceiver;
  readonly timer: Timer;
}

export class RelayServer {
  readonly #deps: RelayServerDeps;
  readonly #clients = new Map<NodeId, Link>();
  readonly #calls = new Map<string, PendingCall>();
  readonly #pairs = new Set<RelayPair>();
  readonly #shares = new FairShareLimiter<RelayPairSide>(RELAY_SLICE_BYTES);
  #slice: Timer | undefined;
  #relayedBytes = 0;

  constructor(deps: RelayServerDeps) {
    this.#deps = deps;
  }

  /** Serves `/relay`. */
  readonly accept: LinkAcceptor = (peer, query) => {
    if (query.has("attend")) return this.#acceptClient(peer, query);
    const callId = query.get("answer");
    if (callId !== null) return this.#acceptCallee(peer, callId);
    const request = parseRelayQuery(query);
    if (!request.ok) return `malformed call: ${request.error}`;
    if (this.#pairs.size >= RELAY_PAIRS_MAX)
      return `too many relayed links (limit ${RELAY_PAIRS_MAX})`;
    return this.#acceptCaller(peer, request.value);
  };

  /** Connects the receiver to the called node. The caller may be this manager itself. */
  call(
    caller: RelayCall["caller"],
    { stalled, ...request }: RelayCallRequest,
    receiver: LinkReceiver,
  ): { cancel(): void } {
    const { to, address, shut, call, path, query, back } = request;
    if (stalled !== undefined) {
      const start: StartDial = (next) => this.call(caller, request, next);
      return dialIfResponsive(this.#deps.network, address, start, receiver);
    }
    const client = this.#clients.get(to);
    if (client === undefined && shut === "") {
      const target = { address, path, query: addRelayCaller(query, caller), expect: to } as const;
      return this.#deps.network.dial(target, receiver);
    }
    const key = callKey(to, call);
    const timer = this.#deps.clock.after(client === undefined ? 0 : HANDSHAKE_STEP_MS, () => {
      const text = client === undefined ? "has no link to this manager" : "does not respond";
      this.#failed(key, { kind: "unreachable", reason: `node ${to} ${text}` });
    });
    this.#calls.set(key, { client, receiver, timer });
    if (this.#calls.size > RELAY_CALLS_MAX) {
      const [oldest = key] = this.#calls.keys();
      this.#failed(oldest, {
        kind: "overflow",
        reason: `too many calls (limit ${RELAY_CALLS_MAX})`,
      });
    }
    const { nodeId, role } = caller;
    const message = { kind: "call", call, path, query, back, caller: { nodeId, role } } as const;
    client?.send(encode(message satisfies MessageToRelayClient));
    return { cancel: () => this.#failed(key, { kind: "closed", reason: "cancelled" }) };
  }

  report(): void {
    const { metrics } = this.#deps;
    metrics.gauge("skein_relay_attending", this.#clients.size);
    metrics.gauge("skein_relay_pairs", this.#pairs.size);
    metrics.count("skein_relay_bytes_total", this.#relayedBytes);
    this.#relayedBytes = 0;
  }

  /** Accepts the link that a node keeps open for reachability checks and incoming calls. */
  #acceptClient(peer: PeerIdentity, query: URLSearchParams): LinkReceiver {
    const addresses = { control: query.get("control") ?? "", data: query.get("data") ?? "" };
    let own: Link | undefined;
    let check: ReachabilityCheck | undefined;
    return {
      opened: (link) => {
        own = link;
        this.#clients.get(peer.nodeId)?.close("replaced by a new link");
        this.#clients.set(peer.nodeId, link);
        const onResult = (isReachable: boolean): void => {
          link.send(encode({ kind: "checked", isReachable } satisfies MessageToRelayClient));
        };
        check = new ReachabilityCheck(this.#deps, { ...addresses, nodeId: peer.nodeId }, onResult);
      },
      message: (bytes) => {
        const message = decode(fromRelayClientSchema, bytes);
        if (!message.ok) return own?.close(`malformed message: ${message.error.reason}`);
        const { call, refused: reason } = message.value;
        this.#failed(callKey(peer.nodeId, call), { kind: "forbidden", reason });
      },
      closed: (end) => {
        check?.close();
        if (this.#clients.get(peer.nodeId) === own) this.#clients.delete(peer.nodeId);
        // A node that has restarted would never answer these, and could be called again at once.
        for (const [key, { client }] of this.#calls) {
          if (client === own) this.#failed(key, end);
        }
      },
    };
  }

  /** Matches an answering link to its call. The key includes the peer's id (Y1). */
  #acceptCallee(peer: PeerIdentity, call: string): LinkReceiver | string {
    const key = callKey(peer.nodeId, call);
    const waiting = this.#calls.get(key);
    if (waiting === undefined) return "the call has ended";
    this.#calls.delete(key);
    waiting.timer.cancel();
    return waiting.receiver;
  }

  #acceptCaller(peer: PeerIdentity, request: RelayCallRequest): LinkReceiver {
    const pair = new RelayPair({
      relayed: (side, bytes) => this.#charge(side, bytes),
      ended: () => {
        this.#pairs.delete(pair);
        this.#shares.forget(pair.first);
        this.#shares.forget(pair.second);
        dial?.cancel();
      },
    });
    let dial: { cancel(): void } | undefined;
    let isJoined = false;
    const { first, second } = pair;
    const callee: LinkReceiver = {
      opened: (link) => {
        isJoined = true;
        dial = undefined;
        second.opened(link);
        first.send(encode({ role: link.peer.role }));
      },
      message: (bytes) => second.message(bytes),
      closed: (end) => second.closed(end),
      drained: () => second.drained(),
    };
    return {
      opened: (link) => {
        first.opened(link);
        this.#pairs.add(pair);
        dial = this.call(peer, request, callee);
      },
      message: (bytes) => {
        if (isJoined) first.message(bytes);
        else pair.close("protocol: a message before the link was joined"); // Y2
      },
      closed: (end) => first.closed(end),
      drained: () => first.drained(),
    };
  }

  #failed(key: string, end: Parameters<LinkReceiver["closed"]>[0]): void {
    const waiting = this.#calls.get(key);
    if (waiting === undefined) return;
    this.#calls.delete(key);
    waiting.timer.cancel();
    this.#deps.clock.after(0, () => waiting.receiver.closed(end));
  }

  #charge(side: RelayPairSide, bytes: number): boolean {
    this.#relayedBytes += bytes;
    this.#armSliceTimer();
    return this.#shares.spend(side, bytes);
  }

  #nextSlice(): void {
    this.#slice = undefined;
    for (const side of this.#shares.nextSlice()) side.resumeShare();
    if (!this.#shares.isIdle()) this.#armSliceTimer();
  }

  /** Arms the slice timer, which runs only while there is traffic to relay. */
  #armSliceTimer(): void {
    if (this.#slice !== undefined) return;
    this.#slice = this.#deps.clock.after(RELAY_SLICE_MS, () => this.#nextSlice());
  }
}

function callKey(callee: NodeId, call: string): string {
  return `${callee} ${call}`;
}

interface ReachabilityTarget {
  readonly nodeId: NodeId;
  readonly control: string;
  readonly data: string;
}

/** A manager checks periodically whether it can dial a node, and reports the result to the node. */
class ReachabilityCheck {
  readonly #deps: { readonly network: Network; readonly clock: Clock };
  readonly #node: ReachabilityTarget;
  readonly #onResult: (isReachable: boolean) => void;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    deps: { readonly network: Network; readonly clock: Clock },
    node: ReachabilityTarget,
    onResult: (isReachable: boolean) => void,
  ) {
    this.#deps = deps;
    this.#node = node;
    this.#onResult = onResult;
    this.#try(2);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Both ports must respond. A refusal is conclusive. Silence is retried, as it may be load. */
  #try(triesLeft: number): void {
    let open = 0;
    let isOver = false;
    const failed = (isConclusive: boolean): void => {
      if (isOver) return;
      isOver = true;
      if (isConclusive || triesLeft === 1) return this.#report(false);
      this.#after(RELAY_CHECK_RETRY_MS, () => this.#try(triesLeft - 1));
    };
    const opened = (): void => {
      open += 1;
      if (open === 2) this.#report(true);
    };
    this.#dial(this.#node.control, "/ping", { opened, failed });
    this.#dial(this.#node.data, "/stream", { opened, failed });
  }

  #dial(
    address: string,
    path: LinkPath,
    { opened, failed }: { opened(): void; failed(isConclusive: boolean): void },
  ): void {
    let isOpen = false;
    this.#deps.network.dial(
      // A slow node must not count as unreachable: relaying would cost it further handshakes.
      { address, path, expect: this.#node.nodeId, handshakeTimeoutMs: HANDSHAKE_STEP_MS },
      {
        opened: (link) => {
          isOpen = true;
          link.close("reachability check passed");
          opened();
        },
        message: () => undefined,
        closed: ({ kind }) => {
          if (!isOpen) failed(kind === "refused" || kind === "forbidden");
        },
      },
    );
  }

  #report(isReachable: boolean): void {
    if (this.#isClosed) return;
    this.#onResult(isReachable);
    this.#after(RELAY_CHECK_MS, () => this.#try(2));
  }

  #after(delayMs: number, action: () => void): void {
    if (!this.#isClosed) this.#timer = this.#deps.clock.after(delayMs, action);
  }
}
