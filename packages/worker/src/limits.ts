/** Limits that several files of this package use. Other limits stand beside their use. */

// Data plane: ingress
/** Open connections on one published port. Further ones are reset. */
export const PORT_CONNECTIONS_MAX = 10_000;
/** A backend that does not accept within this is skipped for the next. */
export const CONNECT_TIMEOUT_MS = 1000;
/** A backend that has not accepted by then is raced against the next. The first to answer wins. */
export const CONNECT_HEDGE_DELAY_MS = 150;
/**
 * How long a port holds clients after its last task failed, waiting for another: longer than any
 * failover should take. Later clients are refused at once.
 */
export const BACKEND_WAIT_MS = 5000;
/** How long clients wait for a busy task whose accept queue is full, if there is no better task. */
export const BUSY_BACKEND_WAIT_MS = 60_000;
/** Connections of a port that wait for a task in rotation. Further ones are reset. */
export const PORT_WAITING_MAX = 2000;
/** Clients that start together after such a wait: half of the backlog that many servers have. */
export const RELEASE_WINDOW_MAX = 64;
/** Pause between attempts to open a port that could not be opened. */
export const LISTEN_RETRY_MS = 2000;
/** The idle timeout on a withdrawn socket. Closing at once would cross a busy client's request. */
export const WITHDRAWN_IDLE_MS = 1000;
/** Completed connections the kernel keeps for us while the thread is busy. */
export const LISTEN_BACKLOG_MAX = 1024;
/** Idle time of a client's connection before TCP keep-alive probes start. */
export const KEEP_ALIVE_AFTER_MS = 60_000;
/** Services with their own metrics. Further ones are counted together. */
export const METERED_SERVICES_MAX = 200;

// Data plane: streams between nodes
/** Bytes a spliced socket may queue before its source is paused. */
export const SPLICE_QUEUE_BYTES_MAX = 256 * 1024;
/** Bytes in flight in one direction of a stream: the memory that a slow reader can cost. */
export const STREAM_WINDOW_BYTES = 512 * 1024;
/** Streams from other nodes to the local tasks of one service. Further ones get `busy`. */
export const RELAYED_STREAMS_MAX = 10_000;
/** Size of the read buffer that all sockets of a thread share. */
export const READ_BUFFER_BYTES = 64 * 1024;
/** Clients of a UDP port, each with a socket. A new one evicts the longest idle. */
export const UDP_CLIENTS_MAX = 4096;

// Health checks
/** Longest default pause between health checks until a task has been healthy once. */
export const HEALTH_START_INTERVAL_MS = 500;

// DNS
/** Largest UDP answer to a client without EDNS. */
export const DNS_UDP_BYTES_MIN = 512;
/** Largest message over TCP. */
export const DNS_TCP_BYTES_MAX = 65_535;
/** Listening sockets that one host opens on the virtual addresses of services. */
export const VIP_PORTS_MAX = 2000;
/** Retry interval for a DNS or virtual address that is in use: its holder may have died. */
export const OVERLAY_RETRY_MS = 250;

// Agent: session with the leader
/** Bytes of task statuses in a batch or in a session's first message. Both fit one Raft entry. */
export const STATUS_BATCH_BYTES = 512 * 1024;

// Agent: tasks
/** Tasks of one node, including ended ones that still have files. Further ones are rejected. */
export const TASKS_MAX = 10_000;
/** Docker's default between stop signal and SIGKILL. */
export const STOP_GRACE_DEFAULT_MS = 10_000;

// Logs
/** Poll interval for the output of a quiet task, if the kernel cannot watch its files. */
export const LOG_IDLE_POLL_MS = 500;
/** Bytes read from an output file at a time. */
export const LOG_READ_BYTES = 64 * 1024;
/** Bytes queued on a log link before reading pauses: a slow reader costs no memory. */
export const LOG_QUEUE_BYTES_MAX = 512 * 1024;
/** Pause before checking whether a slow reader's link has drained. */
export const LOG_PAUSE_MS = 20;
/** Links for logs that are served at once. The next is refused with the reason. */
export const LOG_REQUESTS_MAX = 64;
/** `tail` of an access log is cut to this many lines: their positions are held in memory. */
export const LOG_TAIL_LINES_MAX = 100_000;

/** Output kept per task and stream. Older output is dropped. */
export const LOG_RETAINED_BYTES_MAX = 64 * 1024 * 1024;

/** Longest body of `swarm init` and `swarm join`. */
export const SWARM_BODY_BYTES_MAX = 64 * 1024;

// Engine API of a worker node
/** How long `/metrics` waits for the data plane's metrics. */
export const SCRAPE_TIMEOUT_MS = 1000;
/** Standalone containers (`docker run`) of a node, including those that have exited. */
export const STANDALONE_CONTAINERS_MAX = 1000;
/**
 * Pause between the head of a hijacked response and its first byte: docker-py's HTTP library loses
 * data that arrives with the head. dockerd takes twice as long to start a program.
 */
export const HIJACK_PAUSE_MS = 20;
/** Timeout of `ps` for `top` and of `du` for a volume: neither may block a request forever. */
export const HOST_TOOL_TIMEOUT_MS = 5000;
/** After SIGKILL a task's end is waited for this long before the client is answered. */
export const REAP_WAIT_MS = 10_000;

// Ingress: HTTP
/** Size of a request's or response's start line and headers, as in Go's net/http. */
export const HTTP_HEAD_BYTES_MAX = 1024 * 1024;
/** A head up to this size is always accepted. It is the limit of HAProxy and Node.js. */
export const HTTP_HEAD_FREE_BYTES = 16 * 1024;
/** What all heads of a node may hold together beyond that. Further large ones are rejected. */
export const HTTP_LARGE_HEADS_BYTES_MAX = 32 * 1024 * 1024;
/** Header fields in one request or response. Each is an object in memory. */
export const HTTP_FIELDS_MAX = 1000;
/** A request's body up to this much is kept, so that it can be sent again. */
export const HTTP_REPLAY_BYTES_MAX = 64 * 1024;
/** Size at which a service's access log on a node is rotated. One older file is kept. */
export const ACCESS_FILE_BYTES_MAX = 16 * 1024 * 1024;
/** How long a node keeps an access log after it has learned that the service was removed. */
export const ACCESS_LOG_RETENTION_MS = 7 * 24 * 60 * 60_000;

// Local restarts
/** A node without a session restarts its tasks after this long. An election takes less. */
export const LEADERLESS_MS = 3000;
/** The same wait after the agent's start, when the managers may be starting too. */
export const LEADERLESS_AFTER_START_MS = 10_000;

/** How long the anonymous volume of an ended task is kept. */
export const ANONYMOUS_RETENTION_MS = 7 * 24 * 3_600_000;
/** Most copies of one replica's path on a node, so that a crash loop cannot fill the disk. */
export const ANONYMOUS_COPIES_MAX = 10;

/** An image or a bundle is not evicted this soon after its use: a task may be about to hold it. */
export const EVICTION_GRACE_MS = 10_000;

/** Processes that tasks leave free, so that the node can replace them and an operator log in. */
export const PROCESS_RESERVE_MAX = 512;

/** Records of first starts, one for each version and mount. The oldest is dropped. */
export const FIRST_STARTS_MAX = 4096;
