/** A member's complete gossip state. The other files in this folder operate on it. */

import type { RootHash } from "@skein/common/hash";
import type { NodeId } from "@skein/common/ids";
import type { Random } from "@skein/common/io/random";
import { GOSSIP_ANTI_ENTROPY_MS, GOSSIP_HOUSEKEEPING_MS } from "@skein/common/limits";
import { type Instant, later } from "@skein/common/time";
import type { GossipDelta, MemberStateUpdate } from "@skein/common/wire/gossip-messages";
import { DeathDeclarations } from "./death-declarations.ts";
import { FailureDetector } from "./detector.ts";
import { GossipLinkTable } from "./links.ts";
import { GossipMemberTable } from "./members.ts";
import { GossipNamespaces } from "./namespaces.ts";
import type { GossipStep } from "./protocol.ts";
import { ObserverRings } from "./rings.ts";
import { SuspicionTable } from "./suspicion.ts";
import { BroadcastTree } from "./tree.ts";

export interface GossipOptions {
  readonly self: NodeId;
  /** This process's start time in wall-clock milliseconds, later than any earlier process's. */
  readonly epoch: number;
  readonly now: Instant;
  readonly random: Random;
  /** True if all members read the same monotonic clock, because they share a host. */
  readonly sharesClock?: boolean;
  /** Starts with another member's members and namespaces. Used by tests of large clusters. */
  readonly knows?: Pick<GossipState, "members" | "rings" | "spaces">;
}

export interface GossipState {
  readonly self: NodeId;
  readonly random: Random;
  readonly sharesClock: boolean;
  readonly members: GossipMemberTable;
  readonly rings: ObserverRings;
  readonly spaces: GossipNamespaces;
  readonly links: GossipLinkTable;
  readonly detector: FailureDetector;
  readonly suspicions: SuspicionTable;
  readonly verdicts: DeathDeclarations;
  readonly tree: BroadcastTree;
  epoch: number;
  round: number;
  left: boolean;
  /** When the last message from any member arrived. */
  heardAt: Instant;
  /** Own writes waiting for the next flush. An undefined value is a deletion. */
  readonly writes: Map<string, string | undefined>;
  /** Updates waiting to be forwarded, each with the peer that sent it. */
  readonly outbox: {
    statements: { readonly news: MemberStateUpdate; readonly from: NodeId | undefined }[];
    deltas: { readonly news: GossipDelta; readonly from: NodeId | undefined }[];
  };
  flushAt: Instant | undefined;
  flushedAt: Instant | undefined;
  /** True if the set of live members has changed, so links and probes must be updated. */
  topologyChanged: boolean;
  /** The changes to report to readers at the end of the step. */
  readonly changedOwners: Set<NodeId>;
  membersChanged: boolean;
  /** Recent hashes of our state. A peer that reports one of them is only slightly behind. */
  readonly recentRoots: { readonly root: RootHash; readonly at: Instant }[];
  readonly differsSince: Map<NodeId, Instant>;
  comparedAt: Instant | undefined;
  housekeepingAt: Instant;
  sweepAt: Instant;
}

export function createGossipState(options: GossipOptions): GossipState {
  const { self, epoch, now, random, sharesClock = false, knows } = options;
  return {
    self,
    random,
    sharesClock,
    members: knows?.members.share() ?? new GossipMemberTable(),
    rings: knows?.rings.share() ?? new ObserverRings(),
    spaces: knows?.spaces.share() ?? new GossipNamespaces(),
    links: new GossipLinkTable(self, random),
    detector: new FailureDetector(random),
    suspicions: new SuspicionTable(),
    verdicts: new DeathDeclarations(),
    tree: new BroadcastTree(),
    epoch,
    round: 0,
    left: false,
    heardAt: now,
    writes: new Map(),
    outbox: { statements: [], deltas: [] },
    flushAt: undefined,
    flushedAt: undefined,
    topologyChanged: knows !== undefined,
    changedOwners: new Set(),
    membersChanged: false,
    recentRoots: [],
    differsSince: new Map(),
    comparedAt: undefined,
    housekeepingAt: later(now, GOSSIP_HOUSEKEEPING_MS),
    sweepAt: later(now, GOSSIP_ANTI_ENTROPY_MS / 2 + random.below(GOSSIP_ANTI_ENTROPY_MS)),
  };
}

/** A hash of members and namespaces together. */
export function computeRootHash({ members, spaces }: GossipState): RootHash {
  const [a, b] = members.root();
  const [c, d] = spaces.root();
  return [(a ^ c) >>> 0, (b ^ d) >>> 0];
}

/** Dials a member unless a link to it is open or being dialled. */
export function dialIfUnlinked(state: GossipState, step: GossipStep, peer: NodeId): void {
  const address = state.members.get(peer)?.facts.address;
  if (address === undefined) return;
  const link = state.links.dial(step.now, peer);
  if (link !== undefined) step.emit({ kind: "dial", link, nodeId: peer, address });
}
