/** Bounds on the work and the memory that API clients can cost a manager, each with its reason. */

/** Time for the API work of all clients in one turn of the event loop. Raft runs between turns. */
export const API_TURN_MS = 10;
/** A request that has waited this long for its turn gets 503. */
export const API_WAIT_MS_MAX = 3000;
/**
 * Waiting writes of one route that never get 503, however slow the manager is. The docker CLI does
 * not retry, and a failed deployment costs more than a failed list.
 */
export const API_WRITE_BURST = 512;
/** Waiting requests of one route. Further ones get 503 at once. */
export const API_ROUTE_WAITING_MAX = 4096;
/** The most that one stall of the process adds to the waiting time of a request. */
export const API_STALL_MS = 250;

/**
 * Log bytes that all nodes together may send ahead of one reader. It allows about 2,000 lines per
 * round trip.
 */
export const LOG_WINDOW_BYTES = 512 * 1024;
/** The smallest share of that window that one node gets. */
export const LOG_NODE_WINDOW_BYTES_MIN = 16 * 1024;
/** Unread log bytes from one node at which its link is paused. Only older nodes send so much. */
export const LOG_INBOX_BYTES_MAX = 1024 * 1024;
/** Log bytes that are formatted and written in one step: about 250 short lines, a millisecond. */
export const LOG_BATCH_BYTES = 64 * 1024;
/** While a paused reader holds this many links to nodes, none is opened for its new tasks. */
export const LOG_PAUSED_LINKS_MAX = 64;
/** Events kept for slow readers, all together: about 60,000. A reader further behind is cut off. */
export const EVENT_BACKLOG_BYTES_MAX = 32 * 1024 * 1024;
/**
 * Streams whose readers are behind, at one manager. Each holds about a megabyte at most. With more,
 * new streams get 503, and the readers that have been paused longest are disconnected.
 */
export const SLOW_READERS_MAX = 128;
/** How often slow readers are counted. */
export const SLOW_READERS_POLL_MS = 1000;
