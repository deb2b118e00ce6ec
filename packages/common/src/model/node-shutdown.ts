/** What the worker and its installation share about a shutdown of the machine. */

/** Tells a worker that its machine shuts down. SIGTERM may only restart the worker. */
export const SHUTDOWN_SIGNAL = "SIGUSR2";
/** Longest time that a node gets to stop its tasks when its machine shuts down. */
export const SHUTDOWN_TIMEOUT_MS = 300_000;
/** The status message of a task or container that was stopped because its machine shut down. */
export const NODE_SHUT_DOWN_MESSAGE = "node shut down";
