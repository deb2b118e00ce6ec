/** Each node gossips its machine's boot ID, so that its peers notice a reboot. */

import type { NodeId } from "@skein/common/ids";
import type { Gossip } from "@skein/gossip/gossip";

export const GOSSIP_BOOT_KEY = "boot";

/** The last boot ID that a node gossiped, even if it is dead now. Undefined if none arrived. */
export function readGossipedBootId(gossip: Gossip, node: NodeId): string | undefined {
  return gossip.inspect().spaces.value(node, GOSSIP_BOOT_KEY);
}
