/** Node.js has no public way to give a listening socket to a program that is not Node.js. */
import type { Server } from "node:net";

export function getServerDescriptor(server: Server): number {
  return Reflect.get(server, "_handle").fd;
}
