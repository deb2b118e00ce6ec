/**
 * Linux refuses to bind one address if a program listens on that port on all addresses. macOS
 * allows it, and gives the new socket the program's connections. So there we must check first.
 */
import net from "node:net";
import { constants } from "node:os";

interface BoundHandle {
  getsockname(out: object): number;
  close(): void;
}

/** Whether binding `port` on one address would take connections from a program on all addresses. */
export function wouldShadowListener(port: number, platform = process.platform): boolean {
  return platform !== "linux" && ["0.0.0.0", "::"].some((host) => isBound(host, port));
}

/** Binds without listening, so nothing is exposed. */
function isBound(host: string, port: number): boolean {
  const bind = Reflect.get(net, "_createServerHandle") as (
    ...at: unknown[]
  ) => BoundHandle | number;
  const handle = bind(host, port, net.isIP(host));
  if (typeof handle === "number") return handle === -constants.errno.EADDRINUSE;
  // The bind defers EADDRINUSE until a later call.
  const status = handle.getsockname({});
  handle.close();
  return status === -constants.errno.EADDRINUSE;
}
