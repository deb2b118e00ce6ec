/**
 * Passes connections that the launcher has accepted to nodes. The launcher reads no byte, so the
 * node sees the client's own address, and the connection outlives the launcher.
 */
import type { ChildProcess } from "node:child_process";
import { createServer, type Server, type Socket } from "node:net";
import { type BoundHandle, getSocketHandle } from "@skein/common/system/bound-socket";
import type { MessageFromLauncher } from "@skein/common/wire/local-messages";

/** The connections that may wait for one node, which may be frozen. It equals a listen queue. */
export const QUEUED_CONNECTIONS_MAX = 1024;

type ConnectionMessage = Extract<MessageFromLauncher, { kind: "connection" }>;

export class ConnectionHandover {
  /** The nodes that take connections. Each has its unsent ones, with what to do if they fail. */
  readonly #queues = new Map<ChildProcess, Map<Socket, () => void>>();

  /** A node takes no connections before its first report, or after its exit. */
  setTakesConnections(child: ChildProcess, takes: boolean): void {
    const queue = this.#queues.get(child) ?? new Map<Socket, () => void>();
    if (takes) return void this.#queues.set(child, queue);
    this.#queues.delete(child);
    // Node.js calls back for none of the messages that wait behind an unacknowledged handle.
    const failed = [...queue.values()];
    queue.clear();
    for (const fail of failed) fail();
  }

  takesConnections(child: ChildProcess): boolean {
    return this.#queues.has(child) && child.connected;
  }

  countQueued(child: ChildProcess): number {
    return this.#queues.get(child)?.size ?? 0;
  }

  /** Calls `fail` if the node cannot have got the socket, which is then still open. */
  pass(child: ChildProcess, socket: Socket, message: ConnectionMessage, fail: () => void): void {
    const queue = this.#queues.get(child);
    if (queue === undefined || queue.size >= QUEUED_CONNECTIONS_MAX) return fail();
    queue.set(socket, fail);
    // A `net.Socket` would begin to read as it arrives. The type of `send` omits native handles.
    child.send(message, getSocketHandle(socket) as unknown as Socket, (error) => {
      if (!queue.delete(socket)) return;
      if (error === null) socket.destroy();
      else fail();
    });
  }
}

/** Accepts on `handle`, which then belongs to the server. Undefined if it cannot listen. */
export function acceptUnread(
  handle: BoundHandle,
  onClient: (socket: Socket) => void,
): Server | undefined {
  const server = createServer({ pauseOnConnect: true }, (socket) =>
    onClient(socket.on("error", () => undefined).unref()),
  );
  // An accept fails while descriptors are short, and the server goes on.
  server.on("error", () => undefined).listen(handle, QUEUED_CONNECTIONS_MAX);
  return server.listening ? server : undefined;
}
