/** Decides which peers to link with, which links to accept, and what a closed link implies. */

import { isSameRootHash } from "@skein/common/hash";
import type { NodeId } from "@skein/common/ids";
import type { LinkCloseInfo } from "@skein/common/io/network";
import { GOSSIP_ANTI_ENTROPY_MS } from "@skein/common/limits";
import { later } from "@skein/common/time";
import { GOSSIP_VERSION, type GossipMessage } from "@skein/common/wire/gossip-messages";
import { recordRootHash, sendDigest, sendUpdates } from "./dissemination.ts";
import { sendWaitingPings } from "./probing.ts";
import { type GossipStep, MEMBERS_NAMESPACE } from "./protocol.ts";
import { assignProbeTimeSlots } from "./slots.ts";
import { computeRootHash, dialIfUnlinked, type GossipState } from "./state.ts";
import { applyMemberUpdates, reportSuspect } from "./statements.ts";

type Hello = Extract<GossipMessage, { readonly kind: "hello" }>;

/** Updates the wanted links and probes to match the live members, then starts the due dials. */
export function reconcileLinks(state: GossipState, step: GossipStep): void {
  if (state.topologyChanged) {
    state.topologyChanged = false;
    const isLive = (id: NodeId): boolean => state.members.isLive(id);
    state.links.want(step.now, wantedLinks(state, isLive));
    const { rings, self, sharesClock } = state;
    const hasSlots = sharesClock && rings.isMesh();
    const slots = hasSlots ? assignProbeTimeSlots(self, rings.ids().filter(isLive)) : undefined;
    state.detector.observe(step.now, rings.observed(self, isLive), slots);
  }
  for (const peer of state.links.takeDue(step.now)) dialIfUnlinked(state, step, peer);
}

/**
 * Returns the peers to link with: the live neighbours, and the neighbours this member would have if
 * all members were live. The latter are needed to find members again after a partition. A manager
 * also links with every other manager.
 */
function wantedLinks(state: GossipState, isLive: (id: NodeId) => boolean): ReadonlySet<NodeId> {
  const { rings, members, self } = state;
  const wanted = new Set<NodeId>(rings.neighbours(self, isLive));
  for (const id of rings.neighbours(self, () => true)) wanted.add(id);
  if (members.get(self)?.facts.role !== "manager") return wanted;
  for (const id of rings.ids()) {
    if (id !== self && members.get(id)?.facts.role === "manager") wanted.add(id);
  }
  return wanted;
}

export function onLinkOpened(
  state: GossipState,
  step: GossipStep,
  { link, nodeId: peer, dialled }: { link: number; nodeId: NodeId; dialled: boolean },
): void {
  const { links } = state;
  for (const extra of links.opened(step.now, link, peer, dialled)) {
    links.drop(extra);
    step.emit({ kind: "close", link: extra, reason: "duplicate link" });
  }
  if (isRemoved(state, peer)) return rejectLink(state, step, link, "removed from the cluster");
  if (links.get(link) === undefined) return;
  const { epoch, round } = state;
  const hello = { kind: "hello", version: GOSSIP_VERSION, epoch, round } as const;
  step.emit({ kind: "send", link, message: { ...hello, root: computeRootHash(state) } });
  sendWaitingPings(state, step, peer);
}

export function handleHello(
  state: GossipState,
  step: GossipStep,
  from: { readonly link: number; readonly peer: NodeId },
  hello: Hello,
): void {
  const { link, peer } = from;
  if (hello.version !== GOSSIP_VERSION) {
    const reason = `unsupported gossip version ${hello.version} (expected ${GOSSIP_VERSION})`;
    return rejectLink(state, step, link, reason);
  }
  const known = state.members.get(peer);
  const { epoch, round } = hello;
  applyMemberUpdates(state, step, [{ subject: peer, epoch, round, state: "alive" }], peer);
  const current = state.members.get(peer);
  if (known !== undefined && current !== undefined && current.state !== "alive") {
    // The peer's hello did not clear our suspicion or verdict. Tell the peer, so that it refutes.
    const { epoch: e, round: r, state: status } = current;
    const statement = { subject: peer, epoch: e, round: r, state: status };
    sendUpdates(state, step, { peer, statements: [statement], deltas: [] });
  }
  recordRootHash(state, step);
  // Only the member with the higher id starts the comparison of state. The other side responds.
  if (!isSameRootHash(hello.root, computeRootHash(state)) && state.self > peer)
    sendDigest(state, step, peer);
}

export function onLinkClosed(
  state: GossipState,
  step: GossipStep,
  link: number,
  kind: LinkCloseInfo["kind"],
): void {
  const peer = state.links.get(link)?.peer;
  if (peer === undefined) return;
  const isDead = !state.members.isLive(peer);
  const ended = state.links.closed(step.now, link, { kind, isDead });
  if (state.links.to(peer) === undefined) {
    state.tree.forget(peer);
    state.differsSince.delete(peer);
  }
  if (ended.refused && !isDead && state.links.isWanted(peer))
    reportSuspect(state, step, peer, "refused");
}

/** Closes the idle links that this member dialled and no longer wants. */
export function closeIdleLinks(state: GossipState, step: GossipStep): void {
  for (const link of state.links.idle(step.now)) {
    state.links.drop(link);
    step.emit({ kind: "close", link, reason: "no longer a neighbour" });
  }
}

/**
 * Periodically dials a random non-neighbour to compare state. This repairs differences that
 * neighbours alone would never notice.
 */
export function dialRandomMember(state: GossipState, step: GossipStep): void {
  if (step.now < state.sweepAt) return;
  state.sweepAt = later(
    step.now,
    GOSSIP_ANTI_ENTROPY_MS / 2 + state.random.below(GOSSIP_ANTI_ENTROPY_MS),
  );
  state.spaces.dropTombstones(step.now);
  const ids = state.rings.ids();
  if (ids.length === 0) return;
  const start = state.random.below(ids.length);
  for (let offset = 0; offset < ids.length; offset += 1) {
    const id = ids[(start + offset) % ids.length];
    if (id === undefined || id === state.self || state.links.isWanted(id)) continue;
    if (state.members.isLive(id)) return dialIfUnlinked(state, step, id);
  }
}

function isRemoved(state: GossipState, peer: NodeId): boolean {
  if (state.members.has(peer)) return false;
  return state.spaces.isDeleted(MEMBERS_NAMESPACE, peer);
}

function rejectLink(state: GossipState, step: GossipStep, link: number, reason: string): void {
  state.links.drop(link);
  step.emit({ kind: "close", link, reason });
  step.emit({ kind: "note", level: "info", message: "rejected a gossip link", fields: { reason } });
}
