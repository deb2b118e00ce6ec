/**
 * Serves a local cluster's published TCP ports on 127.0.0.1, or on their own loopback address. The
 * launcher binds each port once and hands the socket to the entry nodes. They all accept on it, so
 * nodes and the launcher may die in any order without a connection being refused.
 */

import type { ChildProcess } from "node:child_process";
import { unlinkSync } from "node:fs";
import type * as net from "node:net";
import { constants } from "node:os";
import { join } from "node:path";
import { getSystemErrorMap } from "node:util";
import { formatHostPrefix } from "@skein/common/model/port-address";
import { type BoundHandle, bindWithoutListening } from "@skein/common/system/bound-socket";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { wouldShadowListener } from "@skein/common/system/wildcard-port";
import { sendToNode } from "./node-process.ts";
import { describeUnservedPort, type UnservedPort } from "./unserved-port.ts";

/** A node's published ports, each with its address if it is a loopback port. */
export type ServedPorts = ReadonlyMap<number, string | undefined>;

interface Port {
  readonly loopback: string | undefined;
  /** The bound socket, on which the launcher never accepts. */
  handle?: BoundHandle;
  /** Why it is not bound. */
  problem?: UnservedPort;
  /** Set while the launcher accepts on a copy of the socket (port-takeover.ts). */
  server?: net.Server;
  /** The entry nodes. They have the socket, unless the launcher accepts for them. */
  readonly given: Set<ChildProcess>;
}

export interface BoundPort {
  readonly host: string;
  readonly port: number;
  readonly handle: BoundHandle;
}

const HOST = "127.0.0.1";

export class PortHandover {
  readonly #ports = new Map<number, Port>();
  readonly #served = new Map<ChildProcess, ServedPorts>();
  readonly #stateDir: string;
  readonly #warn: (line: string) => void;

  constructor(stateDir: string, warn: (line: string) => void) {
    this.#stateDir = stateDir;
    this.#warn = warn;
  }

  /** Describes the ports that cannot be served, for `skein status`. */
  listUnserved(): readonly UnservedPort[] {
    return [...this.#ports.values()].flatMap(({ problem }) => problem ?? []);
  }

  /** The bound ports that may be exposed. One node that knows a port as loopback forbids that. */
  listPublicPorts(): readonly number[] {
    return [...this.#ports].flatMap(([port, { handle, loopback }]) => {
      const isLoopback = loopback ?? [...this.#served.values()].some((ports) => ports.get(port));
      return handle && !isLoopback ? port : [];
    });
  }

  /** Records all published ports that a node now serves. Undefined: its process has exited. */
  setServed(child: ChildProcess, ports: ServedPorts | undefined): void {
    if (ports === undefined) this.#served.delete(child);
    else this.#served.set(child, ports);
    // A node closes the socket of a port that it drops. To serve it again, it needs a new copy.
    for (const port of this.#ports.keys())
      if (!this.#serves(child, port)) this.#ports.get(port)?.given.delete(child);
  }

  /** Binds the ports that these nodes serve, and hands them over. */
  offer(children: readonly ChildProcess[]): void {
    for (const child of children) {
      for (const [port, loopback] of this.#served.get(child) ?? []) {
        if (!this.#ports.has(port)) this.#bind(port, { loopback, given: new Set() });
        if (this.#serves(child, port)) this.#give(port, child);
      }
    }
  }

  /** Takes a node's sockets back. Returns false if it has none. */
  maybeWithdraw(child: ChildProcess): boolean {
    const held = [...this.#ports.values()].filter(({ given }) => given.delete(child));
    if (held.length > 0) sendToNode(child, { kind: "withdraw" });
    return held.length > 0;
  }

  findBound(port: number): BoundPort | undefined {
    const { handle, loopback = HOST } = this.#ports.get(port) ?? {};
    return handle && { host: loopback, port, handle };
  }

  listEntries(port: number): readonly ChildProcess[] {
    return [...(this.#ports.get(port)?.given ?? [])];
  }

  /** Leaves the socket to `server`, which accepts on a copy. The nodes keep their clients. */
  takeOver(port: number, handle: BoundHandle, server: net.Server): void {
    const entry = this.#ports.get(port);
    if (entry?.handle !== handle) return void server.close();
    entry.server = server;
    for (const child of entry.given) sendToNode(child, { kind: "withdraw", ports: [port] });
  }

  /** The next `offer` gives those sockets to the nodes again. */
  endTakeover(): void {
    for (const entry of this.#ports.values()) {
      if (entry.server === undefined) continue;
      entry.server.close();
      delete entry.server;
      entry.given.clear();
    }
  }

  /** Unbinds what none of these nodes serves. */
  retain(children: readonly ChildProcess[]): void {
    for (const port of this.#ports.keys())
      if (!children.some((child) => this.#serves(child, port))) this.#unbind(port);
  }

  /** Retries failed ports, and unbinds those whose nodes have all died, so that no client waits. */
  async check(): Promise<void> {
    for (const [port, entry] of this.#ports) {
      const isServed = () => [...this.#served.keys()].some((child) => this.#serves(child, port));
      if (entry.handle === undefined) this.#bind(port, entry);
      if (isServed()) continue;

      // A data plane process outlives its agent, and the port could not be bound again beside it.
      const owners = await findPortListeners(entry.loopback ?? HOST, port);
      const isHeld = entry.handle && owners.some((owner) => owner.process?.pid !== process.pid);
      if (!isHeld && !isServed()) this.#unbind(port);
    }
  }

  #serves(child: ChildProcess, port: number): boolean {
    const ports = this.#served.get(child);
    return ports?.has(port) === true && ports.get(port) === this.#ports.get(port)?.loopback;
  }

  #bind(port: number, entry: Port): void {
    this.#ports.set(port, entry);
    const host = entry.loopback ?? HOST;
    const handle = bindLoopbackPort(host, port);
    if (handle instanceof Error) return void this.#onBindError(port, entry, handle);

    if (entry.problem !== undefined) this.#warn(`${formatHostPrefix(host)}${port} is served now`);
    entry.handle = handle;
    delete entry.problem;
  }

  #unbind(port: number): void {
    this.#ports.get(port)?.server?.close();
    this.#ports.get(port)?.handle?.close();
    this.#ports.delete(port);
    try {
      unlinkSync(join(this.#stateDir, `turns-${port}`));
    } catch {
      // The nodes create their shared round-robin counter only once they have the socket.
    }
  }

  async #onBindError(port: number, entry: Port, error: Error): Promise<void> {
    const host = entry.loopback ?? HOST;
    const address = `${formatHostPrefix(host)}${port}`;
    const wasReported = entry.problem !== undefined;
    entry.problem ??= describeUnservedPort(address, error.message);

    if (Reflect.get(error, "code") === "EADDRINUSE") {
      const [owner] = await findPortListeners(host, port);
      if (entry.handle !== undefined) return;
      const others = entry.loopback ? "" : "; the nodes' own addresses serve it";
      entry.problem = describeUnservedPort(
        address,
        `${formatSocketOwner(owner)} listens there${others}`,
      );
    }
    if (!wasReported) this.#warn(entry.problem.problem);
  }

  #give(port: number, child: ChildProcess): void {
    const entry = this.#ports.get(port);
    if (entry?.handle === undefined || entry.given.has(child) || !child.connected) return;
    entry.given.add(child);
    if (entry.server !== undefined) return;
    // `send` accepts a native handle; its type declaration names only servers and sockets.
    const handle = entry.handle as unknown as net.Server;
    child.send({ kind: "port", publishedPort: port }, handle, (error) => {
      if (error !== null) entry.given.delete(child);
    });
  }
}

export function bindLoopbackPort(host: string, port: number): BoundHandle | Error {
  const bound = wouldShadowListener(port)
    ? -constants.errno.EADDRINUSE
    : bindWithoutListening(host, port);
  if (typeof bound !== "number") return bound;
  const [code = "", description = ""] = getSystemErrorMap().get(bound) ?? [];
  return Object.assign(new Error(`listen ${code}: ${description} ${host}:${port}`), { code });
}
