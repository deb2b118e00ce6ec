import type { LinkAcceptor } from "@skein/common/io/network";
import { serveHttpStreams } from "@skein/common/system/http/http-server";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import type { ContainerApi } from "./container-api.ts";

/** Serves `/node`, over which managers forward client requests about this node's containers. */
export function createApiTunnel({ router }: ContainerApi): LinkAcceptor {
  const server = serveHttpStreams(router);
  return (peer) => {
    if (peer.role !== "manager") return "only managers may forward container requests";
    const { stream, receiver } = createLinkDuplex();
    stream.on("error", () => undefined);
    server.accept(stream);
    return receiver;
  };
}
