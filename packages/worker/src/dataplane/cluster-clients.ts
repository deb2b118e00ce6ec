/**
 * Tells the cluster's own containers and nodes from other clients of a published port. A range that
 * is meant for an office or a balancer often contains their addresses too.
 *
 * Invariants:
 * C1. An allow list admits a container by an entry that is exactly the node's address that it
 *     dialled, or that lies within the range of containers. No wider range does.
 * C2. A container is never a trusted proxy.
 * C3. Other nodes' containers come from their node's address, and without root this node's do too.
 *     So a node is a trusted proxy only by an entry that is exactly its address.
 */
import {
  containsIpRange,
  type IpRange,
  isInIpRanges,
  parseIpAddress,
} from "@skein/common/ip-ranges";

/** How this node's containers reach its addresses. That depends on the plane and the user. */
export interface ContainerSources {
  /** The range that is set aside for containers, if one of them has this address now. */
  findRange(address: string): IpRange | undefined;
  /** Containers come from the address that they dial, as the node's own programs do. */
  readonly sharesNodeAddress: boolean;
}

/** A client that is a container of this node, or that looks the same as one. */
export interface ContainerClient {
  /** The node's address that it has dialled. Undefined if it came through a proxy. */
  readonly dialled: string | undefined;
  /** Undefined if it comes from the node's address. */
  readonly range: IpRange | undefined;
}

export class ClusterClients {
  readonly #sources: ContainerSources | undefined;
  #nodes: ReadonlySet<string> = new Set();

  constructor(sources?: ContainerSources) {
    this.#sources = sources;
  }

  setNodes(addresses: readonly string[]): void {
    this.#nodes = new Set(addresses);
  }

  findContainer(address: string, dialled: string | undefined): ContainerClient | undefined {
    const range = this.#sources?.findRange(address);
    if (range !== undefined) return { dialled, range };
    const isShared = this.#sources?.sharesNodeAddress === true && address === dialled;
    return isShared && isOpenToContainers(address) ? { dialled, range } : undefined;
  }

  /** `own` is the node's address at which the connection has arrived. */
  isTrusted(proxies: readonly IpRange[], address: string, own: string): boolean {
    if (!isInIpRanges(proxies, parseIpAddress(address))) return false;
    if (this.#sources?.findRange(address) !== undefined) return false; // C2
    const isNode = address === own || this.#nodes.has(address);
    return isNode && isOpenToContainers(address) ? hasExactEntry(proxies, address) : true; // C3
  }
}

/** C1. */
export function admitsContainer(
  list: readonly IpRange[],
  address: string,
  { dialled, range }: ContainerClient,
): boolean {
  if (dialled !== undefined && hasExactEntry(list, dialled)) return true;
  if (range === undefined) return false;
  const forContainers = list.filter((entry) => containsIpRange(range, entry));
  return isInIpRanges(forContainers, parseIpAddress(address));
}

function hasExactEntry(list: readonly IpRange[], address: string): boolean {
  const wanted = parseIpAddress(address);
  return list.some(({ first, last }) => first === wanted && last === wanted);
}

/** Containers reach a node neither on loopback nor over IPv6. */
function isOpenToContainers(address: string): boolean {
  return !address.startsWith("127.") && !address.includes(":");
}
