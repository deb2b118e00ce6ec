/** The decisions about a set, as events of its first volume. */
import type { ApiEvent } from "@skein/common/api/engine-event";
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { RowChange } from "../../../store/view.ts";

type Decision = readonly [action: string, node: string | undefined, reason?: string | undefined];

export function listSetEvents(change: RowChange, now: number): readonly ApiEvent[] {
  // The table's name determines the row's type (store/view.ts).
  const [before, after] = [change.before, change.after] as readonly (VolumeSet | undefined)[];
  if (after === undefined) return [];
  const decisions = [
    ...listOperationDecisions(before, after),
    ...listSnapshotDecisions(before, after),
    ...listRetirements(before, after),
  ];
  const [name = ""] = after.volumes;
  return decisions.map(([action, node, reason]) => {
    const attributes = { name, ...(node && { node }), ...(reason && { reason }) };
    return { type: "volume", action, id: change.id, attributes, at: change.at ?? now };
  });
}

function* listOperationDecisions(old: VolumeSet | undefined, set: VolumeSet): Iterable<Decision> {
  const { operation, lastOperation: last, owner } = set;
  if (last !== undefined && last.id !== old?.lastOperation?.id) {
    const outcome = last.error === undefined ? "completed" : "failed";
    if (last.isCancelled) yield [`${last.kind}: cancelled`, owner?.nodeName];
    else yield [`${last.kind}: ${outcome}`, owner?.nodeName, last.error];
  }
  if (operation === undefined) return;
  const { id, kind, phase, target, waitingFor, failure, isDrain, isOwnerOff } = operation;
  const earlier = old?.operation?.id === id ? old.operation : undefined;
  const action = `${kind}: ${phase}`;
  if (phase !== earlier?.phase) {
    const cause = isDrain
      ? "its node is drained"
      : isOwnerOff && "the user says that its node is off";
    yield [action, target?.nodeName, earlier === undefined ? cause : undefined];
  }
  if (waitingFor !== undefined && waitingFor !== earlier?.waitingFor) {
    yield [action, target?.nodeName, `waiting for ${waitingFor}`];
  }
  if (failure !== undefined && failure.error !== earlier?.failure?.error) {
    yield [action, target?.nodeName, failure.error];
  }
}

function* listSnapshotDecisions(old: VolumeSet | undefined, set: VolumeSet): Iterable<Decision> {
  const { standby, snapshotFailure, offsite, offsiteFailure, owner } = set;
  const node = standby?.nodeName;
  if (standby !== undefined && standby.id !== old?.standby?.id) yield ["standby", node];
  if (standby?.snapshot && standby.snapshot.takenAt !== old?.standby?.snapshot?.takenAt) {
    yield ["snapshot", node, `the tasks paused for ${standby.snapshot.pauseMs} ms`];
  }
  if (snapshotFailure && snapshotFailure.at !== old?.snapshotFailure?.at) {
    yield ["snapshot: failed", owner?.nodeName, snapshotFailure.error];
  }
  const warning = set.captures?.warning;
  if (warning && warning.at !== old?.captures?.warning?.at) {
    yield ["snapshot: mismatch", node, warning.error];
  }
  if (offsite && offsite.savedAt !== old?.offsite?.savedAt) yield ["backup", undefined];
  if (offsiteFailure && offsiteFailure.at !== old?.offsiteFailure?.at) {
    yield ["backup: failed", undefined, offsiteFailure.error];
  }
}

function* listRetirements(old: VolumeSet | undefined, set: VolumeSet): Iterable<Decision> {
  const only = (some?: VolumeSet, other?: VolumeSet) =>
    some?.retired.filter(({ id }) => !other?.retired.some((copy) => copy.id === id)) ?? [];
  if (set.released?.some((identity) => !old?.released?.includes(identity))) {
    yield ["release", set.standby?.nodeName, "a volume was removed, and needs no standby any more"];
  }
  for (const { id, nodeName, standby } of only(set, old)) {
    yield ["retire", nodeName, `${standby ? "standby" : "copy"} ${id.slice(0, 12)}`];
  }
  for (const { id, nodeName } of only(old, set)) {
    if (id === set.operation?.target?.id || id === set.standby?.id) continue;
    yield ["discard", nodeName, `copy ${id.slice(0, 12)}`];
  }
}
