/**
 * Handlers that reject Docker features which this cluster lacks. The errors that managers and
 * workers share are in `UNSUPPORTED_RESPONSES`, in the common package.
 */

import { UNSUPPORTED_RESPONSES } from "@skein/common/api/unsupported";
import { errorReply, json } from "@skein/common/system/http/reply";
import type { ApiHandler } from "../handler.ts";

/** The node's worker serves `connect` and `disconnect` (local-node.ts), unless it is down. */
const NO_WORKER =
  "Cannot change the container's networks: this node's worker is not responding\n" +
  "Run: skein node ls";

const fixed =
  (status: number, code: string, message: string): ApiHandler =>
  () =>
    errorReply(status, code, message);

const nodeHandler =
  (name: keyof typeof UNSUPPORTED_RESPONSES): ApiHandler =>
  (_backend, request) => {
    const { status, body } = UNSUPPORTED_RESPONSES[name](request.subject);
    if (typeof body !== "string") return json(body, status);
    return errorReply(status, status === 404 ? "not-found" : "unsupported", body);
  };

// The cast restores the key type, which `fromEntries` loses.
const NODE_HANDLERS = Object.fromEntries(
  (Object.keys(UNSUPPORTED_RESPONSES) as (keyof typeof UNSUPPORTED_RESPONSES)[]).map((name) => [
    name,
    nodeHandler(name),
  ]),
) as Readonly<Record<keyof typeof UNSUPPORTED_RESPONSES, ApiHandler>>;

export const UNSUPPORTED_HANDLERS = {
  ...NODE_HANDLERS,
  "network-connect": fixed(503, "node-unreachable", NO_WORKER),
  "swarm-unlock": fixed(409, "not-locked", "swarm is not locked"),
} as const;
