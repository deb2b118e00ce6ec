/** Sends and handles pings, indirect pings and acks. detector.ts holds the state. */
import { compareIds, type NodeId } from "@skein/common/ids";
import { compareRootHashes, sendToPeer } from "./dissemination.ts";
import type { GossipStep } from "./protocol.ts";
import { computeRootHash, dialIfUnlinked, type GossipState } from "./state.ts";
import { refuteSuspicion, reportSuspect } from "./statements.ts";

/** Members that are asked to probe a silent member indirectly. */
const GOSSIP_HELPERS = 3;

export function runDueProbes(state: GossipState, step: GossipStep): void {
  const { start, indirect, failed, nacks } = state.detector.takeDue(step.now);
  for (const { link, theirSeq } of nacks) {
    step.emit({ kind: "send", link, message: { kind: "nack", seq: theirSeq } });
  }
  for (const subject of failed) reportSuspect(state, step, subject, "silent");
  for (const subject of indirect) probeIndirectly(state, step, subject);
  for (const subject of start) probe(state, step, subject);
}

/**
 * Pings each member that counts as dead but has an open link. Nobody probes a dead member, so two
 * that each hold the other dead would never compare their states again if the messages that follow
 * the hello are lost, as they are on a duplicate link. The ack's hash starts that comparison.
 */
export function pingLinkedDeadMembers(state: GossipState, step: GossipStep): void {
  for (const peer of state.links.peers()) {
    if (state.members.get(peer)?.state !== "dead") continue;
    ping(state, step, peer, state.detector.nextSeq());
  }
}

function probe(state: GossipState, step: GossipStep, subject: NodeId): void {
  const seq = state.detector.begin(step.now, subject);
  if (state.links.to(subject) === undefined) probeIndirectly(state, step, subject);
  else ping(state, step, subject, seq);
}

function probeIndirectly(state: GossipState, step: GossipStep, subject: NodeId): void {
  const helpers = pickIndirectProbers(state, subject);
  const seq = state.detector.beginIndirect(step.now, subject, helpers.length);
  ping(state, step, subject, seq);
  for (const helper of helpers) sendToPeer(state, step, helper, { kind: "ping-req", seq, subject });
}

function ping(state: GossipState, step: GossipStep, subject: NodeId, seq: number): void {
  const suspicion = state.suspicions.get(subject);
  const base = { kind: "ping", seq } as const;
  if (suspicion === undefined) return sendToPeer(state, step, subject, base);
  const { epoch, round } = suspicion;
  sendToPeer(state, step, subject, { ...base, suspected: { epoch, round } });
}

/**
 * Picks up to GOSSIP_HELPERS linked peers at random. The subject's neighbours come first, because
 * they already have a link to the subject.
 */
export function pickIndirectProbers(state: GossipState, subject: NodeId): readonly NodeId[] {
  const peers = state.links.peers().filter((peer) => peer !== subject);
  const isLive = (id: NodeId): boolean => state.members.isLive(id);
  const near = new Set(state.rings.neighbours(subject, isLive));
  const ranked = peers.map((peer) => ({
    peer,
    rank: (near.has(peer) ? 0 : 2 ** 16) + state.random.below(2 ** 16),
  }));
  ranked.sort((a, b) => a.rank - b.rank || compareIds(a.peer, b.peer));
  return ranked.slice(0, GOSSIP_HELPERS).map(({ peer }) => peer);
}

export function handlePing(
  state: GossipState,
  step: GossipStep,
  { link, peer }: { readonly link: number; readonly peer: NodeId },
  request: { readonly seq: number; readonly suspected?: { epoch: number; round: number } },
): void {
  const { seq, suspected } = request;
  const health = state.detector.health();
  step.emit({
    kind: "send",
    link,
    message: { kind: "ack", seq, root: computeRootHash(state), health },
  });
  // Keep probing the peer if we suspect it or our states differ. Only our own ping tells it of the
  // suspicion, and only its ack carries its state hash.
  const needsAck = state.suspicions.get(peer) !== undefined || state.differsSince.has(peer);
  if (!needsAck) state.detector.pingedBy(step.now, peer);
  if (suspected === undefined || suspected.epoch !== state.epoch) return;
  if (suspected.round >= state.round) refuteSuspicion(state, step, suspected.round);
}

export function handlePingRequest(
  state: GossipState,
  step: GossipStep,
  link: number,
  request: { readonly seq: number; readonly subject: NodeId },
): void {
  const { subject, seq: theirSeq } = request;
  if (!state.members.has(subject) || subject === state.self) return;
  const seq = state.detector.relay(step.now, { subject, link, theirSeq });
  if (seq === undefined) return;
  if (state.links.to(subject) === undefined) dialIfUnlinked(state, step, subject);
  else ping(state, step, subject, seq);
}

/** Sends the relayed pings that were waiting for a link to this member. */
export function sendWaitingPings(state: GossipState, step: GossipStep, subject: NodeId): void {
  for (const seq of state.detector.relaysTo(subject)) ping(state, step, subject, seq);
}

export function handleAck(
  state: GossipState,
  step: GossipStep,
  from: { readonly link: number; readonly peer: NodeId },
  ack: { readonly seq: number; readonly root: readonly [number, number]; health: number },
): void {
  const relay = state.detector.takeRelay(ack.seq);
  if (relay !== undefined) {
    const message = { ...ack, kind: "ack", seq: relay.theirSeq } as const;
    step.emit({ kind: "send", link: relay.link, message });
    return;
  }
  const subject = state.detector.acked(step.now, ack.seq);
  // A relayed ack carries the subject's state hash, not the sender's, so it is not compared.
  if (subject === undefined || subject === from.peer) {
    compareRootHashes(state, step, from.peer, ack.root);
  }
}
