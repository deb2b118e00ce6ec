/**
 * The nodes of a local cluster share one loopback network, where any of them may hold a virtual IP.
 * So each node also has a block of addresses of its own, and resolves service names to those. A
 * task's connections then leave through its own node, and meet that node's faults.
 *
 * The node 127.0.k.n has the block 127.(128 + 2k + n / 128).(2n % 256).0/23.
 *
 * Invariants:
 * N1. No two nodes of a machine have the same address.
 * N2. A virtual IP keeps its address while it is wanted, because programs cache addresses.
 * N3. An address is reused only after all others have been used.
 */
import type { NodeConfig } from "@skein/common/model/node-config";

const BLOCK_SIZE = 512;
/** The virtual IPs that get an address in one node's block. Its first address is the relay's. */
export const NODE_VIPS_MAX = BLOCK_SIZE - 1;

/** The offset of a block in 127.128.0.0/9. */
export type AddressBlock = number;

/** Undefined unless the node shares 127.0.0.0/8 with its tasks and with other nodes. */
export function findAddressBlock(
  node: Pick<NodeConfig, "address"> & Partial<Pick<NodeConfig, "local" | "plane">>,
): AddressBlock | undefined {
  const { address, local, plane = "loopback" } = node;
  const found = /^127\.0\.([1-9]|[1-5]\d|6[0-3])\.(\d+)$/.exec(address);
  if (local !== true || plane !== "loopback" || found === null) return undefined;

  const [, cluster, index] = found;
  return (Number(cluster) * 256 + Number(index)) * BLOCK_SIZE; // N1
}

/** Where the node relays the direct connections of Node.js tasks (direct-relay.ts). */
export function getRelayAddress(block: AddressBlock): string {
  return formatAddress(block);
}

/** The address of each virtual IP in `slots`. */
export function mapSlots(block: AddressBlock, slots: readonly string[]): Map<string, string> {
  return new Map(slots.map((vip, at) => [vip, formatAddress(block + 1 + at)]));
}

/** `slots` has the virtual IP of each address in use. Adds those of `wanted` that fit. */
export function assignSlots(
  slots: readonly string[],
  wanted: ReadonlySet<string>,
): readonly string[] {
  const assigned = new Set(slots);
  const next = [...slots];

  for (const vip of wanted) {
    if (assigned.has(vip)) continue; // N2
    const hasUnused = next.length < NODE_VIPS_MAX; // N3
    const at = hasUnused ? next.length : next.findIndex((held) => !wanted.has(held));
    if (at < 0) break;
    next[at] = vip;
  }
  return next;
}

function formatAddress(offset: number): string {
  return `127.${128 + (offset >> 16)}.${(offset >> 8) & 255}.${offset & 255}`;
}
