/** Decides which requests go to another node together with the ping that checks it. */
import { bodyBytes } from "./http-fields.ts";
import type { RequestHead } from "./http-head.ts";

/** A request has left a silent node by then: its link misses a ping, and a tick follows. */
const SILENT_MOVE_MS = 4000;

/** Such a request can still move to another task if the node turns out to be silent. */
export function mayGoWithPing({ method, framing }: RequestHead, answerWithinMs: number): boolean {
  if (method !== "GET" && method !== "HEAD") return false;
  if (bodyBytes(framing) !== 0) return false;
  const hasNoTimeout = answerWithinMs === 0;
  return hasNoTimeout || answerWithinMs > SILENT_MOVE_MS;
}
