/** Serves `/ca/dial-back`. Each manager answers for itself, and writes nothing. */

import { nodeId } from "@skein/common/ids";
import { tryParseJson } from "@skein/common/json";
import { type PortMap, toMappedAddress } from "@skein/common/model/port-map";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { decodeWith } from "@skein/common/schema";
import {
  type CaHttpRequest,
  type CaHttpResponse,
  caErrorResponse,
} from "@skein/common/system/link/link-listener";
import { dialBack } from "@skein/common/system/tls/dial-back";
import { type DialBackResponse, dialBackRequestSchema } from "@skein/common/wire/ca-messages";
import type { ReplicationAccess } from "../replication/shell/access.ts";
import { nodeName } from "../store/node-name.ts";
import type { Keyring } from "./keyring.ts";
import { verifyJoinToken } from "./verify-token.ts";

export async function serveDialBack(
  { body, peer, remote }: CaHttpRequest,
  backend: ReplicationAccess,
  keyring: Keyring,
  portMap: PortMap | undefined,
): Promise<CaHttpResponse> {
  const request = decodeWith(dialBackRequestSchema, tryParseJson(body.toString("utf8")));
  if (!request.ok) return caErrorResponse(400, "malformed", request.error.reason);
  const { token = "", target } = request.value;
  const { cluster, nodes } = backend.view;
  const seenAs = parseNodeHost(remote);

  if (peer === undefined) {
    const open = cluster && keyring.open(cluster);
    const role = open?.ok ? verifyJoinToken(token, open.value) : undefined;
    if (!role?.ok) return caErrorResponse(403, "refused", "it does not know the token");
    if (role.value === "worker") return respond({ managers: [], seenAs });
  } else if (target !== undefined && target.host !== seenAs) {
    const own = parseNodeHost(nodes.get(peer.nodeId)?.description.controlAddress ?? "");
    if (target.host !== own)
      return caErrorResponse(403, "refused", "it knows the node at another address");
  }

  const failure = target && (await dialBack(target));
  return respond({ managers: listReachable(backend, portMap), seenAs, failure });
}

function listReachable(
  backend: ReplicationAccess,
  portMap: PortMap | undefined,
): DialBackResponse["managers"] {
  const { members, leader } = backend.status();
  return members
    .filter(({ answers }) => answers)
    .sort((a, b) => Number(b.nodeId === leader?.nodeId) - Number(a.nodeId === leader?.nodeId))
    .map(({ nodeId: id, address }) => {
      const node = backend.view.nodes.get(nodeId(id));
      return {
        nodeId: id,
        name: node ? nodeName(node) : id,
        address: toMappedAddress(portMap, address) ?? address,
      };
    });
}

function respond(response: DialBackResponse): CaHttpResponse {
  return { status: 200, type: "application/json", text: JSON.stringify(response) };
}
