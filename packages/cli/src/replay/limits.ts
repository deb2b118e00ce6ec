/** Bounds of what the page gets of a replay, each with its reason. */

/** Lines of each list beside a replay's picture. The terminal's `story` has them all. */
export const REPLAY_LIST_LINES_MAX = 10;
/** Marks of one kind on a replay's timeline. More would overlap. */
export const REPLAY_MARKS_MAX = 200;
