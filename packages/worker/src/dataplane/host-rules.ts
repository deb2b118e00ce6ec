/** The routing rules that a route's domains and redirects add. */
import {
  getCertificateSecretName,
  HTTP_PORT,
  HTTPS_PORT,
  mapDomainPorts,
} from "@skein/common/model/domain";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import type { ServiceRoute } from "@skein/common/model/routes";

/** Each domain is a routing rule on ports 80 and 443. Only the second has TLS. */
export function listDomainRules({ serviceId, domain, ingress = DEFAULT_INGRESS }: ServiceRoute) {
  if (domain === undefined) return [];
  const { hosts, thumbprint } = domain;
  const { certificates: own, ...rest } = ingress;
  return [...mapDomainPorts(domain)].flatMap(([host, targetPort]) =>
    [HTTP_PORT, HTTPS_PORT].map((port) => {
      const certificates = own ?? [getCertificateSecretName(host)];
      const tls = port === HTTPS_PORT ? { certificates } : {};
      const options: IngressOptions = { ...rest, protocol: "http", host, ...tls };
      const key = `${port}/${serviceId}/${host}`;
      const redirect = rest.redirects?.find(({ from, to }) => from === host && hosts.includes(to));
      const redirected = redirect && { redirectTo: redirect.to };
      return { key, port, targetPort, options, domain: { thumbprint }, ...redirected };
    }),
  );
}

/** The rule of a published port, and one for each host that redirects to its `skein.http.host`. */
export function addRedirectRules<Rule extends { key: string; options: IngressOptions }>(
  rule: Rule,
): readonly Rule[] {
  const { key, options } = rule;
  const redirects = options.redirects?.filter(({ to }) => to === options.host) ?? [];
  return [
    rule,
    ...redirects.map(({ from: host, to: redirectTo }) => ({
      ...rule,
      key: `${key}/${host}`,
      options: { ...options, host },
      redirectTo,
    })),
  ];
}
