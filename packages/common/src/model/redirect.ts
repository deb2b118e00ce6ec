/** Redirects from one host name of a service to another (label `skein.http.redirect`). */
import * as v from "valibot";
import { fail, ok, type Result } from "../result.ts";
import { type Decoded, shortText } from "../schema.ts";
import { isDomainName, parseDomainLabel } from "./domain.ts";
import { SERVICE_DOMAINS_MAX } from "./limits.ts";

export const hostRedirectSchema = v.object({ from: shortText, to: shortText });
export type HostRedirect = Decoded<typeof hostRedirectSchema>;

type Labels = Readonly<Record<string, string>>;

/** A target may be a name without a dot, as `skein.http.host` may. */
const ENTRY = /^([a-z0-9.-]+) *= *([a-z0-9.-]{1,253})$/;

/** Parses "www.shop.example=shop.example,shop.test=shop.example". No target is also a source. */
export function parseRedirectLabel(text: string): Result<readonly HostRedirect[], string> {
  const targets = new Map<string, string>();
  for (const entry of text === "" ? [] : text.split(",")) {
    const [, from = "", to = ""] = ENTRY.exec(entry.trim().toLowerCase()) ?? [];
    if (!isDomainName(from)) {
      const expected = "two host names, such as www.shop.example=shop.example";
      return fail(`${JSON.stringify(entry.trim())} is not ${expected}`);
    }
    if (to !== (targets.get(from) ?? to)) return fail(`${from} has two targets\nKeep one of them.`);
    targets.set(from, to);
  }
  if (targets.size > SERVICE_DOMAINS_MAX) {
    return fail(`${targets.size} redirects exceed the limit of ${SERVICE_DOMAINS_MAX}`);
  }
  const redirects = [...targets].map(([from, to]) => ({ from, to }));
  const chained = redirects.find(({ to }) => targets.has(to));
  if (chained === undefined) return ok(redirects);
  return fail(
    `${chained.from} redirects to ${chained.to}, which is redirected too\n` +
      "Redirect each host directly to the one that serves the requests.",
  );
}

/** The redirects of a stored service. The API has refused an invalid label. */
export function readRedirects(labels: Labels): readonly HostRedirect[] {
  const redirects = parseRedirectLabel(labels["skein.http.redirect"] ?? "");
  return redirects.ok ? redirects.value : [];
}

/** A service's domains: those of `skein.domain`, and the hosts that redirect to one of them. */
export function listDomainHosts(labels: Labels): readonly string[] {
  const label = parseDomainLabel(labels["skein.domain"] ?? "");
  const hosts = label.ok ? label.value.hosts : [];
  const sources = readRedirects(labels).flatMap(({ from, to }) => (hosts.includes(to) ? from : []));
  return [...new Set([...hosts, ...sources])];
}
