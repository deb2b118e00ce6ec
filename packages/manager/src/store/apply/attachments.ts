/**
 * Attaches standalone containers to overlay networks. A node states all attachments that it wants,
 * so a lost or repeated command leaks no address: the next one corrects it.
 */

import {
  type AttachmentRequest,
  type ContainerAttachment,
  validateAttachmentNames,
} from "@skein/common/model/attachment";
import { NODE_ATTACHMENTS_MAX } from "@skein/common/model/limits";
import type { NetworkAddress } from "@skein/common/model/network";
import { fail, ok, type Result } from "@skein/common/result";
import { isDeepEqual } from "../compare.ts";
import type { CommandHandler, StoreDraft } from "../draft.ts";
import { describeNotAttachable } from "../errors.ts";

export const applySetAttachments: CommandHandler<"set-attachments"> = (draft, command) => {
  const node = draft.view.nodes.get(command.nodeId);
  if (node?.status.session !== command.session) {
    draft.skip(command.nodeId, node === undefined ? "node is gone" : "node has another session");
    return draft.accept(command.nodeId);
  }
  const { attachments: before = [], ...rest } = node;
  const held = new Map(before.map((attachment) => [attachment.id, attachment]));
  const attachments: ContainerAttachment[] = [];
  for (const request of command.attachments) {
    const { id, container, name, aliases } = request;
    const error = checkRequest(draft, request, attachments);
    const lease = error === undefined ? resolveAddress(draft, request, held.get(id)) : fail(error);
    if (!lease.ok) {
      draft.skip(id, lease.error);
      continue;
    }
    const { networkId, address } = lease.value;
    held.delete(id);
    attachments.push({ id, container, name, aliases, networkId, address });
  }
  draft.releaseNetworkAddresses([...held.values()]);
  if (!isDeepEqual(attachments, before)) {
    draft.nodes.put(attachments.length === 0 ? rest : { ...rest, attachments });
  }
  return draft.accept(node.id);
};

function checkRequest(
  { view }: StoreDraft,
  request: AttachmentRequest,
  accepted: readonly ContainerAttachment[],
): string | undefined {
  if (accepted.length >= NODE_ATTACHMENTS_MAX) {
    return `the node has ${NODE_ATTACHMENTS_MAX} attachments already`;
  }
  // The serving table has a row "<node>.<id>", and data planes tell tasks apart by their ids.
  const isTaken =
    accepted.some(({ id }) => id === request.id) || view.tasks.get(request.id) !== undefined;
  if (isTaken || !/^[a-z\d]{1,32}$/.test(request.id)) return "invalid attachment id";
  return validateAttachmentNames(request);
}

/** Keeps the address that the attachment holds, or else allocates one. */
function resolveAddress(
  draft: StoreDraft,
  { network: name, address }: AttachmentRequest,
  held: NetworkAddress | undefined,
): Result<NetworkAddress, string> {
  const network = draft.view.networkByName(name);
  if (network === undefined) return fail(`network ${name} not found`);
  if (!network.spec.attachable) return fail(describeNotAttachable(name));
  if (held !== undefined) {
    const isSame = held.networkId === network.id && (address ?? held.address) === held.address;
    return isSame ? ok(held) : fail("the attachment has another address");
  }
  return draft.takeNetworkAddress(network.id, address);
}
