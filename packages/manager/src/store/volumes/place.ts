/** The node of a set's copy, which may have been removed. */
import type { ListedSet } from "@skein/common/api/volume-set-responses";
import type { VolumeSet } from "@skein/common/model/volume-set";
import { nodeName } from "../node-name.ts";
import type { ClusterView } from "../view.ts";

type Place = NonNullable<VolumeSet["owner"]>;

export function describePlace(view: ClusterView, place: Place): NonNullable<ListedSet["owner"]> {
  const node = view.nodes.get(place.nodeId);
  return {
    node: node === undefined ? place.nodeName : nodeName(node),
    nodeId: place.nodeId,
    nodeState: node?.status.state ?? "removed",
  };
}
