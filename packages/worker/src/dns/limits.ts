/** Limits of the DNS server that the manual lists. */

/** Forwarded queries in flight. Each has a socket. */
export const DNS_FORWARDS_MAX = 1024;
/** How long a further query waits for room. C libraries give up after 5 s. */
export const DNS_WAIT_MS_MAX = 2000;
/** TCP connections of DNS clients. Further ones are closed. */
export const DNS_CONNECTIONS_MAX = 64;
