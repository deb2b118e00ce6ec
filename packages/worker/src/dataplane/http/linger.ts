/**
 * How long a connection stays open after its last byte went to the kernel, unless the client closes
 * it first. The kernel goes on sending after a close. But it resets a closed connection on which
 * anything arrives, such as an HTTP/2 window update, and discards the rest (RFC 9112, 9.6). Node.js
 * cannot ask how much is left, so the time is enough for a very slow client to read all of it.
 */

/** The time for a short response, which needs one round trip. */
export const LINGER_MS_MIN = 2000;
/** The most that Linux buffers for a socket by default (`tcp_wmem`). */
const SEND_BUFFER_BYTES_MAX = 4 * 1024 * 1024;
const SLOWEST_BYTES_PER_MS = 1;

export function getLingerMs(sentBytes: number): number {
  return LINGER_MS_MIN + Math.min(sentBytes, SEND_BUFFER_BYTES_MAX) / SLOWEST_BYTES_PER_MS;
}
