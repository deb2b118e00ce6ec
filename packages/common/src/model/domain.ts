/** A service's domains (label `skein.domain`): host names that it serves by HTTPS. */
import * as v from "valibot";
import { fail, ok, type Result } from "../result.ts";
import { count, type Decoded, shortText, strings } from "../schema.ts";
import { SERVICE_DOMAINS_MAX } from "./limits.ts";

/** ACME validates a host on port 80, so these ports are not settings. */
export const HTTP_PORT = 80;
export const HTTPS_PORT = 443;
/** Where an ACME authority asks a host for proof (RFC 8555, 8.3). */
export const ACME_CHALLENGE_PATH = "/.well-known/acme-challenge/";

export const serviceDomainSchema = v.object({
  hosts: strings,
  targetPort: count,
  /** The hosts that have a port of their own instead of `targetPort`. Since command version 11. */
  otherTargets: v.exactOptional(v.array(v.object({ host: shortText, targetPort: count }))),
});
export type ServiceDomain = Decoded<typeof serviceDomainSchema>;

export interface DomainLabel extends Pick<ServiceDomain, "otherTargets"> {
  /** Lower case, without duplicates. */
  readonly hosts: readonly string[];
  readonly targetPort: number | undefined;
}

const HOST_LENGTH_MAX = 253;
/** Two or more DNS labels. The last starts with a letter, which excludes IP addresses. */
const HOST = /^(\*\.)?([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z]([a-z0-9-]{0,61}[a-z0-9])?$/;

export function isDomainName(host: string): boolean {
  return host.length <= HOST_LENGTH_MAX && HOST.test(host);
}

/**
 * Parses "shop.example:3000,www.shop.example". A single port applies to all hosts. With several
 * ports each host needs its own, because a guess could publish the wrong one under that name.
 */
export function parseDomainLabel(text: string): Result<DomainLabel, string> {
  const listed = new Set<string>();
  const ports = new Map<string, number>();
  for (const entry of text.split(",")) {
    const [, host = "", digits] = /^([^:]*)(?::(\d{1,5}))?$/.exec(entry.trim().toLowerCase()) ?? [];
    if (!isDomainName(host)) {
      const expected = "a host name such as shop.example or shop.example:3000";
      return fail(`${JSON.stringify(entry.trim())} is not ${expected}`);
    }
    listed.add(host);
    if (digits === undefined) continue;
    const port = Number(digits);
    if (port < 1 || port > 65_535) return fail(`port ${port} is not between 1 and 65535`);
    if (port !== (ports.get(host) ?? port)) {
      return fail(`${host} has two ports\nGive each port a host name of its own.`);
    }
    ports.set(host, port);
  }
  const hosts = [...listed];
  if (hosts.length > SERVICE_DOMAINS_MAX) {
    return fail(`${hosts.length} domains exceed the limit of ${SERVICE_DOMAINS_MAX}`);
  }
  const [targetPort, second] = new Set(ports.values());
  if (second === undefined) return ok({ hosts, targetPort });
  const bare = hosts.find((host) => !ports.has(host));
  if (bare === undefined) return ok(toServiceDomain(ports));
  return fail(
    `${bare} has no port, and the other domains have different ones\n` +
      `Add its port, as in ${bare}:${targetPort}.`,
  );
}

/** `ports` has the port of each host. The first becomes `targetPort`. */
export function toServiceDomain(ports: ReadonlyMap<string, number>): ServiceDomain {
  const [first = 0] = ports.values();
  const otherTargets = [...ports].flatMap(([host, targetPort]) =>
    targetPort === first ? [] : { host, targetPort },
  );
  const others = otherTargets.length === 0 ? {} : { otherTargets };
  return { hosts: [...ports.keys()], targetPort: first, ...others };
}

/** The tasks' port for each host. */
export function mapDomainPorts(domain: ServiceDomain): Map<string, number> {
  const ports = new Map(domain.hosts.map((host) => [host, domain.targetPort]));
  for (const { host, targetPort } of domain.otherTargets ?? []) ports.set(host, targetPort);
  return ports;
}

/** True for the ports that a service's domains take. */
export function isDomainPort(port: {
  readonly protocol: string;
  readonly publishedPort: number;
}): boolean {
  const { protocol, publishedPort } = port;
  return protocol === "tcp" && (publishedPort === HTTP_PORT || publishedPort === HTTPS_PORT);
}

export const CERTIFICATE_SECRET_PREFIX = "skein.cert.";

/** The secret in which the leader stores a host's certificate and key. */
export function getCertificateSecretName(host: string): string {
  return `${CERTIFICATE_SECRET_PREFIX}${host}`;
}
