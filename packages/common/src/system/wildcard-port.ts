/**
 * Linux refuses to bind one address if a program listens on that port on all addresses. macOS
 * allows it, and gives the new socket the program's connections. So there we must check first.
 */
import { constants } from "node:os";
import { bindWithoutListening } from "./bound-socket.ts";

/** Whether binding `port` on one address would take connections from a program on all addresses. */
export function wouldShadowListener(port: number, platform = process.platform): boolean {
  return platform !== "linux" && ["0.0.0.0", "::"].some((host) => isBound(host, port));
}

/** Binds without listening, so nothing is exposed. */
function isBound(host: string, port: number): boolean {
  const handle = bindWithoutListening(host, port);
  if (typeof handle === "number") return handle === -constants.errno.EADDRINUSE;
  handle.close();
  return false;
}
