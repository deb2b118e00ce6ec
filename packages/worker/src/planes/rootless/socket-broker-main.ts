/**
 * Runs in the tasks' network namespace and creates sockets there for the data plane, which is
 * outside. A socket stays in its namespace when it is passed to another process. This program exits
 * with its parent.
 */
import { createSocket, type Socket } from "node:dgram";
import { createServer, type Server } from "node:net";
import { networkInterfaces } from "node:os";
import { getSystemErrorName } from "node:util";
import { errorMessage } from "@skein/common/error-message";
import {
  loadTcpBinding,
  NO_TCP_BINDING,
  type TcpHandle,
} from "../../dataplane/shell/sockets/raw-tcp.ts";
import { LISTEN_BACKLOG_MAX } from "../../limits.ts";
import { HOST_LINK_DEVICE } from "../kernel/names.ts";
import {
  type FromSocketBroker,
  NoHostLinkError,
  type SocketRequest,
  type ToSocketBroker,
} from "./socket-broker.ts";
import { sendUnacknowledged } from "./unacknowledged-handles.ts";

/** How often the process that creates sockets for tasks checks that its parent is alive. */
const BROKER_PARENT_POLL_MS = 1000;

const binding = loadTcpBinding();

process.on("disconnect", () => process.exit());
// A channel that breaks while passing a socket does not always emit "disconnect".
const parent = process.ppid;
setInterval(() => {
  if (process.ppid !== parent) process.exit();
}, BROKER_PARENT_POLL_MS);
// Only the data plane has the other end.
process.on("message", (request: ToSocketBroker) => {
  if (request.kind === "ping") return reply({ id: request.id });
  if (request.kind === "spares") return request.ids.forEach(sendSpare);
  createRequested(request).then(
    ({ handle, close }) => reply({ id: request.id }, handle, close),
    (error: unknown) => {
      const lacksHostLink = error instanceof NoHostLinkError;
      reply({ id: request.id, error: errorMessage(error), lacksHostLink });
    },
  );
});

function sendSpare(id: number): void {
  try {
    const { handle, close } = createTcp();
    if (!binding || !sendUnacknowledged(binding, id, handle)) reply({ id }, handle, close);
  } catch (error) {
    reply({ id, error: errorMessage(error) });
  }
}

interface CreatedSocket<Handle = TcpHandle | Server | Socket> {
  readonly handle: Handle;
  /** Closes this process's copy of the socket. */
  readonly close: () => void;
}

async function createRequested(request: SocketRequest): Promise<CreatedSocket> {
  const host = request.host === HOST_LINK_DEVICE ? findHostLinkAddress() : request.host;
  if (request.kind === "tcp") return createTcp(host);
  const { port } = request;
  if (request.kind === "server") {
    const server = createServer();
    server.listen({ host, port, backlog: LISTEN_BACKLOG_MAX, exclusive: true });
    await waitFor(server, "listening");
    return { handle: server, close: () => void server.close() };
  }
  const socket = createSocket("udp4");
  socket.bind({ address: host, port, exclusive: true });
  await waitFor(socket, "listening").catch((error: unknown) => {
    socket.close();
    throw error;
  });
  return { handle: socket, close: () => void socket.close() };
}

function findHostLinkAddress(): string {
  const own = networkInterfaces()[HOST_LINK_DEVICE]?.find(({ family }) => family === "IPv4");
  if (own === undefined) throw new NoHostLinkError("no host link");
  return own.address;
}

function createTcp(host = "0.0.0.0"): CreatedSocket<TcpHandle> {
  if (binding === undefined) throw new Error(NO_TCP_BINDING);
  const handle = binding.newSocket();
  // The handle has no descriptor to pass until it is bound.
  const status = handle.bind(host, 0);
  if (status === 0) return { handle, close: () => handle.close() };
  handle.close();
  throw new Error(getSystemErrorName(status));
}

function waitFor(emitter: Server | Socket, event: string): Promise<void> {
  return new Promise((resolve, reject) => {
    emitter.once(event, () => resolve());
    emitter.once("error", reject);
  });
}

function reply(
  message: FromSocketBroker,
  handle?: CreatedSocket["handle"],
  close = (): void => undefined,
): void {
  // The cast: raw handles have no type, and `send` takes them.
  process.send?.(message, handle as Server | undefined, {}, close);
}
