/**
 * The router of every Engine API socket: a manager's, a worker's and a standalone node's. It finds
 * a request's handler in a table, and sends the reply or the error that the handler throws.
 */

import { type IncomingMessage, type RequestListener, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { Duplex, Readable } from "node:stream";
import { apiError, type Checked } from "../../api/api-error.ts";
import { API_RESPONSE_HEADERS } from "../../api/api-version.ts";
import { type ListFilters, parseFilters } from "../../api/filters.ts";
import { matchRoute, type RouteMatch } from "../../api/match-route.ts";
import { readQueryParameters } from "../../api/parameters.ts";
import { isTruthyParameter } from "../../api/query.ts";
import type { RouteName, RouteScope } from "../../api/routes.ts";
import { EXEC_BODY_BYTES_MAX } from "../../limits.ts";
import { fail, ok } from "../../result.ts";
import { readBody, takeBytes } from "./http-server.ts";
import type { Reply, ReplyContext } from "./reply.ts";
import { beginStream, catchApiErrors, errorReply, orThrow, sendReply } from "./reply.ts";

/** A request whose route is known and whose body is still unread. */
export interface RouteRequest extends RouteMatch {
  readonly query: URLSearchParams;
  readonly incoming: IncomingMessage;
  readonly response: ServerResponse;
  /** The raw connection, if the client sent `Connection: Upgrade`. */
  readonly upgrade: Duplex | undefined;
  /** A manager's handler sets this once the request has its id. */
  context: ReplyContext | undefined;
}

export type RouteHandler = (request: RouteRequest) => Reply | Promise<Reply>;
export type RouteHandlers = Readonly<Partial<Record<RouteName, RouteHandler>>>;

export interface RouterOptions {
  readonly handlers?: RouteHandlers;
  /** Serves the routes of a scope that have no handler of their own. */
  readonly scopes?: Readonly<Partial<Record<RouteScope, RouteHandler>>>;
  /** Serves all other routes. Without it they get 404. */
  readonly fallback?: RouteHandler;
  /** Receives an unexpected exception, and returns the message for the client. */
  readonly onBug: (error: unknown, context: ReplyContext | undefined) => string;
}

export interface Router {
  readonly handler: RequestListener;
  readonly onUpgrade: (incoming: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

export const NOT_FOUND_REPLY = errorReply(404, "no-route", "page not found");

export function createRouter(options: RouterOptions): Router {
  const { handlers = {}, scopes = {}, fallback = () => NOT_FOUND_REPLY, onBug } = options;
  const serve = (incoming: IncomingMessage, response: ServerResponse, upgrade?: Duplex): void => {
    const match = matchRequest(incoming.method ?? "GET", incoming.url ?? "/");
    if (!match.ok) return void sendReply({ kind: "error", error: match.error }, response);
    const { route, subject, apiVersion, query } = match.value;
    const request = {
      route,
      subject,
      apiVersion,
      query,
      incoming,
      response,
      upgrade,
      context: undefined,
    };
    const handle = handlers[route.name] ?? scopes[route.scope] ?? fallback;
    void respond(request, () => handle(request), onBug);
  };
  return {
    handler: (incoming, response) => serve(incoming, response),
    onUpgrade: (incoming, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      socket.on("error", () => socket.destroy());
      serve(incoming, createResponseOn(socket, incoming), socket);
    },
  };
}

/** Runs a handler and sends its reply. An exception fails the request, but not the process. */
export async function respond(
  request: Pick<RouteRequest, "response"> & Partial<Pick<RouteRequest, "context">>,
  handle: () => Reply | Promise<Reply>,
  onBug: RouterOptions["onBug"],
): Promise<void> {
  try {
    await sendReply(await catchApiErrors(handle), request.response, request.context);
  } catch (error) {
    const reply = errorReply(500, "bug", onBug(error, request.context));
    await sendReply(reply, request.response, request.context);
  }
}

/** Finds the route of a URL, and the query parameters that this route knows. */
export function matchRequest(
  method: string,
  url: string,
): Checked<RouteMatch & { readonly query: URLSearchParams }> {
  const at = url.indexOf("?");
  const match = matchRoute(method, at < 0 ? url : url.slice(0, at));
  if (!match.ok) return fail({ code: "no-route", ...match.error });
  const { route, subject, apiVersion } = match.value;
  const query = readQueryParameters(route, at < 0 ? "" : url.slice(at + 1));
  return ok({ route, subject, apiVersion, query });
}

/** Reads a boolean query parameter as Docker does: anything but a "no" is true. */
export function hasQueryFlag({ query }: Pick<RouteRequest, "query">, name: string): boolean {
  return isTruthyParameter(query.get(name) ?? undefined);
}

/** Throws an `ApiException` for a filter that is not in `known`. */
export function requireFilters(
  { query }: Pick<RouteRequest, "query">,
  known: readonly string[],
): ListFilters {
  return orThrow(parseFilters(query.get("filters") ?? undefined, known));
}

/** Reads the whole body. Throws an `ApiException` if it is too long or incomplete. */
export async function requireBody(
  { incoming, upgrade }: RouteRequest,
  maxBytes = EXEC_BODY_BYTES_MAX,
): Promise<Buffer> {
  return orThrow(
    await (upgrade ? readUpgradeBody(incoming, upgrade, maxBytes) : readBody(incoming, maxBytes)),
  );
}

/**
 * Sends a success response and returns the raw connection. It is bidirectional if the client asked
 * for an upgrade, and write-only otherwise. The handler then returns `SENT_REPLY`.
 */
export function hijackConnection({ response, upgrade }: RouteRequest, contentType: string): Duplex {
  if (upgrade === undefined) {
    beginStream(response, contentType);
    return Duplex.from({ readable: Readable.from([]), writable: response });
  }
  response.detachSocket(upgrade as Socket);
  const headers = { "Content-Type": contentType, Connection: "Upgrade", Upgrade: "tcp" };
  const lines = Object.entries({ ...headers, ...API_RESPONSE_HEADERS }).map(
    ([name, value]) => `${name}: ${value}\r\n`,
  );
  upgrade.write(`HTTP/1.1 101 UPGRADED\r\n${lines.join("")}\r\n`);
  return upgrade;
}

/** Node.js leaves the body of an upgrade request in the socket: read Content-Length bytes. */
export async function readUpgradeBody(
  incoming: IncomingMessage,
  socket: Duplex,
  maxBytes = EXEC_BODY_BYTES_MAX,
): Promise<Checked<Buffer>> {
  const length = Number(incoming.headers["content-length"] ?? 0);
  if (incoming.headers["transfer-encoding"] !== undefined) {
    const message = "a request that upgrades its connection must declare Content-Length";
    return apiError(411, "length-required", message);
  }
  if (!Number.isInteger(length) || length > maxBytes) {
    return apiError(413, "body-too-large", `the request body is longer than ${maxBytes} bytes`);
  }
  const bytes = await takeBytes(socket, length);
  if (bytes !== undefined) return ok(bytes);
  return apiError(400, "body-aborted", "the request ended before its body did");
}

/** Creates a plain HTTP response on a connection that asked for an upgrade. */
export function createResponseOn(stream: Duplex, incoming: IncomingMessage): ServerResponse {
  const response = new ServerResponse(incoming);
  response.shouldKeepAlive = false;
  // The cast is safe: only the stream's writing side is used.
  response.assignSocket(stream as Socket);
  response.on("finish", () => {
    response.detachSocket(stream as Socket);
    stream.end();
  });
  return response;
}
