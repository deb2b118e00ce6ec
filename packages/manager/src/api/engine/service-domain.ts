/** Turns the label `skein.domain` into a service's domains and their published ports. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { parsePinnedImage } from "@skein/common/image/reference";
import {
  type DomainLabel,
  HTTP_PORT,
  HTTPS_PORT,
  isDomainPort,
  mapDomainPorts,
  type ServiceDomain,
  toServiceDomain,
} from "@skein/common/model/domain";
import { readLabel } from "@skein/common/model/labels/read";
import { SERVICE_DOMAINS_MAX } from "@skein/common/model/limits";
import { readRedirects } from "@skein/common/model/redirect";
import type { PortSpec, ServiceSpec } from "@skein/common/model/service";
import { ok } from "@skein/common/result";
import { findRedirectError } from "./service-redirects.ts";

/** Where a task is expected to listen if nothing says so. A program reads it from `$PORT`. */
const DEFAULT_TARGET_PORTS = { image: 80, program: 3000 } as const;

export function applyDomainLabel(
  spec: ServiceSpec,
  { verb }: { readonly verb: string },
): Checked<ServiceSpec> {
  const what = `Cannot ${verb} service ${spec.name}`;
  const label = readLabel(spec.labels, "skein.domain");
  const misdirected = findRedirectError(spec.labels, label?.hosts ?? []);
  if (misdirected !== undefined) return badRequest(`${what}: ${misdirected}`);
  if (label === undefined) return ok(spec);
  const domain = buildDomain(spec, label);
  const conflict = findConflict(spec, domain.hosts);
  if (conflict !== undefined) return badRequest(`${what}: ${conflict}`);
  // The domain's ports come first, because a program gets the first target port as `$PORT`.
  const ports = [...listDomainPorts(domain), ...spec.ports.filter((port) => !isDomainPort(port))];
  return ok({ ...spec, ports, domain });
}

/**
 * A host that redirects to a domain is a domain too, so that it has a rule and a certificate. It
 * gets its target's port.
 */
function buildDomain(spec: ServiceSpec, label: DomainLabel): ServiceDomain {
  const { targetPort = getDefaultTargetPort(spec) } = label;
  const ports = mapDomainPorts({ ...label, targetPort });
  for (const { from, to } of readRedirects(spec.labels)) {
    const port = ports.get(to);
    if (port !== undefined) ports.set(from, port);
  }
  return toServiceDomain(ports);
}

/**
 * Port 443 is listed once for each target port, so that nodes of every release probe and relay to
 * all of them. The order is fixed, because a change of the list replaces the tasks.
 */
function listDomainPorts({ targetPort: first, otherTargets = [] }: ServiceDomain): PortSpec[] {
  const others = [...new Set(otherTargets.map(({ targetPort }) => targetPort))];
  const publish = (publishedPort: number, targetPort: number): PortSpec => {
    return { protocol: "tcp", targetPort, publishedPort, mode: "ingress" };
  };
  return [
    publish(HTTPS_PORT, first),
    publish(HTTP_PORT, first),
    ...others.toSorted((a, b) => a - b).map((port) => publish(HTTPS_PORT, port)),
  ];
}

function getDefaultTargetPort({ ports, task }: ServiceSpec): number {
  const published = ports.find(isDomainPort) ?? ports.find(({ protocol }) => protocol === "tcp");
  const kind = parsePinnedImage(task.process.image) === undefined ? "program" : "image";
  return published?.targetPort ?? DEFAULT_TARGET_PORTS[kind];
}

function findConflict(spec: ServiceSpec, hosts: readonly string[]): string | undefined {
  if (spec.endpointMode === "dnsrr") return "a domain needs endpoint mode vip, not dnsrr";
  if (spec.task.hostNetwork === true) return "a domain cannot be forwarded to network host";
  if (spec.ports.some((port) => isDomainPort(port) && port.mode === "host")) {
    return "a domain needs ports 80 and 443 in ingress mode, not in host mode";
  }
  if (hosts.length > SERVICE_DOMAINS_MAX) {
    const count = `${hosts.length} domains, with those that redirect,`;
    return `${count} exceed the limit of ${SERVICE_DOMAINS_MAX}`;
  }
  const wildcard = hosts.find((host) => host.startsWith("*"));
  if (wildcard === undefined || spec.labels["skein.tls"] !== undefined) return undefined;
  return (
    `Skein cannot order a certificate for the wildcard ${wildcard}\n` +
    "List each host, or name a secret with your own certificate in the label skein.tls."
  );
}
