/** A customer of the shop, who should not notice the gallery's visitors. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { get, type RequestOptions } from "node:https";
import { finished } from "node:stream/promises";
import { WebSocket } from "ws";
import { pause } from "../../test/support/wait.ts";
import { formatSiteDomain, type SiteApp } from "./site-programs.ts";

const ANSWER_MS_MAX = 5000;
const PERIOD_MS = 1000;
const WEBSOCKETS = 10;

/** The reason of each failure. */
export type NeighborFailures = Record<"requests" | "queries" | "WebSockets", string[]>;

/** Uses a new connection. Rejects unless the whole response arrives in time, with status 200. */
export async function requestSite(address: string, app: SiteApp, path: string): Promise<void> {
  const options = { ...buildOptions(app), signal: AbortSignal.timeout(ANSWER_MS_MAX) };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(`https://${address}${path}`, options, resolve).on("error", reject);
  });
  await finished(response.resume());
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
}

/** Uses the shop every second, until the returned function is called. */
export async function startNeighbor(address: string): Promise<() => Promise<NeighborFailures>> {
  const open = (): WebSocket => new WebSocket(`wss://${address}`, buildOptions("shop"));
  const sockets = Array.from({ length: WEBSOCKETS }, open);
  await Promise.all(sockets.map((socket) => once(socket, "open")));

  const failures: NeighborFailures = { requests: [], queries: [], WebSockets: [] };
  const attempts: Promise<unknown>[] = [];
  const track = (kind: keyof NeighborFailures, attempt: Promise<void>): void => {
    attempts.push(
      attempt.catch(({ name, message }: Error) =>
        failures[kind].push(name === "AbortError" ? "no answer" : message),
      ),
    );
  };

  const ending = new AbortController();
  for (const socket of sockets) track("WebSockets", keepPinging(socket, ending.signal));
  const timer = setInterval(() => {
    track("requests", requestSite(address, "shop", "/"));
    track("queries", requestSite(address, "shop", "/query"));
  }, PERIOD_MS);

  return async () => {
    clearInterval(timer);
    ending.abort();
    await Promise.all(attempts);
    return failures;
  };
}

async function keepPinging(socket: WebSocket, ending: AbortSignal): Promise<void> {
  // An error closes the socket, so its next ping fails.
  socket.on("error", () => undefined);
  try {
    while (!ending.aborted) {
      await pause(PERIOD_MS);
      if (socket.readyState !== WebSocket.OPEN) throw new Error("closed");
      socket.ping();
      await once(socket, "pong", { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
    }
  } finally {
    socket.terminate();
  }
}

function buildOptions(app: SiteApp): RequestOptions {
  const host = formatSiteDomain(app);
  return { servername: host, headers: { host }, rejectUnauthorized: false, agent: false };
}
