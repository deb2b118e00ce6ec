/**
 * The header of the PROXY protocol, version 2 (HAProxy's proxy-protocol.txt, section 2.2): tells a
 * backend that asked for it who the client really is.
 */
import type { TaskId } from "@skein/common/ids";
import { parseIpv6 } from "@skein/common/ipv6";

export const PROXY_SIGNATURE = [
  0x0d, 0x0a, 0x0d, 0x0a, 0x00, 0x0d, 0x0a, 0x51, 0x55, 0x49, 0x54, 0x0a,
];
/** Version 2 with the command PROXY. LOCAL is for a client whose address is unknown. */
const PROXY = 0x21;
const LOCAL = 0x20;
/** TCP over IPv4, and over IPv6. */
const TCP4 = 0x11;
const TCP6 = 0x21;
const IPV4_MAPPED = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255];

export interface ProxyAddress {
  readonly address: string;
  readonly port: number;
}

/** What a trusted proxy in front has said about a connection. */
export interface ProxyHeader {
  /** Absent for the proxy's own connection, and for a client whose address is unknown. */
  readonly client?: ProxyAddress;
  /** The proxy has terminated TLS. */
  readonly isTls: boolean;
}

/** The address and port that a client connected to, and the header that it began with. */
export interface ServerAddress extends ProxyAddress {
  readonly header?: ProxyHeader;
  /** The address that `header` came from. */
  readonly sender?: string;
  /** When a launcher took the socket back. Its clients should connect again. */
  readonly withdrawn?: { readonly at?: number | undefined };
  /** The one task that may serve the client. Only a launcher sets it, never a client's bytes. */
  readonly pinnedTo?: TaskId;
}

export function encodeProxyHeader(client: ProxyAddress, server: ProxyAddress): Uint8Array {
  const from = octets(client.address);
  const to = octets(server.address);
  if (from === undefined || to === undefined) {
    return Uint8Array.of(...PROXY_SIGNATURE, LOCAL, 0, 0, 0);
  }
  const ports = [client.port >> 8, client.port & 255, server.port >> 8, server.port & 255];
  // Behind a proxy, an IPv6 client can reach an IPv4 address. The header has one family.
  const family = from.length === 4 && to.length === 4 ? TCP4 : TCP6;
  const widen = (one: readonly number[]) =>
    family === TCP6 && one.length === 4 ? [...IPV4_MAPPED, ...one] : one;
  const body = [...widen(from), ...widen(to), ...ports];
  return Uint8Array.of(...PROXY_SIGNATURE, PROXY, family, 0, body.length, ...body);
}

/** Undefined for what is not an IP address. */
function octets(address: string): readonly number[] | undefined {
  if (/^\d{1,3}(\.\d{1,3}){3}$/.test(address)) {
    const parts = address.split(".").map(Number);
    return parts.every((part) => part < 256) ? parts : undefined;
  }
  const value = parseIpv6(address);
  if (value === undefined) return undefined;
  return Array.from({ length: 16 }, (_, at) => Number((value >> BigInt(120 - 8 * at)) & 255n));
}
