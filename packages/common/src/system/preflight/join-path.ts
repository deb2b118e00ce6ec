/** Explains why a joining machine gets no response from a manager. */
import { isIPv6 } from "node:net";
import { networkInterfaces } from "node:os";
import { MANAGER_PORT, parseHostPort } from "../../host-port.ts";
import type { CaClientError } from "../tls/ca-client.ts";
import { probeTcpPath } from "./path-probe.ts";

export const IPV4_NEEDED =
  "nodes reach each other only over IPv4\n" +
  "Use an IPv4 address. A VPN such as WireGuard provides one, also over IPv6.";

/** Returns the error for a machine that has IPv6 addresses, and no IPv4 address but loopback. */
export function checkHasIpv4(): string | undefined {
  const all = Object.values(networkInterfaces()).flatMap((infos) => infos ?? []);
  const usable = all.filter(({ internal, scopeid }) => !internal && !scopeid);
  const isIpv6Only = usable.length > 0 && usable.every(({ family }) => family === "IPv6");
  return isIpv6Only ? `this machine has no IPv4 address, and ${IPV4_NEEDED}` : undefined;
}

/** Resolves to the cause and its remedy. Undefined if the probes find none. */
export async function diagnoseJoinPath(
  remote: string,
  isTimeout = false,
): Promise<string | undefined> {
  const parsed = parseHostPort(remote);
  if (!parsed.ok) return parsed.error;
  const { host, port = MANAGER_PORT } = parsed.value;
  if (isIPv6(host)) return IPV4_NEEDED;

  const path = isTimeout ? await probeTcpPath({ host, port }) : undefined;
  if (path?.kind !== "black-hole") return checkHasIpv4();
  return (
    `MTU black hole: packets of ${path.passes} bytes arrive, but larger ones vanish\n` +
    'Let ICMP "fragmentation needed" pass on the path, or lower the MTU on both machines. ' +
    `To try it: sudo ip link set dev INTERFACE mtu ${path.passes}`
  );
}

/** Adds the cause to the error of a request that the manager at `remote` did not answer. */
export async function explainCaError(
  remote: string,
  error: CaClientError,
  remedy?: string,
): Promise<string> {
  const cause = error.code === "unreachable" && (await diagnoseJoinPath(remote, error.isTimeout));
  if (cause) return `${remote}: ${cause}`;
  return remedy === undefined ? error.message : `${error.message}\n${remedy}`;
}
