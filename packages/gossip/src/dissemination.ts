/**
 * Dissemination. An update is pushed on every link at once, and each member forwards the updates
 * that are new to it. Members find missed updates by comparing root hashes, and repair them row by
 * row (scuttlebutt).
 *
 * Invariants:
 *   P1. A member forwards only updates that changed its own state, so no update loops.
 *   P2. A non-member's namespace is neither kept nor forwarded.
 *   P3. Statements go to every neighbour. Deltas go along the tree, and are only announced on the
 *       other links.
 *   P4. Readers are notified of changes to the local state, never of raw messages.
 */

import { isSameRootHash, type RootHash } from "@skein/common/hash";
import type { NodeId } from "@skein/common/ids";
import { GOSSIP_TREE_THRESHOLD } from "@skein/common/limits";
import { later } from "@skein/common/time";
import {
  type GossipDelta,
  type GossipDigestRow,
  type GossipMessage,
  type GossipVersionRow,
  type MemberStateUpdate,
  splitDeltas,
} from "@skein/common/wire/gossip-messages";
import { type GossipStep, STORE_NAMESPACES } from "./protocol.ts";
import { computeRootHash, type GossipState } from "./state.ts";

/** A member's own writes within this time are sent together. */
const GOSSIP_COALESCE_MS = 10;
/** The data that a failed member published is hidden, and deleted after this long. */
const GOSSIP_HIDDEN_MS = 24 * 60 * 60_000;
/** Shortest interval between a member's detailed comparisons of its gossip state with a peer's. */
export const GOSSIP_REPAIR_MS = 1000;
/** Two members whose state hashes differ for this long compare their state in detail. */
const GOSSIP_REPAIR_QUIET_MS = 500;
/**
 * How long two members' state hashes may differ before a detailed comparison, in a large cluster
 * that keeps changing.
 */
export const GOSSIP_REPAIR_BUSY_MS = 5000;
/**
 * Hashes of its own state that a member remembers for a second. A peer that reports one of them is
 * only slightly behind.
 */
const GOSSIP_RECENT_ROOTS_MAX = 64;
/**
 * Liveness statements and data updates that wait 10 ms to be forwarded. Above this the oldest
 * updates are dropped, and a later comparison of state repairs the gap. Statements are never
 * dropped: there is at most one per member.
 */
const GOSSIP_OUTBOX_MAX = 40_000;

export function sendToPeer(
  state: GossipState,
  step: GossipStep,
  peer: NodeId,
  message: GossipMessage,
): void {
  const link = state.links.to(peer);
  if (link !== undefined) step.emit({ kind: "send", link, message });
}

/** Queues updates for every neighbour except the sender (P3). */
export function queueBroadcast(
  state: GossipState,
  step: GossipStep,
  updates: {
    readonly statements?: readonly MemberStateUpdate[];
    readonly deltas?: readonly GossipDelta[];
  },
  from?: NodeId,
): void {
  const { statements, deltas } = state.outbox;
  for (const update of updates.statements ?? []) statements.push({ news: update, from });
  for (const update of updates.deltas ?? []) deltas.push({ news: update, from });
  const excess = statements.length + deltas.length - GOSSIP_OUTBOX_MAX;
  if (excess > 0) deltas.splice(0, excess);
  if (state.outbox.statements.length + state.outbox.deltas.length > 0) scheduleFlush(state, step);
}

/** Sends updates to one peer. Many deltas are split over several messages, and none is dropped. */
export function sendUpdates(
  state: GossipState,
  step: GossipStep,
  updates: {
    readonly peer: NodeId;
    readonly statements: readonly MemberStateUpdate[];
    readonly deltas: readonly GossipDelta[];
  },
): void {
  const { peer, statements, deltas } = updates;
  const [first = [], ...rest] = splitDeltas(deltas);
  if (statements.length + first.length > 0) {
    sendToPeer(state, step, peer, { kind: "news", statements, deltas: first });
  }
  for (const more of rest) {
    sendToPeer(state, step, peer, { kind: "news", statements: [], deltas: more });
  }
}

export function handleDeltas(
  state: GossipState,
  step: GossipStep,
  from: NodeId,
  deltas: readonly GossipDelta[],
): void {
  const fresh: GossipDelta[] = [];
  const gaps: GossipVersionRow[] = [];
  let stale = false;
  for (const delta of deltas) {
    if (!acceptsOwner(state, step, delta.owner)) continue; // P2
    const result = state.spaces.applyDelta(step.now, delta);
    if (result === "gap") gaps.push(state.spaces.version(delta.owner));
    else if (result === "old") stale = true;
    else if (result === "full")
      step.emit({ kind: "count", name: "skein_gossip_deltas_refused_total" });
    else {
      fresh.push(delta);
      markNamespaceChanged(state, delta.owner);
      state.tree.received(delta.owner);
    }
  }
  if (gaps.length > 0) sendToPeer(state, step, from, { kind: "graft", rows: gaps });
  queueBroadcast(state, step, { deltas: fresh }, from);
  const inTree = state.members.size() > GOSSIP_TREE_THRESHOLD && state.tree.isEager(from, Infinity);
  if (fresh.length > 0) state.tree.eager(from);
  else if (stale && gaps.length === 0 && inTree) {
    state.tree.lazy(from);
    sendToPeer(state, step, from, { kind: "prune" });
  }
}

/** Schedules a flush: at once after a quiet period, otherwise 10 ms after the last flush. */
export function scheduleFlush(state: GossipState, step: GossipStep): void {
  const { flushedAt } = state;
  const next = flushedAt === undefined ? step.now : later(flushedAt, GOSSIP_COALESCE_MS);
  state.flushAt ??= next > step.now ? next : step.now;
}

/** Sends the queued updates. Own writes go first, so forwarded updates never delay them. */
export function flushUpdates(state: GossipState, step: GossipStep): void {
  if (state.flushAt === undefined || state.flushAt > step.now) return;
  flushWrites(state, step);
  state.flushAt = undefined;
  state.flushedAt = step.now;
  const { statements, deltas } = state.outbox;
  state.outbox.statements = [];
  state.outbox.deltas = [];
  if (statements.length + deltas.length === 0) return;
  const size = state.members.size();
  for (const peer of state.links.peers()) {
    const isEager = state.tree.isEager(peer, size);
    const isForPeer = <T>({
      from,
    }: {
      readonly news: T;
      readonly from: NodeId | undefined;
    }): boolean => from !== peer;
    sendUpdates(state, step, {
      peer,
      statements: statements.filter(isForPeer).map(({ news: update }) => update),
      deltas: isEager ? deltas.filter(isForPeer).map(({ news: update }) => update) : [],
    });
  }
  if (size <= GOSSIP_TREE_THRESHOLD) return;
  for (const { news: update, from } of deltas) state.tree.announce(step.now, update.owner, from);
}

function flushWrites(state: GossipState, step: GossipStep): void {
  const put = [...state.writes].filter(
    ([key, value]) => state.spaces.value(state.self, key) !== value,
  );
  state.writes.clear();
  // A new process sends its first delta even if empty, because that delta replaces the data of the
  // node's previous process (N5).
  if (put.length === 0 && state.spaces.version(state.self)[2] > 0) return;
  const delta = state.spaces.write(step.now, state.self, { epoch: state.epoch, put });
  markNamespaceChanged(state, state.self);
  state.outbox.deltas.unshift({ news: delta, from: undefined });
}

/** Rewrites this member's own values after its epoch has changed. */
export function republishOwnKeys(state: GossipState, step: GossipStep): void {
  for (const [key, value] of state.spaces.values(state.self)) {
    if (!state.writes.has(key)) state.writes.set(key, value);
  }
  state.spaces.drop(state.self);
  scheduleFlush(state, step);
}

/**
 * Sends a digest (a list of our versions) if the peer's root, the hash of its state, has matched
 * none of our recent roots for some time.
 */
export function compareRootHashes(
  state: GossipState,
  step: GossipStep,
  peer: NodeId,
  root: RootHash,
): void {
  recordRootHash(state, step);
  if (state.recentRoots.some((recent) => isSameRootHash(recent.root, root))) {
    state.differsSince.delete(peer);
    return;
  }
  const since = state.differsSince.get(peer) ?? step.now;
  state.differsSince.set(peer, since);
  const busy = state.comparedAt !== undefined && step.now - state.comparedAt < GOSSIP_REPAIR_MS;
  if (step.now - since < repairDelayMs(state, step) || busy) return;
  state.differsSince.delete(peer);
  sendDigest(state, step, peer);
}

/**
 * Returns how long two members' state hashes may differ before a digest is sent. In a busy cluster,
 * the missing update is usually in transit, and digests of a thousand members every second would
 * dominate the traffic. A small cluster's digests are cheap.
 */
function repairDelayMs(state: GossipState, step: GossipStep): number {
  const changedAt = state.recentRoots.at(-1)?.at;
  const isQuiet = changedAt === undefined || step.now - changedAt >= GOSSIP_REPAIR_QUIET_MS;
  const isCheap = state.members.size() <= GOSSIP_TREE_THRESHOLD;
  return isQuiet || isCheap ? GOSSIP_REPAIR_QUIET_MS : GOSSIP_REPAIR_BUSY_MS;
}

export function sendDigest(state: GossipState, step: GossipStep, peer: NodeId): void {
  state.comparedAt = step.now;
  const rows = Array.from(knownOwners(state), (owner) => toDigestRow(state, owner));
  sendToPeer(state, step, peer, { kind: "digest", rows, answer: true });
  step.emit({ kind: "count", name: "skein_gossip_repairs_total" });
}

/**
 * Sends the updates that the peer lacks and requests those that we lack. Returns the digest's new
 * statements about members, for the failure detector. An initial digest (`answer` is true) lists
 * every owner that the peer knows, so the peer lacks all unlisted owners. A reply lists only the
 * owners for which the peer wants updates.
 */
export function handleDigest(
  state: GossipState,
  step: GossipStep,
  peer: NodeId,
  digest: { readonly rows: readonly GossipDigestRow[]; readonly answer: boolean },
): readonly MemberStateUpdate[] {
  const theirs = new Map(digest.rows.map((row) => [row[0], row]));
  const missing = { statements: [] as MemberStateUpdate[], deltas: [] as GossipDelta[] };
  const newer: MemberStateUpdate[] = [];
  const behind: GossipDigestRow[] = [];
  for (const owner of knownOwners(state)) {
    const row =
      theirs.get(owner) ?? (digest.answer ? ([owner, 0, 0, 0, 0, 0] as const) : undefined);
    if (row === undefined) continue;
    const [, epoch, seq] = state.spaces.version(owner);
    if (row[1] > epoch || (row[1] === epoch && row[2] > seq))
      behind.push(toDigestRow(state, owner));
    else missing.deltas.push(...state.spaces.since([owner, row[1], row[2]]));
    const statement = state.members.toStatement(row);
    if (state.members.isNewer(statement)) newer.push(statement);
    else if (isOlder(state, row)) missing.statements.push(toMemberStateUpdate(state, owner));
  }
  sendUpdates(state, step, { peer, ...missing });
  if (digest.answer && behind.length > 0) {
    sendToPeer(state, step, peer, { kind: "digest", rows: behind, answer: false });
  }
  return newer;
}

/** Sends the requested deltas. From now on the peer gets deltas at once, not only announcements. */
export function handleGraft(
  state: GossipState,
  step: GossipStep,
  peer: NodeId,
  rows: readonly GossipVersionRow[],
): void {
  state.tree.eager(peer);
  const deltas = rows.flatMap((row) => state.spaces.since(row));
  sendUpdates(state, step, { peer, statements: [], deltas });
}

export function handleIHave(
  state: GossipState,
  step: GossipStep,
  peer: NodeId,
  rows: readonly GossipVersionRow[],
): void {
  for (const row of rows) {
    const [, epoch, seq] = state.spaces.version(row[0]);
    const isMissing = row[1] > epoch || (row[1] === epoch && row[2] > seq);
    if (isMissing && acceptsOwner(state, step, row[0])) state.tree.missing(step.now, row, peer);
  }
}

/** Sends the announcements of new deltas, and the requests for missing deltas, that are due. */
export function runBroadcastTreeTimers(state: GossipState, step: GossipStep): void {
  const announced = state.tree.takeAnnounced(step.now);
  if (announced.length > 0) {
    for (const peer of state.tree.lazyPeers()) {
      const rows = announced
        .filter(({ from }) => from !== peer)
        .map(({ owner }) => state.spaces.version(owner));
      if (rows.length > 0) sendToPeer(state, step, peer, { kind: "have", rows });
    }
  }
  for (const { peer, owners } of state.tree.takeGrafts(step.now)) {
    state.tree.eager(peer);
    const rows = owners.map((owner) => state.spaces.version(owner));
    sendToPeer(state, step, peer, { kind: "graft", rows });
  }
}

export function markNamespaceChanged(state: GossipState, owner: NodeId): void {
  state.changedOwners.add(owner);
}

export function recordRootHash(state: GossipState, step: GossipStep): void {
  const root = computeRootHash(state);
  const last = state.recentRoots.at(-1);
  if (last !== undefined && isSameRootHash(last.root, root)) return;
  state.recentRoots.push({ root, at: step.now });
  const old = (at: number): boolean => step.now - at > GOSSIP_REPAIR_MS;
  while (state.recentRoots.length > 1) {
    const [first, second] = state.recentRoots;
    const full = state.recentRoots.length > GOSSIP_RECENT_ROOTS_MAX;
    if (first === undefined || second === undefined || !(full || old(second.at))) return;
    state.recentRoots.shift();
  }
}

/** Returns our view of a member as a statement. */
export function toMemberStateUpdate(state: GossipState, subject: NodeId): MemberStateUpdate {
  const member = state.members.get(subject);
  const { epoch = 0, round = 0, state: status = "alive" } = member ?? {};
  return { subject, epoch, round, state: status === "dead" ? "dead" : "alive" };
}

function* knownOwners(state: GossipState): Iterable<NodeId> {
  yield* STORE_NAMESPACES;
  yield* state.members.ids();
}

/** True if deltas of this owner are accepted (P2). A long-dead owner's deltas are refused. */
function acceptsOwner(state: GossipState, step: GossipStep, owner: NodeId): boolean {
  if (STORE_NAMESPACES.includes(owner)) return true;
  const member = state.members.get(owner);
  if (owner === state.self || member === undefined) return false;
  return member.state !== "dead" || step.now - member.since < GOSSIP_HIDDEN_MS;
}

function toDigestRow(state: GossipState, owner: NodeId): GossipDigestRow {
  const [, epoch, seq] = state.spaces.version(owner);
  return [owner, epoch, seq, ...state.members.row(owner)];
}

function isOlder(state: GossipState, row: GossipDigestRow): boolean {
  const [epoch, round, dead] = state.members.row(row[0]);
  if (epoch !== row[3]) return epoch > row[3];
  return round !== row[4] ? round > row[4] : dead > row[5];
}
