/** The limits of snapshots and moves. */

// Snapshots
/** Files and directories in one set. The copy process needs about 1 KiB of memory for each. */
export const SET_ENTRIES_MAX = 2_000_000;
/** The size of a set's files, with their holes. The copy process needs 1 MiB for each GiB. */
export const SET_BYTES_MAX = 2 * 1024 * 1024 * 1024 * 1024;
/** Levels of directories in a set. The copy process keeps each level open. */
export const SET_DEPTH_MAX = 1024;
/** The longest path in a set. */
export const SET_PATH_BYTES_MAX = 32 * 1024;
/** The extended attributes of one file. */
export const FILE_ATTRIBUTES_BYTES_MAX = 256 * 1024;
/** Pauses that one snapshot tries before it fails. */
export const PAUSE_ATTEMPTS_MAX = 3;
