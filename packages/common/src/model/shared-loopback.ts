/**
 * A local cluster on a machine whose only loopback address is 127.0.0.1, as a Mac's is. Ports take
 * the place of addresses. Cluster k owns a block of ports: one that reserves the block, three for
 * each node, some for the replicas' own addresses, and one for each address that a task can have.
 */

export const SHARED_LOOPBACK = "127.0.0.1";
/**
 * The number of port blocks, one per local cluster. They lie above the ports that Swarm assigns,
 * and below those that macOS gives clients.
 */
export const PORT_BLOCKS = 5;
const FIRST_PORT = 34_000;
const BLOCK_PORTS = 3000;
const REPLICAS_OFFSET = 760;
const TASKS_OFFSET = 900;
/** The ports of a block that stand for replicas' own addresses. */
export const REPLICA_PORTS_MAX = TASKS_OFFSET - REPLICAS_OFFSET;
/**
 * Prefix length of the task address pool. Tasks get its lower half: 2,048 addresses, which fit into
 * one block of ports.
 */
export const SHARED_LOOPBACK_POOL_BITS = 20;

export function usesSharedLoopback(config: { local: boolean; address: string }): boolean {
  return config.local && config.address === SHARED_LOOPBACK;
}

export function firstPortOfBlock(index: number): number {
  return FIRST_PORT + (index - 1) * BLOCK_PORTS;
}

export function blockOfPort(port: number): number {
  return Math.floor((port - FIRST_PORT) / BLOCK_PORTS) + 1;
}

/** A file in a node's directory. It has the port at which only that node serves `publishedPort`. */
export function getNodePortFile(publishedPort: number): string {
  return `port-${publishedPort}`;
}

export function getReplicaPort(index: number, number: number): number {
  return firstPortOfBlock(index) + REPLICAS_OFFSET + number;
}

/** The port that stands for a task's address, 127.(64+k).x.y. */
export function getTaskPort(address: string): number {
  const [, second = 0, third = 0, fourth = 0] = address.split(".").map(Number);
  return firstPortOfBlock(second - 64) + TASKS_OFFSET + third * 256 + fourth;
}
