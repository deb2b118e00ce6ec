/** Says what is wrong with the place of a set's standby, and what would improve it. */
import type { VolumeSet } from "@skein/common/model/volume-set";
import type { ClusterView } from "../../../store/view.ts";
import { isSetLabeled } from "./coverage.ts";
import { isPlaceReady } from "./rows.ts";
import { explainUnpromotable, isSetSound, isStandbyMisplaced } from "./standbys.ts";
import { admitsSetServices, formatBarrierUpdate } from "./targets.ts";

/** For a standby on another node, where the set's services may not run. */
export function explainBarredStandby(
  view: ClusterView,
  set: VolumeSet,
): readonly [problem: string, remedy: string] | undefined {
  const barrier = explainUnpromotable(view, set);
  if (barrier === undefined || set.standby === undefined) return undefined;
  const { cause } = barrier;
  const run = formatBarrierUpdate(barrier);
  const add = "add a node that can run its tasks";
  if (!isStandbyMisplaced(view, set)) {
    return [`its standby cannot be promoted: ${cause}`, `${add}, or run: ${run}`];
  }
  const mayDiscard = isSetSound(view, set) && isPlaceReady(view, set.standby) && !set.operation;
  const discard = `skein volume discard ${set.volumes[0]} --copy ${set.standby.id.slice(0, 12)}`;
  const beside = mayDiscard ? `. To keep it beside the volume instead: ${discard}` : "";
  return [
    `its standby has its files where its tasks may not run: ${cause}`,
    `${add}, and the standby moves there${beside}`,
  ];
}

/** For a standby on the volume's own node. The remedy is on a second line. */
export function explainSameDisk(view: ClusterView, set: VolumeSet): string {
  const same = "its standby is on the same disk";
  const others = view.nodes.list().filter(({ id }) => id !== set.owner?.nodeId);
  if (others.length === 0) return `${same}; add a node`;
  if (isSetLabeled(view, set) || others.some((node) => admitsSetServices(view, set, node))) {
    return `${same} until another node can take it`;
  }
  return (
    `${same}, because its tasks may run on no other node\n` +
    "For a second disk, add or label a node that can run them. " +
    "To allow a copy on any node, give the service the label skein.snapshot.schedule."
  );
}
