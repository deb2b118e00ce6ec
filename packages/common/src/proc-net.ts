/** Parses /proc/net/tcp and tcp6. Lines of another shape are passed over. */
import { formatIpv6 } from "./ipv6.ts";

export interface TcpEndpoint {
  /** "0.0.0.0", "127.65.0.5", "::". An IPv4-mapped address is given as IPv4. */
  readonly address: string;
  readonly port: number;
}

/** The address and the port are those of the local end. */
export interface TcpRow extends TcpEndpoint {
  readonly peer: TcpEndpoint;
  /** The peer has ended its half. */
  readonly hasPeerEnded: boolean;
  /** For a listening socket, the connections in its accept queue. */
  readonly waiting: number;
  /** Timeouts in a row without an acknowledgment. */
  readonly retransmissions: number;
  readonly uid: number;
  /** 0 if no program has the socket. */
  readonly inode: number;
}

const ENDPOINT = "((?:[0-9A-F]{32}|[0-9A-F]{8}):[0-9A-F]{4})";
/**
 * A host may have 100,000 rows, so only those that match are decoded. The states are 01
 * ESTABLISHED, 04 FIN_WAIT1, 05 FIN_WAIT2, 07 CLOSE, 08 CLOSE_WAIT and 0A LISTEN.
 */
const ROWS = {
  listening: toRowPattern("0A", "\\d+"),
  /** Connections that no program has accepted yet. */
  queued: toRowPattern("0[18]", "0"),
  /** Connections that a program has. */
  connected: toRowPattern("0[1458]", "[1-9]\\d*"),
  /** In /proc/net/udp, which has the same columns: sockets without a peer. */
  unconnected: toRowPattern("07", "[1-9]\\d*"),
};

function toRowPattern(state: string, inode: string): RegExp {
  // tx_queue:rx_queue tr:tm->when retrnsmt uid timeout
  const middle = "\\w+:(\\w+) \\S+ (\\w+) +(\\d+) +\\d+";
  return new RegExp(`^ *\\d+: ${ENDPOINT} ${ENDPOINT} (${state}) ${middle} +(${inode})`, "gm");
}

export function parseTcpTable(text: string, kind: keyof typeof ROWS): readonly TcpRow[] {
  return Array.from(
    text.matchAll(ROWS[kind]),
    ([, local, peer, state, queue, count, uid, inode]) => ({
      peer: parseEndpoint(peer),
      hasPeerEnded: state === "08",
      waiting: parseHex(queue),
      retransmissions: parseHex(count),
      uid: Number(uid),
      inode: Number(inode),
      ...parseEndpoint(local),
    }),
  );
}

/** An address is printed as 32-bit words in the machine's byte order, which is little-endian. */
function parseEndpoint(text = ""): TcpEndpoint {
  const [words = "", port] = text.split(":");
  const isIpv4 = words.length === 8 || words.startsWith("0000000000000000FFFF0000");
  const last = parseHex(words.slice(-8));
  const address = isIpv4
    ? `${last & 255}.${(last >>> 8) & 255}.${(last >>> 16) & 255}.${last >>> 24}`
    : formatIpv6(BigInt(`0x${words.replace(/(..)(..)(..)(..)/g, "$4$3$2$1")}`));
  return { address, port: parseHex(port) };
}

function parseHex(digits = ""): number {
  return Number.parseInt(digits, 16);
}

/** True when no listening socket follows in the file: the kernel lists them before all others. */
export function isPastListenSockets(table: string): boolean {
  const lines = table.slice(0, table.lastIndexOf("\n")).split("\n");
  const last = lines.at(-1)?.trim().split(/\s+/)[3];
  return last !== undefined && last !== "0A" && last !== "rem_address" && last !== "st";
}

/** True when a connection to `address:port` would reach this socket. */
export function isListeningOn(socket: TcpEndpoint, address: string, port: number): boolean {
  if (socket.port !== port) return false;
  return socket.address === address || socket.address === "0.0.0.0" || socket.address === "::";
}

export interface TcpCounters {
  /** Changes when a connection opens, closes or is refused, but not with its traffic. */
  readonly stamp: string;
  /** The sockets that are not established: listeners, and connections that open or close. */
  readonly unconnected: number;
}

/** Captures PassiveOpens, CurrEstab and OutRsts, which count IPv6 too. */
const SNMP_TCP = /\nTcp:(?: -?\d+){5} (\d+) \d+ \d+ (\d+)(?: \d+){4} (\d+)/;

/** Takes `sockstat`, `sockstat6` and `snmp`, joined. A host without IPv6 lacks the second. */
export function parseTcpCounters(text: string): TcpCounters | undefined {
  const [, all, ipv4] = /^sockets: used (\d+)\nTCP: inuse (\d+)/.exec(text) ?? [];
  const [, ipv6 = "0"] = /\nTCP6: inuse (\d+)/.exec(text) ?? [];
  const [, arrived, established, resets] = SNMP_TCP.exec(text) ?? [];
  if (ipv4 === undefined || established === undefined) return undefined;
  return {
    stamp: [all, ipv4, ipv6, arrived, established, resets].join(),
    unconnected: Number(ipv4) + Number(ipv6) - Number(established),
  };
}

/** Inode of a /proc/<pid>/fd link such as "socket:[12345]". */
export function parseSocketInode(link: string): number | undefined {
  const found = /^socket:\[(\d+)\]$/.exec(link)?.[1];
  return found === undefined ? undefined : Number(found);
}

export function formatEndpoint(address: string, port: number): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}
