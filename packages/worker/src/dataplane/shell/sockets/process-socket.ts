/** The socket at which an agent reaches the data plane process, and that process's argument. */
import { closeSync, openSync, rmSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import { deserialize, serialize } from "node:v8";
import { type NodeConfig, nodeConfigSchema } from "@skein/common/model/node-config";
import type { RelayedPeer } from "@skein/common/relay/relay-network";
import { text } from "@skein/common/schema";
import * as v from "valibot";

/** Time the data plane has to close everything after it is told to exit. */
export const DATA_PLANE_EXIT_TIMEOUT_MS = 2000;
/** Interval between attempts to reach a starting data plane. Nothing is served until then. */
export const DATA_PLANE_POLL_MS = 25;
const NAME = "data-plane.sock";
/** Bytes of messages in flight between data plane and agent. A whole serving table must fit. */
const NODE_MESSAGES_BYTES_MAX = 64 * 1024 * 1024;
const LENGTH_BYTES = 4;

/** The only argument of the process, as JSON. */
export const dataPlaneArgumentSchema = v.object({
  config: nodeConfigSchema,
  identityDirectory: text,
  /** Identifies the program and its options. An agent with another version replaces the process. */
  version: text,
});

export interface DataPlaneArgument {
  readonly config: NodeConfig;
  readonly identityDirectory: string;
  readonly version: string;
}

/** The first message of an agent. */
export interface AttachMessage {
  readonly kind: "attach";
  readonly version: string;
  /**
   * The command that starts the agent's version. A data plane of another version hands over to it.
   */
  readonly successor?: readonly string[] | undefined;
}

/** The agent's watchdog asks for a `PongMessage`. A data plane answers even before it serves. */
export interface PingMessage {
  readonly kind: "ping";
}

export interface PongMessage {
  readonly kind: "pong";
  /** The kernel's id of a data plane that is a thread. */
  readonly threadId?: number | undefined;
  readonly relayed: readonly RelayedPeer[];
}

export interface DataPlaneSocketPath {
  /** The socket's path. It is valid until `close`. */
  readonly path: string;
  close(): void;
  /** Removes the socket file that a killed process left behind. */
  clear(): void;
}

/** Goes through /proc/self/fd, because a socket path is limited to 107 bytes. */
export function openDataPlaneSocketPath(directory: string): DataPlaneSocketPath {
  const fd = openSync(directory, "r");
  return {
    path: `/proc/self/fd/${fd}/${NAME}`,
    close: () => closeSync(fd),
    clear: () => rmSync(join(directory, NAME), { force: true }),
  };
}

/**
 * Sends plain values between two processes of one node, like `postMessage` between threads. Each
 * message has a length prefix.
 */
export class MessageSocket {
  readonly #socket: Socket;
  #parts: Buffer[] = [];
  #bufferedBytes = 0;

  /** `closed` is called once, whoever closed it. */
  constructor(
    socket: Socket,
    events: { readonly message: (message: unknown) => void; readonly closed: () => void },
  ) {
    this.#socket = socket;
    // Errors are ignored, because `close` always follows.
    socket.on("error", () => undefined);
    socket.on("data", (bytes) => {
      this.#parts.push(bytes);
      this.#bufferedBytes += bytes.length;
      for (const message of this.#take()) events.message(message);
    });
    socket.once("close", events.closed);
  }

  send(message: unknown): void {
    if (!this.#socket.writable) return;
    const body = serialize(message);
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(body.length);
    this.#socket.cork();
    this.#socket.write(length);
    this.#socket.write(body);
    this.#socket.uncork();
    // Drops an agent that stopped reading. It reconnects and gets the current state replayed.
    if (this.#socket.writableLength > NODE_MESSAGES_BYTES_MAX) this.#socket.destroy();
  }

  /** Closes after all sent messages are flushed. */
  end(done?: () => void): void {
    this.#socket.end(done);
  }

  #take(): readonly unknown[] {
    const messages: unknown[] = [];
    while (this.#bufferedBytes >= LENGTH_BYTES) {
      const [first = Buffer.alloc(0)] = this.#parts;
      const bytes = first.length >= LENGTH_BYTES ? first : Buffer.concat(this.#parts);
      const end = LENGTH_BYTES + bytes.readUInt32BE();
      if (this.#bufferedBytes < end) break;
      const all = this.#parts.length === 1 ? first : Buffer.concat(this.#parts);
      messages.push(deserialize(all.subarray(LENGTH_BYTES, end)));
      this.#parts = all.length === end ? [] : [all.subarray(end)];
      this.#bufferedBytes -= end;
    }
    return messages;
  }
}
