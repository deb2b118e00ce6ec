/** Limits of HTTP/2 that the manual lists. */

/** Size of a request's headers. Node.js cannot decode a single field that is larger than this. */
export const HTTP2_HEAD_BYTES_MAX = 64 * 1024;
