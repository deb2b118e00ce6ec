/**
 * The processes of a node behind NAT reach each other at its listen address. Many routers do not
 * translate a connection from the inside to the advertised address.
 */
import type { Network } from "../io/network.ts";
import type { NodeConfig } from "../model/node-config.ts";

export interface OwnAddresses
  extends Pick<
    NodeConfig,
    "address" | "listenAddress" | "managerPort" | "controlPort" | "dataPort"
  > {
  /** On a worker, the manager port may lead to another node behind the same router. */
  readonly isManager: () => boolean;
}

export function toDialAddress(own: OwnAddresses, address: string): string {
  const { listenAddress, managerPort, controlPort, dataPort } = own;
  if (listenAddress === undefined) return address;
  const port = [managerPort, controlPort, dataPort].find(
    (at) => address === `${own.address}:${at}`,
  );
  if (port === undefined || (port === managerPort && !own.isManager())) return address;
  return `${listenAddress}:${port}`;
}

export function withOwnAddress(network: Network, own: OwnAddresses): Network {
  if (own.listenAddress === undefined) return network;
  return {
    listen: (address, accept, ready) => network.listen(address, accept, ready),
    dial: (target, receiver) =>
      network.dial({ ...target, address: toDialAddress(own, target.address) }, receiver),
  };
}
