/** Converts containers on a node's bridge networks for the kernel plane and the resolver. */
import type { BridgeEndpoint } from "@skein/common/api/container-standalone";
import { networkId, nodeId, serviceId, type TaskId } from "@skein/common/ids";
import type { AttachedNetwork } from "@skein/common/model/network";
import { VXLAN_OVERHEAD_BYTES } from "@skein/common/model/network-options";
import type { ServiceRoute } from "@skein/common/model/routes";
import type { DnsClientConfig } from "../../dns/clients.ts";
import type { TaskNetworkConfig } from "../kernel/plan.ts";

export interface BridgeAttachment
  extends Pick<BridgeEndpoint, "ipv6" | "mac" | "linkLocal" | "mtu"> {
  readonly id: string;
  /** The network's name. Each of `names` also resolves with it as a suffix. */
  readonly name?: string;
  readonly subnet: string;
  readonly address: string;
  /** The names by which other members of this network can resolve the container. */
  readonly names: readonly string[];
  /** The network has no outbound access. */
  readonly internal: boolean;
}

export interface BridgeMember {
  readonly taskId: TaskId;
  /** Empty if the container has only a loopback interface. */
  readonly networks: readonly BridgeAttachment[];
  /** Its overlay networks, whose names it may resolve too. */
  readonly overlays?: readonly AttachedNetwork[];
  readonly dns?: Omit<DnsClientConfig, "networks">;
  readonly isBuild?: true;
}

/**
 * Undefined if the container is on no network. Its main address is on its first non-internal
 * network, if it has one.
 */
export function toTaskNetworkConfig({
  taskId,
  networks,
  isBuild,
}: BridgeMember): Omit<TaskNetworkConfig, "draining"> | undefined {
  const main = networks.find(({ internal }) => !internal) ?? networks[0];
  if (main === undefined) return undefined;
  const mac = networks.find((network) => network.mac !== undefined)?.mac;
  return {
    taskId,
    address: main.address,
    ...(mac && { mac }),
    ...(isBuild && { isBuild }),
    networks: networks.map(({ id, subnet, address, internal, ipv6, linkLocal, mtu }) => ({
      networkId: networkId(id),
      subnet,
      address,
      ...(internal ? { internal } : {}),
      ...toIpv6Fields(ipv6),
      ...(linkLocal && { linkLocal }),
      // The plane subtracts the size of a tunnel's headers, which a bridge network does not have.
      ...(mtu && { mtu: mtu + VXLAN_OVERHEAD_BYTES }),
    })),
  };
}

function toIpv6Fields(ipv6: BridgeAttachment["ipv6"]) {
  return ipv6 && { subnet6: ipv6.subnet, address6: ipv6.address };
}

/** To the resolver, a container is a service with one task and no virtual address. */
export function toServiceRoute(member: BridgeMember): ServiceRoute {
  const link = toTaskNetworkConfig(member);
  const attachments = member.networks.map(({ id, name = id, subnet, names, ipv6 }) => ({
    networkId: networkId(id),
    network: name,
    subnet,
    aliases: names,
    ...toIpv6Fields(ipv6),
  }));
  return {
    serviceId: serviceId(member.taskId),
    name: member.taskId,
    ports: [],
    names: { dnsrr: true, namedPorts: [], attachments },
    backends: link === undefined ? [] : [{ ...link, nodeId: nodeId("local"), dataAddress: "" }],
  };
}
