/**
 * `skein up --listen` forwards published TCP ports from other addresses of this machine to
 * 127.0.0.1. Each address gets its own socket: a wildcard would take the port from the nodes.
 */

import { connect, createServer, type Server, type Socket } from "node:net";
import { describeUnservedPort, type UnservedPort } from "./unserved-port.ts";

const LOCALHOST = "127.0.0.1";

export class PortForwarder {
  /** Both are keyed by "host:port". */
  readonly #servers = new Map<string, Server>();
  readonly #failed = new Map<string, string>();

  listUnserved(): readonly UnservedPort[] {
    return [...this.#failed].map(([address, reason]) => describeUnservedPort(address, reason));
  }

  /** The cluster itself must hold `ports` on 127.0.0.1, or another program would be exposed. */
  update(hosts: readonly string[], ports: readonly number[]): void {
    const wanted = new Map(
      hosts.flatMap((host) => ports.map((port) => [`${host}:${port}`, { host, port }])),
    );
    for (const [address, server] of this.#servers) {
      if (wanted.has(address) && !this.#failed.has(address)) continue;
      server.close();
      this.#servers.delete(address);
    }
    for (const address of this.#failed.keys())
      if (!wanted.has(address)) this.#failed.delete(address);
    for (const [address, { host, port }] of wanted) {
      if (this.#servers.has(address)) continue;
      const options = { allowHalfOpen: true, noDelay: true };
      const server = createServer(options, (client) =>
        // The source is not 127.0.0.1, which a program may trust.
        splice(client, connect({ ...options, host: LOCALHOST, port, localAddress: host })),
      );
      server.on("listening", () => this.#failed.delete(address));
      server.on("error", (error) => this.#failed.set(address, error.message));
      this.#servers.set(address, server.listen({ host, port }));
    }
  }
}

function splice(client: Socket, upstream: Socket): void {
  client.on("error", () => upstream.destroy());
  upstream.on("error", () => client.destroy());
  // An idle client must not keep the launcher alive after `down`.
  client.unref().pipe(upstream.unref()).pipe(client);
}
