/**
 * Holds a node's API socket while the node leaves its cluster or its manager restarts, and queues
 * requests until they can be answered. Otherwise `docker swarm leave --force && docker swarm init`
 * would find no server.
 */

import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { request } from "node:http";
import { getApiGroupId } from "@skein/common/system/config/api-group";
import { serveUnixSocket, type UnixServer } from "@skein/common/system/http/http-server";

type Exchange = readonly [IncomingMessage, ServerResponse];

export class SocketHolder {
  readonly #waiting: Exchange[] = [];
  #server: UnixServer | undefined;
  #handler: RequestListener | undefined;
  #open = 0;

  /** Takes over the socket from its current server, a manager process that is about to exit. */
  async open(path: string): Promise<void> {
    if (this.#server !== undefined) return;
    this.#handler = undefined;
    const handler: RequestListener = (incoming, response) => this.#onRequest([incoming, response]);
    const server = await serveUnixSocket({ path, group: getApiGroupId(), handler });
    // If this fails, clients are only refused for a moment.
    if (server.ok) this.#server = server.value;
  }

  /** The callbacks for a manager process that leaves, restarts or starts serving the socket. */
  managerCallbacks(path: string, leave: () => Promise<void>) {
    type Begun = () => void;
    return {
      leave: (begun: Begun) => void this.open(path).then(begun).then(leave),
      restart: (begun: Begun) => void this.open(path).then(begun),
      serves: () => this.releaseTo(proxyTo(path)),
    };
  }

  /** Passes queued and later requests to `handler`, once another server has the socket. */
  releaseTo(handler: RequestListener): void {
    if (this.#server === undefined) return;
    this.#handler = handler;
    for (const exchange of this.#waiting.splice(0)) handler(...exchange);
    this.#maybeClose();
  }

  #onRequest(exchange: Exchange): void {
    this.#open += 1;
    // The client's next request belongs to the next server.
    exchange[1].setHeader("Connection", "close");
    exchange[1].once("close", () => {
      this.#open -= 1;
      this.#maybeClose();
    });
    if (this.#handler === undefined) this.#waiting.push(exchange);
    else this.#handler(...exchange);
  }

  #maybeClose(): void {
    if (this.#handler === undefined || this.#open > 0) return;
    // A client that has just connected may not have sent its request yet.
    const server = this.#server;
    setTimeout(() => void server?.close(), 1000).unref();
    this.#server = undefined;
  }
}

/** Proxies requests to the process that now has the socket. */
function proxyTo(socketPath: string): RequestListener {
  return (incoming, response) => {
    const { method = "GET", url = "/", headers } = incoming;
    const outgoing = request({ socketPath, method, path: url, headers }, (upstream) => {
      response.writeHead(upstream.statusCode ?? 502, upstream.headers);
      upstream.pipe(response);
    });
    outgoing.on("error", () => response.destroy());
    incoming.pipe(outgoing);
  };
}
