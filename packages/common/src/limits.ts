/** Limits that several files of this package use. Other limits stand beside their use. */

// Network
/** Largest message on a control link. A batch of Raft entries fits. */
export const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;
/** A link with this many unsent bytes is closed with `overflow`, so memory stays bounded. */
export const LINK_QUEUE_BYTES_MAX = 16 * 1024 * 1024;
/** Timeout for a host to accept a connection. It does not prove that the peer is gone. */
export const DIAL_TIMEOUT_MS = 2000;
/**
 * Timeout of each later step of a dial, TLS and the upgrade, so a dial takes at most 30 s. A slow
 * peer still does the work of an abandoned handshake, and each retry would make it slower.
 */
export const HANDSHAKE_STEP_MS = 14_000;
/** Connections per listener that have not shown a certificate yet. */
export const HANDSHAKES_MAX = 256;
/** Longest explanation of a refusal that is read from a peer. The rest is cut off. */
export const LINK_REJECTION_BYTES_MAX = 1024;

// Local HTTP
/** Connections on one API socket: more than any client opens, fewer than the file descriptors. */
export const API_CONNECTIONS_MAX = 1024;
/**
 * Connections waiting to be accepted. On a unix socket a full backlog fails at once (EAGAIN), and
 * Node's default of 511 is too small for a thousand simultaneous clients.
 */
export const API_BACKLOG_MAX = 1024;
/** Largest body of a request about a container, such as a command with its environment. */
export const EXEC_BODY_BYTES_MAX = 1024 * 1024;
/** The audit file is rotated at this size, about 40,000 lines. One old file is kept. */
export const AUDIT_BYTES_MAX = 4 * 1024 * 1024;

// Gossip: links between members
/** Hash rings. On each ring a node is observed by its predecessor. 4 tolerate 20 % dead nodes. */
export const GOSSIP_RINGS = 4;
/** Links of one member, dials included: ring neighbours, managers and short-lived links. */
export const GOSSIP_LINKS_MAX = 256;

// Gossip: failure detector
/** Interval between probes of one observed member, plus or minus a tenth. */
export const GOSSIP_PROBE_MS = 1000;
/** Worst local health score. 0 is healthy; at this score timeouts are eight times as long. */
export const GOSSIP_HEALTH_MAX = 7;

// Gossip: namespaces
/** Longest value that a member publishes under one gossip key. */
export const GOSSIP_VALUE_CHARACTERS_MAX = 256 * 1024;
/** Gossip keys of one publisher, deleted keys included. Writes of further keys are refused. */
export const GOSSIP_KEYS_MAX = 20_000;
/**
 * Total length of the keys and values that one member publishes. Its tasks, ports and facts fit
 * many times over.
 */
export const GOSSIP_NAMESPACE_CHARACTERS_MAX = 8 * 1024 * 1024;
/**
 * Total length of the keys and values in a table that the leader publishes, such as all routes of a
 * cluster. Also bounds the copy on disk.
 */
export const GOSSIP_STORE_CHARACTERS_MAX = 64 * 1024 * 1024;
/** Largest gossip message of data updates. A longer update is split between records. */
export const GOSSIP_DELTA_CHARACTERS_MAX = 512 * 1024;
/**
 * Above this many members, data updates follow a broadcast tree instead of going to every
 * neighbour.
 */
export const GOSSIP_TREE_THRESHOLD = 100;
/** How often each member compares its state with a member that is not a neighbour. */
export const GOSSIP_ANTI_ENTROPY_MS = 30_000;
/** How often idle links, old tombstones and hidden data are checked for expiry. */
export const GOSSIP_HOUSEKEEPING_MS = 1000;

// Published ports
/**
 * Ingress ports of a cluster, and host-mode ports of a service, for each protocol. Each is a
 * listening socket on each address of a node.
 */
export const PUBLISHED_PORTS_MAX = 1000;
/** Listening ports of one task that other tasks can find. Every node's table lists them. */
export const TASK_LISTEN_PORTS_MAX = 256;
/** Entries of the cluster's `--publish-addr` setting. Every node gets them at each session. */
export const PUBLISH_ENTRIES_MAX = 64;
/** Addresses of one host on which published ports listen. Each port has a socket on each. */
export const PUBLISH_ADDRESSES_MAX = 256;
/** The cost of a bcrypt hash in an htpasswd file. Each step doubles it, and 14 takes a second. */
export const BCRYPT_COST_MAX = 14;
/** Every node holds each error page in memory, and copies it for each client that reads slowly. */
export const ERROR_PAGE_BYTES_MAX = 256 * 1024;

/** Skein's own package, packed or not: a node holds it in memory during an upgrade. */
export const PACKAGE_BYTES_MAX = 64 * 1024 * 1024;
/**
 * Time for an upgraded node to become ready. The leader waits longer than this for a node that
 * restarts.
 */
export const UPGRADE_READY_MS = 45_000;
/**
 * A restored cluster's indexes start this much higher, above any that the old cluster can have
 * issued after the backup. Versions of the two are thus never confused. etcd does the same.
 */
export const RESTORE_INDEX_AHEAD = 1_000_000;

// Restarts
/** Longest restart delay for a task that keeps failing. */
export const RESTART_BACKOFF_MS_MAX = 30_000;
/** A task that ran this long resets the restart backoff. */
export const RESTART_STABLE_MS = 10_000;

/** Longest time a blue-green update keeps the old tasks, which double the service's resources. */
export const UPDATE_STANDBY_MS_MAX = 86_400_000;

/** A deployment's probe has failed if the head of the task's response takes longer. */
export const SITE_PROBE_TIMEOUT_MS = 5000;

/** How long a node may search. This bounds the number of files, since a failed service waits. */
export const VOLUME_CHANGES_MS_MAX = 3000;

/** A search of logs fails if its pattern needs this long for one line. */
export const PATTERN_LINE_MS_MAX = 10_000;

/** The delay that stands for `skein slow --disk hang`. No timer can wait longer. */
export const DISK_HANG_MS = 2 ** 31 - 1;

/** The threads of libuv in a node's processes. Hung writes can hold more than the usual four. */
export const NODE_THREAD_POOL = { UV_THREADPOOL_SIZE: "12" } as const;

/** How long after a service's last task has stopped serving its clients wait for a successor. */
export const SUCCESSOR_WAIT_MS = 60_000;
