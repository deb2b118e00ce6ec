/**
 * Assigns a service's published ports. This is Swarm's port allocator without its second copy of
 * the state: port ownership is an index over the services that are not removed.
 *
 * Invariants:
 *   P1. Explicit ports are reserved before any port is assigned, so their order in a spec does not
 *       matter.
 *   P2. The lowest free port of the range is assigned, so the result depends only on the state.
 *   P3. An update keeps an assigned port if the spec still leaves it open, because clients use it.
 *   P4. A port belongs to one service, unless all services on it have different request rules and
 *       the same address.
 */

import { isDomainPort } from "@skein/common/model/domain";
import { readRedirects } from "@skein/common/model/redirect";
import type { PortSpec, Service, ServiceSpec } from "@skein/common/model/service";
import { ok, type Result } from "@skein/common/result";
import type { CommandError } from "./command.ts";
import { duplicatePortError, portsExhausted, portTaken, routingRuleTaken } from "./errors.ts";
import { readStoredIngressOptions } from "./ingress-labels.ts";
import { portKey, type StoreView } from "./tables.ts";

/** First port assigned to a service that specifies no published port (Swarm's range). */
const ASSIGNED_PORT_FIRST = 30_000;
/** Last automatically assigned port. With none free, a service gets `ports-exhausted`. */
const ASSIGNED_PORT_LAST = 32_767;

type PortsSpec = Pick<ServiceSpec, "ports" | "labels" | "domain">;
type PortsView = Pick<StoreView, "cluster" | "portHolders">;

/** Returns the ports with each unspecified ingress port assigned. `old` is set in an update. */
export function assignPorts(
  view: PortsView,
  spec: PortsSpec,
  old?: Service,
): Result<readonly PortSpec[], CommandError> {
  const { ports: wanted } = spec;
  const reserved = new Set<string>();
  for (const port of wanted) {
    if (port.publishedPort === 0 || isFurtherTarget(spec, port)) continue;
    if (reserved.has(portKey(port))) return duplicatePortError();
    const conflict = findConflict(view, { port, rules: listRoutingRules(view, spec, port) }, old);
    if (conflict !== undefined) return conflict;
    reserved.add(portKey(port));
  }
  const assigned: PortSpec[] = [];
  for (const port of wanted) {
    const given = port.publishedPort === 0 && port.mode === "ingress";
    const next = given ? assignPort(view, { port, reserved, old }) : ok(port);
    if (!next.ok) return next;
    if (next.value.publishedPort !== 0) reserved.add(portKey(next.value));
    assigned.push(next.value);
  }
  return ok(assigned);
}

/** A service that is created held gets no port yet. Only a service that is to go may have them. */
export function checkAwaitedPorts(
  view: PortsView,
  spec: PortsSpec,
): Result<readonly PortSpec[], CommandError> {
  const isStaying = ({ held }: Service): boolean => held === undefined || held.spec !== undefined;
  const portHolders = (port: PortSpec) => view.portHolders(port).filter(isStaying);
  const ports = assignPorts({ cluster: view.cluster, portHolders }, spec);
  return ports.ok ? ok([]) : ports;
}

/** True for a service that was created held, and has yet to get its ports and domains. */
export function awaitsPorts({ spec, ports }: Service): boolean {
  return ports.length === 0 && spec.ports.length > 0;
}

/** True if the spec cannot get its ports while `holder` has them. */
export function needsPortOf(
  { cluster }: Pick<StoreView, "cluster">,
  spec: PortsSpec,
  holder: Service,
): boolean {
  const view = { cluster, portHolders: () => [holder] };
  return spec.ports.some((port) => {
    if (!holder.ports.some((other) => portKey(other) === portKey(port))) return false;
    const request = { port, rules: listRoutingRules(view, spec, port) };
    return port.mode === "host" || findConflict(view, request, undefined) !== undefined;
  });
}

/** True for the repeated entries of port 443, which only name another port of the tasks. */
export function isFurtherTarget({ domain }: Pick<ServiceSpec, "domain">, port: PortSpec): boolean {
  if (domain?.otherTargets === undefined) return false;
  return isDomainPort(port) && port.targetPort !== domain.targetPort;
}

/**
 * The requests that a service handles on a shared port ("shop.example/cart"). No rule means all
 * requests, so the service cannot share the port (P4).
 */
export function listRoutingRules(
  view: Pick<StoreView, "cluster">,
  { labels, domain }: Pick<ServiceSpec, "labels" | "domain">,
  port: PortSpec,
): readonly string[] {
  const options = readStoredIngressOptions(view, labels);
  if (options === undefined) return [];
  const { host, path } = options;
  if (domain !== undefined && isDomainPort(port)) {
    return domain.hosts.map((name) => `${name}${path ?? "/"}`);
  }
  if (host === undefined && path === undefined) return [];
  const sources = readRedirects(labels).flatMap(({ from, to }) => (to === host ? from : []));
  return [host ?? "*", ...sources].map((name) => `${name}${path ?? "/"}`);
}

interface PortRequest {
  readonly port: PortSpec;
  readonly rules: readonly string[];
}

/** Two host-mode ports conflict only on the same node, which the scheduler prevents. */
function findConflict(view: PortsView, { port, rules }: PortRequest, old: Service | undefined) {
  for (const holder of view.portHolders(port)) {
    if (holder.id === old?.id) continue;
    const held = holder.ports.find((other) => portKey(other) === portKey(port));
    if (held === undefined || (held.mode === "host" && port.mode === "host")) continue;
    const theirs = listRoutingRules(view, holder.spec, held);
    const shares = held.mode === "ingress" && port.mode === "ingress" && port.protocol === "tcp";
    if (
      !shares ||
      held.hostAddress !== port.hostAddress ||
      rules.length === 0 ||
      theirs.length === 0
    ) {
      return portTaken(port.publishedPort, holder, held.mode);
    }
    const rule = rules.find((each) => theirs.includes(each));
    if (rule !== undefined) return routingRuleTaken(port.publishedPort, holder, rule);
  }
  return undefined;
}

interface Assignment {
  readonly port: PortSpec;
  readonly reserved: ReadonlySet<string>;
  readonly old: Service | undefined;
}

function assignPort(
  view: PortsView,
  { port, reserved, old }: Assignment,
): Result<PortSpec, CommandError> {
  const isFree = (candidate: PortSpec) =>
    !reserved.has(portKey(candidate)) &&
    view.portHolders(candidate).every((holder) => holder.id === old?.id);
  const previous = old?.ports.find((other) => other.mode === "ingress" && sameTarget(other, port));
  if (previous !== undefined && inRange(previous) && isFree(previous)) {
    return ok({ ...port, publishedPort: previous.publishedPort });
  }
  for (let number = ASSIGNED_PORT_FIRST; number <= ASSIGNED_PORT_LAST; number += 1) {
    const candidate = { ...port, publishedPort: number };
    if (isFree(candidate)) return ok(candidate);
  }
  return portsExhausted(`${ASSIGNED_PORT_FIRST}-${ASSIGNED_PORT_LAST}`, port.protocol);
}

function sameTarget(a: PortSpec, b: PortSpec): boolean {
  return a.protocol === b.protocol && a.targetPort === b.targetPort;
}

function inRange(port: PortSpec): boolean {
  return port.publishedPort >= ASSIGNED_PORT_FIRST && port.publishedPort <= ASSIGNED_PORT_LAST;
}
