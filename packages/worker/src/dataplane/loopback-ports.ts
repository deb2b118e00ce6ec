/** Reads the ports that answer at one loopback address from the serving table. */
import type { ServiceRoute, Transport } from "@skein/common/model/routes";

export interface RoutedPort {
  readonly publishedPort: number;
  readonly targetPort: number;
  /** Present if the port answers at this loopback address only. */
  readonly hostAddress?: string;
}

/** The route's public ports of one transport, and then its loopback ports. */
export function listRoutedPorts(route: ServiceRoute, transport: Transport): readonly RoutedPort[] {
  const loopback = (route.loopbackPorts ?? []).flatMap(({ protocol, ...port }) =>
    protocol === transport ? [port] : [],
  );
  return [...(transport === "tcp" ? route.ports : (route.udpPorts ?? [])), ...loopback];
}

interface ServedPort extends Pick<RoutedPort, "hostAddress"> {
  readonly transport: Transport;
  readonly port: number;
}

/** The address of each loopback port, by transport and port. */
export function indexLoopbackAddresses(
  served: Iterable<ServedPort>,
): Readonly<Record<Transport, ReadonlyMap<number, string>>> {
  const addresses = { tcp: new Map<number, string>(), udp: new Map<number, string>() };
  for (const { transport, port, hostAddress } of served) {
    if (hostAddress !== undefined) addresses[transport].set(port, hostAddress);
  }
  return addresses;
}
