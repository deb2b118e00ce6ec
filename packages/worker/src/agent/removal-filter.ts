/**
 * Accepts a removal only from the managers that the node's last leader listed. The agent also dials
 * earlier ones, and those that `force-new-cluster` dropped are not on the deny list yet.
 *
 * After a node's own manager was forced, that list is outdated until the next session has been
 * saved. So the node never believes the managers that its own has dropped.
 */
import type { LinkCloseInfo, Network } from "@skein/common/io/network";
import { bindReceiver } from "@skein/common/relay/outgoing-call";
import type { LeaderLinksDeps } from "./leader-links.ts";

export interface RemovalFilterDeps extends Pick<LeaderLinksDeps, "network" | "managersListed"> {
  /** Called when a manager says that this node was removed. */
  readonly removed?: () => void;
  readonly listDroppedManagers?: () => readonly { readonly address: string }[];
}

export function filterRemovals<Deps extends RemovalFilterDeps>(
  deps: Deps,
  configured: readonly string[],
): Deps {
  let listed = configured;
  const managersListed = (addresses: readonly string[]): void => {
    listed = addresses;
    deps.managersListed?.(addresses);
  };
  const isBelieved = (address: string): boolean => {
    const dropped = deps.listDroppedManagers?.() ?? [];
    return listed.includes(address) && !dropped.some((manager) => manager.address === address);
  };
  const network: Network = {
    listen: (...args) => deps.network.listen(...args),
    dial: (target, receiver) => {
      const closed = ({ cause, ...end }: LinkCloseInfo): void => {
        if (cause !== "removed" || !isBelieved(target.address)) return receiver.closed(end);
        deps.removed?.();
        receiver.closed({ cause, ...end });
      };
      return deps.network.dial(target, { ...bindReceiver(receiver), closed });
    },
  };
  return { ...deps, network, managersListed };
}
