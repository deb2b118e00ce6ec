/**
 * Chooses the address that other nodes use to reach this one. A joining node takes the local
 * address of its connection to the manager, which beats any guess. The first node takes the
 * machine's only address, or asks the user to name one.
 */

import { lookup, Resolver } from "node:dns/promises";
import { connect, isIPv6 } from "node:net";
import os from "node:os";
import { type HostPort, parseHostPort } from "@skein/common/host-port";
import { isIpv4Address } from "@skein/common/relay/node-address";
import { fail, ok, type Result } from "@skein/common/result";
import { checkHasIpv4, IPV4_NEEDED } from "@skein/common/system/preflight/join-path";

/** Timeout of the connection that finds out which local address leads to a manager. */
const ADDRESS_PROBE_TIMEOUT_MS = 3000;
/** The wait for a name server. */
const RESOLVE_TIMEOUT_MS = 3000;

/** Its host is an IPv4 address. Tunnels, firewall marks and gateways are derived from it. */
export interface ResolvedAddress extends HostPort {
  /** The DNS name that the user gave. */
  readonly name?: string;
}

/** Takes an IPv4 address, an interface or a DNS name, each with an optional port. */
export async function resolveAddress(
  text: string,
  what: string,
): Promise<Result<ResolvedAddress, string>> {
  const invalid = (reason: string) => fail(`invalid ${what} "${text}": ${reason}`);
  const parsed = parseHostPort(text.trim());
  if (!parsed.ok) return invalid(parsed.error);
  const { host, port } = parsed.value;
  if (port === 0) return invalid("invalid port");
  if (isIPv6(host)) return invalid(IPV4_NEEDED);
  if (isIpv4Address(host)) return parsed;

  const isInterface = Object.hasOwn(os.networkInterfaces(), host);
  const [address, ...more] = isInterface ? interfaceAddresses(host) : await resolveName(host);
  if (address === undefined) {
    const reason = "it has no IPv4 address other than loopback\nCheck the name, or use an address.";
    return invalid(checkHasIpv4() ?? reason);
  }
  if (more.length > 0)
    return invalid(`it has several addresses\nUse one: ${[address, ...more].join(", ")}`);
  return ok({ host: address, port, ...(!isInterface && { name: host }) });
}

/** Debian's /etc/hosts gives the machine's own name a loopback address. Then DNS decides. */
async function resolveName(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { family: 4, all: true }).catch(() => []);
  const usable = found
    .map(({ address }) => address)
    .filter((address) => name === "localhost" || !address.startsWith("127."));
  if (usable.length > 0 || found.length === 0) return [...new Set(usable)];
  const listed = await new Resolver({ timeout: RESOLVE_TIMEOUT_MS, tries: 1 })
    .resolve4(name)
    .catch(() => []);
  return listed.filter((address) => !address.startsWith("127."));
}

/** Returns the machine's only address, or Docker's error message if it has none or several. */
export function detectAdvertiseAddress(): Result<string, string> {
  const found = Object.keys(os.networkInterfaces()).flatMap((name) =>
    interfaceAddresses(name).map((address) => ({ name, address })),
  );
  const [first, second] = found;
  const cannot = "could not choose an IP address to advertise since this system has";
  if (first === undefined) {
    return fail(
      checkHasIpv4() ?? `${cannot} no address but loopback - specify one with --advertise-addr`,
    );
  }
  if (second === undefined) return ok(first.address);
  const which = found.map(({ name, address }) => `${address} on ${name}`).join(" and ");
  return fail(`${cannot} multiple addresses (${which}) - specify one with --advertise-addr`);
}

/** Returns the local address of a connection to `remote` ("host:port"). */
export function findLocalAddressFor(remote: string): Promise<string | undefined> {
  const target = parseHostPort(remote);
  if (!target.ok || target.value.port === undefined) return Promise.resolve(undefined);
  const { host, port } = target.value;
  if (isIPv6(host)) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const socket = connect({ host, port, family: 4 });
    const done = (address: string | undefined): void => {
      socket.destroy();
      resolve(address);
    };
    socket.setTimeout(ADDRESS_PROBE_TIMEOUT_MS, () => done(undefined));
    socket.on("error", () => done(undefined));
    socket.on("connect", () => done(socket.localAddress));
  });
}

function interfaceAddresses(name: string): readonly string[] {
  const all = os.networkInterfaces()[name] ?? [];
  return all
    .filter(({ internal, family }) => !internal && family === "IPv4")
    .map(({ address }) => address)
    .slice(0, 1);
}
