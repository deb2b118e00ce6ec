/** The dashboard's server. It has two links: one with full access, one read-only. */
import { randomBytes } from "node:crypto";
import type { Result } from "@skein/common/result";
import { fail, ok } from "@skein/common/result";
import type { WebSocket } from "ws";
import type { DashboardLinks } from "../local/dashboard-process.ts";
import { errorText } from "../local/paths.ts";
import type { Tokens } from "./guard.ts";
import { DASHBOARD_PORT, TOKEN_BYTES } from "./limits.ts";
import type { PageFile } from "./page-files.ts";
import { readPage } from "./page-files.ts";
import { Pages } from "./pages.ts";
import type { WatchedCluster } from "./place.ts";
import type { Served } from "./server.ts";
import { servePage } from "./server.ts";

export interface PortWish {
  /** If undefined, the first free port is used. */
  readonly port: number | undefined;
  /** The local cluster's index. Each cluster starts its search at a different port. */
  readonly index: number;
  readonly files?: ReadonlyMap<string, PageFile> | undefined;
}

type Serving = Promise<Result<DashboardLinks & Served, string>>;

export function serve(place: WatchedCluster, wish: PortWish): Serving {
  return serveSockets(wish, (tokens) => {
    const pages = new Pages(place, tokens);
    return (socket) => pages.open(socket);
  });
}

/** `handlerOf` makes the handler of new sockets, which must check their tokens with `admit`. */
export async function serveSockets(
  { port, index, files = readPage() }: PortWish,
  handlerOf: (tokens: Tokens) => (socket: WebSocket) => void,
): Serving {
  if (files === undefined) return fail("its page is not built: npm run build");
  const token = (): string => randomBytes(TOKEN_BYTES).toString("base64url");
  const tokens: Tokens = { full: token(), look: token() };
  const opened = handlerOf(tokens);
  try {
    const served = await servePage({
      files,
      port: port ?? DASHBOARD_PORT + index,
      isFixed: port !== undefined,
      opened,
    });
    const link = (of: string): string => `http://127.0.0.1:${served.port}/#t=${of}`;
    return ok({ ...served, url: link(tokens.full), lookUrl: link(tokens.look) });
  } catch (error) {
    const which = port === undefined ? "no port is free" : `port ${port} cannot be used`;
    return fail(`${which} (${errorText(error)}): give another --port`);
  }
}
