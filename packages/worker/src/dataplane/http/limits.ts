/** Limits of the ingress that the manual lists. */
import { getLabelDefault } from "@skein/common/model/labels/read";

/** Size of a request's headers. Node.js cannot decode a single field that is larger than this. */
export const HTTP2_HEAD_BYTES_MAX = 64 * 1024;
/** Unread bytes of one request's body. The default of 64 KiB would slow uploads from far away. */
export const HTTP2_STREAM_WINDOW_BYTES = 256 * 1024;

/** Bodies that a node buffers while they arrive. Each costs 64 KiB, and may have a file. */
export const HTTP_BUFFERED_BODIES_MAX = 4000;
/** Longest pause of a client within a request's body, as in nginx. */
export const HTTP_BODY_PAUSE_MS_MAX = 60_000;
/**
 * Further time for a client to finish a body that has its response already, as in nginx. Many read
 * only after their last write, and a close would reset them before that.
 */
export const HTTP_BODY_LINGER_MS = 30_000;

/** By default, a client's connection without a request is closed after this long. */
export const HTTP_IDLE_MS = getLabelDefault("skein.ingress.idle-timeout");
/** Size of a PROXY header from a trusted proxy, with its extensions. */
export const PROXY_HEADER_BYTES_MAX = 4096;
/** Time for a trusted proxy to send its PROXY header. It covers a retransmission. */
export const PROXY_HEADER_WITHIN_MS = 5000;

/** TLS clients that wait for a busy node to start their handshake. Each costs a few kilobytes. */
export const TLS_HANDSHAKE_QUEUE_MAX = 4000;
/** Requests that wait for a busy node to start them. Each costs a few kilobytes, and its body. */
export const HTTP_QUEUE_MAX = 10_000;
/** A request that has waited this long for the node's CPU is shed. */
export const HTTP_QUEUE_WAIT_MS_MAX = 5000;
/** The leader's probes in progress on one node. A further one is not sent. */
export const SITE_PROBES_MAX = 32;

/** A shorter response is not compressed. It fits into one packet anyway. */
export const COMPRESSED_BYTES_MIN = 512;
/** Threads of libuv that compress at once. Files, DNS and crypto keep the others. */
export const COMPRESSION_THREADS_MAX = 4;
/** Compressed blocks of assets that a node keeps, of at most 32 KiB each. */
export const COMPRESSION_CACHE_BLOCKS_MAX = 512;
/** Bytes of responses that wait to be compressed: about a tenth of a second of work. */
export const COMPRESSION_QUEUE_BYTES_MAX = 4 * 1024 * 1024;
