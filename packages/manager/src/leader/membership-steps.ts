/**
 * Changes Raft's configuration to match the node rows, one step at a time. It is level-triggered,
 * so a step that fails is returned again on the next run.
 *
 *   1. A member without a row is removed. Its node was removed, or lost its disk and returned under
 *      a new id.
 *   2. A demoted node's member is removed, and then unregistered from the row. A demoted leader
 *      first transfers leadership.
 *   3. A registered manager that is not a member yet is added as a learner.
 *   4. A learner that has caught up becomes a voter.
 *   5. A member's address and log incarnation are recorded.
 *   6. The cluster's command version is raised when every member supports a newer version.
 *
 * Removals come before additions, because a replaced voter still counts towards the quorum size.
 */
import { compareIds, type RaftId, raftId } from "@skein/common/ids";
import type { Cluster } from "@skein/common/model/cluster";
import type { Node } from "@skein/common/model/node";
import type { MemberChange, RaftConfiguration } from "@skein/raft/protocol";
import { listMembers } from "@skein/raft/quorum";
import type { CommandOf } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";

export interface MembershipState {
  readonly self: RaftId;
  /** The configuration in effect. `settled` is true if it is committed and not joint. */
  readonly configuration: RaftConfiguration;
  readonly settled: boolean;
  /** The incarnation (an id drawn when a Raft log is created) of this and each connected member. */
  readonly lives: ReadonlyMap<RaftId, string>;
  /** The highest command version that each linked member and this member support. */
  readonly versions: ReadonlyMap<RaftId, number>;
}

export type MembershipStep =
  | { readonly kind: "change"; readonly change: MemberChange }
  | { readonly kind: "transfer" }
  | { readonly kind: "write"; readonly command: CommandOf<"unregister-manager" | "raise-version"> };

/** Returns the steps in order of urgency. If a step is refused, the next can still be tried. */
export function planMembershipSteps(
  view: ClusterView,
  state: MembershipState,
): readonly MembershipStep[] {
  if (!state.settled || view.cluster === undefined) return [];
  const rows = view.nodes.list().filter((node) => node.manager !== undefined);
  const wanted = rows.filter((node) => node.spec.role === "manager");
  return [
    ...removals(state, wanted),
    ...departures(state, rows),
    ...additions(state, wanted),
    ...promotions(state),
    ...descriptions(state, wanted),
    ...upgrades(state, view.cluster),
  ];
}

function removals(state: MembershipState, wanted: readonly Node[]): readonly MembershipStep[] {
  const { configuration, self } = state;
  const kept = new Set(wanted.map((node) => node.manager?.raftId));
  const removed = listMembers(configuration).filter((id) => !kept.has(id));
  if (removed.length === 0) return [];
  // The leader lets its successor remove it. It removes itself only if no other voter stays.
  const others = configuration.voters.some((id) => id !== self && kept.has(id));
  return removed
    .filter((id) => id !== self || !others)
    .map((id): MembershipStep => ({ kind: "change", change: { kind: "remove", id } }))
    .concat(removed.includes(self) && others ? [{ kind: "transfer" }] : []);
}

function departures(state: MembershipState, rows: readonly Node[]): readonly MembershipStep[] {
  const members = new Set<string>(listMembers(state.configuration));
  return rows.flatMap((node): readonly MembershipStep[] => {
    const id = node.manager?.raftId;
    if (id === undefined || node.spec.role === "manager" || members.has(id)) return [];
    return [
      { kind: "write", command: { kind: "unregister-manager", nodeId: node.id, raftId: id } },
    ];
  });
}

function additions(state: MembershipState, wanted: readonly Node[]): readonly MembershipStep[] {
  const members = new Set<string>(listMembers(state.configuration));
  const removed = new Set<string>(state.configuration.removed ?? []);
  return wanted.flatMap((node): readonly MembershipStep[] => {
    const { manager } = node;
    if (manager === undefined || members.has(manager.raftId)) return [];
    // A removed Raft id cannot be reused. The manager will learn this and return under a new id.
    if (removed.has(manager.raftId)) return [];
    const id = raftId(manager.raftId);
    const change = { kind: "add-learner", id, nodeId: node.id, address: manager.address } as const;
    return [{ kind: "change", change }];
  });
}

function promotions({ configuration }: MembershipState): readonly MembershipStep[] {
  return configuration.learners.map((id) => ({ kind: "change", change: { kind: "promote", id } }));
}

function descriptions(state: MembershipState, wanted: readonly Node[]): readonly MembershipStep[] {
  const { configuration, lives } = state;
  const addresses = new Map(wanted.map((node) => [node.manager?.raftId, node.manager?.address]));
  return [...listMembers(configuration)].sort(compareIds).flatMap((id) => {
    const known = configuration.addresses[id];
    const address = addresses.get(id) ?? known?.address ?? "";
    // A member keeps the first log incarnation seen for it. If it connects with another, it is
    // refused (peers.ts).
    const incarnation = known?.incarnation ?? lives.get(id);
    if (known?.address === address && known.incarnation === incarnation) return [];
    const base = { kind: "describe", id, address } as const;
    const change = incarnation === undefined ? base : { ...base, incarnation };
    return [{ kind: "change", change } as const];
  });
}

/** A disconnected member blocks the upgrade, because it may return with an older version. */
function upgrades(
  { configuration, versions }: MembershipState,
  { clusterVersion }: Cluster,
): readonly MembershipStep[] {
  const known = listMembers(configuration).map((id) => versions.get(id) ?? clusterVersion);
  const version = Math.min(...known);
  if (version <= clusterVersion) return [];
  return [{ kind: "write", command: { kind: "raise-version", version } }];
}
