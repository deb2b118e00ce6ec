/** Limits of the store. Changing one that `apply` uses needs a new command version. */

/**
 * How long a released network address stays unused: longer than nodes' routes or caches keep it.
 */
export const ADDRESS_COOLDOWN_MS = 60_000;
/** Prefix length of an automatic subnet: 509 addresses, and 64 subnets in a /16 pool. */
export const NETWORK_PREFIX_BITS = 23;
/** Networks in one cluster. Each network costs every node a row. */
export const NETWORKS_MAX = 1000;
/** The slots that a node's labels show as using its volumes: as many as a node holds tasks. */
export const VOLUME_CLAIMS_MAX = 10_000;
/** Stop grace period of a service that sets none (Docker's default). */
export const STOP_GRACE_MS_DEFAULT = 10_000;
/** Previous specs kept per service. `skein service rollback --to` can restore any of them. */
export const SERVICE_HISTORY_MAX = 10;
/** Clients of the API over TCP. Their rows are sent to every node at each change. */
export const CLIENTS_MAX = 256;
/** Revisions of a stack kept for rollback. Each holds the whole stack file. */
export const STACK_REVISIONS_MAX = 10;
/** A task with a volume keeps its slot this long while its node is down: time for a reboot. */
export const VOLUME_WAIT_MS_DEFAULT = 5 * 60_000;
/** Total size of all bundles' archives. Every manager stores all of them. */
export const BUNDLES_BYTES_MAX = 4 * 1024 ** 3;
