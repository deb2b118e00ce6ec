/** Turns the label `skein.placement.ports` into the addresses of a service's published ports. */
import { badRequest, type Checked } from "@skein/common/api/api-error";
import { parsePinnedImage } from "@skein/common/image/reference";
import { isDomainPort } from "@skein/common/model/domain";
import { readLabel } from "@skein/common/model/labels/read";
import {
  formatAddressedPort,
  getPortNumbersKey,
  hasHostAddress,
  listOpenedPorts,
  PUBLIC_ADDRESS,
} from "@skein/common/model/port-address";
import type { PortSpec, Service, ServiceSpec } from "@skein/common/model/service";
import { ok } from "@skein/common/result";

export function applyPortAddressLabel(
  spec: ServiceSpec,
  { verb }: { readonly verb: string },
): Checked<ServiceSpec> {
  const what = `Cannot ${verb} service ${spec.name}`;
  const entries = readLabel(spec.labels, "skein.placement.ports") ?? [];
  if (entries.length === 0) return ok(spec);
  const published = new Set(spec.ports.map(getPortNumbersKey));
  // Ignoring the entry would leave a port public because of a typing error.
  const stray = entries.find((entry) => !published.has(getPortNumbersKey(entry)));
  if (stray !== undefined) {
    return badRequest(
      `${what}: label skein.placement.ports lists ${formatAddressedPort(stray)}, which the ` +
        "service does not publish\nChange the label together with the ports.",
    );
  }

  const addresses = new Map(entries.map((row) => [getPortNumbersKey(row), row.hostAddress]));
  const ports = spec.ports.map((port): PortSpec => {
    const hostAddress = addresses.get(getPortNumbersKey(port)) ?? PUBLIC_ADDRESS;
    return hostAddress === PUBLIC_ADDRESS ? port : { ...port, hostAddress };
  });
  const conflict = findConflict(spec, ports.filter(hasHostAddress));
  return conflict === undefined ? ok({ ...spec, ports }) : badRequest(`${what}: ${conflict}`);
}

function findConflict({ labels, task }: ServiceSpec, own: readonly PortSpec[]): string | undefined {
  if (own.length === 0) return undefined;
  if (own.some(isDomainPort) && (labels["skein.domain"] ?? "") !== "") {
    return (
      "a domain makes ports 80 and 443 public, so they cannot have a loopback address\n" +
      "Publish another port there."
    );
  }
  const { image, labels: container } = task.process;
  if (container["skein.network"] !== "host" || parsePinnedImage(image) === undefined) {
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
  const stated = new Set(readLabel(next.labels, "skein.placement.ports")?.map(getPortNumbersKey));
  const opened = listOpenedPorts(before, next.ports).find(
    ({ port }) => !stated.has(getPortNumbersKey(port)) && !(next.domain && isDomainPort(port)),
  );
  if (opened === undefined) return ok(undefined);
  const { old, port } = opened;
  const at = (hostAddress: string): string => formatAddressedPort({ ...port, hostAddress });
  return badRequest(
    `Cannot update service ${next.name}: port ${formatAddressedPort(old)} would become public\n` +
      `Keep it private with ${at(old.hostAddress)} in --publish-add or the label ` +
      `skein.placement.ports. To open it to other machines, write ${at(PUBLIC_ADDRESS)}.`,
  );
}
