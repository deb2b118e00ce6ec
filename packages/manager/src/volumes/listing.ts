/** Describes the copies of volumes to clients. */
import type { ListedCopy, VolumeList } from "@skein/common/api/volume-responses";
import { isOneOffJob } from "@skein/common/model/one-off";
import type { ServiceSpec } from "@skein/common/model/service";
import type { VolumeCopy } from "@skein/common/model/volume";
import type { ClusterView } from "../store/view.ts";
import {
  getCopyNodeName,
  hasVolumeTable,
  isCopyWanted,
  listAllCopies,
  listCopies,
} from "./copies.ts";
import { listVolumeServices } from "./mounts.ts";
import { isPinnedToVolumes } from "./policy.ts";
import { getSlotServices } from "./select-copies.ts";

/** Lists the copies of one volume, or of all. */
export function buildVolumeList(view: ClusterView, only?: string): VolumeList {
  const names = only === undefined ? listAllCopies(view).map(({ name }) => name) : [only];
  const services = hasVolumeTable(view) ? view.services.list() : [];
  const pinned = services.filter(({ removed, spec }) => !removed && followsCopies(spec));
  return {
    copies: [...new Set(names)].sort().flatMap((name) => describeCopies(view, name)),
    pinnedServices: listNames(pinned.map(({ spec }) => spec)),
  };
}

function describeCopies(view: ClusterView, name: string): readonly ListedCopy[] {
  const copies = listCopies(view, name);
  const specs = listVolumeServices(view, name).map(({ spec }) => spec);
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
    ...(hasVolumeTable(view) && { version: copy.version }),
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
