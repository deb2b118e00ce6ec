/**
 * Keeps a route from the nodes that are too old to serve it correctly. Such a node drops the fields
 * that it does not know, so the leader sends two rows: one with the tasks and no TCP port, and one
 * with the ports and no task. Only a node that knows the field that links them joins them. That is
 * `portsOf`, or `allowListOf` if the route has an allow list, which 0.16.0 would ignore.
 *
 * This outlasts the version floor: a node that the leader refuses still gets routes by gossip.
 * An older node still holds the routing rules and answers ACME challenges. Other requests get 503,
 * so no broader rule takes them. The same holds for rows that it has saved or passed on.
 */
import { type ServiceId, serviceId } from "../ids.ts";
import type { ServiceRoute } from "./routes.ts";

const PORTS_ROW_SUFFIX = ".ports";

export function toPortsRowId(id: ServiceId): ServiceId {
  return serviceId(`${id}${PORTS_ROW_SUFFIX}`);
}

/** The service that a row of either kind belongs to. */
export function toRowServiceId(id: ServiceId): ServiceId {
  return id.endsWith(PORTS_ROW_SUFFIX) ? serviceId(id.slice(0, -PORTS_ROW_SUFFIX.length)) : id;
}

/** True if only a node with the capability `http-labels` may serve the route's TCP ports. */
export function needsHttpLabels({ ingress, domain }: ServiceRoute): boolean {
  // An older node would send all domains to the first one's port.
  return ingress?.http !== undefined || domain?.otherTargets !== undefined;
}

/** The rows that the leader sends for a route. */
export function splitRoute(route: ServiceRoute): readonly ServiceRoute[] {
  if (!needsHttpLabels(route)) return [route];
  const { loopbackPorts: _loopbackPorts, domain: _domain, ...tasks } = route;
  const { serviceId: id, name, ingress } = route;
  const link = ingress?.http?.allow === undefined ? { portsOf: id } : { allowListOf: id };
  return [
    { ...tasks, ports: [] },
    { serviceId: toPortsRowId(id), name, ...selectPorts(route), backends: [], ...link },
  ];
}

/** Reverses `splitRoute`. A row of ports without its other row stays, and has no tasks. */
export function joinRoutes(rows: readonly ServiceRoute[]): readonly ServiceRoute[] {
  if (rows.every((row) => readLink(row) === undefined)) return rows;
  const byId = new Map(rows.map((row) => [row.serviceId, row]));
  return rows.flatMap((row) => {
    const link = readLink(row);
    if (link !== undefined) return byId.has(link) ? [] : [row];
    const ports = byId.get(toPortsRowId(row.serviceId));
    // The options come with the ports: an older release may have saved only the other row.
    return [ports && readLink(ports) ? { ...row, ...selectPorts(ports) } : row];
  });
}

/** The service whose tasks serve a row of ports. Undefined for any other row. */
function readLink({ portsOf, allowListOf }: ServiceRoute): ServiceId | undefined {
  return portsOf ?? allowListOf;
}

function selectPorts({ ports, loopbackPorts, domain, ingress }: ServiceRoute) {
  return {
    ports,
    ...(loopbackPorts && { loopbackPorts }),
    ...(domain && { domain }),
    ...(ingress && { ingress }),
  };
}
