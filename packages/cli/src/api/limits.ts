/** Limits of the API client and of the commands that follow the live stream, with reasons. */

/** A manager's stream sends a line every second. After this silence, the client reconnects. */
export const LIVE_STREAM_TIMEOUT_MS = 2500;
/** The pause between two attempts to connect to a manager's live stream. */
export const STREAM_RETRY_MS = 250;
/** After a refused or broken connection, a request is repeated this long with the same key. */
export const REQUEST_RETRY_MS = 3000;
