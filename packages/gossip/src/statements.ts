/**
 * Handles statements about members: accepts them, refutes them, and declares suspects dead.
 *
 * If the cluster remembers a later epoch of this member, because its clock was set back, the member
 * raises its epoch above that.
 *
 * Invariants:
 *   J1. A member that learns it is suspected or declared dead refutes at once with a later round.
 *   J2. A verdict names the epoch and round it judged, so it does not affect a member that has come
 *       back since.
 *   J3. Statements about non-members are ignored.
 */

import type { NodeId } from "@skein/common/ids";
import { type LogEvent } from "@skein/common/io/log";
import type { MemberStateUpdate } from "@skein/common/wire/gossip-messages";
import { queueBroadcast, republishOwnKeys } from "./dissemination.ts";
import type { GossipStep } from "./protocol.ts";
import type { GossipState } from "./state.ts";
import { getFailureEvidence } from "./suspicion.ts";

/** Applies the statements and forwards those that were new. */
export function applyMemberUpdates(
  state: GossipState,
  step: GossipStep,
  statements: readonly MemberStateUpdate[],
  from?: NodeId,
): void {
  const fresh = statements.filter((statement) => applyStatement(state, step, statement));
  queueBroadcast(state, step, { statements: fresh }, from);
}

/** Reports this member's own observation that `subject` is unreachable. */
export function reportSuspect(
  state: GossipState,
  step: GossipStep,
  subject: NodeId,
  evidence: "silent" | "refused",
): void {
  const member = state.members.get(subject);
  if (member === undefined || member.state === "dead" || state.left) return;
  const { epoch, round } = member;
  const observer = state.self;
  step.emit({ kind: "count", name: "skein_gossip_alerts_total" });
  applyMemberUpdates(state, step, [
    { subject, epoch, round, state: "suspect", observer, evidence },
  ]);
}

/** Turns expired suspicions into proposed verdicts, then issues the verdicts that are due. */
export function declareDeaths(state: GossipState, step: GossipStep): void {
  const { suspicions, verdicts, members, links } = state;
  if (state.left) return;
  for (const { subject } of suspicions.takeDue(step.now)) verdicts.propose(step.now, subject);
  const wasIsolated = verdicts.isIsolated();
  const view = { members: members.size(), links: links.openCount(), heardAt: state.heardAt };
  const dead = verdicts.release(step.now, view);
  if (verdicts.isIsolated() !== wasIsolated) logIsolation(step, !wasIsolated);
  const statements: MemberStateUpdate[] = [];
  for (const subject of dead) {
    suspicions.judged(subject);
    const suspicion = suspicions.get(subject);
    if (suspicion === undefined) continue; // J2: the subject has refuted since.
    const { epoch, round } = suspicion;
    const evidence = getFailureEvidence(suspicion);
    statements.push({ subject, epoch, round, state: "dead", observer: state.self, evidence });
    step.emit({ kind: "verdict", nodeId: subject, evidence });
    step.emit({ kind: "count", name: "skein_gossip_verdicts_total" });
  }
  applyMemberUpdates(state, step, statements);
}

/** Refutes a suspicion: announces that this member is alive, with a higher round number (J1). */
export function refuteSuspicion(state: GossipState, step: GossipStep, round: number): void {
  state.round = Math.max(state.round, round) + 1;
  state.detector.degradeHealth();
  step.emit({ kind: "count", name: "skein_gossip_refutations_total" });
  queueBroadcast(state, step, { statements: [declareAlive(state, step)] });
}

/** Builds this member's "alive" statement and applies it to the local member table. */
export function declareAlive(state: GossipState, step: GossipStep): MemberStateUpdate {
  const { self: subject, epoch, round } = state;
  const statement = { subject, epoch, round, state: "alive" } as const;
  state.members.apply(step.now, statement);
  return statement;
}

function applyStatement(
  state: GossipState,
  step: GossipStep,
  statement: MemberStateUpdate,
): boolean {
  const { subject } = statement;
  if (subject === state.self) {
    applyOwnStatement(state, step, statement);
    return false;
  }
  const before = state.members.get(subject);
  if (before === undefined) return false; // J3
  switch (statement.state) {
    case "alive":
      if (!state.members.apply(step.now, statement)) return false;
      state.suspicions.clear(subject);
      state.verdicts.revived(subject);
      if (before.state === "dead") onMemberRevived(state, subject);
      return true;
    case "suspect":
      return applySuspicion(state, step, statement);
    case "dead":
      if (!state.members.apply(step.now, statement)) return false;
      onMemberDead(state, step, statement);
      return true;
  }
}

function applySuspicion(
  state: GossipState,
  step: GossipStep,
  statement: MemberStateUpdate,
): boolean {
  const { suspicions, members } = state;
  const known = members.get(statement.subject);
  const same = known?.epoch === statement.epoch && known.round === statement.round;
  if (!members.isNewer(statement) && !(same && known.state === "suspect")) return false;
  if (!suspicions.add(step.now, statement, members.size())) return false;
  members.apply(step.now, statement);
  return true;
}

function onMemberDead(
  state: GossipState,
  step: GossipStep,
  { subject, evidence }: MemberStateUpdate,
): void {
  state.suspicions.clear(subject);
  state.verdicts.withdraw(subject);
  if (evidence !== "left") state.verdicts.died(step.now);
  state.topologyChanged = true;
  state.membersChanged = true;
  state.changedOwners.add(subject);
  const event: LogEvent = "member-dead";
  const fields = { event, nodeId: subject, evidence: evidence ?? "told" };
  step.emit({ kind: "note", level: "info", message: "member is dead", fields });
}

function onMemberRevived(state: GossipState, subject: NodeId): void {
  state.topologyChanged = true;
  state.membersChanged = true;
  state.changedOwners.add(subject);
}

function applyOwnStatement(
  state: GossipState,
  step: GossipStep,
  { epoch, round, state: status }: MemberStateUpdate,
): void {
  if (state.left) return;
  if (epoch > state.epoch) {
    // An earlier process of this node had a clock ahead of ours, so its epoch (start time) is
    // higher. Take an epoch above that.
    state.epoch = epoch + 1;
    state.round = 0;
    republishOwnKeys(state, step);
    queueBroadcast(state, step, { statements: [declareAlive(state, step)] });
  } else if (epoch === state.epoch && status !== "alive" && round >= state.round) {
    refuteSuspicion(state, step, round);
  }
}

function logIsolation(step: GossipStep, isIsolated: boolean): void {
  const message = isIsolated ? "isolated: the view is frozen" : "no longer isolated";
  step.emit({ kind: "note", level: "warn", message });
}
