/** Binds a TCP socket without listening, as Node's own cluster module does. That API is private. */
import net from "node:net";

/** The parts that we use of Node's internal TCP handle, which has no type declarations. */
export interface BoundHandle {
  readonly fd: number;
  getsockname(into: object): number;
  close(): void;
}

/** Returns the handle, or a negative error number. */
export function bindWithoutListening(host: string, port: number): BoundHandle | number {
  const create: unknown = Reflect.get(net, "_createServerHandle");
  if (typeof create !== "function") throw new Error("net._createServerHandle is missing");
  const handle: BoundHandle | number = create(host, port, net.isIP(host));
  if (typeof handle === "number") return handle;

  // The bind defers EADDRINUSE until a later call.
  const status = handle.getsockname({});
  if (status === 0) return handle;
  handle.close();
  return status;
}

/** The handle of an open socket. A child that is sent it does not begin to read. */
export function getSocketHandle(socket: net.Socket): BoundHandle {
  return Reflect.get(socket, "_handle");
}
