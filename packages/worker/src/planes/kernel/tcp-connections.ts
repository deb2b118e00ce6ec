/** Reads the kernel's lists of TCP connections: a namespace's sockets, and conntrack's entries. */
import { formatIpv6 } from "@skein/common/ipv6";

interface TcpEndpoint {
  readonly address: string;
  readonly port: number;
}

/** A connection as one of its ends sees it. */
export interface TcpConnection {
  readonly local: TcpEndpoint;
  readonly peer: TcpEndpoint;
}

export interface TcpSocket extends TcpConnection {
  /** Timeouts in a row without an acknowledgment. */
  readonly retransmissions: number;
  /** The peer has ended its half. */
  readonly hasPeerEnded: boolean;
}

const ENDPOINT = "([0-9A-F]{32}|[0-9A-F]{8}):([0-9A-F]{4})";
/** The states are ESTABLISHED, FIN_WAIT1, FIN_WAIT2 and CLOSE_WAIT. Inode 0: no program has it. */
const SOCKET = new RegExp(
  `^ *\\d+: ${ENDPOINT} ${ENDPOINT} 0([1458]) \\S+ \\S+ ([0-9A-F]{8}) +\\d+ +\\d+ [1-9]`,
  "gm",
);

/** The connected sockets in the text of /proc/net/tcp and tcp6. */
export function parseTcpSockets(text: string): readonly TcpSocket[] {
  return [...text.matchAll(SOCKET)].map(([, local, localPort, peer, peerPort, state, count]) => ({
    local: decodeEndpoint(local, localPort),
    peer: decodeEndpoint(peer, peerPort),
    retransmissions: Number.parseInt(count ?? "", 16),
    hasPeerEnded: state === "8",
  }));
}

/** An address is printed as 32-bit words in the machine's byte order, which is little-endian. */
function decodeEndpoint(words = "", port = ""): TcpEndpoint {
  const bytes = (words.match(/.{8}/g) ?? []).flatMap((word) => word.match(/../g)?.reverse() ?? []);
  const ipv4 = bytes.slice(-4).map((byte) => Number.parseInt(byte, 16));
  const value = BigInt(`0x${bytes.join("")}`);
  const isIpv4 = bytes.length === 4 || value >> 32n === 0xff_ffn;
  return { address: isIpv4 ? ipv4.join(".") : formatIpv6(value), port: Number.parseInt(port, 16) };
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
