/**
 * How other machines reach a local cluster. Its nodes keep their loopback addresses, which identify
 * them in the store, in Raft and in gossip. Each of their ports is also served at one port of the
 * machine's advertised address, and a node on another machine dials that port instead.
 */
import * as v from "valibot";
import { count, type Decoded, shortText } from "../schema.ts";
import { SHARED_LOOPBACK } from "./shared-loopback.ts";

/** Each node has a manager port, a control port and a data port, in this order. */
export const MAPPED_PORTS_PER_NODE = 3;
/** The ports of the largest local cluster, which has 250 nodes. */
export const MAPPED_PORTS_MAX = 250 * MAPPED_PORTS_PER_NODE;

export const portMapSchema = v.object({
  /** The advertised IPv4 address, and the first of its ports. */
  address: shortText,
  firstPort: count,
  /** Where the first node listens on loopback. The other nodes follow it. */
  firstNode: v.object({
    address: shortText,
    managerPort: count,
    controlPort: count,
    dataPort: count,
  }),
});
export type PortMap = Decoded<typeof portMapSchema>;

/** Maps "127.0.1.2:2377" to "192.0.2.10:2380". Undefined if it is no port of a local node. */
export function toMappedAddress(map: PortMap | undefined, address: string): string | undefined {
  if (map === undefined) return undefined;
  const [host = "", port] = address.split(":");
  const offset = findPortOffset(map.firstNode, host, Number(port));
  const isMapped = offset !== undefined && offset >= 0 && offset < MAPPED_PORTS_MAX;
  return isMapped ? `${map.address}:${map.firstPort + offset}` : undefined;
}

/**
 * The address, with or without a port, at which the node of `config` reaches a node. Show this one:
 * a local node's own address means nothing on a machine that has joined.
 */
export function toDialledAddress(
  { local, portMap }: { readonly local?: boolean; readonly portMap?: PortMap },
  address: string,
): string {
  if (local || portMap === undefined) return address;
  const isLocalHost = toMappedAddress(portMap, `${address}:${portMap.firstNode.managerPort}`);
  return toMappedAddress(portMap, address) ?? (isLocalHost ? portMap.address : address);
}

function findPortOffset(
  first: PortMap["firstNode"],
  host: string,
  port: number,
): number | undefined {
  if (first.address === SHARED_LOOPBACK) {
    return host === SHARED_LOOPBACK ? port - first.managerPort : undefined;
  }
  const prefix = first.address.replace(/\d+$/, "");
  const kind = [first.managerPort, first.controlPort, first.dataPort].indexOf(port);
  if (!host.startsWith(prefix) || kind < 0) return undefined;
  return (Number(host.slice(prefix.length)) - 1) * MAPPED_PORTS_PER_NODE + kind;
}
