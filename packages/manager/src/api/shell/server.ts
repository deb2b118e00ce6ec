/**
 * A manager's Engine API server. It serves this node's clients on a unix socket, and requests that
 * other managers forward over streams. A request's handler runs here if this manager leads;
 * otherwise the request is forwarded. If there is no leader, the request waits briefly for one.
 */

import { randomUUID } from "node:crypto";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import { FORWARDED_HEADER, NOT_LEADER_HEADER } from "@skein/common/api/manager-headers";
import type { RouteMatch } from "@skein/common/api/match-route";
import type { RouteName } from "@skein/common/api/routes";
import { must } from "@skein/common/assert";
import type { LinkReceiver } from "@skein/common/io/network";
import { ok, type Result } from "@skein/common/result";
import { getApiGroupId } from "@skein/common/system/config/api-group";
import { getApiCaller } from "@skein/common/system/http/caller";
import type { ListenError, UnixServer } from "@skein/common/system/http/http-server";
import { serveUnixSocket } from "@skein/common/system/http/http-server";
import {
  type BufferedReply,
  catchApiErrors,
  empty,
  errorReply,
  orThrow,
  type Reply,
  SENT_REPLY,
  sendReply,
  toBufferedReply,
} from "@skein/common/system/http/reply";
import {
  createResponseOn,
  createRouter,
  matchRequest,
  type RouteHandler,
  type RouteRequest,
  type Router,
  type RouterOptions,
  respond,
} from "@skein/common/system/http/router";
import { serveImageRoute } from "@skein/common/system/image/image-api";
import type { ImageStore } from "@skein/common/system/image/image-store";
import { serveAsRegistry } from "@skein/common/system/image/registry-server";
import { admitRequest, admitStreamedRequest, getStreamRejection } from "./admission.ts";
import type { ApiBackend } from "./backend.ts";
import { ApiAdmissionBudget } from "./budget.ts";
import type { LeaderCall, LeaderCallResponse } from "./forward/call-messages.ts";
import { createLeaderCallReceiver } from "./forward/call-server.ts";
import { LeaderRouter } from "./forward/leader-router.ts";
import type { ApiHandler } from "./handler.ts";
import { type ApiHandlers, createHandlers } from "./handlers.ts";
import { ImageEvictor } from "./image-evictor.ts";
import { ImagePruner, withRunningImages } from "./image-pruner.ts";
import {
  prepareRequestImages,
  serveImageLookup,
  withoutRegistryLogins,
  writesImages,
} from "./prepare-images.ts";
import type { ApiRequest } from "./request.ts";
import { discardBody, getObjectName, readApiBody, readRequestId } from "./request.ts";
import { BundleUploads } from "./routes/bundle-uploads.ts";
import { EventHub } from "./routes/events.ts";
import { SlowReaderLimiter, STREAM_ROUTES } from "./slow-readers.ts";
import { serveBridgeNetwork, withOriginNode } from "./workers/local-node.ts";
import { TaskProxy } from "./workers/task-proxy.ts";

export interface ServeApiOptions {
  readonly backend: ApiBackend;
  /** Path of the socket. If another process serves this path, it is taken over. */
  readonly path: string;
}

export interface ApiServer extends UnixServer {
  /** Accepts the calls of another manager (`/calls`). */
  calls(): LinkReceiver;
}

export async function serveApi(options: ServeApiOptions): Promise<Result<ApiServer, ListenError>> {
  const api = new ManagerApi(options.backend);
  const { handler, onUpgrade } = api;
  const server = await serveUnixSocket({
    path: options.path,
    group: getApiGroupId(),
    handler,
    onUpgrade,
  });
  if (!server.ok) {
    api.close();
    return server;
  }
  const { accept, close } = server.value;
  const closeAll = (): Promise<void> => {
    api.close();
    return close();
  };
  return ok({ accept, close: closeAll, calls: () => createLeaderCallReceiver(api.handleCall) });
}

/** Routes and handles requests. The server owns the connections. */
export class ManagerApi {
  readonly #evictor: ImageEvictor;
  readonly #backend: ApiBackend;
  readonly #events: EventHub;
  readonly #budget: ApiAdmissionBudget;
  readonly #readers: SlowReaderLimiter;
  readonly #leader: LeaderRouter;
  readonly #tasks: TaskProxy;
  readonly #handlers: ApiHandlers;
  readonly #router: Router;
  readonly #pruner: ImagePruner | undefined;
  readonly #connections = new Set<Duplex>();

  constructor(backend: ApiBackend) {
    this.#backend = backend;
    this.#budget = new ApiAdmissionBudget(backend.metrics);
    this.#readers = new SlowReaderLimiter(backend);
    this.#events = new EventHub(backend, this.#budget);
    this.#leader = new LeaderRouter(backend);
    this.#tasks = new TaskProxy(backend);
    this.#handlers = createHandlers(this.#events);
    const uploads = new BundleUploads(backend);
    const proxy = this.#streamed(async (request) => {
      await this.#tasks.serve(request, request.incoming, request.response);
      return SENT_REPLY;
    });
    const upload = this.#streamed(async ({ incoming, response, query }) => {
      await uploads.serve(incoming, response, query.get("base") ?? undefined);
      return SENT_REPLY;
    });
    const { images } = backend;
    this.#evictor = new ImageEvictor(backend);
    this.#pruner = images && new ImagePruner(backend, images);
    const serveImages = (store: ImageStore) =>
      this.#streamed((request) => {
        const countsUsers = ["image-prune", "image-usage", "image-evict"].includes(
          request.route.name,
        );
        return serveImageRoute(
          countsUsers ? withRunningImages(backend, store, this.#evictor) : store,
          request,
        );
      });
    this.#router = createRouter({
      scopes: {
        task: proxy,
        here: proxy,
        upload,
        ...(images && { images: serveImages(images) }),
      },
      fallback: (request) => this.#serveBuffered(request),
      onBug: this.#onBug,
    });
  }

  readonly handler: RequestListener = (incoming, response) => {
    const { images } = this.#backend;
    const { socket } = incoming;
    if (!this.#connections.has(socket)) {
      this.#connections.add(socket);
      socket.once("close", () => this.#connections.delete(socket));
    }
    if (incoming.method === "OPTIONS") return void sendReply(empty(), response);
    if (images === undefined || incoming.url?.startsWith("/v2/") !== true) {
      return this.#router.handler(incoming, response);
    }
    const serveRegistry = async (): Promise<Reply> => {
      const rejection = await admitStreamedRequest(
        this.#backend,
        this.#budget,
        "registry",
        incoming,
      );
      if (rejection === undefined && !response.destroyed)
        await serveAsRegistry(images, incoming, response);
      return rejection ?? SENT_REPLY;
    };
    void respond({ response }, serveRegistry, this.#onBug);
  };

  /** Handles an HTTP upgrade request. A route that offers no upgrade gets a normal response. */
  readonly onUpgrade = (incoming: IncomingMessage, socket: Duplex, head: Buffer): void => {
    socket.on("error", () => socket.destroy());
    const match = matchRequest(incoming.method ?? "GET", incoming.url ?? "/");
    if (!match.ok || !isProxied(match.value)) {
      this.handler(incoming, createResponseOn(socket, incoming));
      return;
    }
    if (head.length > 0) socket.unshift(head);
    const upgrade = async (): Promise<number> => {
      await this.#budget.turn(match.value.route.name);
      return socket.destroyed ? 0 : this.#tasks.upgrade(match.value, incoming, socket);
    };
    upgrade().then(
      (status) => this.#backend.audit?.upgraded(incoming, status),
      (error: unknown) => {
        const reply = errorReply(500, "bug", this.#reportBug(error, "none"));
        void sendReply(reply, createResponseOn(socket, incoming));
      },
    );
  };

  /** Handles a call from another manager. It is served or rejected here, never forwarded again. */
  readonly handleCall = async (call: LeaderCall): Promise<LeaderCallResponse> => {
    const reply = await this.#serveCall(call).catch((error: unknown) =>
      toBufferedReply(errorReply(500, "bug", this.#reportBug(error, "call"))),
    );
    if (reply === undefined) {
      return { id: call.id, notLeader: true, status: 0, headers: {}, body: Buffer.alloc(0) };
    }
    const { status, headers, body } = reply;
    return { id: call.id, status, headers, body: Buffer.from(body) };
  };

  close(): void {
    this.#events.close();
    this.#readers.close();
    this.#leader.close();
    this.#tasks.close();
    this.#pruner?.close();
    this.#evictor.close();
  }

  /** Serves a request whose body is read whole, here or on the leader. */
  async #serveBuffered(routed: RouteRequest): Promise<Reply> {
    const { incoming, response, route } = routed;
    const audited = this.#backend.audit?.follow(incoming, response);
    const rejection = this.#checkRoute(routed);
    if (rejection !== undefined) return rejection;
    const { method = "GET", url = "/", headers } = incoming;
    const requestId = orThrow(readRequestId(headers, () => this.#backend.newId()));
    // Node-local routes need no body. Do not buffer a build context only to reject it.
    const hasBody = route.scope === "cluster" || ["swarm-init", "swarm-join"].includes(route.name);
    if (!hasBody) discardBody(incoming);
    const body = hasBody ? orThrow(await readApiBody(incoming, routed)) : Buffer.alloc(0);
    const request = this.#buildRequest(routed, { method, url, headers, body, requestId });
    routed.context = request;
    if (audited !== undefined) audited.name = getObjectName(request);
    const reply =
      (await admitRequest(this.#backend, request, "arrival")) ??
      (await serveBridgeNetwork(this.#backend, request)) ??
      (await this.#dispatch(withOriginNode(this.#backend, request), response));
    if (reply === undefined) return SENT_REPLY;
    this.#count(request, reply);
    // This process may be about to exit. The client's next request must go to its successor.
    const hasLeft = route.name === "swarm-leave" && reply.kind !== "error";
    if (route.name === "swarm-init" || hasLeft) response.setHeader("Connection", "close");
    // docker-py keeps a connection for each path, and would reach this manager again.
    for (const other of hasLeft ? this.#connections : []) {
      if (other !== incoming.socket) other.destroy();
    }
    return reply;
  }

  /** Wraps a handler that reads the body itself, so that the request is audited and admitted. */
  #streamed(handle: RouteHandler): RouteHandler {
    return async (request) => {
      const { incoming, response, route } = request;
      this.#backend.audit?.follow(incoming, response);
      const rejection =
        this.#checkRoute(request) ??
        (await admitStreamedRequest(this.#backend, this.#budget, route.name, incoming));
      return rejection ?? (response.destroyed ? SENT_REPLY : handle(request));
    };
  }

  /** Returns the error for a route that this caller cannot use now. */
  #checkRoute({ route: { name, scope }, incoming, response }: RouteRequest): Reply | undefined {
    if (name === "skein-ca" && getApiCaller(incoming.socket).kind !== "manager") {
      return errorReply(
        403,
        "managers-only",
        "Cannot issue a certificate: only managers may request one",
      );
    }
    if (STREAM_ROUTES.has(name) && !this.#readers.add(name, response)) {
      return getStreamRejection(this.#backend, name);
    }
    if (scope === "images" && this.#backend.images === undefined && !(name in this.#handlers)) {
      return errorReply(501, "unsupported", "Cannot use images: this manager has no image store");
    }
    return undefined;
  }

  /** Resolves to undefined if this manager is not the leader. Nothing was done in that case. */
  async #serveCall(call: LeaderCall): Promise<BufferedReply | undefined> {
    const { method, url, headers, request: requestId } = call;
    const match = matchRequest(method, url);
    if (!match.ok) return toBufferedReply({ kind: "error", error: match.error });
    if (!this.#backend.isLeader()) return undefined;
    const body = Buffer.from(call.body.buffer, call.body.byteOffset, call.body.byteLength);
    const request = this.#buildRequest(match.value, { method, url, headers, body, requestId });
    const reply =
      (await admitRequest(this.#backend, request, "arrival")) ??
      (await getHandler(this.#handlers, request.route.name)(this.#backend, request));
    if (reply.kind === "no-leader") return undefined;
    this.#count(request, reply);
    return (
      toBufferedReply(reply) ??
      toBufferedReply(errorReply(500, "bug", `Cannot stream ${request.route.path} in a call`))
    );
  }

  /** Copies field by field, because spreading both objects costs microseconds per request. */
  #buildRequest(
    { route, subject, apiVersion, query }: Pick<ApiRequest, keyof RouteMatch | "query">,
    {
      method,
      url,
      headers,
      body,
      requestId,
    }: Omit<ApiRequest, keyof RouteMatch | "query" | "budget">,
  ): ApiRequest {
    const budget = this.#budget;
    return { route, subject, apiVersion, method, url, headers, query, body, requestId, budget };
  }

  /** The reply to send; undefined when the leader's response has already been sent. */
  async #dispatch(request: ApiRequest, response: ServerResponse): Promise<Reply | undefined> {
    const handler = getHandler(this.#handlers, request.route.name);
    if (request.route.name === "distribution")
      return serveImageLookup(this.#backend, handler, request, response);
    if (request.route.scope !== "cluster") return handler(this.#backend, request);
    if (request.headers[FORWARDED_HEADER] !== undefined) {
      return this.#serveForwarded(handler, request, response);
    }
    const error = writesImages(request)
      ? await prepareRequestImages(this.#backend, request, response)
      : undefined;
    return error ?? this.#leader.serve(handler, withoutRegistryLogins(request), response);
  }

  /** Guards against loops: if this manager does not lead, it tells the forwarder to retry. */
  async #serveForwarded(
    handler: ApiHandler,
    request: ApiRequest,
    response: ServerResponse,
  ): Promise<Reply> {
    const reply: Reply = this.#backend.isLeader()
      ? await handler(this.#backend, request)
      : { kind: "no-leader" };
    if (reply.kind === "no-leader") response.setHeader(NOT_LEADER_HEADER, "1");
    return reply;
  }

  #count(request: ApiRequest, reply: Reply): void {
    const status =
      reply.kind === "error" ? reply.error.status : reply.kind === "json" ? reply.status : 200;
    const labels = { route: request.route.name, status: String(status) };
    this.#backend.metrics.count("skein_api_requests_total", 1, labels);
  }

  readonly #onBug: RouterOptions["onBug"] = (error, context) =>
    this.#reportBug(error, context?.route.name ?? "none");

  /** Logs and counts a handler's exception. Returns the message for the client. */
  #reportBug(error: unknown, route: string): string {
    const id = randomUUID();
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#backend.metrics.count("skein_api_bugs_total", 1, { route });
    this.#backend.log.write("error", "bug in an API handler", { id, route, error: text });
    return `Cannot handle the request: a bug in Skein, logged by this manager as ${id}`;
  }
}

/** Whether the route is proxied to a node's worker instead of being answered by a manager. */
function isProxied({ route }: RouteMatch): boolean {
  return route.scope === "task" || route.scope === "here";
}

/** Task routes have no handler: they were proxied to the task's node before this is called. */
function getHandler(handlers: ApiHandlers, name: RouteName): ApiHandler {
  const all: Partial<Record<RouteName, ApiHandler>> = handlers;
  const handler = must(all[name], `a handler for ${name}`);
  return (backend, request) => catchApiErrors(() => handler(backend, request));
}
