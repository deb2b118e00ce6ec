/** The volumes that are moving to or from a node, and the volumes and standbys that stay on it. */
import type { DrainItem } from "@skein/common/api/drain-response";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import type { Node } from "@skein/common/model/node";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { DRAIN_FAILURES_MAX, isMovedByDrain } from "../../leader/volumes/sets/holds.ts";
import { findSetOfCopy } from "../../leader/volumes/sets/members.ts";
import { findNodeFault } from "../../leader/volumes/sets/rows.ts";
import { nodeName } from "../../store/node-name.ts";
import type { ClusterView } from "../../store/view.ts";
import { buildVolumeList } from "../volumes/listing.ts";
import { canMoveCopy } from "../volumes/set-status/commands.ts";
import { explainUnavailableSet } from "../volumes/set-status/recovery.ts";
import type { DrainContext } from "./context.ts";

const ACTIVITIES = { move: "moving to", promote: "switching to", restore: "being restored on" };

export function listVolumeItems(context: DrainContext, node: Node): readonly DrainItem[] {
  const { view } = context;
  const sets = view.volumeSets.list();
  const busy = sets.filter((set) => hasOperationOn(set, node) || isMoveDue(view, set, node));

  const staying = buildVolumeList(view)
    .copies.filter(({ nodeId }) => nodeId === node.id)
    .filter(({ volume }) => busy.every(({ volumes }) => !volumes.includes(volume)));
  const standbys = sets.filter((set) => set.standby?.nodeId === node.id && !busy.includes(set));

  return [
    ...busy.map((set) => describeBusySet(context, set)),
    ...staying.flatMap((copy) => describeStayingCopy(view, node, copy) ?? []),
    ...standbys.map((set) => describeStandby(view, set)),
  ];
}

/** The previous owner counts until the end, because a cancelled move goes back to it. */
function hasOperationOn({ owner, operation }: VolumeSet, { id }: Node): boolean {
  if (operation === undefined) return false;
  return [owner, operation.previous, operation.target].some((place) => place?.nodeId === id);
}

function isMoveDue(view: ClusterView, set: VolumeSet, node: Node): boolean {
  if (set.owner?.nodeId !== node.id || node.status.state === "down") return false;
  return node.spec.availability === "drain" && isMovedByDrain(view, set);
}

function describeBusySet({ describeSet }: DrainContext, set: VolumeSet): DrainItem {
  const subject = `volume ${set.volumes.join(", ")}`;
  const { operation, progress } = describeSet(set);

  if (set.operation === undefined || operation === undefined) {
    const failure = set.drainFailures && set.lastOperation?.error;
    const when = failure ? `again soon, after an error: ${failure}` : "when its turn comes";
    return { kind: "volume", effect: "pending", text: `${subject} starts moving ${when}` };
  }

  const target = operation.target?.node ?? "another node";
  const text = `${subject} is ${ACTIVITIES[set.operation.kind]} ${target}`;
  return { kind: "volume", effect: "pending", text, operation, progress };
}

function describeStayingCopy(
  view: ClusterView,
  node: Node,
  copy: ListedCopy,
): DrainItem | undefined {
  const { volume, copyState, neededBy } = copy;
  if (copyState === "missing") return undefined;

  if (copyState === "retired") {
    return { kind: "volume", effect: "none", text: `a retired copy of volume ${volume} stays` };
  }

  if (neededBy.length === 0) {
    const text = `volume ${volume} stays, but no service waits for it`;
    return { kind: "volume", effect: "none", text };
  }

  const isMovable = canMoveCopy(view, { name: volume, nodeId: node.id });
  const move = isMovable ? `skein volume move --from ${nodeName(node)} ${volume}` : "skein status";
  const set = findSetOfCopy(view, volume, node.id);
  const [why, remedy = move] = explainStay(view, node, set).split("\nRun: ");
  const text = `volume ${volume} stays, and ${neededBy.join(", ")} cannot run without it: ${why}`;
  const canMove = node.status.state !== "down";
  return { kind: "volume", effect: "unavailable", text, remedy: canMove ? remedy : "skein status" };
}

function explainStay(view: ClusterView, node: Node, set: VolumeSet | undefined): string {
  const fault = findNodeFault(view, { nodeId: node.id, nodeName: nodeName(node) });
  if (fault !== undefined) return fault;

  if (node.spec.availability !== "drain") return `node ${nodeName(node)} is not drained`;

  const hasGivenUp = (set?.drainFailures ?? 0) >= DRAIN_FAILURES_MAX;
  if (hasGivenUp) return `its move failed: ${set?.lastOperation?.error ?? "see skein timeline"}`;

  return "its skein.placement.drain is wait, which is the default without a snapshot schedule";
}

function describeStandby(view: ClusterView, set: VolumeSet): DrainItem {
  const subject = `the standby of volume ${set.volumes.join(", ")} stays`;
  const fault = set.standby?.snapshot && explainUnavailableSet(view, set);

  if (fault) {
    const text = `${subject}, and may have the last copy: ${fault}`;
    return { kind: "standby", effect: "unavailable", text, remedy: "skein status" };
  }

  const text = `${subject}, and gets no snapshots while the node is off`;
  return { kind: "standby", effect: "none", text };
}
