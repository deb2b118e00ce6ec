/** A task's listening sockets, and the warnings for one that does not listen at its own address. */
import { NOT_LISTENING_YET_SUFFIX, PARTLY_LISTENING_TEXT } from "@skein/common/model/task";
import { formatEndpoint, type TcpRow } from "@skein/common/proc-net";

/** Listening sockets named in one warning. */
const NAMED_SOCKETS_MAX = 3;

export type ListenSocket = Pick<TcpRow, "address" | "port" | "inode" | "waiting">;

/**
 * The listening sockets of a task's processes. Undefined if they could not be inspected, in which
 * case the task is trusted.
 */
export type ListenSocketScan = readonly ListenSocket[] | undefined;

/** A warning like `web.1 listens on 0.0.0.0:8000, not on 127.65.0.5:3000: use $HOST and $PORT`. */
export function formatWrongAddress(
  name: string,
  wanted: { readonly address: string; readonly port: number },
  sockets: readonly ListenSocket[],
): string {
  const where = [...sockets]
    .toSorted((a, b) => a.port - b.port || (a.address < b.address ? -1 : 1))
    .map((socket) => formatEndpoint(socket.address, socket.port));
  const listed = [...new Set(where)].slice(0, NAMED_SOCKETS_MAX).join(" and ");
  const own = formatEndpoint(wanted.address, wanted.port);
  return `${name} listens on ${listed}, not on ${own}: use $HOST and $PORT`;
}

export function formatNotListening(name: string, address: string, port: number): string {
  return `${name} does not listen on ${formatEndpoint(address, port)}${NOT_LISTENING_YET_SUFFIX}`;
}

/** The warning for a task that serves only some of its target ports. */
export function formatClosedPorts(name: string, address: string, ports: readonly number[]): string {
  const listed = ports.slice(0, NAMED_SOCKETS_MAX).map((port) => formatEndpoint(address, port));
  return `${name}${PARTLY_LISTENING_TEXT}${listed.join(" or ")}${NOT_LISTENING_YET_SUFFIX}`;
}

/** `waiting` is 0 where the accept queue cannot be read. */
export function formatStalledPort(address: string, port: number, waiting: number): string {
  const where = formatEndpoint(address, port);
  if (waiting === 0) return `${where} does not respond`;
  return `${where} is not accepting connections (${waiting} queued)`;
}

/** The warning for when another process accepts connections at the task's address. */
export function formatPortConflict(name: string, address: string, port: number): string {
  const endpoint = formatEndpoint(address, port);
  const cause = `it listens on port ${port} on all addresses`;
  return `${endpoint} is served by a process other than ${name}: ${cause}`;
}
