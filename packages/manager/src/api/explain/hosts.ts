/** Says where a service's host names lead, if they do not all lead to the same port. */
import { mapDomainPorts } from "@skein/common/model/domain";
import { readRedirects } from "@skein/common/model/redirect";
import type { ServiceSpec } from "@skein/common/model/service";

export function explainHosts({ domain, labels }: ServiceSpec): readonly string[] {
  const redirects = readRedirects(labels);
  const ports = domain?.otherTargets === undefined ? [] : [...mapDomainPorts(domain)];
  return [
    ...ports
      .filter(([host]) => !redirects.some(({ from }) => from === host))
      .map(([host, port]) => `${host} is served by port ${port} of its tasks`),
    ...redirects.map(({ from, to }) => `${from} redirects to ${to}`),
  ];
}
