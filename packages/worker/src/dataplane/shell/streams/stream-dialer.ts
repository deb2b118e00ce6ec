/**
 * Dials links to other nodes' data planes, and keeps them until they have been idle for a while.
 * New streams to a node share a dial in progress, so a burst of clients does not cause a burst of
 * handshakes.
 */
import type { NodeId, TaskId } from "@skein/common/ids";
import type { Clock, Timer } from "@skein/common/io/clock";
import type { Link, LinkCloseInfo, LinkReceiver, Network } from "@skein/common/io/network";
import { DIAL_TIMEOUT_MS } from "@skein/common/limits";
import { CONNECT_TIMEOUT_MS } from "../../../limits.ts";
import type { DataPlanePeer } from "../../protocol.ts";
import { STREAM_CHUNK_BYTES_MAX } from "../../stream-flow.ts";
import { STREAM_HEAD_BYTES } from "../../stream-frame.ts";
import { MuxLink } from "./mux-link.ts";

/**
 * Links to one node that its streams share: two, so that one lost segment does not stall them all.
 */
const STREAM_LINKS_PER_NODE = 2;
/** How often a node pings the nodes that it has streams to. */
const STREAM_PING_MS = 1000;
/**
 * A node that answers no ping within this has its tasks tried last. A busy node responds sooner.
 */
const STREAM_PING_TIMEOUT_MS = 700;
/** A link without streams is closed after this long. */
const STREAM_LINK_IDLE_MS = 60_000;

/** A request for a link. Exactly one of the two callbacks runs, unless it is cancelled. */
export interface StreamLinkRequest {
  ready(mux: MuxLink, stream: number): void;
  failed(end: LinkCloseInfo): void;
}

export interface StreamDialerEvents {
  /** A linked node stops responding, or responds again. */
  liveness(node: NodeId, responds: boolean): void;
  /** A linked node asks for this node's open HTTP requests to one of its tasks. */
  countRequests(task: TaskId): number;
}

export class StreamDialer {
  readonly #network: Network;
  readonly #clock: Clock;
  /** Links by data address and node. An entry is deleted when its last link is gone. */
  readonly #links = new Map<string, DialledLink[]>();
  #nextLink = 0;
  #shut = false;

  readonly #events: StreamDialerEvents;
  readonly #silent = new Set<NodeId>();
  #watched: ReadonlySet<NodeId> = new Set();

  constructor(network: Network, clock: Clock, events: StreamDialerEvents) {
    this.#network = network;
    this.#clock = clock;
    this.#events = events;
  }

  /** Requests a link to the node, dialling if necessary. Returns a function that cancels. */
  claim(target: DataPlanePeer, claim: StreamLinkRequest): () => void {
    const key = peerKey(target);
    const links = [...(this.#links.get(key) ?? [])];
    const open = links.filter((link) => link.isOpen());
    // One dial at a time, because two handshakes with a slow node both take twice as long.
    if (open.length === links.length && open.length < STREAM_LINKS_PER_NODE)
      links.push(this.#dial(key, target));
    // Prefer an open link to one that is still being dialled.
    const usable = open.length > 0 ? open : links;
    this.#nextLink += 1;
    const chosen = usable[this.#nextLink % usable.length];
    return chosen === undefined ? () => undefined : chosen.take(claim);
  }

  reportError(task: DataPlanePeer & { readonly taskId: TaskId }): void {
    for (const link of this.#links.get(peerKey(task)) ?? []) link.reportError(task.taskId);
  }

  shut(): void {
    this.#shut = true;
    for (const links of this.#links.values()) for (const link of links) link.shut();
  }

  /** Takes the nodes of the serving table, and stops redialling silent nodes outside it. */
  retain(nodes: ReadonlySet<NodeId>): void {
    for (const node of this.#silent) {
      if (!nodes.has(node) && !this.#watched.has(node)) this.#silent.delete(node);
    }
  }

  /** Keeps a link to each of these nodes without traffic, to find out whether it responds. */
  watch(targets: readonly DataPlanePeer[]): void {
    const previous = this.#watched;
    this.#watched = new Set(targets.map(({ nodeId }) => nodeId));
    for (const target of targets.filter(({ nodeId }) => !previous.has(nodeId))) {
      const key = peerKey(target);
      if (!this.#links.has(key)) this.#dial(key, target);
      // A dial to a dead machine takes longer to fail than a client should wait.
      this.#clock.after(CONNECT_TIMEOUT_MS, () => this.#checkWatched(key, target));
    }
  }

  /** The watched nodes that do not respond. */
  unreachable(): readonly NodeId[] {
    return [...this.#watched].filter((node) => this.#silent.has(node));
  }

  /** A watched node without an open link counts as silent. */
  #checkWatched(key: string, target: DataPlanePeer): void {
    if (this.#shut || !this.#watched.has(target.nodeId)) return;
    if (this.#links.get(key)?.some((link) => link.isOpen()) !== true)
      this.#setResponsive(target, false);
  }

  #setResponsive(target: DataPlanePeer, responds: boolean): void {
    const { nodeId } = target;
    if (responds === !this.#silent.has(nodeId)) return;
    if (responds) this.#silent.delete(nodeId);
    else this.#silent.add(nodeId);
    this.#events.liveness(nodeId, responds);
  }

  /** Redials a silent or watched node. It may get no traffic that would show its state. */
  #scheduleRedial(key: string, target: DataPlanePeer): void {
    this.#clock.after(STREAM_PING_MS, () => {
      if (this.#shut || !this.#needsLink(target) || this.#links.has(key)) return;
      this.#dial(key, target);
    });
  }

  #needsLink({ nodeId }: DataPlanePeer): boolean {
    return this.#silent.has(nodeId) || this.#watched.has(nodeId);
  }

  #dial(key: string, target: DataPlanePeer): DialledLink {
    const link: DialledLink = new DialledLink(this.#clock, {
      forget: () => {
        this.#forget(key, link);
        if (!link.isOpen()) this.#checkWatched(key, target);
        if (this.#needsLink(target)) this.#scheduleRedial(key, target);
      },
      responsive: (responds) => this.#setResponsive(target, responds),
      countRequests: (task) => this.#events.countRequests(task),
    });
    this.#links.set(key, [...(this.#links.get(key) ?? []), link]);
    link.dial(this.#network, target);
    return link;
  }

  #forget(key: string, link: DialledLink): void {
    const links = this.#links.get(key)?.filter((other) => other !== link) ?? [];
    if (links.length > 0) this.#links.set(key, links);
    else this.#links.delete(key);
  }
}

function peerKey({ dataAddress, nodeId }: DataPlanePeer): string {
  return `${dataAddress} ${nodeId}`;
}

interface LinkEvents {
  forget(): void;
  responsive(responds: boolean): void;
  countRequests(task: TaskId): number;
}

const STREAM_NUMBER_MAX = 2 ** 32 - 1;

class DialledLink implements LinkReceiver {
  readonly #clock: Clock;
  readonly #events: LinkEvents;
  readonly #claims = new Set<StreamLinkRequest>();
  #mux: MuxLink | undefined;
  #lastStream = 0;
  #hasResponded = true;
  #idle: Timer | undefined;
  #pingTimer: Timer | undefined;
  #cancel: () => void = () => undefined;

  constructor(clock: Clock, events: LinkEvents) {
    this.#clock = clock;
    this.#events = events;
  }

  dial(network: Network, target: DataPlanePeer): void {
    const { dataAddress: address, nodeId: expect } = target;
    const lentBytesMax = STREAM_HEAD_BYTES + STREAM_CHUNK_BYTES_MAX;
    const dialled = network.dial({ address, path: "/stream", expect, lentBytesMax }, this);
    this.#cancel = () => dialled.cancel();
    // The handshake may go on for much longer. Meanwhile, clients prefer tasks on other nodes.
    this.#pingTimer = this.#clock.after(DIAL_TIMEOUT_MS, () => this.#onSilent());
  }

  isOpen(): boolean {
    return this.#mux !== undefined;
  }

  reportError(task: TaskId): void {
    this.#mux?.reportError(task);
  }

  take(claim: StreamLinkRequest): () => void {
    if (this.#mux !== undefined) {
      this.#assignStream(this.#mux, claim);
      return () => undefined;
    }
    this.#claims.add(claim);
    return () => this.#claims.delete(claim);
  }

  opened(link: Link): void {
    const mux = new MuxLink(link, this.#clock, {
      // Only the side that dialled opens streams.
      open: () => link.close("protocol: a stream opened by the listening side"),
      idle: () => this.#startIdleTimer(),
      alive: () => this.#onAlive(),
      retiring: () => this.#events.forget(),
      countRequests: (task) => this.#events.countRequests(task),
    });
    this.#mux = mux;
    this.#events.responsive(true);
    this.#schedulePing(STREAM_PING_MS);
    for (const claim of this.#claims) this.#assignStream(mux, claim);
    this.#claims.clear();
    if (mux.streamCount() === 0) this.#startIdleTimer();
  }

  message(bytes: Uint8Array): void {
    this.#mux?.message(bytes);
  }

  closed(end: LinkCloseInfo): void {
    this.#idle?.cancel();
    this.#pingTimer?.cancel();
    if (end.kind === "timeout") this.#events.responsive(false);
    this.#events.forget();
    const claims = [...this.#claims];
    this.#claims.clear();
    for (const claim of claims) claim.failed(end);
    this.#mux?.closed(end.reason);
  }

  shut(): void {
    this.#idle?.cancel();
    this.#pingTimer?.cancel();
    this.#cancel();
  }

  /** Pings the node periodically, and reports it as silent if no frame arrives in time. */
  #schedulePing(delayMs: number): void {
    this.#pingTimer?.cancel();
    this.#pingTimer = this.#clock.after(delayMs, () => {
      this.#hasResponded = false;
      this.#mux?.ping();
      this.#pingTimer = this.#clock.after(STREAM_PING_TIMEOUT_MS, () => {
        if (!this.#hasResponded) this.#onSilent();
        this.#schedulePing(STREAM_PING_MS - STREAM_PING_TIMEOUT_MS);
      });
    });
  }

  #onSilent(): void {
    if (this.#mux !== undefined) this.#mux.isSilent = true;
    this.#events.responsive(false);
  }

  #onAlive(): void {
    if (this.#hasResponded) return;
    this.#hasResponded = true;
    this.#events.responsive(true);
  }

  #assignStream(mux: MuxLink, claim: StreamLinkRequest): void {
    this.#idle?.cancel();
    this.#idle = undefined;
    this.#lastStream += 1;
    // Stream numbers are used up. Open streams go on, and new ones get another link.
    if (this.#lastStream === STREAM_NUMBER_MAX) this.#events.forget();
    claim.ready(mux, this.#lastStream);
  }

  #startIdleTimer(): void {
    this.#idle?.cancel();
    this.#idle = this.#clock.after(STREAM_LINK_IDLE_MS, () => {
      this.#events.forget();
      this.#mux?.close("idle");
    });
  }
}
