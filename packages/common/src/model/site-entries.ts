/** Lists the ports and domains at which a service certainly speaks HTTP. */
import { HTTPS_PORT, isDomainPort } from "./domain.ts";
import { parseIngressOptions } from "./ingress-options.ts";
import { readRedirects } from "./redirect.ts";
import type { Service } from "./service.ts";

/** Named as in `EntryCounts`. */
export interface HttpEntry {
  readonly port: number;
  readonly host?: string;
}

export function listKnownHttpEntries(service: Service): readonly HttpEntry[] {
  return [...listDomainEntries(service), ...listPortEntries(service)];
}

/** The ingress itself answers for a host that redirects, so that host is left out. */
function listDomainEntries({ spec }: Service): readonly HttpEntry[] {
  const hosts = spec.domain?.hosts ?? [];
  const redirects = readRedirects(spec.labels).filter(({ to }) => hosts.includes(to));
  return hosts
    .filter((host) => !redirects.some(({ from }) => from === host))
    .map((host) => ({ port: HTTPS_PORT, host }));
}

/** Host-mode ports are left out: whatever the labels say, they also pass other protocols. */
function listPortEntries({ spec, ports }: Service): readonly HttpEntry[] {
  const options = parseIngressOptions(spec.labels);
  if (!options.ok || options.value.protocol !== "http") return [];

  const { host } = options.value;
  return ports
    .filter(({ protocol, mode }) => protocol === "tcp" && mode === "ingress")
    .filter(({ publishedPort }) => publishedPort !== 0)
    .filter((port) => spec.domain === undefined || !isDomainPort(port))
    .map(({ publishedPort: port }) => (host === undefined ? { port } : { port, host }));
}
