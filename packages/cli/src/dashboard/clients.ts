/** The pages that are open. The cluster is watched for all of them together, or not at all. */
import {
  DASHBOARD_CLOSE_CODES,
  type DashboardAccess,
  type DashboardRequest,
  type DashboardServerMessage,
  type StreamInput,
} from "@skein/dashboard/calls";
import { type DashboardStateChange } from "@skein/dashboard/protocol";
import type { RawData, WebSocket } from "ws";
import { type DashboardTokens, findAccessLevel } from "./access.ts";
import { ExperimentHost } from "./experiment-host.ts";
import { DASHBOARD_QUEUE_BYTES_MAX } from "./limits.ts";
import { parseAuthMessage, parseClientMessage } from "./messages.ts";
import { encodeReadOnlyMessage } from "./read-only.ts";
import { BrowserConnection } from "./session.ts";
import { ClusterWatch } from "./watch.ts";
import type { WatchedCluster } from "./watched-cluster.ts";

/** A page must send its token within this time, or its socket is closed. */
const DASHBOARD_AUTH_TIMEOUT_MS = 3000;
/** Watching continues this long after the last page closes, in case it is only reloading. */
export const WATCH_LINGER_MS = 5000;

export class DashboardClients {
  readonly experiments = new ExperimentHost((message) => {
    for (const [socket, access] of this.#subscribers) {
      if (access === "full") void send(socket, JSON.stringify(message));
    }
  });
  readonly #cluster: WatchedCluster;
  readonly #tokens: DashboardTokens;
  readonly #sessions = new Set<BrowserConnection>();
  /** Sockets that have received the state, and now receive its changes. */
  readonly #subscribers = new Map<WebSocket, DashboardAccess>();
  #watch: ClusterWatch | undefined;
  #lingerTimer: NodeJS.Timeout | undefined;

  constructor(cluster: WatchedCluster, tokens: DashboardTokens) {
    this.#cluster = cluster;
    this.#tokens = tokens;
  }

  open(socket: WebSocket): void {
    authenticateSocket(socket, this.#tokens, (access) => {
      clearTimeout(this.#lingerTimer);
      this.#watch ??= new ClusterWatch(this.#cluster, (change) => this.#broadcast(change));
      const watch = this.#watch;
      const sendMessage = (message: DashboardServerMessage) =>
        send(socket, encodeMessage(message, access));
      const session = new BrowserConnection({
        watch,
        cluster: this.#cluster,
        access,
        experiments: this.experiments,
        send: sendMessage,
      });
      this.#sessions.add(session);
      onClientMessage(socket, (message) => void session.handle(message));
      socket.once("close", () => this.#remove(socket, session));
      void watch.ready.then(() => {
        if (!this.#sessions.has(session)) return;
        const state = watch.state();
        this.#subscribers.set(socket, access);
        void sendMessage({ kind: "welcome", rights: access, now: Date.now(), state });
        if (access === "full") socket.once("close", this.experiments.attend());
      });
    });
  }

  async announce(message: DashboardServerMessage): Promise<void> {
    const sockets = [...this.#subscribers];
    await Promise.all(
      sockets.map(([socket, access]) => send(socket, encodeMessage(message, access))),
    );
  }

  #remove(socket: WebSocket, session: BrowserConnection): void {
    session.close();
    this.#sessions.delete(session);
    this.#subscribers.delete(socket);
    if (this.#sessions.size > 0) return;
    this.#lingerTimer = setTimeout(() => {
      if (this.experiments.isRunning) return void this.#lingerTimer?.refresh();
      // Keep watching while no manager answers: the watch holds the only copy of the last state.
      const cluster = this.#watch?.state().cluster;
      if (cluster?.answering === 0 && cluster.voters > 0) return void this.#lingerTimer?.refresh();
      this.#watch?.stop();
      this.#watch = undefined;
    }, WATCH_LINGER_MS);
  }

  #broadcast(change: DashboardStateChange): void {
    const texts: Partial<Record<DashboardAccess, string>> = {};
    for (const [socket, access] of this.#subscribers) {
      texts[access] ??= encodeMessage(change, access);
      // The page reconnects and loads the state, which is smaller than its backlog.
      if (socket.bufferedAmount > DASHBOARD_QUEUE_BYTES_MAX) socket.terminate();
      else void send(socket, texts[access]);
    }
  }
}

/** Sends nothing before the first message, which must contain a token. */
export function authenticateSocket(
  socket: WebSocket,
  tokens: DashboardTokens,
  onAuthenticated: (access: DashboardAccess) => void,
): void {
  const timer = setTimeout(
    () => socket.close(DASHBOARD_CLOSE_CODES.slow, "authentication timed out"),
    DASHBOARD_AUTH_TIMEOUT_MS,
  );
  socket.on("error", () => undefined);
  socket.once("close", () => clearTimeout(timer));
  socket.once("message", (data) => {
    clearTimeout(timer);
    const auth = parseAuthMessage(toText(data));
    if (auth === undefined)
      return socket.close(DASHBOARD_CLOSE_CODES.message, "authentication required");
    const access = findAccessLevel(auth.token, tokens);
    if (access === undefined) return socket.close(DASHBOARD_CLOSE_CODES.token, "wrong token");
    onAuthenticated(access);
  });
}

/** An invalid message closes the socket. */
export function onClientMessage(
  socket: WebSocket,
  handle: (message: DashboardRequest | StreamInput) => void,
): void {
  socket.on("message", (data) => {
    const message = parseClientMessage(toText(data));
    if (message === undefined)
      return socket.close(DASHBOARD_CLOSE_CODES.message, "invalid message");
    handle(message);
  });
}

function encodeMessage(message: DashboardServerMessage, access: DashboardAccess): string {
  return access === "full" ? JSON.stringify(message) : encodeReadOnlyMessage(message);
}

function send(socket: WebSocket, text: string): Promise<void> {
  return new Promise((resolve) => {
    if (socket.readyState === socket.OPEN) socket.send(text, () => resolve());
    else resolve();
  });
}

function toText(data: RawData): string {
  // `ws` gives a buffer unless it is told otherwise.
  return (data as Buffer).toString("utf8");
}
