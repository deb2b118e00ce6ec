import type { RequestListener } from "node:http";
import type { LinkAcceptor } from "@skein/common/io/network";
import { serveHttpStreams } from "@skein/common/system/http/http-server";
import { respond } from "@skein/common/system/http/router";
import { createLinkDuplex } from "@skein/common/system/link/link-duplex";
import { type ContainerApi, createBugReporter } from "./container-api.ts";
import { findSiteHandler, type SiteBackend } from "./site.ts";

/**
 * Serves `/node`, over which managers forward client requests about this node's containers, and
 * ask their own questions about the site.
 */
export function createApiTunnel({ router, deps }: ContainerApi, site: SiteBackend): LinkAcceptor {
  const onBug = createBugReporter(deps.bug);
  const handler: RequestListener = (incoming, response) => {
    const handle = findSiteHandler(incoming);
    if (handle === undefined) router.handler(incoming, response);
    else void respond({ response }, () => handle(site, incoming), onBug);
  };

  const server = serveHttpStreams({ ...router, handler });
  return (peer) => {
    if (peer.role !== "manager") return "only managers may forward container requests";
    const { stream, receiver } = createLinkDuplex();
    stream.on("error", () => undefined);
    server.accept(stream);
    return receiver;
  };
}
