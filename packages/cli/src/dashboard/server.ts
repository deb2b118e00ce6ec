/**
 * Serves the page and its WebSocket. The page itself holds no data and is served to anybody who
 * reaches the port; the socket says nothing before it has seen a token. There is no cookie:
 * browsers send those of 127.0.0.1 to every port, so to every service that is published there.
 */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { gzipSync } from "node:zlib";
import { type WebSocket, WebSocketServer } from "ws";
import {
  checkHostAndOrigin,
  listAllowedOrigins,
  type RequestRejection,
  SECURITY_HEADERS,
} from "./access.ts";
import { DASHBOARD_LOOPBACK, type DashboardAddress } from "./address.ts";
import { type DashboardAsset, findAsset } from "./assets.ts";
import { DASHBOARD_MESSAGE_BYTES_MAX } from "./limits.ts";

/** Ports tried after it: enough for all local clusters, and for ports that are in use. */
const DASHBOARD_PORTS_MAX = 100;
/** Open pages at a time: enough for a class. Every change is sent to each of them. */
const DASHBOARD_CLIENTS_MAX = 200;

export interface DashboardServerOptions extends DashboardAddress {
  readonly files: ReadonlyMap<string, DashboardAsset>;
  /** The first port to try. With `isFixed`, no other is tried. */
  readonly port: number;
  readonly isFixed: boolean;
  readonly onSocket: (socket: WebSocket) => void;
}

export interface DashboardServer {
  readonly port: number;
  readonly close: () => void;
}

/** Throws the system's error if no port can be bound. */
export async function startDashboardServer({
  files,
  port,
  listen = DASHBOARD_LOOPBACK,
  allowHost = [],
  isFixed,
  onSocket,
}: DashboardServerOptions): Promise<DashboardServer> {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: DASHBOARD_MESSAGE_BYTES_MAX });
  const server = createServer();
  await bind(server, listen, port, isFixed ? 1 : DASHBOARD_PORTS_MAX);
  const { port: bound } = server.address() as AddressInfo;
  const check: ServedFiles["check"] = ({ socket, headers }, isSocket) => {
    const local = { address: socket.localAddress ?? DASHBOARD_LOOPBACK, port: bound };
    return checkHostAndOrigin(listAllowedOrigins(local, allowHost), headers, isSocket);
  };
  server.on("request", (request, response) => serveFile(request, response, { files, check }));
  server.on("upgrade", (request: IncomingMessage, socket: Duplex, head: Buffer) => {
    socket.on("error", () => undefined);
    const rejection = check(request, true);
    if (rejection !== undefined) return rejectUpgrade(socket, rejection.status, rejection.reason);
    if (sockets.clients.size >= DASHBOARD_CLIENTS_MAX)
      return rejectUpgrade(socket, 503, "too many dashboard connections");
    sockets.handleUpgrade(request, socket, head, onSocket);
  });
  const close = (): void => {
    server.close();
    for (const socket of sockets.clients) socket.terminate();
  };
  return { port: bound, close };
}

async function bind(server: Server, host: string, port: number, tries: number): Promise<void> {
  for (let at = port; ; at += 1) {
    const failed = await new Promise<Error | undefined>((resolve) => {
      server.once("error", resolve);
      server.listen({ host, port: at, exclusive: true }, () => {
        server.off("error", resolve);
        resolve(undefined);
      });
    });
    if (failed === undefined) return;
    if (Reflect.get(failed, "code") !== "EADDRINUSE" || at >= port + tries - 1) throw failed;
  }
}

interface ServedFiles {
  readonly files: ReadonlyMap<string, DashboardAsset>;
  readonly check: (request: IncomingMessage, isSocket: boolean) => RequestRejection | undefined;
}

function serveFile(request: IncomingMessage, response: ServerResponse, served: ServedFiles): void {
  const sendText = (status: number, text: string): void => {
    response.writeHead(status, {
      ...SECURITY_HEADERS,
      "content-type": "text/plain; charset=utf-8",
    });
    response.end(`${text}\n`);
  };
  const rejection = served.check(request, false);
  if (rejection !== undefined) return sendText(rejection.status, rejection.reason);
  if (request.method !== "GET" && request.method !== "HEAD")
    return sendText(405, "method not allowed");
  const [path = "/"] = (request.url ?? "/").split("?");
  const file = findAsset(served.files, path);
  if (file === undefined) return sendText(404, "not found");
  const takesGzip = /\bgzip\b/.test(String(request.headers["accept-encoding"]));
  const isCompressed = takesGzip && !file.type.startsWith("font/");
  const content = isCompressed ? gzipSync(file.content) : file.content;
  response.writeHead(200, {
    ...SECURITY_HEADERS,
    "content-type": file.type,
    "content-length": content.length,
    ...(isCompressed && { "content-encoding": "gzip" }),
  });
  response.end(request.method === "HEAD" ? undefined : content);
}

function rejectUpgrade(socket: Duplex, status: number, reason: string): void {
  const head = `HTTP/1.1 ${status} Refused\r\ncontent-type: text/plain\r\nconnection: close`;
  socket.end(`${head}\r\n\r\n${reason}\n`);
}
