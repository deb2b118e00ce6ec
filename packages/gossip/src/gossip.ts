/**
 * The gossip state machine. It tracks the members, their liveness, and the data that each member
 * publishes (docs/internals/gossip.md). It combines SWIM (DSN 2002), Lifeguard (DSN-W 2018),
 * observers on K rings as in Rapid (ATC 2018), scuttlebutt namespaces, and Plumtree above a hundred
 * members. Links may stall, but do not lose messages.
 *
 * Parts, each with its invariants: rings (R), members (M), detector (F), suspicion (S), death
 * declarations (V), statements (J), namespaces (N), dissemination (P), links (L), tree (T).
 *
 * G1. The store admits and removes members. Gossip only tracks which are reachable (M3).
 * G2. A stall of this process does not count as silence of other members (F3).
 */
import { unreachable } from "@skein/common/assert";
import type { Machine, Wake } from "@skein/common/host/machine";
import { type NodeId, nodeId } from "@skein/common/ids";
import {
  GOSSIP_HOUSEKEEPING_MS,
  GOSSIP_KEYS_MAX,
  GOSSIP_NAMESPACE_CHARACTERS_MAX,
  GOSSIP_VALUE_CHARACTERS_MAX,
} from "@skein/common/limits";
import { earliest, type Instant, later, untilTickMs } from "@skein/common/time";
import type { GossipMessage } from "@skein/common/wire/gossip-messages";
import { selectWithinLimit } from "@skein/common/within-limit";
import {
  flushUpdates,
  handleDeltas,
  handleDigest,
  handleGraft,
  handleIHave,
  markNamespaceChanged,
  queueBroadcast,
  runBroadcastTreeTimers,
  scheduleFlush,
  sendDigest,
} from "./dissemination.ts";
import {
  closeIdleLinks,
  dialRandomMember,
  handleHello,
  onLinkClosed,
  onLinkOpened,
  reconcileLinks,
} from "./linking.ts";
import { decodeMemberInfo } from "./member-info.ts";
import {
  handleAck,
  handlePing,
  handlePingRequest,
  pingLinkedDeadMembers,
  runDueProbes,
} from "./probing.ts";
import type { GossipEffect, GossipInput, GossipStep } from "./protocol.ts";
import { MEMBERS_NAMESPACE, STORE_NAMESPACES } from "./protocol.ts";
import { createGossipState, type GossipOptions, type GossipState } from "./state.ts";
import { applyMemberUpdates, declareAlive, declareDeaths } from "./statements.ts";

/** Members of one cluster; more are not admitted. */
const GOSSIP_MEMBERS_MAX = 10_000;
/** A wake-up this late means that the local process stalled, so no peer is blamed. */
const GOSSIP_STALL_MS = 200;
/** After a stall, a member has this long to read pending messages before it suspects any peer. */
const GOSSIP_STALL_GRACE_MS = 300;

export type { GossipOptions } from "./state.ts";

type Input<K extends GossipInput["kind"]> = Extract<GossipInput, { readonly kind: K }>;

export function createGossip(options: GossipOptions): Gossip {
  return new Gossip(options);
}

export class Gossip implements Machine<GossipInput, GossipEffect> {
  private readonly state: GossipState;
  private promisedAt: Instant | undefined;

  constructor(options: GossipOptions) {
    this.state = createGossipState(options);
  }

  step(now: Instant, input: GossipInput | Wake): readonly GossipEffect[] {
    const effects: GossipEffect[] = [];
    const step: GossipStep = { now, emit: (effect) => effects.push(effect) };
    this.compensateStall(step);
    this.handleInput(step, input);
    this.syncMembers(step);
    runDueProbes(this.state, step);
    declareDeaths(this.state, step);
    flushUpdates(this.state, step);
    runBroadcastTreeTimers(this.state, step);
    if (now >= this.state.housekeepingAt) this.housekeeping(step);
    reconcileLinks(this.state, step);
    this.emitChanges(step);
    this.promisedAt = this.wakeAt();
    return effects;
  }

  wakeAt(): Instant | undefined {
    const { detector, suspicions, verdicts, links, tree } = this.state;
    const { flushAt, housekeepingAt } = this.state;
    const judging = earliest(suspicions.wakeAt(), verdicts.wakeAt());
    const moving = earliest(earliest(links.wakeAt(), tree.wakeAt()), flushAt);
    return earliest(earliest(detector.wakeAt(), judging), earliest(moving, housekeepingAt));
  }

  /** Exposes the state to readers, `describe` and the invariant checks. They must not change it. */
  inspect(): Readonly<GossipState> {
    return this.state;
  }

  /**
   * Returns the keys and values that a member or the store (the owner) has published. A dead or
   * unknown owner's data is hidden, not deleted.
   */
  values(owner: NodeId): readonly (readonly [string, string])[] {
    const { members, spaces } = this.state;
    return STORE_NAMESPACES.includes(owner) || members.isLive(owner) ? spaces.values(owner) : [];
  }

  private handleInput(step: GossipStep, input: GossipInput | Wake): void {
    switch (input.kind) {
      case "wake":
        return;
      case "opened":
        return onLinkOpened(this.state, step, input);
      case "received":
        return this.received(step, input);
      case "closed":
        return onLinkClosed(this.state, step, input.link, input.end);
      case "store":
        return this.applyStoreTable(step, input);
      case "write":
        return this.write(step, input);
      case "leave":
        return this.leave(step);
      default:
        return unreachable(input);
    }
  }

  private received(step: GossipStep, { link, message }: Input<"received">): void {
    const peer = this.state.links.get(link)?.peer;
    if (peer === undefined) return;
    this.state.detector.noteMessageFrom(peer);
    this.state.heardAt = step.now;
    this.handleMessage(step, { link, peer }, message);
  }

  private handleMessage(
    step: GossipStep,
    from: { link: number; peer: NodeId },
    message: GossipMessage,
  ): void {
    const state = this.state;
    const { link, peer } = from;
    switch (message.kind) {
      case "hello":
        return handleHello(state, step, from, message);
      case "ping":
        return handlePing(state, step, from, message);
      case "ack":
        return handleAck(state, step, from, message);
      case "ping-req":
        return handlePingRequest(state, step, link, message);
      case "nack":
        return state.detector.nacked(message.seq);
      case "news":
        applyMemberUpdates(state, step, message.statements, peer);
        return handleDeltas(state, step, peer, message.deltas);
      case "digest":
        return applyMemberUpdates(state, step, handleDigest(state, step, peer, message));
      case "have":
        return handleIHave(state, step, peer, message.rows);
      case "graft":
        return handleGraft(state, step, peer, message.rows);
      case "prune":
        return state.tree.lazy(peer);
      default:
        return unreachable(message);
    }
  }

  /**
   * Applies a table from the store. The change is not pushed to peers: every member with a session
   * gets it from the leader, and the other members get it by comparing digests.
   */
  private applyStoreTable(
    step: GossipStep,
    { owner, index, complete, put, remove }: Input<"store">,
  ): void {
    const { spaces } = this.state;
    if (index <= spaces.version(owner)[2] || !STORE_NAMESPACES.includes(owner)) return;
    const putKeys = new Set(put.map(({ key }) => key));
    const removed = complete
      ? spaces.values(owner).flatMap(([key]) => (putKeys.has(key) ? [] : [key]))
      : remove;
    const changes: (readonly [string, string | undefined])[] = [
      ...put
        .filter(({ key, value }) => spaces.value(owner, key) !== value)
        .map(({ key, value }) => [key, value] as const),
      ...removed.map((key) => [key, undefined] as const),
    ];
    spaces.write(step.now, owner, { epoch: 1, seq: index, put: changes });
    markNamespaceChanged(this.state, owner);
  }

  /** Admits and expels members to match the members table, whether the leader or a peer sent it. */
  private syncMembers(step: GossipStep): void {
    const state = this.state;
    if (!state.changedOwners.has(MEMBERS_NAMESPACE)) return;
    const listed = new Set<NodeId>();
    const rows = state.spaces.values(MEMBERS_NAMESPACE);
    const admitted = {
      has: ([key]: readonly [string, string]) => state.members.get(nodeId(key)) !== undefined,
    };
    for (const [key, value] of selectWithinLimit(rows, admitted, GOSSIP_MEMBERS_MAX)) {
      const info = decodeMemberInfo(value);
      if (info === undefined) continue;
      const id = nodeId(key);
      listed.add(id);
      const known = state.members.get(id);
      if (known?.facts.address === info.address && known.facts.role === info.role) continue;
      state.members.admit(step.now, id, info);
      state.rings.put(id);
      this.admitted(step, id);
    }
    for (const id of [...state.members.ids()]) if (!listed.has(id)) this.expel(step, id);
  }

  private admitted(step: GossipStep, id: NodeId): void {
    const state = this.state;
    state.topologyChanged = true;
    state.membersChanged = true;
    if (id === state.self) {
      declareAlive(state, step);
      scheduleFlush(state, step);
    } else if (state.links.to(id) !== undefined) {
      sendDigest(state, step, id);
    }
  }

  private expel(step: GossipStep, id: NodeId): void {
    const state = this.state;
    state.members.remove(id);
    state.rings.remove(id);
    if (id !== state.self) state.spaces.drop(id);
    state.suspicions.clear(id);
    state.verdicts.withdraw(id);
    state.topologyChanged = true;
    state.membersChanged = true;
    markNamespaceChanged(state, id);
    const link = state.links.to(id);
    if (link === undefined) return;
    state.links.drop(link);
    step.emit({ kind: "close", link, reason: "removed from the cluster" });
  }

  private write(step: GossipStep, { key, value }: Input<"write">): void {
    const { spaces, self, writes } = this.state;
    const known = spaces.value(self, key) !== undefined || writes.has(key);
    const size = key.length + (value?.length ?? 0);
    const full =
      (!known && spaces.keyCount(self) + writes.size >= GOSSIP_KEYS_MAX) ||
      spaces.characters(self) + size > GOSSIP_NAMESPACE_CHARACTERS_MAX;
    if (full || size > GOSSIP_VALUE_CHARACTERS_MAX) {
      step.emit({ kind: "count", name: "skein_gossip_writes_refused_total" });
      return;
    }
    writes.set(key, value);
    scheduleFlush(this.state, step);
  }

  private leave(step: GossipStep): void {
    const { self: subject, epoch, round } = this.state;
    this.state.left = true;
    const dead = { subject, epoch, round, state: "dead", evidence: "left" } as const;
    queueBroadcast(this.state, step, { statements: [dead] });
  }

  /** Extends the deadlines if this step runs much later than scheduled (G2). */
  private compensateStall(step: GossipStep): void {
    const lateMs = this.promisedAt === undefined ? 0 : step.now - this.promisedAt;
    if (lateMs < GOSSIP_STALL_MS) return;
    const { detector, suspicions, verdicts } = this.state;
    detector.postpone(lateMs);
    suspicions.postpone(later(step.now, GOSSIP_STALL_GRACE_MS));
    verdicts.postpone(later(step.now, GOSSIP_STALL_GRACE_MS));
    step.emit({ kind: "count", name: "skein_gossip_stalls_total" });
  }

  private housekeeping(step: GossipStep): void {
    this.state.housekeepingAt = later(step.now, untilTickMs(step.now, GOSSIP_HOUSEKEEPING_MS));
    closeIdleLinks(this.state, step);
    pingLinkedDeadMembers(this.state, step);
    dialRandomMember(this.state, step);
  }

  private emitChanges(step: GossipStep): void {
    const { changedOwners, membersChanged: members } = this.state;
    if (changedOwners.size === 0 && !members) return;
    const owners = [...changedOwners].sort();
    step.emit({ kind: "changed", owners, members });
    changedOwners.clear();
    this.state.membersChanged = false;
  }
}
