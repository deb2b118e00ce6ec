/**
 * Serves read-only clients. They never reach the API's server themselves: an allowed request is
 * sent again without its headers and body, and the response is filtered. So the rules hold on the
 * node that accepted the certificate, whichever node or release produces the response.
 */
import { type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { type Duplex, duplexPair, pipeline, Transform } from "node:stream";
import { authorizeReadOnly, type ReadOnlyRequest } from "../../api/read-only.ts";
import { JsonFilter } from "../../api/shown/json-filter.ts";
import { SHOWN_ERROR } from "../../api/shown/responses.ts";
import type { ShowRule } from "../../api/shown/rule.ts";
import type { AuditTrail } from "./audit-trail.ts";
import { getApiCaller, setApiCaller } from "./caller.ts";
import { type HttpStreamServer, serveHttpStreams } from "./http-server.ts";
import { errorReply, sendReply } from "./reply.ts";

export interface ReadOnlyProxyOptions {
  /** Hands a connection to the API's server. */
  readonly accept: (stream: Duplex) => void;
  /** Receives the writes that were denied. */
  readonly audit?: Pick<AuditTrail, "follow"> | undefined;
}

/** Headers that describe the inner connection, or the body before it was filtered. */
const DROPPED_HEADERS = new Set(["connection", "content-length", "transfer-encoding"]);

/** The server has no upgrade handler, so an upgrade request is treated like any other. */
export function createReadOnlyProxy({ accept, audit }: ReadOnlyProxyOptions): HttpStreamServer {
  return serveHttpStreams({
    handler: (incoming, response) => {
      const allowed = authorizeReadOnly(incoming.method ?? "", incoming.url ?? "/");
      if (allowed.ok) return forward(incoming, response, allowed.value, accept);
      audit?.follow(incoming, response);
      void sendReply(errorReply(403, "read-only", allowed.error), response);
    },
  });
}

function forward(
  incoming: IncomingMessage,
  response: ServerResponse,
  { url: path, rule }: ReadOnlyRequest,
  accept: ReadOnlyProxyOptions["accept"],
): void {
  const [near, far] = duplexPair();
  setApiCaller(far, getApiCaller(incoming.socket));
  response.once("close", () => {
    near.destroy();
    far.destroy();
  });
  // Ends the response after the bytes that are still buffered.
  far.once("close", () => near.push(null));
  // The cast is safe: node:http accepts any duplex stream.
  const inner = request({ method: incoming.method, path, createConnection: () => near as Socket });
  inner.on("error", () => response.destroy());
  inner.on("response", (reply) => {
    const headers = Object.entries(reply.headers).filter(([name]) => !DROPPED_HEADERS.has(name));
    const { statusCode = 500 } = reply;
    response.writeHead(statusCode, Object.fromEntries(headers));
    response.flushHeaders();
    const shown = statusCode >= 400 ? SHOWN_ERROR : rule;
    const filters = shown === "unfiltered" ? [] : [createFilterStream(shown)];
    pipeline([reply, ...filters, response], () => undefined);
  });
  accept(far);
  inner.end();
}

/** Latin-1 has one character for each byte, so a chunk may end within a character of UTF-8. */
function createFilterStream(rule: ShowRule): Transform {
  const filter = new JsonFilter(rule);
  return new Transform({
    transform: (chunk: Buffer, _encoding, done) =>
      done(null, Buffer.from(filter.push(chunk.toString("latin1")), "latin1")),
  });
}
