/** For tests only: random services with domains for several ports, and with redirects. */
import { toServiceDomain } from "@skein/common/model/domain";
import { FEATURES, hasFeature } from "@skein/common/model/features";
import type { Command } from "./command.ts";
import { createService, port, serviceSpec } from "./testing.ts";
import type { ClusterView } from "./view.ts";

function writeDomains(view: ClusterView, { a, b }: { a: number; b: number }): Command {
  // Some are sent before the version is raised, and must be rejected.
  if (!hasFeature(view.cluster, "domainPorts") && b % 8 === 0) {
    return { kind: "raise-version", version: FEATURES.domainPorts };
  }
  const services = view.services.list();
  const found = b % 3 === 0 ? undefined : services[a % Math.max(1, services.length)];
  const [first, second] = [`h${a % 5}.example`, `h${(a + 1 + (b % 4)) % 5}.example`];
  const domain = toServiceDomain(new Map([first, second].map((host, at) => [host, 1 + at])));
  const spec = {
    ...(found?.spec ?? serviceSpec(`site${a}`)),
    labels:
      b % 2 === 0 ? {} : { "skein.http.host": first, "skein.http.redirect": `${second}=${first}` },
    ...(b % 2 === 0
      ? { domain, ports: [port(443, 1), port(80, 1), port(443, 2)] }
      : { ports: [port(80, 1)] }),
  };
  if (found === undefined) return createService(spec.name, spec);
  const { id: serviceId, version } = found;
  return { kind: "update-service", serviceId, version, spec, rollback: false };
}

export const DOMAIN_MAKERS = [writeDomains];
