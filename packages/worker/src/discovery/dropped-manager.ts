/**
 * A forced new cluster leaves the old managers in the members table, but not in the leader's list.
 * They may lead another side, so a worker must not follow one that its search finds.
 */
import { parseNodeHost } from "@skein/common/relay/node-address";

type Members = ReadonlyMap<string, { readonly role: string; readonly address: string }>;

/** A list that has no manager of the table is from before a move, and proves nothing. */
export function isDroppedManager(node: string, members: Members, listed: readonly string[]) {
  const hosts = listed.map(parseNodeHost);
  const current = [...members].filter(
    ([, { role, address }]) => role === "manager" && hosts.includes(parseNodeHost(address)),
  );
  return members.has(node) && current.length > 0 && !current.some(([id]) => id === node);
}
