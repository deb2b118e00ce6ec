/** Encodes the leader's routes and members for gossip. The leader signs exactly these strings. */
import type { NodeId } from "@skein/common/ids";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { MessageToWorker } from "@skein/common/wire/dispatch-messages";
import { encodeMemberEntry } from "./member-info.ts";
import { type GossipEntry, MEMBERS_NAMESPACE, ROUTES_NAMESPACE } from "./protocol.ts";

export type StoreTableMessage = Extract<MessageToWorker, { readonly kind: "members" | "routes" }>;

export function encodeRouteEntry(route: ServiceRoute): GossipEntry {
  return { key: route.serviceId, value: JSON.stringify(route) };
}

export function encodeTableEntries(message: StoreTableMessage): {
  readonly owner: NodeId;
  readonly put: readonly GossipEntry[];
} {
  if (message.kind === "routes")
    return { owner: ROUTES_NAMESPACE, put: message.put.map(encodeRouteEntry) };
  return {
    owner: MEMBERS_NAMESPACE,
    put: message.put.map((member) => encodeMemberEntry(member.nodeId, member)),
  };
}
