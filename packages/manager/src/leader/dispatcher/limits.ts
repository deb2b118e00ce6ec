/** Shared limits of the dispatcher. */
import { getLabelDefault } from "@skein/common/model/labels/read";

/** Most worker connections to the leader; further ones are closed. Each node has one. */
export const DISPATCH_CONNECTIONS_MAX = 10_000;
/** Longest time that the leader waits for a worker that announced a restart. */
export const DISPATCH_RESTART_MS_MAX = 60_000;
/** Longest time that the leader waits for a worker that crashed, while its data plane serves. */
export const DISPATCH_CRASH_MS_MAX = 15_000;
/** When this many task statuses are queued across all nodes, they are proposed without delay. */
export const DISPATCH_REPORTS_WAITING_MAX = 1000;
/** Most unstored task statuses per session. A worker that sends more must reconnect. */
export const DISPATCH_REPORTS_SESSION_MAX = 20_000;
/** Delay before the dispatcher retries a failed proposal. */
export const DISPATCH_RETRY_MS = 200;
/** Most unacknowledged assignment messages per worker. Further changes are coalesced. */
export const DISPATCH_UNACKED_MAX = 64;
/**
 * Target size of a message of assignments or table rows, well under the message limit. A single
 * longer item is still sent.
 */
export const DISPATCH_BATCH_BYTES = 1024 * 1024;
/**
 * Default lease of a singleton, a service that never runs two tasks at once. It outlasts the search
 * for a new leader when the old one freezes.
 */
export const LEASE_MS_DEFAULT = getLabelDefault("skein.singleton.lease");
