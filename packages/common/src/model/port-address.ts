/**
 * Published ports that answer at one loopback address only. The Engine API's ports have no address,
 * and Docker's clients drop fields that they do not know. So a service label lists these ports.
 */
import { formatAddress, parseAddress } from "../ipv4.ts";
import { parseIpv6 } from "../ipv6.ts";
import { fail, ok, type Result } from "../result.ts";

/** Stands for the addresses of `--publish-addr`. */
export const PUBLIC_ADDRESS = "0.0.0.0";

export interface PortNumbers {
  readonly protocol: string;
  /** 0: the cluster assigns it. */
  readonly publishedPort: number;
  readonly targetPort: number;
}

export interface AddressedPort extends PortNumbers {
  /** A loopback address, or `PUBLIC_ADDRESS`. */
  readonly hostAddress: string;
}

const LOOPBACK_FIRST = 0x7f_00_00_01;
/** Containers reach the next address as `host-gateway` on a machine without a network. */
const LOOPBACK_LAST = 0x7f_ff_ff_fd;

/** Returns the canonical form of a loopback or unspecified address, and undefined for any other. */
export function parsePortAddress(text: string): string | undefined {
  const ipv6 = parseIpv6(text.replace(/^\[(.*)\]$/, "$1"));
  if (ipv6 === 1n) return "::1";
  const ipv4 = parseAddress(text);
  if (ipv6 === 0n || ipv4 === 0) return PUBLIC_ADDRESS;
  const isLoopback = ipv4 !== undefined && ipv4 >= LOOPBACK_FIRST && ipv4 <= LOOPBACK_LAST;
  return isLoopback ? formatAddress(ipv4) : undefined;
}

/** The address as it stands before a port: IPv6 in brackets. */
export function formatPortHost(address: string): string {
  return address.includes(":") ? `[${address}]` : address;
}

/** What stands before the number of a port: "127.0.0.1:", or nothing if the port is public. */
export function formatHostPrefix(address: string | undefined): string {
  return address === undefined ? "" : `${formatPortHost(address)}:`;
}

/** "127.0.0.1:8080:80", "[::1]::53/udp". */
export function formatAddressedPort(port: AddressedPort): string {
  const { hostAddress, publishedPort, targetPort, protocol } = port;
  const numbers = `${publishedPort === 0 ? "" : publishedPort}:${targetPort}`;
  return `${formatPortHost(hostAddress)}:${numbers}${protocol === "tcp" ? "" : `/${protocol}`}`;
}

const ADDRESSED_PORT = /^(\[[^\]]*\]|[^:]+):(\d{0,5}):(\d{1,5})(?:\/(tcp|udp))?$/;

/** Reads what `formatAddressedPort` writes. */
export function parseAddressedPort(text: string): Result<AddressedPort, string> {
  const [, host = "", published = "", target = "", protocol = "tcp"] =
    ADDRESSED_PORT.exec(text) ?? [];
  const [publishedPort, targetPort] = [Number(published), Number(target)];
  if (targetPort < 1 || Math.max(publishedPort, targetPort) > 65_535) {
    return fail(`${JSON.stringify(text)} must look like 127.0.0.1:8080:80 or [::1]:53:53/udp`);
  }
  const hostAddress = parsePortAddress(host);
  if (hostAddress === undefined) return fail(explainPortAddress(host));
  return ok({ hostAddress, publishedPort, targetPort, protocol });
}

/** Why an address is refused. Without an address the port would be public, so that is no remedy. */
export function explainPortAddress(written: string): string {
  return (
    `a port's own address must be a loopback address, not ${written}; use 127.0.0.1, or delete ` +
    "the port: services on one network reach each other without it"
  );
}

export function formatPortAddressLabel(ports: readonly AddressedPort[]): string {
  return ports.map(formatAddressedPort).join(",");
}

export function parsePortAddressLabel(text = ""): Result<readonly AddressedPort[], string> {
  const ports = new Map<string, AddressedPort>();
  for (const entry of text === "" ? [] : text.split(",")) {
    const port = parseAddressedPort(entry.trim());
    if (!port.ok) return port;
    const key = getPortNumbersKey(port.value);
    const { hostAddress } = ports.get(key) ?? port.value;
    if (hostAddress !== port.value.hostAddress) {
      return fail(`${entry.trim()} is also listed at ${hostAddress}; a port has one address`);
    }
    ports.set(key, port.value);
  }
  return ok([...ports.values()]);
}

/** Equal for a port and its entry in the label. */
export function getPortNumbersKey({ protocol, publishedPort, targetPort }: PortNumbers): string {
  return `${publishedPort}:${targetPort}/${protocol}`;
}

interface EnginePortNumbers {
  readonly Protocol?: string;
  readonly PublishedPort?: number;
  readonly TargetPort?: number;
}

export function readPortNumbers(port: EnginePortNumbers): PortNumbers {
  const { Protocol = "tcp", PublishedPort = 0, TargetPort = 0 } = port;
  return { protocol: Protocol, publishedPort: PublishedPort, targetPort: TargetPort };
}

type Port = PortNumbers & { readonly hostAddress?: string | undefined };

export function hasHostAddress(port: Port): port is AddressedPort {
  return port.hostAddress !== undefined;
}

/** The public ports of `after` that take the place of a loopback port. */
export function listOpenedPorts(
  before: readonly Port[],
  after: readonly Port[],
): readonly { readonly old: AddressedPort; readonly port: Port }[] {
  const kept = new Set(after.filter(hasHostAddress).map(getPortNumbersKey));
  const lost = before.filter(hasHostAddress).filter((port) => !kept.has(getPortNumbersKey(port)));
  const wasPublic = new Set(before.filter((port) => !hasHostAddress(port)).map(getPortNumbersKey));
  for (const port of lost) wasPublic.delete(getPortNumbersKey(port));
  return after
    .filter((port) => !hasHostAddress(port) && !wasPublic.has(getPortNumbersKey(port)))
    .flatMap((port) =>
      lost.filter((old) => isSuccessorPort(old, port)).map((old) => ({ old, port })),
    );
}

export function isSuccessorPort(old: Port, port: Port): boolean {
  const hasSameNumber = old.publishedPort !== 0 && old.publishedPort === port.publishedPort;
  return old.protocol === port.protocol && (hasSameNumber || old.targetPort === port.targetPort);
}
