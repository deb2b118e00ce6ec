/**
 * Accepts a removal only from the managers that the node's last leader listed. The agent also dials
 * earlier ones, and those that `force-new-cluster` dropped are not on the deny list yet.
 */
import type { LinkCloseInfo, Network } from "@skein/common/io/network";
import { bindReceiver } from "@skein/common/relay/outgoing-call";
import type { LeaderLinksDeps } from "./leader-links.ts";

export interface RemovalFilterDeps extends Pick<LeaderLinksDeps, "network" | "managersListed"> {
  /** Called when a manager says that this node was removed. */
  readonly removed?: () => void;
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
  const network: Network = {
    listen: (...args) => deps.network.listen(...args),
    dial: (target, receiver) => {
      const closed = ({ cause, ...end }: LinkCloseInfo): void => {
        if (cause !== "removed" || !listed.includes(target.address)) return receiver.closed(end);
        deps.removed?.();
        receiver.closed({ cause, ...end });
      };
      return deps.network.dial(target, { ...bindReceiver(receiver), closed });
    },
  };
  return { ...deps, network, managersListed };
}
