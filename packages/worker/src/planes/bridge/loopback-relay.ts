/** Makes single TCP ports of the machine's loopback answer at the same place in another network. */
import { connect, type Server, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "@skein/common/assert";
import type { Log } from "@skein/common/io/log";
import type { Metrics } from "@skein/common/io/metrics";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { systemClock } from "@skein/common/system/system-clock";
import { loadTcpBinding } from "../../dataplane/shell/sockets/raw-tcp.ts";
import { spliceSockets } from "../../standalone/port-proxy.ts";
import { StallReporter } from "../../watchdog/stall-reports.ts";
import { type BindAddress, SocketBroker } from "../rootless/socket-broker.ts";

/** Connections at one relayed port. Each takes two of the worker's descriptors. */
const RELAY_CLIENTS_MAX = 1024;
/** The wait for the process that creates the listeners. The broker would restart it for ever. */
const RELAY_START_MS_MAX = 30_000;

export interface LoopbackRelay extends BindAddress {
  /** The name or address that the machine connects to. */
  readonly target: string;
}

export interface RelayDeps {
  /** The URL of the worker's program. */
  readonly entry: string;
  readonly log: Log;
  readonly metrics: Metrics;
}

interface RelayNetwork {
  readonly path: string;
  /** The user namespace that owns the network, if the worker is not root. */
  readonly user: string | undefined;
}

/** Returns the function that closes the relays and their connections. */
export async function openLoopbackRelays(
  deps: RelayDeps,
  network: RelayNetwork,
  relays: readonly LoopbackRelay[],
): Promise<() => void> {
  const servers: Server[] = [];
  const clients = new Set<Socket>();
  const close = (): void => {
    for (const server of servers) server.close();
    for (const client of clients) client.destroy();
  };
  const broker = startBroker(deps, network);
  // A name may stand for ::1 too, which a machine without IPv6 does not have.
  const listening = Promise.allSettled(
    relays.map(async (relay) => servers.push(serve(await broker.server(relay), relay, clients))),
  );
  const results = await Promise.race([listening, sleep(RELAY_START_MS_MAX, [], { ref: false })]);
  broker.close();
  if (results.some(({ status }) => status === "fulfilled")) return close;
  close();
  throw new Error(`cannot relay port ${relays.map(({ port }) => port).join(", ")} of localhost`);
}

function startBroker({ entry, log, metrics }: RelayDeps, { path, user }: RelayNetwork) {
  const binding = must(loadTcpBinding(), "bare TCP handles");
  const stalls = new StallReporter({ clock: systemClock(), log, metrics });
  const broker = new SocketBroker(new URL("./door.mjs", entry), binding, stalls, () => "");
  const owner = user === undefined ? [] : ["--preserve-credentials", `--user=${user}`];
  broker.enter([findHostTool("nsenter"), ...owner, `--net=${path}`, "--"]);
  return broker;
}

function serve(server: Server, { target, port }: LoopbackRelay, clients: Set<Socket>): Server {
  server.maxConnections = RELAY_CLIENTS_MAX;
  // An error only means that one connection was not accepted.
  server.on("error", () => undefined);
  return server.on("connection", (client) => {
    clients.add(client);
    client.allowHalfOpen = true;
    client.setNoDelay(true).on("error", () => client.destroy());
    client.once("close", () => clients.delete(client));
    spliceSockets(client, connect({ host: target, port }));
  });
}
