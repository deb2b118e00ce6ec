/** Turns the label `skein.placement.ports` into the addresses of a service's published ports. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { parsePinnedImage } from "@skein/common/image/reference";
import type { Cluster } from "@skein/common/model/cluster";
import { DOMAIN_LABEL, isDomainPort } from "@skein/common/model/domain";
import {
  formatAddressedPort,
  getPortNumbersKey,
  PORT_ADDRESS_LABEL,
  PUBLIC_ADDRESS,
  parsePortAddressLabel,
} from "@skein/common/model/port-address";
import type { PortSpec, Service, ServiceSpec } from "@skein/common/model/service";
import { TASK_NETWORK_LABEL } from "@skein/common/model/task-network";
import { ok } from "@skein/common/result";
import { requireFeature } from "../require-feature.ts";

export function applyPortAddressLabel(
  spec: ServiceSpec,
  { verb, cluster }: { readonly verb: string; readonly cluster?: Cluster | undefined },
): Checked<ServiceSpec> {
  const what = `Cannot ${verb} service ${spec.name}`;
  const entries = parsePortAddressLabel(spec.labels[PORT_ADDRESS_LABEL]);
  if (!entries.ok) return badRequest(`${what}: label ${PORT_ADDRESS_LABEL}: ${entries.error}`);
  if (entries.value.length === 0) return ok(spec);
  const published = new Set(spec.ports.map(getPortNumbersKey));
  // Ignoring the entry would leave a port public because of a typing error.
  const stray = entries.value.find((entry) => !published.has(getPortNumbersKey(entry)));
  if (stray !== undefined) {
    return badRequest(
      `${what}: label ${PORT_ADDRESS_LABEL} lists ${formatAddressedPort(stray)}, which the ` +
        "service does not publish\nChange the label together with the ports.",
    );
  }
  const action = `${verb} service ${spec.name} with a port address`;
  const supported = requireFeature(cluster, "portAddress", action);
  if (cluster !== undefined && !supported.ok) return supported;
  const addresses = new Map(entries.value.map((row) => [getPortNumbersKey(row), row.hostAddress]));
  const ports = spec.ports.map((port): PortSpec => {
    const hostAddress = addresses.get(getPortNumbersKey(port)) ?? PUBLIC_ADDRESS;
    return hostAddress === PUBLIC_ADDRESS ? port : { ...port, hostAddress };
  });
  const conflict = findConflict(spec, ports.filter(hasAddress));
  return conflict === undefined ? ok({ ...spec, ports }) : badRequest(`${what}: ${conflict}`);
}

function hasAddress(port: PortSpec): port is PortSpec & { readonly hostAddress: string } {
  return port.hostAddress !== undefined;
}

function findConflict({ labels, task }: ServiceSpec, own: readonly PortSpec[]): string | undefined {
  if (own.length === 0) return undefined;
  if (own.some(isDomainPort) && (labels[DOMAIN_LABEL] ?? "") !== "") {
    return (
      "a domain makes ports 80 and 443 public, so they cannot have a loopback address\n" +
      "Publish another port there."
    );
  }
  const { image, labels: container } = task.process;
  if (container[TASK_NETWORK_LABEL] !== "host" || parsePinnedImage(image) === undefined) {
    return undefined;
  }
  return (
    "a container in its node's network chooses its own addresses, so its port cannot be kept on " +
    "a loopback address\nGive it a network of its own."
  );
}

/**
 * Refuses an update that makes a loopback port public without saying so. A client that replaces all
 * labels would do that. A Compose file says so by having no address, and is not checked.
 */
export function validatePortsStayPrivate(service: Service, next: ServiceSpec): Checked<undefined> {
  const before = [...service.spec.ports, ...(service.held?.spec?.ports ?? [])];
  const entries = parsePortAddressLabel(next.labels[PORT_ADDRESS_LABEL]);
  const stated = new Set((entries.ok ? entries.value : []).map(getPortNumbersKey));
  const kept = new Set(next.ports.filter(hasAddress).map(getPortNumbersKey));
  const lost = before.filter(hasAddress).filter((port) => !kept.has(getPortNumbersKey(port)));
  const wasPublic = new Set(before.filter((port) => !hasAddress(port)).map(getPortNumbersKey));
  const lostKeys = new Set(lost.map(getPortNumbersKey));
  for (const port of next.ports) {
    const key = getPortNumbersKey(port);
    if (stated.has(key) || (wasPublic.has(key) && !lostKeys.has(key))) continue;
    if (next.domain !== undefined && isDomainPort(port)) continue;
    const old = lost.find((other) => isSuccessor(other, port));
    if (old === undefined) continue;
    const at = (hostAddress: string): string => formatAddressedPort({ ...port, hostAddress });
    return badRequest(
      `Cannot update service ${next.name}: port ${formatAddressedPort(old)} would become public\n` +
        `Keep it private with ${at(old.hostAddress)} in --publish-add or the label ` +
        `${PORT_ADDRESS_LABEL}. To open it to other machines, write ${at(PUBLIC_ADDRESS)}.`,
    );
  }
  return ok(undefined);
}

function isSuccessor(old: PortSpec, port: PortSpec): boolean {
  const hasSameNumber = old.publishedPort !== 0 && old.publishedPort === port.publishedPort;
  return old.protocol === port.protocol && (hasSameNumber || old.targetPort === port.targetPort);
}
