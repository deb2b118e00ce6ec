/** A node's status message: why it is down, that its disk is full, or who relays its traffic. */

import type { NodeId } from "@skein/common/ids";
import type { Node } from "@skein/common/model/node";
import { findWriteFault } from "@skein/common/model/write-fault";
import { parseNodeAddress } from "@skein/common/relay/node-address";

/** Returns the messages by node id. Nodes without a message are left out. */
export function buildNodeMessages(all: readonly Node[]): ReadonlyMap<NodeId, string> {
  const names = new Map(all.map((node) => [node.manager?.address, node.description.hostname]));
  return new Map(
    all.flatMap((node) => {
      const message = buildMessage(node, names);
      return message === "" ? [] : [[node.id, message] as const];
    }),
  );
}

function buildMessage({ status, description }: Node, names: ReadonlyMap<unknown, string>): string {
  if (status.message === "" && findWriteFault(description)) return "disk failed";
  if (status.message === "" && description.diskFull) return "disk full";
  const { via } = parseNodeAddress(description.controlAddress);
  if (status.message !== "" || via === undefined) return status.message;
  return `relayed by ${names.get(via) ?? via}`;
}
