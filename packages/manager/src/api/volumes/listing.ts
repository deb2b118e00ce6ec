/** Describes the copies of volumes to clients. */
import type { ListedCopy, VolumeList } from "@skein/common/api/volume-responses";
import { isBindName } from "@skein/common/model/bind-label";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import type { VolumeCopy } from "@skein/common/model/volume";
import { getSlotServices } from "../../leader/volumes/select-copies.ts";
import type { ClusterView } from "../../store/view.ts";
import { listDataUsers } from "../../store/volumes/binds.ts";
import { getCopyNodeName, isCopyWanted, listCopies } from "../../store/volumes/copies.ts";
import { isFailoverJob, isPinnedToVolumes } from "../../store/volumes/policy.ts";

/** Lists the copies of one volume, or of all. A bind source is listed only if it is asked for. */
export function buildVolumeList(view: ClusterView, only?: string): VolumeList {
  const listAll = () => view.volumes.list().flatMap(({ name }) => (isBindName(name) ? [] : name));
  const names = only === undefined ? listAll() : [only];
  const pinned = view.services
    .list()
    .filter(({ removed, spec }) => !removed && (followsCopies(spec) || isFailoverJob(view, spec)));
  return {
    copies: [...new Set(names)].sort().flatMap((name) => describeCopies(view, name)),
    pinnedServices: listNames(pinned.map(({ spec }) => spec)),
  };
}

function describeCopies(view: ClusterView, name: string): readonly ListedCopy[] {
  const copies = listCopies(view, name).filter((copy) => !isBindName(name) || isCopyWanted(copy));
  const specs = listDataUsers(view, name);
  const wanted = copies.filter(isCopyWanted);
  const isOnly = (copy: VolumeCopy): boolean => wanted.length === 1 && wanted[0] === copy;
  return copies.map((copy) => ({
    volume: name,
    node: getCopyNodeName(view, copy),
    nodeId: copy.nodeId,
    nodeState: view.nodes.get(copy.nodeId)?.status.state ?? "removed",
    copyState: getCopyState(copy),
    ...(copy.identity !== undefined && { identity: copy.identity }),
    slots: copy.slots,
    services: listNames(specs),
    neededBy: listNames(specs.filter((spec) => needsCopy(spec, copy, isOnly(copy)))),
    version: copy.version,
  }));
}

function getCopyState({ isRetired, isMissing }: VolumeCopy): string {
  if (isRetired) return "retired";
  return isMissing ? "missing" : "present";
}

function followsCopies(spec: ServiceSpec): boolean {
  return isPinnedToVolumes(spec) && !spec.mode.kind.startsWith("global") && !isOneOffJob(spec);
}

/** A service that has not run yet needs a volume's only copy. */
function needsCopy(spec: ServiceSpec, copy: VolumeCopy, isOnly: boolean): boolean {
  return followsCopies(spec) && (isOnly || getSlotServices(copy).has(spec.name));
}

function listNames(specs: readonly ServiceSpec[]): readonly string[] {
  return specs.map(({ name }) => name).sort();
}
