/** The default times and bounds of Raft and its log. */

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

// Write-ahead log
/** Largest snapshot accepted from a peer: more than any cluster this process could serve. */
export const SNAPSHOT_BYTES_MAX = 512 * 1024 * 1024;
/** Snapshot bytes in one write, under one checksum: a millisecond of work at most. */
export const SNAPSHOT_FILE_CHUNK_BYTES = 1024 * 1024;
