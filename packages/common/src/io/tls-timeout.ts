/**
 * How long a dial waits for TLS once the host has accepted the connection. A kernel accepts
 * connections for a frozen process too, so a frozen peer and a slow one look the same until then.
 */
import { DIAL_TIMEOUT_MS, HANDSHAKE_STEP_MS } from "../limits.ts";
import type { DialTarget, LinkPath } from "./network.ts";

/**
 * The users of these paths would only dial the same peer again. On the other paths a person waits
 * for the result, or another node can serve the request.
 */
const LONG_WAIT_PATHS: ReadonlySet<LinkPath> = new Set([
  "/raft",
  "/snapshot",
  "/members",
  "/gossip",
  "/stream",
  "/relay",
  "/back",
]);

export function chooseTlsTimeoutMs({ path, handshakeTimeoutMs }: DialTarget): number {
  return handshakeTimeoutMs ?? (LONG_WAIT_PATHS.has(path) ? HANDSHAKE_STEP_MS : DIAL_TIMEOUT_MS);
}
