/** Makes a new connection to a node, so that a handshake shows its current certificate. */
import type { NodeId } from "../../ids.ts";
import type { Network } from "../../io/network.ts";

/** How to reach any node of the cluster, including one that cannot be dialled directly. */
export interface NodeDirectory {
  readonly network: Pick<Network, "dial">;
  /** The node's control address. */
  readonly addressOf: (node: NodeId) => string | undefined;
}

interface Route {
  readonly network: Pick<Network, "dial">;
  readonly address: string | undefined;
}

/**
 * Tries the node's control port, and then the address that was dialled before: the process there
 * may have outlived the node's worker.
 */
export function checkRenewal(
  { nodeId, dialled }: { readonly nodeId: NodeId; readonly dialled: string | undefined },
  ways: { readonly direct: Pick<Network, "dial">; readonly directory: NodeDirectory | undefined },
  done: (isRelayed: boolean) => void,
): void {
  const { direct, directory } = ways;
  const tryRoutes = ([route, ...rest]: readonly Route[]): void => {
    if (route === undefined) return done(false);
    const { network, address } = route;
    if (address === undefined || address === "") return tryRoutes(rest);
    let isOpen = false;
    network.dial(
      { address, path: "/ping", expect: nodeId },
      {
        opened: (link) => {
          isOpen = true;
          link.close("certificate checked");
          done(link.relay !== undefined);
        },
        message: () => undefined,
        closed: () => {
          if (!isOpen) tryRoutes(rest);
        },
      },
    );
  };
  tryRoutes([
    { network: directory?.network ?? direct, address: directory?.addressOf(nodeId) },
    { network: direct, address: dialled },
  ]);
}
