/**
 * The members that the store admits, and the state of each (SWIM §4.2, with epochs for restarts).
 *
 * Invariants:
 *   M1. A member's entry only moves forward: by epoch, then round, then alive < suspect < dead.
 *   M2. Only the member itself raises its epoch and round.
 *   M3. Gossip tracks which members are reachable. It neither admits nor removes members.
 */

import { type RootHash, XorSetHash } from "@skein/common/hash";
import { compareIds, type NodeId } from "@skein/common/ids";
import type { Instant } from "@skein/common/time";
import type { GossipDigestRow, MemberStateUpdate } from "@skein/common/wire/gossip-messages";
import { LayeredMap } from "./layered-map.ts";
import type { FailureEvidence, MemberInfo } from "./protocol.ts";

export type MemberState = "alive" | "suspect" | "dead";

export interface GossipMemberEntry {
  readonly id: NodeId;
  readonly facts: MemberInfo;
  /** 0 until the first statement about the member arrives. */
  readonly epoch: number;
  readonly round: number;
  readonly state: MemberState;
  readonly evidence: FailureEvidence | undefined;
  readonly since: Instant;
}

const RANK: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2 };

export class GossipMemberTable {
  private members = new LayeredMap<NodeId, GossipMemberEntry>();
  private sum = new XorSetHash();
  private dead = 0;

  /** Returns a copy-on-write copy. */
  share(): GossipMemberTable {
    const copy = new GossipMemberTable();
    copy.members = this.members.share();
    copy.sum = this.sum.copy();
    copy.dead = this.dead;
    return copy;
  }

  get(id: NodeId): GossipMemberEntry | undefined {
    return this.members.get(id);
  }

  has(id: NodeId): boolean {
    return this.members.has(id);
  }

  size(): number {
    return this.members.size;
  }

  liveCount(): number {
    return this.members.size - this.dead;
  }

  isLive(id: NodeId): boolean {
    const member = this.members.get(id);
    return member !== undefined && member.state !== "dead";
  }

  /** Sorted by id. */
  list(): readonly GossipMemberEntry[] {
    return [...this.members.values()].toSorted((a, b) => compareIds(a.id, b.id));
  }

  ids(): IterableIterator<NodeId> {
    return this.members.keys();
  }

  admit(now: Instant, id: NodeId, info: MemberInfo): void {
    const known = this.members.get(id);
    if (known !== undefined) {
      this.members.set(id, { ...known, facts: info });
      return;
    }
    const fresh = { id, facts: info, epoch: 0, round: 0, evidence: undefined, since: now } as const;
    this.put({ ...fresh, state: "alive" });
  }

  remove(id: NodeId): void {
    const known = this.members.get(id);
    if (known === undefined) return;
    this.toggle(known);
    if (known.state === "dead") this.dead -= 1;
    this.members.delete(id);
  }

  /** True if the statement is newer than the member's entry (M1). */
  isNewer({ subject, epoch, round, state }: MemberStateUpdate): boolean {
    const known = this.members.get(subject);
    if (known === undefined) return false;
    if (epoch !== known.epoch) return epoch > known.epoch;
    if (round !== known.round) return round > known.round;
    return RANK[state] > RANK[known.state];
  }

  /** Applies the statement. Returns true if it was new. */
  apply(now: Instant, statement: MemberStateUpdate): boolean {
    const known = this.members.get(statement.subject);
    if (known === undefined || !this.isNewer(statement)) return false;
    const { epoch, round, state, evidence } = statement;
    const since = state === known.state ? known.since : now;
    this.put({ ...known, epoch, round, state, evidence, since });
    return true;
  }

  root(): RootHash {
    return this.sum.toRoot();
  }

  /** Returns the liveness part of the member's digest row. */
  row(id: NodeId): readonly [number, number, number] {
    const { epoch = 0, round = 0, state = "alive" } = this.members.get(id) ?? {};
    return [epoch, round, state === "dead" ? 1 : 0];
  }

  /** Converts a row of a peer's digest to a statement. */
  toStatement([subject, , , epoch, round, dead]: GossipDigestRow): MemberStateUpdate {
    return { subject, epoch, round, state: dead === 1 ? "dead" : "alive" };
  }

  private put(member: GossipMemberEntry): void {
    const known = this.members.get(member.id);
    if (known !== undefined) {
      this.toggle(known);
      if (known.state === "dead") this.dead -= 1;
    }
    this.members.set(member.id, member);
    if (member.state === "dead") this.dead += 1;
    this.toggle(member);
  }

  /** A suspect hashes like a live member, because a suspicion is not yet confirmed. */
  private toggle({ id, epoch, round, state }: GossipMemberEntry): void {
    this.sum.toggle(id, [epoch, round, state === "dead" ? 1 : 0]);
  }
}
