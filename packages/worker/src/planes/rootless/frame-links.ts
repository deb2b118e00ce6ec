/**
 * Sends frames to other hosts over one link each, whoever dialled it. A few frames wait while a
 * link is being dialled. Frames without room are dropped, as in any network, and counted. The
 * sender's TCP sends them again.
 *
 * Invariants:
 *   F1. A frame from a host is taken only from that host's node.
 *   F2. Memory is bounded: `FRAMES_WAITING_MAX` while a link is dialled, its queue from then on.
 *   F3. A silent link is closed only once its replacement is open, so a slow host keeps its link.
 */
import type { NodeId } from "@skein/common/ids";
import type { Link, LinkReceiver, PeerIdentity } from "@skein/common/io/network";
import { listAddressedTasks, type ServiceRoute } from "@skein/common/model/routes";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { EGRESS_HOST } from "../kernel/names.ts";
import { readFrameDestination, readFrameSource, toInnerAddress } from "./frame.ts";
import { FrameSender } from "./frame-sender.ts";

/** A link that tunnels packets to another host is closed after being idle this long. */
export const FRAMES_IDLE_MS = 120_000;
/** Tunnelled packets queued while a link is being dialled. They are the first of connections. */
export const FRAMES_WAITING_MAX = 64;
/** Pause after a host could not be reached; frames for it are dropped meanwhile. */
export const FRAMES_RETRY_MS = 250;
/** How often the links that tunnel packets are checked for silence and idleness. */
export const FRAMES_SWEEP_MS = 500;
/** A link that tunnels packets gets a replacement when a ping is unanswered for this long. */
export const FRAMES_SILENCE_MS = 2000;
/** The least time between two dials that are to replace a host's silent link. */
export const FRAMES_REPLACE_PAUSE_MS = 5000;
/** A link is checked for silence until this long after its last tunnelled packet. */
const FRAMES_PROBE_MS = 10_000;

export interface TunnelPeer {
  readonly nodeId: NodeId;
  readonly dataAddress: string;
}

export type FrameDropReason = "no-way" | "full" | "foreign";

export interface TunnelLinksDeps {
  /** This host's inner address. */
  readonly self: string;
  /** `isSilent` is true if the new link is to replace a silent one. */
  dial(target: TunnelPeer, receiver: LinkReceiver, isSilent: boolean): void;
  /** Passes a frame to the kernel. */
  deliver(frame: Uint8Array): void;
  dropped(reason: FrameDropReason): void;
  now(): number;
}

export class TunnelLinks {
  readonly #deps: TunnelLinksDeps;
  /** Dial targets from the serving table, by inner address. */
  #targets: ReadonlyMap<string, TunnelPeer> = new Map();
  /** The link on which each host's frames are sent. */
  readonly #links = new Map<string, FrameLink>();
  /** All open links with their hosts, oldest first. */
  readonly #open = new Map<FrameLink, string>();

  constructor(deps: TunnelLinksDeps) {
    this.#deps = deps;
  }

  routes(routes: readonly ServiceRoute[]): void {
    const backends = routes.flatMap(listAddressedTasks);
    this.#targets = new Map(
      backends.map(({ nodeId, dataAddress }) => [
        toInnerHost(dataAddress),
        { nodeId, dataAddress },
      ]),
    );
  }

  /** Sends a frame that came from this host's kernel. */
  send(frame: Uint8Array): void {
    const host = readFrameDestination(frame);
    if (host === undefined) return this.#deps.dropped("foreign");
    const now = this.#deps.now();
    const known = this.#links.get(host);
    const link = known === undefined || known.canRedial(now) ? this.#dial(host) : known;
    if (link === undefined) this.#deps.dropped("no-way");
    else link.send(frame, now);
  }

  /** Accepts a peer's link for the frames of `host`. Returns a string with the reason to refuse. */
  accept(peer: PeerIdentity, host: string): LinkReceiver | string {
    if (host === EGRESS_HOST) return `${host} is the address of no node`;
    const known = this.#targets.get(host)?.nodeId ?? this.#links.get(host)?.nodeId;
    if (known !== undefined && known !== peer.nodeId) return `${host} belongs to another node`;
    return this.#createLink(host, peer.nodeId);
  }

  /** Replaces silent links. Closes idle ones, provided that either end can dial again. */
  sweep(): void {
    const now = this.#deps.now();
    for (const [host, link] of this.#links) {
      const idleMs = now - link.usedAt;
      if (idleMs < FRAMES_PROBE_MS && link.probe() >= FRAMES_SILENCE_MS) this.#replace(host, link);
      if (idleMs <= FRAMES_IDLE_MS) continue;
      if (this.#isKnown(host)) link.close("idle");
      if (link.canRedial(now)) this.#links.delete(host);
    }
  }

  /** Dials a second link, which may take another route. Both ends send on it once it is open. */
  #replace(host: string, silent: FrameLink): void {
    const now = this.#deps.now();
    const target = this.#targets.get(host);
    if (target === undefined || now < silent.replaceableAt) return;
    const link = this.#createLink(host, target.nodeId, silent);
    silent.replaceableAt = now + FRAMES_REPLACE_PAUSE_MS;
    link.replaceableAt = silent.replaceableAt;
    this.#deps.dial(target, link, true);
  }

  /** Whether both ends can dial. A host without tasks is in no table and cannot be dialled. */
  #isKnown(host: string): boolean {
    return this.#targets.has(host) && this.#targets.has(this.#deps.self);
  }

  shut(): void {
    for (const link of this.#links.values()) link.close("the proxy is shutting down");
  }

  #dial(host: string): FrameLink | undefined {
    const target = this.#targets.get(host);
    if (target === undefined) return undefined;
    const link = this.#createLink(host, target.nodeId);
    this.#links.set(host, link);
    this.#deps.dial(target, link, false);
    return link;
  }

  #createLink(host: string, nodeId: NodeId, replaced?: FrameLink): FrameLink {
    const link: FrameLink = new FrameLink(nodeId, {
      now: () => this.#deps.now(),
      dropped: () => this.#deps.dropped("full"),
      // If both ends dialled at once, send on the newer link and receive on both.
      opened: () => {
        link.usedAt = this.#deps.now();
        this.#links.set(host, link);
        this.#open.set(link, host);
        replaced?.close("replaced after silence"); // F3
        // Otherwise each link would keep all its predecessors in memory.
        replaced = undefined;
      },
      closed: () => {
        link.closedAt = this.#deps.now();
        this.#open.delete(link);
        if (this.#links.get(host) !== link) return;
        // The peer may have given up this dial and kept another link, and may be in no table.
        for (const [other, to] of this.#open) if (to === host) this.#links.set(host, other);
      },
      message: (frame) => {
        if (readFrameSource(frame) === host)
          this.#deps.deliver(frame); // F1
        else this.#deps.dropped("foreign");
      },
    });
    return link;
  }
}

/** Converts a data address such as "127.0.1.2:4789" to its host's inner address. */
export function toInnerHost(dataAddress: string): string {
  return toInnerAddress(parseNodeHost(dataAddress));
}

interface FrameLinkDeps {
  now(): number;
  dropped(): void;
  opened(): void;
  message(frame: Uint8Array): void;
  closed(): void;
}

class FrameLink implements LinkReceiver {
  readonly nodeId: NodeId;
  usedAt = 0;
  replaceableAt = 0;
  closedAt: number | undefined;
  readonly #deps: FrameLinkDeps;
  #waiting: Uint8Array[] = [];
  #link: Link | undefined;
  #sender: FrameSender | undefined;

  constructor(nodeId: NodeId, deps: FrameLinkDeps) {
    this.nodeId = nodeId;
    this.#deps = deps;
  }

  /**
   * True if the link has ended and may be dialled again. After a failed dial that takes a pause.
   */
  canRedial(now: number): boolean {
    if (this.closedAt === undefined) return false;
    return this.#link !== undefined || now - this.closedAt >= FRAMES_RETRY_MS;
  }

  send(frame: Uint8Array, now: number): void {
    this.usedAt = now;
    if (this.#sender !== undefined) return this.#sender.send(frame, now);

    const canWait = this.closedAt === undefined && this.#waiting.length < FRAMES_WAITING_MAX; // F2
    if (canWait) this.#waiting.push(frame);
    else this.#deps.dropped();
  }

  probe(): number {
    return this.#link?.probe?.() ?? 0;
  }

  close(reason: string): void {
    this.#link?.close(reason);
  }

  opened(link: Link): void {
    const now = this.#deps.now();
    this.#link = link;
    this.#sender = new FrameSender(link, this.#deps.dropped, now);
    this.#deps.opened();
    for (const frame of this.#waiting.splice(0)) this.send(frame, now);
  }

  message(frame: Uint8Array): void {
    this.usedAt = this.#deps.now();
    if (!this.#sender?.maybeReceive(frame, this.usedAt)) this.#deps.message(frame);
  }

  closed(): void {
    this.#waiting = [];
    this.#sender = undefined;
    this.#deps.closed();
  }
}
