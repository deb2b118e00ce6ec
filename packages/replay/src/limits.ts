/** Limits of a replay, each with its reason. docs/internals/constants.md lists them. */

/** Rows that the checks of the store's invariants may read in one replay: a second or two. */
export const STORE_CHECK_ROWS_MAX = 1_000_000;
/**
 * A message seems to arrive up to this long before it was sent, if clocks differ. An equal message
 * that was sent even later is another one.
 */
export const CLOCK_ERROR_MS_MAX = 2000;
/** Tasks or nodes that a machine's invariants may read for each step, on average. */
export const STEP_CHECK_ROWS_MAX = 20;
/** Names in one cell of a view, so that several nodes fit side by side. */
export const VIEW_NAMES_MAX = 3;
