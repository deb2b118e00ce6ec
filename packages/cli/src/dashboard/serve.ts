/** The dashboard's server. It has two links: one with full access, one read-only. */
import { randomBytes } from "node:crypto";
import { fail, ok, type Result } from "@skein/common/result";
import type { WebSocket } from "ws";
import type { DashboardLinks } from "../local/dashboard-process.ts";
import { formatSystemError } from "../local/paths.ts";
import type { DashboardTokens } from "./access.ts";
import { DASHBOARD_LOOPBACK, type DashboardAddress } from "./address.ts";
import { type DashboardAsset, readDashboardAssets } from "./assets.ts";
import { DashboardClients } from "./clients.ts";
import { type DashboardServer, startDashboardServer } from "./server.ts";
import type { WatchedCluster } from "./watched-cluster.ts";

/** The first port that is tried: clusters side by side take the next ones. */
const DASHBOARD_PORT = 7070;
/** The size of a dashboard link's token. Nobody guesses 192 bits in the life of a process. */
const TOKEN_BYTES = 24;

export interface DashboardListenOptions extends DashboardAddress {
  /** The local cluster's index. Each cluster starts its search at a different port. */
  readonly index: number;
  readonly files?: ReadonlyMap<string, DashboardAsset> | undefined;
}

type ServeResult = Promise<Result<DashboardLinks & DashboardServer, string>>;

export function serveDashboard(
  cluster: WatchedCluster,
  options: DashboardListenOptions,
  onStart?: (clients: DashboardClients) => void,
): ServeResult {
  return serveDashboardSockets(options, (tokens) => {
    const clients = new DashboardClients(cluster, tokens);
    onStart?.(clients);
    return (socket) => clients.open(socket);
  });
}

/** `createHandler` makes the handler of new sockets, which must check their tokens with `admit`. */
export async function serveDashboardSockets(
  {
    port,
    listen = DASHBOARD_LOOPBACK,
    allowHost,
    index,
    files = readDashboardAssets(),
  }: DashboardListenOptions,
  createHandler: (tokens: DashboardTokens) => (socket: WebSocket) => void,
): ServeResult {
  if (files === undefined) return fail("the dashboard is not built\nRun: npm run build");
  const token = (): string => randomBytes(TOKEN_BYTES).toString("base64url");
  const tokens: DashboardTokens = { full: token(), look: token() };
  const onSocket = createHandler(tokens);
  try {
    const served = await startDashboardServer({
      files,
      listen,
      allowHost,
      port: port ?? DASHBOARD_PORT + index,
      isFixed: port !== undefined,
      onSocket,
    });
    const host = listen === "0.0.0.0" ? DASHBOARD_LOOPBACK : listen;
    const link = (secret: string): string => `http://${host}:${served.port}/#t=${secret}`;
    return ok({ ...served, url: link(tokens.full), lookUrl: link(tokens.look) });
  } catch (error) {
    if (Reflect.get(Object(error), "code") === "EADDRNOTAVAIL")
      return fail(`${listen} is not an address of this machine\nUse another, or --listen 0.0.0.0.`);
    const which = port === undefined ? "no port is free" : `port ${port} cannot be used`;
    return fail(`${which} (${formatSystemError(error)})\nUse another --port.`);
  }
}
