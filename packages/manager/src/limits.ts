/** Limits that several files of this package use. Other limits stand beside their use. */
import { getLabelDefault } from "@skein/common/model/labels/read";

// Manager shell
/** A log write or a commit that takes this long is slow. The usual timeouts cover faster ones. */
export const SLOW_WRITE_MS_MIN = 100;
/** How long a slow log write or commit is remembered, in addition to the timeout that it causes. */
export const SLOW_WRITE_WINDOW_MS = 10_000;
/** Client writes waiting at one manager. More are rejected as `overloaded`. */
export const PROPOSALS_WAITING_MAX = 10_000;
/** Largest snapshot accepted from a peer: more than any cluster this process could serve. */
export const SNAPSHOT_BYTES_MAX = 512 * 1024 * 1024;

// Raft
/**
 * The leader's heartbeat interval. Five fit in the shortest election timeout, so one lost message
 * causes no election.
 */
export const RAFT_HEARTBEAT_MS = 100;
/** Shortest election timeout, and the vote lease. Two busy cores must not cause an election. */
export const RAFT_ELECTION_TIMEOUT_MS_MIN = 500;
/** Longest election timeout. The spread between shortest and longest keeps split votes rare. */
export const RAFT_ELECTION_TIMEOUT_MS_MAX = 1000;
/** Longest random delay before campaigning once the leader's process is gone. Avoids ties. */
export const RAFT_LEADER_GONE_JITTER_MS = 50;
/** A timer this late means the process stalled, so heartbeats may be unread in its sockets. */
export const RAFT_TIMER_LATE_MS = 100;
/** Delay after which entries queued behind an unacknowledged append are sent as one message. */
export const RAFT_FLUSH_MS = 1;
/** If no append includes a new commit index within this time, a separate message is sent. */
export const RAFT_COMMIT_NOTICE_MS = 10;
/** Bytes per append message, unless one entry is larger: well under the message limit. */
export const RAFT_APPEND_BYTES_MAX = 256 * 1024;
/** Entries per append message. Bounds the synchronous work of one step. */
export const RAFT_APPEND_ENTRIES_MAX = 1024;
/** Unacknowledged appends to one peer. At the limit, the leader waits for that peer. */
export const RAFT_INFLIGHT_MAX = 64;
/** Unacknowledged bytes to one peer: a quarter of a link's queue. */
export const RAFT_INFLIGHT_BYTES_MAX = 4 * 1024 * 1024;
/**
 * Largest log entry: it must fit in a message with its envelope. The control layer rejects larger
 * entries earlier.
 */
export const RAFT_ENTRY_BYTES_MAX = 2 * 1024 * 1024;
/** Bytes counted for each log entry in addition to its data. */
export const RAFT_ENTRY_OVERHEAD_BYTES = 32;
/** Uncommitted bytes at a leader. At the limit, proposals are rejected as `overloaded`. */
export const RAFT_UNCOMMITTED_BYTES_MAX = 16 * 1024 * 1024;
/** Uncommitted entries at a leader. At the limit, proposals are rejected as `overloaded`. */
export const RAFT_UNCOMMITTED_ENTRIES_MAX = 8192;
/** Bytes given to the state machine in one step, so heartbeats can be sent between steps. */
export const RAFT_APPLY_BYTES_MAX = 256 * 1024;
/** Entries given to the state machine in one step. */
export const RAFT_APPLY_ENTRIES_MAX = 256;
/** Reads waiting for confirmation or for the state machine; more are rejected as `overloaded`. */
export const RAFT_READS_MAX = 4096;
/** Members of a Raft configuration. 7 voters survive 3 failures, and more slow every write. */
export const RAFT_MEMBERS_MAX = 16;

// Orchestrator and scheduler
/** How long after the grace period a replacement still waits for the old task's last report. */
export const STOP_REPORT_MS_MAX = 10_000;
/** An update's new task fails if it stays unscheduled this long. The failure action applies. */
export const UPDATE_PENDING_MS_MAX = 60_000;
/** An update waits this long for room. The client's next command may free a port or a node. */
export const UPDATE_ROOM_WAIT_MS = 5000;
/** A stack's deployment fails after this time without progress. A command waits a minute longer. */
export const DEPLOYMENT_BLOCKED_MS_MAX = 4 * 60_000;
/** An update's new task fails if it is still preparing or starting after this time. */
export const UPDATE_START_MS_MAX = 600_000;
/** An update's new task fails if its port is not open in this time. Migrations take minutes. */
export const UPDATE_ROTATION_MS_MAX = getLabelDefault("skein.update.deadline");
/**
 * How long a drained node's task keeps serving while its replacement gets no traffic yet. A node
 * must become empty even if no other node has room.
 */
export const DRAIN_OVERLAP_MS_MAX = 600_000;
/** Nodes that go silent within this time of each other count as one outage. */
export const OUTAGE_GAP_MS = 30_000;
/**
 * How long replacements wait for the other nodes once one has returned from an outage or a cold
 * start. It covers a worker's longest pause between two connection attempts.
 */
export const NODE_RETURN_WAIT_MS = 10_000;

// Engine API
/** Networks that one service can attach to. */
export const SERVICE_NETWORKS_MAX = 16;
/** Replicas of one service. With more, one command would not fit in a Raft message. */
export const SERVICE_REPLICAS_MAX = 10_000;
/** Length of a spec's user, host name, stop signal and port name: the store's own limit. */
export const SPEC_SHORT_TEXT_MAX = 1024;
/** Size of a request body. A larger body is rejected before it is read. */
export const BODY_BYTES_MAX = 1024 * 1024;
/** Size of a config's value (Docker's limit). */
export const CONFIG_DATA_BYTES_MAX = 1000 * 1024;
/** How long a request waits for a leader to appear, so that a client does not see a failover. */
export const LEADER_WAIT_MS = 2000;
/** How often a waiting request checks for a leader. */
export const LEADER_POLL_MS = 25;
/** Time from arrival after which a forwarded write fails with "outcome unknown". */
export const FORWARD_TIMEOUT_MS = 5000;
/** Timeout for the start of the leader's response. It exceeds a slow leader's own 30 s limit. */
export const FORWARD_HEADERS_TIMEOUT_MS = 35_000;
/** How often a manager that forwarded a request checks whether the leader has changed. */
export const FORWARD_LEADER_POLL_MS = 100;

// Write-ahead log
/** Snapshot bytes in one write, under one checksum: a millisecond of work at most. */
export const SNAPSHOT_FILE_CHUNK_BYTES = 1024 * 1024;
/** A manager heard from within this time counts as reachable: a few heartbeats. */
export const PEER_REACHABLE_MS = 1000;

// Trust
/** Longest validity of a client's certificate. */
export const CLIENT_CERT_LIFETIME_MS_MAX = 366 * 24 * 60 * 60 * 1000;

// Reports from nodes
/** How long a manager waits for a worker's standalone containers before it leaves them out. */
export const STANDALONE_QUERY_TIMEOUT_MS = 500;
/** Size of a worker's list of standalone containers. A thousand need half of this. */
export const STANDALONE_RESPONSE_BYTES_MAX = 2 * 1024 * 1024;
/** Size of a secret's value (Swarm's limit). */
export const SECRET_DATA_BYTES_MAX = 512_000;

/** How long a job's started task keeps its slot while its node is down: time for a reboot. */
export const JOB_NODE_WAIT_MS_DEFAULT = 5 * 60_000;
/** Retries of a scheduled run. Their delays add up to 92 s, time for a database to restart. */
export const SCHEDULED_RETRIES_DEFAULT = 10;
/** How long a new version is on trial, unless its service states a `monitor`. */
export const TRIAL_MS_DEFAULT = 20_000;

/** The busiest ports and domains of a stack are watched. Each is stored in every report. */
export const SITE_ENTRIES_MAX = 16;
