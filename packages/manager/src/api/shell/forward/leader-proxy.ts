/**
 * Forwards a request to the leader and relays the response. Short requests go as calls on a shared
 * link (call-client.ts). All other requests go as HTTP on their own connection. The
 * request id is sent along, so that the store can deduplicate a retry after a lost connection.
 */

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import http from "node:http";
import { FORWARDED_HEADER, NOT_LEADER_HEADER } from "@skein/common/api/manager-headers";
import type { RouteName } from "@skein/common/api/routes";
import type { RequestId } from "@skein/common/ids";
import { fail, ok } from "@skein/common/result";
import { onceClosed } from "@skein/common/system/http/disconnect";
import { REQUEST_ID_HEADER, sendBufferedReply } from "@skein/common/system/http/reply";
import { FORWARD_HEADERS_TIMEOUT_MS, FORWARD_LEADER_POLL_MS } from "../../../limits.ts";
import { NodeHttpAgent } from "../../../replication/shell/stream-agent.ts";
import type { ApiBackend } from "../backend.ts";
import type { ApiRequest } from "../request.ts";
import { LeaderCallClient } from "./call-client.ts";

/** Idle connections to the leader's API that are kept for reuse. */
const FORWARD_IDLE_CONNECTIONS_MAX = 32;
/** Concurrent connections to the leader's API. Further requests wait for a free connection. */
const FORWARD_CONNECTIONS_MAX = 512;
/**
 * A request with a larger body is forwarded to the leader on its own connection, so that it does
 * not delay small requests.
 */
const CALL_BODY_BYTES_MAX = 64 * 1024;

export type ForwardResult =
  /** The response went to the client. */
  | { readonly kind: "answered" }
  /** The leader did not execute the request. */
  | { readonly kind: "not-delivered"; readonly reason: string }
  /** The connection broke after the request was sent, so it may have been executed. */
  | { readonly kind: "broken"; readonly reason: string };

export class LeaderProxy {
  readonly #backend: ApiBackend;
  readonly #agent: NodeHttpAgent;
  readonly #calls: LeaderCallClient;

  constructor(backend: ApiBackend) {
    this.#backend = backend;
    this.#agent = new NodeHttpAgent(
      async () => {
        const stream = await backend.dialLeader();
        return stream === undefined ? fail("there is no leader") : ok(stream);
      },
      { maxSockets: FORWARD_CONNECTIONS_MAX, maxFreeSockets: FORWARD_IDLE_CONNECTIONS_MAX },
    );
    this.#calls = new LeaderCallClient(backend);
  }

  forward(request: ApiRequest, response: ServerResponse): Promise<ForwardResult> {
    const leader = this.#backend.leaderId() ?? "leader";
    const asCall = isShort(request);
    return asCall ? this.#call(leader, request, response) : this.#stream(leader, request, response);
  }

  close(): void {
    this.#agent.destroy();
    this.#calls.close();
  }

  async #call(
    leader: string,
    request: ApiRequest,
    response: ServerResponse,
  ): Promise<ForwardResult> {
    const { method, url, requestId, body } = request;
    const headers = callHeaders(request);
    const result = await this.#calls.call(leader, {
      method,
      url,
      headers,
      request: requestId,
      body,
    });
    if (result.kind !== "answer") return result;
    const { response: reply } = result;
    if (reply.notLeader === true) {
      return { kind: "not-delivered", reason: "it is no longer the leader" };
    }
    const text = decodeUtf8(reply.body);
    if (!response.destroyed) sendBufferedReply(response, { ...reply, body: text }, request);
    return { kind: "answered" };
  }

  #stream(leader: string, request: ApiRequest, response: ServerResponse): Promise<ForwardResult> {
    return new Promise((resolve) => {
      let isSent = false;
      const outgoing = http.request({
        agent: this.#agent,
        // Connections are pooled per leader, so one to a previous leader is never reused.
        host: leader,
        method: request.method,
        path: request.url,
        headers: forwardedHeaders(request, this.#backend.config.nodeId),
      });
      const abandon = (): void => void outgoing.destroy();
      response.once("close", abandon);
      outgoing.on("socket", () => {
        isSent = true;
      });
      const failed = (error: Error): void => {
        clearInterval(watch);
        response.off("close", abandon);
        resolve({ kind: isSent ? "broken" : "not-delivered", reason: error.message });
      };
      // Fail here instead of waiting for the request's error. A frozen leader opens no connection,
      // and without one Node holds the error back until the dial times out.
      const watch = this.#watch(leader, (reason) => {
        failed(reason);
        outgoing.destroy(reason);
      });
      outgoing.on("response", (incoming) => {
        clearInterval(watch);
        response.off("close", abandon);
        resolve(relay(incoming, response));
      });
      outgoing.on("error", failed);
      outgoing.end(request.body);
    });
  }

  /** Gives up on a leader that is frozen, or that is not the leader any more. */
  #watch(leader: string, abort: (reason: Error) => void): NodeJS.Timeout {
    const start = performance.now();
    return setInterval(() => {
      if (this.#backend.leaderId() !== leader) {
        abort(new Error("the leader changed before it responded"));
      } else if (performance.now() - start > FORWARD_HEADERS_TIMEOUT_MS) {
        abort(new Error(`the leader did not respond within ${FORWARD_HEADERS_TIMEOUT_MS} ms`));
      }
    }, FORWARD_LEADER_POLL_MS);
  }
}

/**
 * The routes whose response is known to fit one short message. Every other route goes as HTTP,
 * which can carry any response, so a new route works at a follower without being listed here.
 */
const SHORT_ROUTES: ReadonlySet<RouteName> = new Set([
  ...(["service", "config", "secret"] as const).flatMap(
    (kind) => [`${kind}-create`, `${kind}-inspect`, `${kind}-update`, `${kind}-remove`] as const,
  ),
  ...(["node-inspect", "node-update", "node-remove", "task-inspect"] as const),
  ...(["network-create", "network-inspect", "network-remove"] as const),
  ...(["swarm-inspect", "swarm-update"] as const),
]);

function isShort({ route, body }: ApiRequest): boolean {
  return body.length <= CALL_BODY_BYTES_MAX && SHORT_ROUTES.has(route.name);
}

function relay(incoming: IncomingMessage, response: ServerResponse): Promise<ForwardResult> {
  if (incoming.headers[NOT_LEADER_HEADER] !== undefined) {
    incoming.resume();
    incoming.socket.destroy();
    return Promise.resolve({ kind: "not-delivered", reason: "it is no longer the leader" });
  }
  return relayResponse(incoming, response).then(() => ({ kind: "answered" }));
}

/** Resolves when the response has been sent to the client, or the client has disconnected. */
export function relayResponse(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  response.writeHead(incoming.statusCode ?? 502, stripHopByHopHeaders(incoming.headers));
  response.flushHeaders();
  return new Promise((done) => {
    // Abort if the source breaks. After a clean end the client would think the body complete.
    incoming.on("error", () => response.destroy());
    incoming.on("aborted", () => response.destroy());
    onceClosed(response, () => {
      incoming.destroy();
      done();
    });
    incoming.pipe(response);
  });
}

function decodeUtf8({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("utf8");
}

function callHeaders(request: ApiRequest): Record<string, string> {
  const headers: Record<string, string> = {};
  for (const name in request.headers) {
    const value = request.headers[name];
    if (typeof value === "string" && !DROPPED_IN_CALLS.has(name)) headers[name] = value;
  }
  return headers;
}

function forwardedHeaders(request: ApiRequest, nodeId: string): http.OutgoingHttpHeaders {
  const id: RequestId = request.requestId;
  return {
    ...stripHopByHopHeaders(request.headers),
    [REQUEST_ID_HEADER]: id,
    [FORWARDED_HEADER]: nodeId,
    "content-length": request.body.length,
  };
}

/** Returns the headers without the hop-by-hop ones. */
export function stripHopByHopHeaders(headers: IncomingHttpHeaders): http.OutgoingHttpHeaders {
  const entries = Object.entries(headers).filter(([name]) => !HOP_BY_HOP.has(name));
  return Object.fromEntries(entries);
}

/** Headers about one connection, not about the request. */
const HOP_BY_HOP: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "te",
  "trailer",
  "transfer-encoding",
  "upgrade",
  "expect",
]);

/**
 * Headers that are dropped when a request is forwarded as a call (call-messages.ts). They concern
 * the connection, or the leader has no use for them.
 */
const DROPPED_IN_CALLS: ReadonlySet<string> = new Set([
  ...HOP_BY_HOP,
  "host",
  "accept",
  "accept-encoding",
  "content-length",
]);
