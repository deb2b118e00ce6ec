/**
 * Turns expired suspicions into verdicts. A single verdict is issued at once, and verdicts in quick
 * succession are batched. A member that would declare most of the cluster dead assumes that it is
 * isolated itself.
 *
 * Invariants:
 *   V1. A verdict is applied at once if there was none in the last GOSSIP_BATCH_QUIET_MS. Otherwise
 *       it waits for a quiet period, at most GOSSIP_BATCH_MAX_MS.
 *   V2. A member never declares more than half of all members dead within GOSSIP_ISOLATION_MS. It
 *       counts as isolated and freezes its view until that time has passed and it has a link.
 *   V3. A member declares no member dead while it receives no messages at all, or shortly after. In
 *       a large cluster it would otherwise declare each set of observed members dead in turn.
 */
import type { NodeId } from "@skein/common/ids";
import { type Instant, instant, later } from "@skein/common/time";

/**
 * Verdicts that members are dead are applied together if they follow each other within this time.
 */
const GOSSIP_BATCH_QUIET_MS = 500;
/**
 * Longest time that verdicts on dead members are held for batching. A lost rack then causes one
 * change, not forty.
 */
const GOSSIP_BATCH_MAX_MS = 2000;
/**
 * A member that receives nothing for this long assumes that the fault is its own. Normally some
 * peer answers every second.
 */
const GOSSIP_ALONE_MS = 2500;
/** A member that was cut off blames itself for this much longer, while its peers reconnect. */
const GOSSIP_ALONE_AFTER_MS = 3000;
/** If over half of the members die within this time, a member assumes that the fault is its own. */
const GOSSIP_ISOLATION_MS = 10_000;

/** The inputs used to decide whether this member is isolated. */
export interface ConnectivityView {
  readonly members: number;
  readonly links: number;
  /** When the last message from any member arrived. */
  readonly heardAt: Instant;
}

export class DeathDeclarations {
  private readonly heldBack = new Set<NodeId>();
  private heldSince: Instant | undefined;
  private releaseAt: Instant | undefined;
  private lastAt: Instant | undefined;
  /** The times of recent deaths, whichever member declared them. */
  private deaths: Instant[] = [];
  private isolatedSince: Instant | undefined;
  /** When this member last found that it receives no messages. */
  private unheardAt: Instant | undefined;

  isIsolated(): boolean {
    return this.isolatedSince !== undefined;
  }

  held(): ReadonlySet<NodeId> {
    return this.heldBack;
  }

  /** Queues a verdict on a subject whose suspicion has expired. */
  propose(now: Instant, subject: NodeId): void {
    if (this.heldBack.has(subject)) return;
    const quiet = this.lastAt === undefined || now - this.lastAt >= GOSSIP_BATCH_QUIET_MS;
    this.lastAt = now;
    const first = this.heldBack.size === 0;
    this.heldBack.add(subject);
    this.heldSince = first || this.heldSince === undefined ? now : this.heldSince;
    const quietAt = first && quiet ? now : later(now, GOSSIP_BATCH_QUIET_MS);
    const latest = later(this.heldSince, GOSSIP_BATCH_MAX_MS);
    this.releaseAt = quietAt < latest ? quietAt : latest;
  }

  /** Drops the pending verdict on a subject that is already dead or removed. */
  withdraw(subject: NodeId): void {
    this.heldBack.delete(subject);
  }

  /** Returns the subjects to declare dead now (V1), or none while isolated (V2, V3). */
  release(now: Instant, view: ConnectivityView): NodeId[] {
    if (this.releaseAt === undefined || now < this.releaseAt) return [];
    if (this.heldBack.size === 0) {
      this.releaseAt = undefined;
      return [];
    }
    if (this.receivesNothing(now, view) || this.isInMinority(now, view)) {
      this.isolatedSince ??= now;
      this.releaseAt = later(now, GOSSIP_BATCH_MAX_MS);
      return [];
    }
    this.isolatedSince = undefined;
    const subjects = [...this.heldBack];
    this.heldBack.clear();
    this.releaseAt = undefined;
    return subjects;
  }

  /** Records a death, whichever member declared it. */
  died(now: Instant): void {
    this.deaths = this.deaths.filter((at) => now - at < GOSSIP_ISOLATION_MS);
    this.deaths.push(now);
  }

  /**
   * Drops the pending verdict on a subject that is alive. This member stops counting as isolated
   * when no verdict is pending.
   */
  revived(subject: NodeId): void {
    this.heldBack.delete(subject);
    if (this.heldBack.size === 0) this.isolatedSince = undefined;
  }

  postpone(until: Instant): void {
    if (this.releaseAt !== undefined && this.releaseAt < until) this.releaseAt = until;
  }

  wakeAt(): Instant | undefined {
    return this.releaseAt;
  }

  /**
   * True if no message has arrived lately (V3). A cluster of two is exempt, because the only other
   * member may really be dead.
   */
  private receivesNothing(now: Instant, { members, heardAt }: ConnectivityView): boolean {
    if (members > 2 && now - heardAt >= GOSSIP_ALONE_MS) this.unheardAt = now;
    return this.unheardAt !== undefined && now - this.unheardAt < GOSSIP_ALONE_AFTER_MS;
  }

  private isInMinority(now: Instant, { members, links }: ConnectivityView): boolean {
    const recent = this.deaths.filter((at) => now - at < GOSSIP_ISOLATION_MS).length;
    if ((recent + this.heldBack.size) * 2 <= members) return false;
    const since = this.isolatedSince ?? now;
    return links === 0 || now < instant(since + GOSSIP_ISOLATION_MS);
  }
}
