/** The addresses at which a service answers. */

import { isIP } from "node:net";
import type { ApiPublishedPort, ApiService } from "@skein/common/api/objects";
import { isDomainPort, parseDomainLabel } from "@skein/common/model/domain";
import { formatPortHost } from "@skein/common/model/port-address";
import { PUBLISH_ALL, selectListenAddresses } from "@skein/common/model/publish-addresses";
import { readRedirects } from "@skein/common/model/redirect";
import type { ApiClient } from "../../api/client.ts";
import { tryCallRoute } from "../../api/typed-call.ts";

/** Returns the URL of each published port, each after a comma. */
export function formatServiceUrls(service: ApiService, publicHost: string): string {
  const labels = service.Spec.Labels ?? {};
  const name = labels["skein.http.host"];
  const path = labels["skein.http.path"]?.replaceAll("\\,", ",") ?? "/";
  const domain = parseDomainLabel(labels["skein.domain"] ?? "");
  const sources = new Set(readRedirects(labels).map(({ from }) => from));
  const ports = service.Endpoint.Ports ?? [];
  return ports
    .map((port, at) => {
      const { PublishedPort = 0, PublishMode, Protocol = "tcp" } = port;
      const host = choosePortHost(port, publicHost);
      if (domain.ok && isDomainPort({ protocol: Protocol, publishedPort: PublishedPort })) {
        // Port 443 comes first, and again for each further port of the tasks.
        const hosts = at === 0 ? domain.value.hosts.filter((each) => !sources.has(each)) : [];
        return hosts.map((each) => `, https://${each}${path}`).join("");
      }
      if (labels["skein.tls"] === undefined || PublishMode === "host") {
        return `, http://${host}:${PublishedPort}/`;
      }
      // The certificate is valid for the site's name, not for the node's address.
      const site = name === undefined || name.startsWith("*") ? host : name;
      return `, https://${site}${PublishedPort === 443 ? "" : `:${PublishedPort}`}${path}`;
    })
    .join("");
}

function choosePortHost({ HostIP, Addresses }: ApiPublishedPort, publicHost: string): string {
  if (HostIP !== undefined) return formatPortHost(HostIP);
  // A joined manager does not serve every port at its own address.
  const isOnlyLoopback = Addresses?.length === 1 && !publicHost.startsWith("127.");
  return isOnlyLoopback ? "127.0.0.1" : publicHost;
}

/**
 * Returns an address on which published ports listen, or 127.0.0.1 for a local cluster. Undefined
 * if `--publish-addr` has only prefixes, and none contains the node's address.
 */
export async function fetchPublishedHost(api: ApiClient): Promise<string | undefined> {
  const info = await tryCallRoute(api, "GET /info");
  const { NodeAddr: own = "", Cluster } = info.ok ? info.value.Swarm : {};
  if (own === "" || own.startsWith("127.0.")) return "127.0.0.1";
  const setting = Cluster?.Spec.PublishAddresses;
  const interfaces = setting?.filter((entry) => isIP(entry) !== 0) ?? [];
  const known = selectListenAddresses(setting, { address: own }, { interfaces, nodes: [] });
  const [address] = setting?.includes(PUBLISH_ALL) === true ? [own] : known;
  return address?.includes(":") === true ? `[${address}]` : address;
}
