/**
 * Resets the connections that the kernel still forwards to a service that restricts access. They
 * are from before the label: conntrack keeps their translation, so they never reach the ingress.
 */

import { restrictsAccess } from "@skein/common/model/access";
import { HTTP_PORT, HTTPS_PORT } from "@skein/common/model/domain";
import type { NftRulesInput } from "./plan.ts";

export function buildNftProtectedChain(input: NftRulesInput): readonly string[] {
  const { node, routes, listenAddresses = [node.address] } = input;
  const fronts = listenAddresses.filter((address) => !address.includes(":"));
  const ports = routes
    .filter(({ ingress }) => restrictsAccess(ingress?.http))
    .flatMap(({ ports: own, domain }) => [
      ...own.map(({ publishedPort }) => publishedPort),
      ...(domain === undefined ? [] : [HTTP_PORT, HTTPS_PORT]),
    ]);
  if (ports.length === 0 || fronts.length === 0 || node.isInner === true) return [];
  const published =
    `ct original ip daddr { ${fronts.join(", ")} } ` +
    `ct original proto-dst { ${[...new Set(ports)].join(", ")} }`;
  return [
    "chain protect {",
    "type filter hook forward priority filter - 3",
    `meta l4proto tcp ct reply ip saddr ${node.pool} ${published} reject with tcp reset`,
    "}",
  ];
}
