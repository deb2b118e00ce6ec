/** Limits of an idle Raft leader; docs/internals/constants.md lists them. */

/** A leader is idle after this many rounds of heartbeats without a write, a delay or a loss. */
export const RAFT_IDLE_AFTER_ROUNDS = 30;
/**
 * An idle leader's heartbeat interval, as a share of the usual one. It stays below two intervals,
 * the shortest vote lease.
 */
export const RAFT_IDLE_HEARTBEAT_PERCENT = 175;
