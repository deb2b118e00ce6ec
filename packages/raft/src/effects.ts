/**
 * Collects the effects of one step, in the order that the driver needs.
 *
 *   O1. `install-snapshot` comes first, then `persist`, then everything that may depend on the
 *       write. So an `after-durable` message follows the persist effect it waits for. A step has at
 *       most one persist effect.
 *   O2. A role change is announced before entries are applied, so waiting proposals learn of lost
 *       leadership before another leader's entries are applied. `ready` is announced after the
 *       no-op is applied.
 *   O3. `apply` delivers each entry once, and only if it is committed and durable here. A step
 *       delivers one bounded page of entries.
 */
import { assert } from "@skein/common/assert";
import type { LogIndex } from "@skein/common/ids";
import { toLogIndex } from "./log.ts";
import type { RaftConfiguration, RaftEffect } from "./protocol.ts";
import { takeReadyReads } from "./read-index.ts";
import { effectiveConfig, type RaftState } from "./state.ts";

type RoleEffect = Extract<RaftEffect, { readonly kind: "role" }>;

/** The role and configuration last announced to the driver. */
export interface AnnouncedRaftState {
  role: RoleEffect | undefined;
  configuration: RaftConfiguration | undefined;
}

export function drainRaftEffects(
  state: RaftState,
  announced: AnnouncedRaftState,
): readonly RaftEffect[] {
  const effects: RaftEffect[] = [];
  if (state.installed !== undefined) {
    effects.push({ kind: "install-snapshot", meta: state.installed });
  }
  pushPersist(state, effects);
  pushConfiguration(state, announced, effects);
  pushRole(state, announced, effects);
  for (const effect of state.outbox) effects.push(effect);
  state.outbox = [];
  pushApply(state, effects);
  pushRole(state, announced, effects); // O2
  effects.push(...takeReadyReads(state));
  return effects;
}

/** The last index that may be applied: committed, and durable on this member (O3). */
export function lastApplicableIndex(state: RaftState): LogIndex {
  return state.commit < state.log.durable ? state.commit : state.log.durable;
}

function pushPersist(state: RaftState, effects: RaftEffect[]): void {
  const { log, installed } = state;
  if (!state.hardStateChanged && !log.hasUnsaved() && installed === undefined) return;
  state.persistsIssued += 1;
  if (state.hardStateChanged) {
    state.slack.saving = { sequence: state.persistsIssued, since: state.now };
  }
  const { term, votedFor, commit } = state;
  const hardState = votedFor === undefined ? { term, commit } : { term, votedFor, commit };
  const persist = {
    kind: "persist",
    hardState,
    entries: log.takeUnsaved(state.persistsIssued),
  } as const;
  effects.push(installed === undefined ? persist : { ...persist, snapshot: installed });
  state.hardStateChanged = false;
  state.installed = undefined;
}

function pushConfiguration(
  state: RaftState,
  announced: AnnouncedRaftState,
  effects: RaftEffect[],
): void {
  const configuration = effectiveConfig(state);
  if (configuration === announced.configuration) return;
  announced.configuration = configuration;
  effects.push({ kind: "configuration", configuration });
}

function pushRole(state: RaftState, announced: AnnouncedRaftState, effects: RaftEffect[]): void {
  const { role, term, leader } = state;
  const ready = role.kind === "leader" && state.applied >= role.noopIndex;
  const last = announced.role;
  const same = last !== undefined && last.role === role.kind && last.term === term;
  if (same && last.leader === leader && last.ready === ready) return;
  const base = { kind: "role", role: role.kind, term, ready } as const;
  announced.role = leader === undefined ? base : { ...base, leader };
  effects.push(announced.role);
}

function pushApply(state: RaftState, effects: RaftEffect[]): void {
  const to = lastApplicableIndex(state);
  if (to <= state.applied) return;
  const { applyBytesMax, applyEntriesMax } = state.limits;
  const from = toLogIndex(state.applied + 1);
  const limits = { bytesMax: applyBytesMax, entriesMax: applyEntriesMax };
  const entries = state.log.batch(from, to, limits);
  state.applied = toLogIndex(state.applied + entries.length);
  assert(state.applied <= state.commit, () => `applied ${state.applied} > commit ${state.commit}`);
  effects.push({ kind: "apply", entries });
}
