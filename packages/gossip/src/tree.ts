/**
 * The broadcast tree of large clusters (Plumtree, SRDS 2007, on full membership). Deltas go along
 * eager links at once, and lazy links only get announcements. A duplicate delta prunes a link, and
 * a missing delta grafts it again. The tree only affects cost: repair does not depend on it.
 *
 * Invariants:
 *   T1. Up to GOSSIP_TREE_THRESHOLD members, every link is eager.
 *   T2. An announced delta that does not arrive is requested within GOSSIP_GRAFT_MS.
 */
import { compareIds, type NodeId } from "@skein/common/ids";
import { GOSSIP_TREE_THRESHOLD } from "@skein/common/limits";
import { earliest, type Instant, later } from "@skein/common/time";
import type { GossipVersionRow } from "@skein/common/wire/gossip-messages";

/**
 * Neighbours outside the broadcast tree only get announcements of updates, batched for this long.
 */
const GOSSIP_HAVE_MS = 100;
/**
 * An announced update that has not arrived within this time is requested, which repairs the
 * broadcast tree.
 */
const GOSSIP_GRAFT_MS = 150;
/** Publishers whose announced updates a member waits for at one time. */
const GOSSIP_MISSING_MAX = 4096;

export interface TreeGraft {
  readonly peer: NodeId;
  readonly owners: readonly NodeId[];
}

const NO_GRAFTS: readonly TreeGraft[] = [];

export class BroadcastTree {
  private readonly lazyLinks = new Set<NodeId>();
  /**
   * The owners whose new versions are to be announced. Each maps to the peer that sent its latest
   * delta, because that peer needs no announcement.
   */
  private readonly unannounced = new Map<NodeId, NodeId | undefined>();
  private readonly awaited = new Map<NodeId, { readonly peer: NodeId; readonly at: Instant }>();
  private haveAt: Instant | undefined;

  isEager(peer: NodeId, members: number): boolean {
    return members <= GOSSIP_TREE_THRESHOLD || !this.lazyLinks.has(peer);
  }

  eager(peer: NodeId): void {
    this.lazyLinks.delete(peer);
  }

  lazy(peer: NodeId): void {
    this.lazyLinks.add(peer);
  }

  lazyCount(): number {
    return this.lazyLinks.size;
  }

  /** Forgets a peer whose link has closed. */
  forget(peer: NodeId): void {
    this.lazyLinks.delete(peer);
    for (const [owner, { peer: from }] of this.awaited) {
      if (from === peer) this.awaited.delete(owner);
    }
  }

  /** Queues an announcement of this owner's new version for the lazy links, which get no deltas. */
  announce(now: Instant, owner: NodeId, from: NodeId | undefined): void {
    if (this.lazyLinks.size === 0) return;
    this.unannounced.set(owner, from);
    this.haveAt ??= later(now, GOSSIP_HAVE_MS);
  }

  takeAnnounced(now: Instant): readonly { readonly owner: NodeId; readonly from?: NodeId }[] {
    if (this.haveAt === undefined || this.haveAt > now) return [];
    this.haveAt = undefined;
    const announced = [...this.unannounced]
      .map(([owner, from]) => (from === undefined ? { owner } : { owner, from }))
      .toSorted((a, b) => compareIds(a.owner, b.owner));
    this.unannounced.clear();
    return announced;
  }

  lazyPeers(): readonly NodeId[] {
    return [...this.lazyLinks].sort(compareIds);
  }

  /** Records that a peer announced a version that we lack. */
  missing(now: Instant, [owner]: GossipVersionRow, peer: NodeId): void {
    if (this.awaited.has(owner) || this.awaited.size >= GOSSIP_MISSING_MAX) return;
    this.awaited.set(owner, { peer, at: later(now, GOSSIP_GRAFT_MS) });
  }

  received(owner: NodeId): void {
    this.awaited.delete(owner);
  }

  /** Returns the owners whose announced deltas are overdue, grouped by the peer to ask (T2). */
  takeGrafts(now: Instant): readonly TreeGraft[] {
    if (this.awaited.size === 0) return NO_GRAFTS;
    const byPeer = new Map<NodeId, NodeId[]>();
    for (const [owner, { peer, at }] of this.awaited) {
      if (at > now) continue;
      this.awaited.delete(owner);
      byPeer.set(peer, [...(byPeer.get(peer) ?? []), owner]);
    }
    return Array.from(byPeer, ([peer, owners]) => ({ peer, owners })).sort((a, b) =>
      compareIds(a.peer, b.peer),
    );
  }

  wakeAt(): Instant | undefined {
    let first = this.haveAt;
    for (const { at } of this.awaited.values()) first = earliest(first, at);
    return first;
  }
}
