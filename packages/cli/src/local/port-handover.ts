/**
 * Serves a local cluster's published ports on 127.0.0.1. The launcher binds each port once and
 * hands the socket to every node. All nodes accept on it, so nodes and the launcher may die in any
 * order without a connection being refused. The launcher itself accepts only once no node has the
 * socket, and then proxies to a node's own address. A port that another program holds is retried
 * until it is free.
 */

import type { ChildProcess } from "node:child_process";
import type { Server, Socket } from "node:net";
import * as net from "node:net";
import { constants } from "node:os";
import { getSystemErrorMap } from "node:util";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { wouldShadowListener } from "@skein/common/system/wildcard-port";
import { sendToNode } from "./node-process.ts";
import { PortForwarder } from "./port-forwarder.ts";

/** How often the launcher retries a published port that another program holds on 127.0.0.1. */
const HANDOVER_RETRY_MS = 2000;

export interface PortHolder {
  /** Where this node serves the port itself: "127.0.1.4". */
  readonly address: string;
  readonly child: ChildProcess;
}

interface Port {
  readonly server: Server;
  /** The bound socket. The launcher does not accept on it while a node has it. */
  readonly handle: TcpHandle;
  /** Children that were given the socket. */
  readonly given: Set<ChildProcess>;
  /**
   * Addresses of the nodes that serve the port. In some network modes (planes), an address keeps
   * serving after the node's process dies.
   */
  readonly addresses: Set<string>;
}

/** The parts that we use of Node's internal TCP handle, which has no type declarations. */
interface TcpHandle {
  close(): void;
  getsockname(into: object): number;
}

const HOST = "127.0.0.1";
const BACKLOG = 1024;

export class PortHandover {
  readonly #ports = new Map<number, Port>();
  /** The ports that each node reports it serves. */
  readonly #served = new Map<ChildProcess, { holder: PortHolder; ports: ReadonlySet<number> }>();
  /** Published ports that are not served here, with the reason. */
  readonly #failed = new Map<number, string>();
  readonly #warn: (line: string) => void;
  readonly #forwarder = new PortForwarder();
  #forwardedHosts: readonly string[] = [];
  #retry: NodeJS.Timeout | undefined;

  constructor(warn: (line: string) => void) {
    this.#warn = warn;
  }

  /** Describes the ports that cannot be served, for `skein status`. */
  problems(): readonly string[] {
    const own = [...this.#failed].map(([port, why]) => `${HOST}:${port} is not served: ${why}`);
    return [...own, ...this.#forwarder.problems()];
  }

  /** Also serves the ports at these addresses. */
  forwardFrom(hosts: readonly string[]): void {
    this.#forwardedHosts = hosts;
    this.#forward();
  }

  /** Records the full list of published ports that a node now serves. */
  onPublished(holder: PortHolder, ports: readonly number[]): void {
    this.#served.set(holder.child, { holder, ports: new Set(ports) });
    // A node closes the socket of a port that it drops. To serve it again, it needs a new copy.
    for (const [port, { given }] of this.#ports)
      if (!ports.includes(port)) given.delete(holder.child);
    for (const port of ports) {
      this.#offer(port, holder.child);
      this.#ports.get(port)?.addresses.add(holder.address);
    }
    this.#sweep();
    this.#forward();
  }

  /** Called when a node's process has exited and so holds no sockets. */
  onExit(child: ChildProcess): void {
    this.#served.delete(child);
    for (const port of this.#ports.values()) {
      port.given.delete(child);
      if (port.given.size === 0 && !port.server.listening) listen(port);
    }
    // No port is unbound here: the other nodes need the ports, and so does this one's restart.
  }

  close(): void {
    clearTimeout(this.#retry);
    for (const entry of this.#ports.values()) closePort(entry);
    this.#ports.clear();
    this.#failed.clear();
    this.#forward();
  }

  #forward(): void {
    this.#forwarder.update(this.#forwardedHosts, [...this.#ports.keys()]);
  }

  #offer(port: number, child: ChildProcess): void {
    const known = this.#ports.get(port);
    if (known === undefined) {
      if (!this.#failed.has(port)) this.#bind(port);
    } else if (!known.given.has(child)) {
      this.#give(port, known, child);
    }
  }

  #bind(port: number): void {
    const handle = bindTo(port);
    if (handle instanceof Error) return void this.#onBindError(port, handle);
    const server = net.createServer({ pauseOnConnect: true }, (socket) =>
      this.#proxy(port, socket),
    );
    server.on("error", (error) => void this.#onBindError(port, error));
    this.#ports.set(port, { server, handle, given: new Set(), addresses: new Set() });
    if (this.#failed.delete(port)) this.#warn(`${HOST}:${port} is served now`);
    for (const child of this.#listServers(port)) this.#offer(port, child);
  }

  async #onBindError(port: number, error: Error): Promise<void> {
    this.#ports.delete(port);
    this.#forward();
    const wasReported = this.#failed.has(port);
    this.#failed.set(port, error.message);
    for (const child of this.#listServers(port)) {
      sendToNode(child, { kind: "port-failed", publishedPort: port, error: error.message });
    }
    this.#retry ??= setTimeout(() => this.#retryFailed(), HANDOVER_RETRY_MS).unref();
    if (Reflect.get(error, "code") === "EADDRINUSE") {
      const [holder] = await findPortListeners(HOST, port);
      const owner = formatSocketOwner(holder);
      const reason = `${owner} listens there; the nodes' own addresses serve it`;
      if (this.#failed.has(port)) this.#failed.set(port, reason);
    }
    if (!wasReported) this.#warn(`${HOST}:${port} is not served: ${this.#failed.get(port) ?? ""}`);
  }

  #retryFailed(): void {
    this.#retry = undefined;
    for (const port of this.#failed.keys()) {
      if (this.#listServers(port).length > 0) this.#bind(port);
      else this.#failed.delete(port);
    }
    this.#forward();
  }

  #listServers(port: number): readonly ChildProcess[] {
    return [...this.#served].filter(([, { ports }]) => ports.has(port)).map(([child]) => child);
  }

  #give(port: number, entry: Port, child: ChildProcess): void {
    if (!child.connected) return;
    entry.given.add(child);
    // `send` accepts a native handle; its type declaration names only servers and sockets.
    child.send(
      { kind: "port", publishedPort: port },
      entry.handle as unknown as Server,
      (error) => {
        if (error !== null) entry.given.delete(child);
      },
    );
  }

  #proxy(port: number, client: Socket): void {
    client.on("error", () => undefined);
    const live = [...this.#served.values()]
      .filter(({ ports }) => ports.has(port))
      .map(({ holder }) => holder.address);
    const targets = [...new Set([...live, ...(this.#ports.get(port)?.addresses ?? [])])];
    const attempt = (at: number): void => {
      const address = targets[at];
      if (address === undefined) {
        client.destroy();
        return;
      }
      const upstream = net.connect({ host: address, port, allowHalfOpen: true });
      upstream.once("error", () => {
        if (upstream.bytesRead === 0 && !upstream.readableEnded) attempt(at + 1);
        else client.destroy();
      });
      upstream.once("connect", () => {
        upstream.removeAllListeners("error");
        upstream.on("error", () => client.destroy());
        client.on("close", () => upstream.destroy());
        client.pipe(upstream).pipe(client);
        client.resume();
      });
    };
    attempt(0);
  }

  /** Unbinds what no living node serves any more. */
  #sweep(): void {
    for (const [port, entry] of [...this.#ports]) {
      if (this.#listServers(port).length > 0) continue;
      closePort(entry);
      this.#ports.delete(port);
    }
    for (const port of [...this.#failed.keys()]) {
      if (this.#listServers(port).length === 0) this.#failed.delete(port);
    }
  }
}

/** Binds without listening, as Node's own cluster module does. */
function bindTo(port: number): TcpHandle | Error {
  const createHandle = Reflect.get(net, "_createServerHandle") as (
    ...at: unknown[]
  ) => TcpHandle | number;
  const handle = wouldShadowListener(port)
    ? -constants.errno.EADDRINUSE
    : createHandle(HOST, port, 4);
  // The bind defers EADDRINUSE until a later call, such as getsockname.
  const status = typeof handle === "number" ? handle : handle.getsockname({});
  if (typeof handle !== "number" && status === 0) return handle;
  if (typeof handle !== "number") handle.close();
  const [code = "", description = ""] = getSystemErrorMap().get(status) ?? [];
  return Object.assign(new Error(`listen ${code}: ${description} ${HOST}:${port}`), { code });
}

function listen({ server, handle }: Port): void {
  server.listen(handle, BACKLOG);
}

function closePort({ server, handle }: Port): void {
  if (server.listening) server.close();
  else handle.close();
}
