// Outbound connections of containers
/** An outbound connection fails when its server has acknowledged nothing for this long. */
export const OUTBOUND_TIMEOUT_MS = 70_000;
/** Connections from a node's containers to outside hosts, dials included. Each has two sockets. */
export const OUTBOUND_CONNECTIONS_MAX = 10_000;
/** How long a further connection waits for room. Then it is refused. */
export const OUTBOUND_WAIT_MS_MAX = 5000;
/** How long a server may take none of the bytes that a task has left behind. */
export const ORPHAN_STALL_MS_MAX = 600_000;
/** UDP sockets that a node's containers use to reach outside hosts. */
export const UDP_NAT_SOCKETS_MAX = 2000;
