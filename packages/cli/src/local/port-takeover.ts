/**
 * For a time, the launcher accepts on some published ports in place of the entry nodes. The socket
 * stays open throughout, so the change refuses no client, and open connections go on.
 */
import { type ChildProcess, spawn } from "node:child_process";
import type { Server, Socket } from "node:net";
import { fail, ok, type Result } from "@skein/common/result";
import type { BoundHandle } from "@skein/common/system/bound-socket";
import { pollUntil } from "@skein/common/system/poll";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { READY_POLL_MS } from "../limits.ts";
import {
  acceptUnread,
  type ConnectionHandover,
  QUEUED_CONNECTIONS_MAX,
} from "./connection-handover.ts";
import { isRunning } from "./node-state.ts";
import type { PortHandover } from "./port-handover.ts";

/** The nodes close their sockets in milliseconds, unless the machine is overloaded. */
const TAKEOVER_TIMEOUT_MS = 10_000;

export interface PortTakeoverDeps {
  readonly handover: PortHandover;
  readonly connections: ConnectionHandover;
  /** Gives the ports to the entry nodes. */
  readonly balance: () => void;
}

export class PortTakeover {
  readonly #deps: PortTakeoverDeps;
  /** Clients that wait for an entry node, as they would in the listen queue. */
  #waiting: { readonly socket: Socket; readonly port: number }[] = [];
  #turn = 0;

  constructor(deps: PortTakeoverDeps) {
    this.#deps = deps;
  }

  /** Succeeds once no other process accepts on these ports. Call `end` in any case. */
  async begin(
    ports: readonly number[],
    onClient: (socket: Socket, port: number) => void,
  ): Promise<Result<undefined, string>> {
    const { handover } = this.#deps;
    const bound = ports.flatMap((port) => handover.findBound(port) ?? []);
    const copies = await copyHandles(bound.map(({ handle }) => handle));
    const servers = bound.map(({ port, handle }, at): Server | undefined => {
      const copy = copies[at];
      const server = copy && acceptUnread(copy, (socket) => onClient(socket, port));
      if (server !== undefined) handover.takeOver(port, handle, server);
      return server;
    });
    if (servers.includes(undefined)) return fail("the launcher cannot accept on the ports");

    for (const { host, port } of bound) {
      const findOther = async () =>
        (await findPortListeners(host, port)).find((owner) => owner.process?.pid !== process.pid);
      const poll = { timeoutMs: TAKEOVER_TIMEOUT_MS, intervalMs: READY_POLL_MS };
      const other = await pollUntil(findOther, { isDone: (owner) => !owner, ...poll });
      if (other) return fail(`${formatSocketOwner(other)} still accepts on port ${port}`);
    }
    return ok(undefined);
  }

  end(): void {
    this.#deps.handover.endTakeover();
    this.#deps.balance();
  }

  /** Passes a client to an entry node, which balances it as usual. */
  pass(socket: Socket, port: number): void {
    const { connections, handover } = this.#deps;
    const child = this.#chooseEntry(handover.listEntries(port));
    const wait = (): void => {
      const hasRoom = this.#waiting.length < QUEUED_CONNECTIONS_MAX;
      if (hasRoom && handover.findBound(port)) this.#waiting.push({ socket, port });
      else socket.resetAndDestroy();
    };
    if (child === undefined) wait();
    else connections.pass(child, socket, { kind: "connection", publishedPort: port }, wait);
  }

  /** Call when the entry nodes may have changed. */
  passWaiting(): void {
    for (const { socket, port } of this.#waiting.splice(0)) this.pass(socket, port);
  }

  /** The nodes take turns. One that is behind gets no more, as it would not accept either. */
  #chooseEntry(entries: readonly ChildProcess[]): ChildProcess | undefined {
    const { connections } = this.#deps;
    this.#turn += 1;
    const first = this.#turn % entries.length;
    return [...entries.slice(first), ...entries.slice(0, first)]
      .toSorted((a, b) => connections.countQueued(a) - connections.countQueued(b))
      .find((child) => connections.takesConnections(child) && isRunning(child.pid));
  }
}

const ECHO_PROGRAM = `process.on("message", (at, handle) => process.send(at, handle))`;

/**
 * A server stops accepting only by closing its descriptor, and Node.js has no `dup`. So a child
 * sends each handle back. The result is shorter if that fails.
 */
function copyHandles(handles: readonly BoundHandle[]): Promise<readonly BoundHandle[]> {
  if (handles.length === 0) return Promise.resolve([]);
  const child = spawn(process.execPath, ["-e", ECHO_PROGRAM], {
    stdio: ["ignore", "ignore", "ignore", "ipc"],
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: TAKEOVER_TIMEOUT_MS,
  });
  const copies: BoundHandle[] = [];
  // The types of `send` and of its event omit native handles.
  child.on("message", (_at, copy: unknown) => {
    if (copies.push(copy as BoundHandle) === handles.length) child.kill();
  });
  child.once("spawn", () => {
    for (const [at, handle] of handles.entries()) child.send(at, handle as unknown as Server);
  });
  return new Promise((resolve) => {
    child.on("error", () => resolve([...copies])).once("exit", () => resolve([...copies]));
  });
}
