// Outbound connections of containers
/** An outbound connection fails when its server has acknowledged nothing for this long. */
export const OUTBOUND_TIMEOUT_MS = 70_000;
