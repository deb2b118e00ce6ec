/** Limits of the budget for buffered bytes that the manual lists. */

export const BUFFER_BUDGET_BYTES_MIN = 32 * 1024 * 1024;
export const BUFFER_BUDGET_BYTES_MAX = 1024 * 1024 * 1024;
/** How long new work waits for room in its service's account. */
export const BUFFER_WAIT_MS_MAX = 30_000;
