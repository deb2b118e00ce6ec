/** Reads the kernel's lists of TCP connections: a namespace's sockets, and conntrack's entries. */
import { parseTcpTable, type TcpEndpoint, type TcpRow } from "@skein/common/proc-net";

/** A connection as one of its ends sees it. */
export interface TcpConnection {
  readonly local: TcpEndpoint;
  readonly peer: TcpEndpoint;
}

export type TcpSocket = TcpConnection & Pick<TcpRow, "retransmissions" | "hasPeerEnded">;

/** The connected sockets in the text of /proc/net/tcp and tcp6. */
export function parseTcpSockets(text: string): readonly TcpSocket[] {
  return parseTcpTable(text, "connected").map(
    ({ address, port, peer, retransmissions, hasPeerEnded }) => ({
      local: { address, port },
      peer,
      retransmissions,
      hasPeerEnded,
    }),
  );
}

const TUPLE = "src=([\\d.]+) dst=([\\d.]+) sport=(\\d+) dport=(\\d+)";
const ENTRY = new RegExp(`(?:ESTABLISHED|FIN_WAIT|CLOSE_WAIT) ${TUPLE} .*?${TUPLE}`, "g");

/**
 * The IPv4 connections that NAT leads to one of `tasks`, as their clients see them. The text is
 * that of /proc/net/nf_conntrack or of `conntrack -L`.
 */
export function parseForwardedClients(
  text: string,
  tasks: ReadonlySet<string>,
): readonly TcpConnection[] {
  return [...text.matchAll(ENTRY)].flatMap(
    ([, from = "", to = "", fromPort, toPort, task = ""]) => {
      if (task === to || !tasks.has(task)) return [];
      const local = { address: from, port: Number(fromPort) };
      return { local, peer: { address: to, port: Number(toPort) } };
    },
  );
}

export function formatTcpConnection({ local, peer }: TcpConnection): string {
  return `${local.address} ${local.port} ${peer.address} ${peer.port}`;
}
