/**
 * Finds a node that an earlier release has moved to another interface, because its own came late at
 * a boot. Those releases kept no record of a move, and no interface in `node.json`.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { isIPv4 } from "node:net";
import { type MachineFault, PART_CHECK } from "@skein/common/model/machine-fault";
import type { NodeConfig } from "@skein/common/model/node-config";
import { parseNodeHost } from "@skein/common/relay/node-address";
import { findInterfaceByAddress, findPinnedAddress } from "./follow-address.ts";

/** The address with which the cluster was created here, or with which the node would join it. */
export async function findFormerAddress(config: NodeConfig): Promise<string | undefined> {
  const { address, listenAddress, device, formerAddress, bootstrap, managers, nodeId } = config;
  if (findPinnedAddress() !== undefined || listenAddress !== undefined) return undefined;
  if (device !== undefined) return formerAddress === address ? undefined : formerAddress;
  const first = bootstrap?.find((member) => member.nodeId === nodeId)?.address;
  const peer = managers.map(parseNodeHost).find((host) => isIPv4(host) && host !== address);
  const former = first === undefined ? peer && (await findSource(peer)) : parseNodeHost(first);
  const [from, to] = [former ?? "", address].map(findInterfaceByAddress);
  return from !== undefined && to !== undefined && from !== to ? former : undefined;
}

export function describeMove({ address }: NodeConfig, former: string): MachineFault {
  return {
    check: PART_CHECK,
    problem: `it may have moved from ${former} to ${address} at a boot, and listens there`,
    remedy:
      "Pin the right one of the two. To move it back, run on it: " +
      `skein install -- --advertise-addr ${former}`,
  };
}

/** Asks the routing table. Connecting a UDP socket sends nothing. */
async function findSource(host: string): Promise<string | undefined> {
  const socket = createSocket("udp4");
  socket.connect(1, host);
  const source = await once(socket, "connect").then(
    () => socket.address().address,
    () => undefined,
  );
  socket.close();
  return source;
}
