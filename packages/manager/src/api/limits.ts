/** Bounds on the work and the memory that API clients can cost a manager, each with its reason. */

/** Time for the API work of all clients in one turn of the event loop. Raft runs between turns. */
export const API_TURN_MS = 5;
/**
 * A request that has waited this long for its turn gets 503. It is half of FORWARD_HEAD_MS, so the
 * response reaches a forwarding manager in time.
 */
export const API_WAIT_MS_MAX = 3000;
/** Waiting requests of one route. Further ones get 503 at once. */
export const API_ROUTE_WAITING_MAX = 4096;
/** The most that one stall of the process adds to the waiting time of a request. */
export const API_STALL_MS = 250;
