/** The node labels `skein.volume.*`. They record the volumes until a cluster has the table. */
import type { ApiNode } from "@skein/common/api/objects";
import type { ListedCopy } from "@skein/common/api/volume-responses";
import {
  groupVolumeClaims,
  parseVolumeClaims,
  withVolumeClaims,
} from "@skein/common/model/volume-claims";
import { listTasks, updateSpec } from "../shared/requests.ts";
import type { VolumeOperation } from "./volume-transfer.ts";

/** Describes a directory that the cluster has no record of. */
export function toUnlistedCopy(
  volume: string,
  { node, nodeId, nodeState }: Pick<ListedCopy, "node" | "nodeId" | "nodeState">,
): ListedCopy {
  const unused = { slots: [], services: [], neededBy: [] };
  return { volume, node, nodeId, nodeState, copyState: "present", ...unused };
}

export function toCopyOnNode(volume: string, { ID, Description, Status }: ApiNode): ListedCopy {
  const place = { node: Description.Hostname, nodeId: ID, nodeState: Status.State };
  return toUnlistedCopy(volume, place);
}

export function listLabelledCopies(node: ApiNode): readonly ListedCopy[] {
  return [...groupVolumeClaims(node.Spec.Labels)].map(([volume, slots]) => {
    const services = listSlotServices(slots);
    return { ...toCopyOnNode(volume, node), slots, services, neededBy: services };
  });
}

export function listSlotServices(slots: readonly string[]): readonly string[] {
  return [...new Set(slots.flatMap((slot) => /^(.+)\.\w+$/.exec(slot)?.[1] ?? []))];
}

export async function editLabelledSlots(
  { api, volume, what }: VolumeOperation,
  { nodeId }: ListedCopy,
  change: (slots: readonly string[]) => readonly string[],
): Promise<void> {
  const edit = ({ Spec }: ApiNode) => {
    const others = parseVolumeClaims(Spec.Labels).filter((claim) => claim.volume !== volume);
    const slots = change(groupVolumeClaims(Spec.Labels).get(volume) ?? []);
    const claims = [...others, ...slots.map((slot) => ({ volume, slot }))];
    return { ...Spec, Labels: withVolumeClaims(Spec.Labels, claims) };
  };
  await updateSpec({ api, kind: "nodes", name: nodeId, what, edit });
}

/**
 * `prepareSwitch` without the table. While both nodes claim the volume, the scheduler starts its
 * tasks on neither, so an interruption never leads to an empty volume or to two that differ.
 */
export async function prepareLabelSwitch(
  op: VolumeOperation,
  source: ListedCopy,
  target: ListedCopy,
): Promise<() => Promise<boolean>> {
  if (source.slots.length === 0) return () => Promise.resolve(true);
  const filters = [`node=${source.nodeId}`, ...source.slots.map((slot) => `name=${slot}.`)];
  const listIds = async () => (await listTasks(op.api, filters, op.what)).map(({ ID }) => ID);
  const before = await listIds();
  return async () => {
    await editLabelledSlots(op, target, (slots) => [...slots, ...source.slots]);
    const isUnused = (await listIds()).every((id) => before.includes(id));
    if (isUnused) await editLabelledSlots(op, source, () => []);
    else await editLabelledSlots(op, target, () => target.slots);
    return isUnused;
  };
}
