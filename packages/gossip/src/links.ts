/**
 * Tracks the wanted links, the existing links, and when to dial. A link carries messages both ways,
 * whichever side dialled.
 *
 * Invariants:
 *   L1. A wanted member without a link is being dialled or has a dial scheduled.
 *   L2. If a pair has two links, the link dialled by the lower id stays. The lower id closes the
 *       other link, so both ends agree.
 *   L3. A broken link is redialled at once, with a few quick retries. A refused dial is evidence of
 *       failure. An unanswered dial is not.
 *   L4. Only the side that dialled closes a link that it no longer needs.
 */
import { compareIds, type NodeId } from "@skein/common/ids";
import type { LinkCloseInfo } from "@skein/common/io/network";
import type { Random } from "@skein/common/io/random";
import { GOSSIP_LINKS_MAX } from "@skein/common/limits";
import { earliest, type Instant, later } from "@skein/common/time";

/**
 * The member with the lower id dials at once, the other after this delay, to avoid crossed dials.
 */
const GOSSIP_DIAL_SECOND_MS = 500;
/** Random extra delay of a dial, so that members do not all dial together after a power cut. */
const GOSSIP_DIAL_JITTER_MS = 250;
/** First backoff after a failed gossip dial. It doubles with each failure. */
const GOSSIP_DIAL_MIN_MS = 100;
/** Longest dial backoff for a member that may return from a partition at any moment. */
const GOSSIP_DIAL_MAX_MS = 1000;
/** Longest dial backoff after a dial that got no response, since that dial already took time. */
const GOSSIP_DIAL_SILENT_MAX_MS = 250;
/**
 * Longest dial backoff for a dead member whose port refuses connections. If the member restarts, it
 * dials its peers itself.
 */
const GOSSIP_DIAL_REFUSED_MAX_MS = 5000;
/** A broken gossip link is redialled at once, then at this interval. */
const GOSSIP_CONFIRM_MS = 50;
/** Redials of a broken gossip link. A process being killed keeps its port open for a moment. */
const GOSSIP_CONFIRM_TRIES = 5;
/**
 * An idle link to a member that is not a neighbour is closed after this long. Such links serve one
 * probe or one comparison of state.
 */
const GOSSIP_LINK_IDLE_MS = 10_000;
/** Concurrent dials of one member. Too many handshakes on a busy machine would never finish. */
const GOSSIP_DIALS_MAX = 4;

export interface GossipLink {
  readonly number: number;
  readonly peer: NodeId;
  readonly dialled: boolean;
  readonly open: boolean;
  /** When the link was dialled or opened. */
  readonly since: Instant;
}

interface Redial {
  readonly at: Instant;
  readonly failures: number;
  /** The number of quick retries left (L3). */
  readonly confirms: number;
}

export interface ClosedLink {
  readonly peer: NodeId;
  /** True if the link was open and the pair has no other link. */
  readonly broke: boolean;
  readonly refused: boolean;
}

const NO_PEERS: readonly NodeId[] = [];

export class GossipLinkTable {
  private readonly self: NodeId;
  private readonly random: Random;
  private readonly links = new Map<number, GossipLink>();
  private readonly byPeer = new Map<NodeId, Set<number>>();
  private readonly redials = new Map<NodeId, Redial>();
  /** Cache for `peers()`. Undefined if it must be rebuilt. */
  private openPeers: readonly NodeId[] | undefined;
  private wantedPeers: ReadonlySet<NodeId> = new Set();
  private nextNumber = 1;
  private open = 0;
  /** The number of dials in progress. */
  private dialling = 0;

  constructor(self: NodeId, random: Random) {
    this.self = self;
    this.random = random;
  }

  /** Returns the number of an open link to the peer. */
  to(peer: NodeId): number | undefined {
    for (const number of this.byPeer.get(peer) ?? []) {
      if (this.links.get(number)?.open === true) return number;
    }
    return undefined;
  }

  get(number: number): GossipLink | undefined {
    return this.links.get(number);
  }

  openCount(): number {
    return this.open;
  }

  isWanted(peer: NodeId): boolean {
    return this.wantedPeers.has(peer);
  }

  wanted(): ReadonlySet<NodeId> {
    return this.wantedPeers;
  }

  /** Peers with an open link, in order of id. */
  peers(): readonly NodeId[] {
    this.openPeers ??= [...this.byPeer.keys()]
      .filter((peer) => this.to(peer) !== undefined)
      .sort(compareIds);
    return this.openPeers;
  }

  list(): readonly GossipLink[] {
    return [...this.links.values()].toSorted((a, b) => a.number - b.number);
  }

  want(now: Instant, wanted: ReadonlySet<NodeId>): void {
    this.wantedPeers = wanted;
    for (const peer of this.redials.keys()) if (!wanted.has(peer)) this.redials.delete(peer);
    for (const peer of wanted) {
      if (this.byPeer.has(peer) || this.redials.has(peer)) continue;
      const first = compareIds(this.self, peer) < 0 || this.open === 0;
      const jitter = this.random.below(first ? 10 : GOSSIP_DIAL_JITTER_MS);
      const at = later(now, jitter + (first ? 0 : GOSSIP_DIAL_SECOND_MS));
      this.redials.set(peer, { at, failures: 0, confirms: 0 });
    }
  }

  /** Returns the peers to dial now, longest waiting first, so dead peers cannot starve others. */
  takeDue(now: Instant): readonly NodeId[] {
    if (this.redials.size === 0) return NO_PEERS;
    const due: { readonly peer: NodeId; readonly at: Instant }[] = [];
    for (const [peer, { at }] of this.redials) {
      if (at <= now && !this.byPeer.has(peer)) due.push({ peer, at });
    }
    due.sort((a, b) => a.at - b.at || compareIds(a.peer, b.peer));
    const free = Math.max(0, GOSSIP_DIALS_MAX - this.dialling);
    return due.slice(0, free).map(({ peer }) => peer);
  }

  /** Returns the new link's number, or undefined if a link or dial exists or a limit is reached. */
  dial(now: Instant, peer: NodeId): number | undefined {
    if (this.byPeer.has(peer) || this.links.size >= GOSSIP_LINKS_MAX) return undefined;
    if (this.dialling >= GOSSIP_DIALS_MAX) return undefined;
    const number = this.nextNumber;
    this.nextNumber += 2;
    this.put({ number, peer, dialled: true, open: false, since: now });
    return number;
  }

  /** Records an opened link. Returns the numbers of duplicate links to close (L2). */
  opened(now: Instant, number: number, peer: NodeId, dialled: boolean): readonly number[] {
    const known = this.links.get(number);
    if (known === undefined && dialled) return [number];
    this.put({ number, peer, dialled, open: true, since: now });
    this.redials.delete(peer);
    if (compareIds(this.self, peer) > 0) return [];
    const open = [...(this.byPeer.get(peer) ?? [])].filter((id) => this.isOpen(id));
    const keep = open.find((id) => this.links.get(id)?.dialled === true) ?? open[0];
    return open.filter((id) => id !== keep);
  }

  /** Records a closed link. `isDead` means the peer counts as dead, so redials may be slower. */
  closed(
    now: Instant,
    number: number,
    end: { kind: LinkCloseInfo["kind"]; isDead: boolean },
  ): ClosedLink {
    const link = this.links.get(number);
    const peer = link?.peer ?? this.self;
    const none = { peer, broke: false, refused: false };
    if (link === undefined) return none;
    this.remove(link);
    if (this.byPeer.has(peer)) return none;
    const refused = link.dialled && !link.open && end.kind === "refused";
    const outcome = { wasOpen: link.open, refused, silent: end.kind === "timeout", ...end };
    if (this.wantedPeers.has(peer)) this.scheduleRedial(now, peer, outcome);
    return { peer, broke: link.open, refused };
  }

  /** Forgets a link that this member closes itself. */
  drop(number: number): void {
    const link = this.links.get(number);
    if (link !== undefined) this.remove(link);
  }

  /** Returns the idle links that this member should close (L4). */
  idle(now: Instant): readonly number[] {
    return this.list()
      .filter(({ peer, dialled, open, since }) => {
        return dialled && open && !this.wantedPeers.has(peer) && now - since >= GOSSIP_LINK_IDLE_MS;
      })
      .map(({ number }) => number);
  }

  wakeAt(): Instant | undefined {
    if (this.dialling >= GOSSIP_DIALS_MAX) return undefined; // A finished dial causes a step.
    let first: Instant | undefined;
    for (const [peer, { at }] of this.redials) {
      if (!this.byPeer.has(peer)) first = earliest(first, at);
    }
    return first;
  }

  private scheduleRedial(
    now: Instant,
    peer: NodeId,
    outcome: {
      readonly wasOpen: boolean;
      readonly refused: boolean;
      readonly silent: boolean;
      readonly isDead: boolean;
    },
  ): void {
    const { failures = 0, confirms = 0 } = this.redials.get(peer) ?? {};
    if (outcome.wasOpen) {
      this.redials.set(peer, { at: now, failures: 0, confirms: GOSSIP_CONFIRM_TRIES });
    } else if (confirms > 0 && !outcome.refused) {
      const at = later(now, GOSSIP_CONFIRM_MS);
      this.redials.set(peer, { at, failures, confirms: confirms - 1 });
    } else {
      const pause = Math.min(
        maxBackoffMs(outcome),
        GOSSIP_DIAL_MIN_MS * 2 ** Math.min(failures, 10),
      );
      const at = later(now, Math.ceil(pause * 0.75) + this.random.below(Math.ceil(pause / 2)));
      this.redials.set(peer, { at, failures: failures + 1, confirms: 0 });
    }
  }

  private isOpen(number: number): boolean {
    return this.links.get(number)?.open === true;
  }

  private put(link: GossipLink): void {
    this.openPeers = undefined;
    const known = this.links.get(link.number);
    if (known !== undefined) this.count(known, -1);
    this.count(link, 1);
    this.links.set(link.number, link);
    const numbers = this.byPeer.get(link.peer) ?? new Set();
    numbers.add(link.number);
    this.byPeer.set(link.peer, numbers);
  }

  private count({ open, dialled }: GossipLink, by: 1 | -1): void {
    if (open) this.open += by;
    else if (dialled) this.dialling += by;
  }

  private remove(link: GossipLink): void {
    this.openPeers = undefined;
    this.count(link, -1);
    this.links.delete(link.number);
    const numbers = this.byPeer.get(link.peer);
    numbers?.delete(link.number);
    if (numbers?.size === 0) this.byPeer.delete(link.peer);
  }
}

/**
 * Caps the backoff. The cap is short after a timeout, because the dial itself has already waited. A
 * peer is then found soon after a partition heals.
 */
function maxBackoffMs(outcome: { refused: boolean; silent: boolean; isDead: boolean }): number {
  if (outcome.refused && outcome.isDead) return GOSSIP_DIAL_REFUSED_MAX_MS;
  return outcome.silent ? GOSSIP_DIAL_SILENT_MAX_MS : GOSSIP_DIAL_MAX_MS;
}
