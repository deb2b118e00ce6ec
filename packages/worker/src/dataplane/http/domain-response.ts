/** The requests for a domain that the ingress answers itself: ACME challenges and redirects. */
import { ACME_CHALLENGE_PATH, HTTP_PORT, HTTPS_PORT } from "@skein/common/model/domain";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import { getHostName, matchRoutingRule } from "@skein/common/model/request-rules";
import type { RequestHead } from "./http-head.ts";
import type { OwnResponse } from "./http-rewrite.ts";
import { adviseOnRedirect, type RequestOrigin } from "./real-client.ts";

/** A service on a port that has domains or redirects. `domain` is absent for a plain rule. */
export interface DomainRule {
  readonly port: number;
  readonly serviceName: string;
  readonly options: IngressOptions;
  readonly domain?: { readonly thumbprint: string | undefined };
  readonly redirectTo?: string;
}

export interface PortRules {
  readonly rules: readonly DomainRule[];
  /** The hosts that a rule redirects. Undefined if there are none. */
  readonly redirected: ReadonlySet<string | undefined> | undefined;
}

type DomainResponse = OwnResponse & { readonly service: string; readonly location?: string };

/** Leaves out the ports on which the ingress answers nothing itself. */
export function indexDomainRules(all: readonly DomainRule[]): ReadonlyMap<number, PortRules> {
  const ports = new Map<number, PortRules>();
  for (const { port, domain, redirectTo } of all) {
    if ((domain ?? redirectTo) === undefined || ports.has(port)) continue;
    const rules = all.filter((rule) => rule.port === port);
    const hosts = rules.filter((rule) => rule.redirectTo).map(({ options }) => options.host);
    ports.set(port, { rules, redirected: hosts.length === 0 ? undefined : new Set(hosts) });
  }
  return ports;
}

/** A token is base64url (RFC 8555, 8.3), so the response repeats no other text of the client. */
const TOKEN = /^[\w-]{1,256}$/;

/** Returns undefined if a task should get the request. */
export function answerDomainRequest(
  { rules, redirected }: PortRules,
  head: RequestHead,
  origin: RequestOrigin,
): DomainResponse | undefined {
  const { target } = head;
  // A challenge comes before every other rule, whichever service has that path.
  if (target.startsWith(ACME_CHALLENGE_PATH)) {
    const token = target.slice(ACME_CHALLENGE_PATH.length);
    const host = getHostName(head.host);
    const owner = rules.find(({ options, domain }) => options.host === host && domain?.thumbprint);
    if (owner !== undefined && TOKEN.test(token)) {
      const body = `${token}.${owner.domain?.thumbprint}`;
      return { service: owner.serviceName, status: 200, fields: "", body };
    }
  }
  const mayRedirect = rules[0]?.port === HTTP_PORT || redirected?.has(getHostName(head.host));
  const rule = mayRedirect ? matchRoutingRule(rules, head) : undefined;
  return rule === undefined ? undefined : buildRedirect(rule, head, origin);
}

/** Redirects to HTTPS and to another host in one step. The client can choose neither. */
function buildRedirect(
  { port, domain, options, redirectTo, serviceName: service }: DomainRule,
  head: RequestHead,
  origin: RequestOrigin,
): DomainResponse | undefined {
  if ((domain ?? redirectTo) === undefined) return undefined;
  const isHttps = origin.isHttps || (options.trustForwarded && isForwardedHttps(head));
  const needsHttps = domain !== undefined && port === HTTP_PORT && !isHttps;
  if (!needsHttps && redirectTo === undefined) return undefined;
  const scheme = isHttps || domain !== undefined ? "https" : "http";
  const host = redirectTo ?? getHostName(head.host);
  const kept = needsHttps ? "" : formatPort(head.host, scheme === "https" ? HTTPS_PORT : HTTP_PORT);
  // The parser admits no other target without a leading slash, and no control character.
  const location = `${scheme}://${host}${kept}${head.target === "*" ? "" : head.target}`;
  const advice = needsHttps ? adviseOnRedirect(head, origin) : {};
  // Unlike 301, status 308 keeps the method and the body.
  return {
    service,
    status: 308,
    fields: `Location: ${location}\r\n`,
    body: "",
    location,
    ...advice,
  };
}

/** The port that the client named. Behind a proxy or NAT, it differs from the node's own. */
function formatPort(host: string, usual: number): string {
  const port = Number(/:(\d+)$/.exec(host)?.[1] ?? usual);
  return port === usual || port < 1 || port > 65_535 ? "" : `:${port}`;
}

/** A proxy in front has terminated TLS already. A redirect would come back here forever. */
function isForwardedHttps({ fields }: RequestHead): boolean {
  return fields.list.some(({ lower, value }) => lower === "x-forwarded-proto" && value === "https");
}
