/**
 * Decides which upgrades pass the ingress (RFC 9110, 7.8). It relays the bytes after one unread.
 *
 * Invariant:
 * U1. No connection switches to a protocol that carries HTTP requests, because those would pass
 *     every check. Such an offer is dropped, as a server may do, so its client stays on HTTP/1.1.
 */
import type { HeaderFields } from "./http-fields.ts";
import type { RequestHead, ResponseHead } from "./http-head.ts";

/** Such as `h2c`, `h2-14`, `HTTP/2.0` or `TLS/1.2` (RFC 2817), anywhere in a list. Not `ssh2`. */
const HTTP_PROTOCOL = /(?<![a-z\d])(?:h[23]c?|s?https?|tls)(?![a-z])/i;

/** True if the task gets the offer. That needs an Upgrade field and `Connection: upgrade`. */
export function wantsUpgrade({ fields, minor }: RequestHead): boolean {
  if (minor !== 1 || fields.upgrade === undefined) return false;
  return fields.connection.includes("upgrade") && !namesHttp(fields); // U1
}

/** Why a task's response with status 101 is not followed. Undefined if it is. */
export function findSwitchError(request: RequestHead, response: ResponseHead): string | undefined {
  if (!wantsUpgrade(request)) return "the task switched protocols without an offer";
  if (namesHttp(response.fields)) return "the task switched to another version of HTTP"; // U1
  return undefined;
}

/** True for an upgrade to an unknown protocol, which may have headers that a client can forge. */
export function mayHideRequests(head: RequestHead): boolean {
  return wantsUpgrade(head) && head.fields.upgrade?.toLowerCase() !== "websocket";
}

/**
 * True if the connection to the task must end with this request. A server that declines an upgrade
 * may read its body as the next request, as uvicorn with httptools does.
 */
export function isUpgradeWithBody(head: RequestHead): boolean {
  return head.framing.kind !== "none" && wantsUpgrade(head);
}

function namesHttp({ list }: HeaderFields): boolean {
  return list.some(({ lower, value }) => lower === "upgrade" && HTTP_PROTOCOL.test(value));
}
