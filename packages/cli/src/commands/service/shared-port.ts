/**
 * Tasks in the machine's network that listen on all addresses. Other machines can reach them. With
 * SO_REUSEPORT, replicas also share the port, and the kernel gives a connection to any of them.
 */
import { networkInterfaces } from "node:os";
import { isListeningOn, type TcpRow } from "@skein/common/proc-net";
import { listSocketInodes } from "@skein/common/system/process/socket-owner";
import { findRunningDashboard } from "../../local/dashboard-process.ts";
import {
  isOnAllAddresses,
  readTcpTable,
  type ServiceListeners,
  type TaskListeners,
} from "./task-listeners.ts";

/** Lower ports belong to the system's servers, such as those for SSH and printing. */
const USER_PORT_FIRST = 1024;
/** The most ports that one message names. */
const NAMED_PORTS_MAX = 3;

export interface MachineSockets {
  readonly listening: readonly Pick<TcpRow, "address" | "port" | "inode">[];
  readonly connected: readonly Pick<TcpRow, "peer" | "inode">[];
  /** The inodes of the dashboard's sockets. */
  readonly dashboard: readonly number[];
}

export function readMachineSockets(stateDir: string): MachineSockets {
  const pid = findRunningDashboard(stateDir)?.pid;
  return {
    listening: readTcpTable("self", "listening"),
    connected: readTcpTable("self", "connected"),
    dashboard: pid === undefined ? [] : listSocketInodes(pid),
  };
}

/** A port on which several tasks listen on all addresses. */
export function findSharedPort(tasks: readonly TaskListeners[]): number | undefined {
  const ports = tasks.flatMap((task) => listExposedPorts([task]));
  return ports.find((port, at) => ports.indexOf(port) !== at);
}

/**
 * The machine's servers at localhost that the app may need. An app can connect at its first
 * request, so a server counts also without a connection.
 */
export function listLocalServers(
  { service, tasks }: ServiceListeners,
  { listening, connected, dashboard }: MachineSockets,
): readonly number[] {
  const own = new Set([...dashboard, ...tasks.flatMap(({ sockets }) => sockets)]);
  const published = new Set(service.Endpoint.Ports?.map(({ PublishedPort }) => PublishedPort));
  const used = new Set(
    connected.filter(({ inode }) => own.has(inode)).map(({ peer }) => peer.port),
  );

  const ports = listening
    .filter((row) => row.address === "::1" || isListeningOn(row, "127.0.0.1", row.port))
    .filter(({ inode, port }) => !own.has(inode) && !published.has(port))
    .map(({ port }) => port)
    .filter((port) => port >= USER_PORT_FIRST || used.has(port));
  return [...new Set(ports)].toSorted((a, b) => Number(used.has(b)) - Number(used.has(a)) || a - b);
}

/** What speaks against an own network. */
export interface OwnNetworkCost {
  /** The ports that it would hide. */
  readonly servers: readonly number[];
  /** Why this machine cannot give one. */
  readonly obstacle?: string | undefined;
}

export function describeSharedPort(
  name: string,
  port: number,
  { servers, obstacle }: OwnNetworkCost,
): string {
  const warning =
    `Warning: the replicas of ${name} share port ${port}, so one that hangs ` +
    "holds up requests for the others";
  if (obstacle !== undefined)
    return `${warning}\nListen on $HOST. Tasks cannot have their own network: ${obstacle}`;

  const cost =
    servers.length === 0
      ? ""
      : `\nAn own network hides this machine's 127.0.0.1, where ${name} may use ` +
        `${formatPorts(servers)}.`;
  return `${warning}\nListen on $HOST, or run: skein service update --own-network ${name}${cost}`;
}

/** Returns undefined if no task listens on all of the machine's addresses. */
export function describeExposure(
  name: string,
  tasks: readonly TaskListeners[],
  address: string | undefined = findMachineAddress(),
): string | undefined {
  const ports = listExposedPorts(tasks);
  if (ports.length === 0) return undefined;
  const example = address === undefined ? "" : `, as at ${address}:${ports[0]}`;
  return (
    `Warning: ${name} listens on all addresses, so anyone on this machine's networks ` +
    `can reach its ${formatPorts(ports)}${example}\n` +
    "To prevent that, listen on $HOST, or use --own-network."
  );
}

function listExposedPorts(tasks: readonly TaskListeners[]): readonly number[] {
  const exposed = tasks
    .filter(({ isInMachineNetwork }) => isInMachineNetwork)
    .flatMap(({ listeners = [] }) => listeners.filter(isOnAllAddresses));
  return [...new Set(exposed.map(({ port }) => port))].toSorted((a, b) => a - b);
}

function findMachineAddress(): string | undefined {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.find(({ family, address }) => family === "IPv4" && !address.startsWith("127."))
    ?.address;
}

function formatPorts(ports: readonly number[]): string {
  const more = ports.length > NAMED_PORTS_MAX ? ", …" : "";
  const named = ports.slice(0, NAMED_PORTS_MAX).join(", ");
  return `${ports.length === 1 ? "port" : "ports"} ${named}${more}`;
}
