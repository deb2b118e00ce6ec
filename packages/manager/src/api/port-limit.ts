/**
 * The limit on published ports. For each protocol it applies to the ingress ports of the cluster,
 * which every node opens, and to the host-mode ports of each service.
 *
 * Invariants:
 *   C1. A write is refused only if it adds a port. So a cluster that an earlier release let exceed
 *       the limit can still update and shrink its services.
 *   C2. Ports that a service gets without another request count as taken: those of a held change,
 *       and those that an automatic rollback would restore.
 */
import { apiError, type Checked } from "@skein/common/api/api-error";
import type { ServiceId } from "@skein/common/ids";
import { PUBLISHED_PORTS_MAX } from "@skein/common/limits";
import type { PortSpec, Service } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import type { Command } from "../store/command.ts";
import type { ClusterView } from "../store/view.ts";

/** The ports that a write gives to a service. Empty if it removes the service. */
export interface PortWrite {
  readonly serviceId: ServiceId;
  readonly ports: readonly PortSpec[];
}

/** Ports that count toward one limit. */
interface PortGroup {
  readonly protocol: PortSpec["protocol"];
  readonly mode: PortSpec["mode"];
  /** Port numbers, and a placeholder for each port that is not assigned yet. */
  readonly ports: Set<number | string>;
}

export function listPortWrites(command: Command): readonly PortWrite[] {
  switch (command.kind) {
    case "create-service":
    case "update-service":
      return [{ serviceId: command.serviceId, ports: command.spec.ports }];
    case "hold-service":
      if (command.change === undefined) return [];
      return [{ serviceId: command.serviceId, ports: command.change.spec?.ports ?? [] }];
    case "remove-service":
      return [{ serviceId: command.serviceId, ports: [] }];
    case "write-stack":
      return command.steps.flatMap(listPortWrites);
    default:
      return [];
  }
}

export interface PortLimitCheck {
  /** Begins the message: "Cannot create service web". */
  readonly what: string;
  readonly writes: readonly PortWrite[];
  /** Writes that passed this check, and that the view may not show yet. */
  readonly pending?: readonly PortWrite[];
}

export function validatePortLimit(
  view: ClusterView,
  { what, writes, pending = [] }: PortLimitCheck,
): Checked<undefined> {
  if (writes.every(({ ports }) => ports.length === 0)) return ok(undefined);
  const stored = view.services.list().flatMap(listTakenPorts);
  const written = new Set(writes.map(({ serviceId }) => serviceId));
  const others = stored.filter(({ serviceId }) => !written.has(serviceId));
  const before = groupPorts(view, [...stored, ...pending]);
  for (const [name, group] of groupPorts(view, [...others, ...pending, ...writes])) {
    if (group.ports.size <= PUBLISHED_PORTS_MAX) continue;
    if ([...group.ports].every((port) => before.get(name)?.ports.has(port))) continue; // C1
    return apiError(400, "too-many-ports", `${what}: ${describeExcess(group)}`);
  }
  return ok(undefined);
}

function describeExcess({ protocol, mode, ports }: PortGroup): string {
  const count = `${ports.size} ${protocol.toUpperCase()} ports`;
  const limit = `and the limit is ${PUBLISHED_PORTS_MAX}`;
  return mode === "host"
    ? `a service would publish ${count} in host mode, ${limit}\nPublish fewer ports.`
    : `the cluster would publish ${count}, ${limit}\n` +
        "Publish fewer ports, or remove some from another service. skein service ls lists them.";
}

/** C2 */
function listTakenPorts(service: Service): readonly PortWrite[] {
  const { id: serviceId, spec, held, previousSpec, updateStatus } = service;
  if (service.removed === true) return [];
  const mayRollBack =
    updateStatus?.state === "updating" && spec.update?.failureAction === "rollback";
  const lists = [service.ports, held?.spec?.ports, mayRollBack ? previousSpec?.ports : undefined];
  return lists.flatMap((ports) => (ports === undefined ? [] : [{ serviceId, ports }]));
}

function groupPorts(
  view: ClusterView,
  writes: readonly PortWrite[],
): ReadonlyMap<string, PortGroup> {
  const groups = new Map<string, PortGroup>();
  for (const { serviceId, ports } of writes) {
    const identify = createPortIdentifier(view.services.get(serviceId));
    for (const port of ports) {
      const { protocol, mode } = port;
      const name = mode === "host" ? `${protocol} ${serviceId}` : protocol;
      const group = groups.get(name) ?? { protocol, mode, ports: new Set() };
      groups.set(name, group);
      group.ports.add(port.publishedPort || identify(serviceId, port));
    }
  }
  return groups;
}

/**
 * Returns a function that identifies each port without a number. Such a port keeps
 * the number that the store assigned to it before (store/ports.ts, P3).
 */
function createPortIdentifier(current: Service | undefined) {
  const toTarget = ({ mode, protocol, targetPort }: PortSpec): string =>
    `${mode} ${protocol} ${targetPort}`;
  const assigned = new Map<string, number[]>();
  current?.ports.forEach((port, at) => {
    if (port.publishedPort === 0 || current.spec.ports[at]?.publishedPort !== 0) return;
    assigned.set(toTarget(port), [...(assigned.get(toTarget(port)) ?? []), port.publishedPort]);
  });
  const counts = new Map<string, number>();
  return (serviceId: ServiceId, port: PortSpec): number | string => {
    const target = toTarget(port);
    const index = counts.get(target) ?? 0;
    counts.set(target, index + 1);
    return assigned.get(target)?.[index] ?? `${serviceId} ${target} ${index}`;
  };
}
