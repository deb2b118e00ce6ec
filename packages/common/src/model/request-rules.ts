/**
 * Routes a request among the services that share a published port, by host and path prefix. The
 * most specific rule wins: an exact host, then a wildcard, then no host. The longest path breaks a
 * tie.
 */
import type { IngressOptions } from "./ingress-options.ts";

/** The host and target as sent. They are parsed only for ports that have rules. */
export interface RequestTarget {
  /** Empty if the request has no host. */
  readonly host: string;
  readonly target: string;
}

interface WithRule {
  readonly options: IngressOptions;
}

export function matchRoutingRule<T extends WithRule>(
  routes: readonly T[],
  request: RequestTarget,
): T | undefined {
  const host = getHostName(request.host);
  const path = stripQuery(request.target);
  let best: T | undefined;
  for (const route of routes) {
    if (!matchesHost(route.options.host, host)) continue;
    if (!matchesPath(route.options.path, path)) continue;
    if (best === undefined || isMoreSpecific(route.options, best.options)) best = route;
  }
  return best;
}

/** Lower case, without the port and the final dot of a fully qualified name. */
export function getHostName(host: string): string {
  const colon = host.lastIndexOf(":");
  const end = colon > host.lastIndexOf("]") ? colon : host.length;
  return host.slice(0, host[end - 1] === "." ? end - 1 : end).toLowerCase();
}

export function stripQuery(target: string): string {
  const query = target.indexOf("?");
  return query < 0 ? target : target.slice(0, query);
}

export function matchesHost(rule: string | undefined, host: string): boolean {
  if (rule === undefined || rule === host) return true;
  return rule.startsWith("*.") && host.length > rule.length - 1 && host.endsWith(rule.slice(1));
}

/** "/shop" matches "/shop" and "/shop/cart", not "/shopping". */
function matchesPath(rule: string | undefined, path: string): boolean {
  if (rule === undefined || rule === path) return true;
  return path.startsWith(rule.endsWith("/") ? rule : `${rule}/`);
}

function isMoreSpecific(a: IngressOptions, b: IngressOptions): boolean {
  const hostA = hostRank(a.host);
  const hostB = hostRank(b.host);
  if (hostA !== hostB) return hostA > hostB;
  return (a.path?.length ?? 0) > (b.path?.length ?? 0);
}

/** A longer domain ranks higher, and every exact name ranks above every wildcard. */
function hostRank(host: string | undefined): number {
  if (host === undefined) return 0;
  return host.startsWith("*.") ? host.length : 1000 + host.length;
}
