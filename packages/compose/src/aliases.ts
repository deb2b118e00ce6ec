/**
 * `container_name` and `links` give a service further names. Both become network aliases. A name
 * that is invalid, or that would resolve to two services, is reported and left out.
 */
import { isNetworkAlias } from "@skein/common/model/network-alias";
import type { ComposeField } from "./findings.ts";
import type { StackService } from "./service.ts";

interface WantedAlias {
  /** Where the file asks for it. */
  readonly field: ComposeField;
  readonly name: string;
  readonly service: string;
  readonly networks: readonly string[];
}

/** `fields` is the file's `services`. */
export function addServiceAliases(
  fields: ComposeField,
  services: readonly StackService[],
): readonly StackService[] {
  const networks = new Map(
    services.map(({ key, networks }) => [key, networks.map(({ network }) => network)]),
  );
  const owners = new NameOwners(services);
  const containers = services.flatMap(({ key }) => readContainerName(fields, key, networks));
  const links = services.flatMap(({ key }) => readLinks(fields, key, networks));
  // A link must not take a name away from a container.
  const granted = [...owners.grant(containers), ...owners.grant(links)];
  return services.map((service) => {
    const own = granted.filter((alias) => alias.service === service.key);
    return {
      ...service,
      networks: service.networks.map(({ network, aliases }) => {
        const added = own.filter((alias) => alias.networks.includes(network));
        return { network, aliases: [...aliases, ...added.map(({ name }) => name)] };
      }),
    };
  });
}

type NetworksByService = ReadonlyMap<string, readonly string[]>;

function readContainerName(
  fields: ComposeField,
  service: string,
  networks: NetworksByService,
): readonly WantedAlias[] {
  const field = fields.at(service).at("container_name");
  const name = field.text();
  return name ? [{ field, name, service, networks: networks.get(service) ?? [] }] : [];
}

/** `SERVICE` or `SERVICE:ALIAS`. The alias is on the networks that both services are on. */
function readLinks(
  fields: ComposeField,
  key: string,
  networks: NetworksByService,
): readonly WantedAlias[] {
  const links = fields.at(key).at("links").items();
  return links.flatMap((field) => {
    const [service = "", ...rest] = (field.text() ?? "").split(":");
    const shared = networks.get(service)?.filter((found) => networks.get(key)?.includes(found));
    if (shared !== undefined && shared.length > 0) {
      return rest.length === 0 ? [] : [{ field, name: rest.join(":"), service, networks: shared }];
    }
    const reason = shared === undefined ? "is not in the stack" : `shares no network with ${key}`;
    field.findings.ignore(field.path, `${service} ${reason}`);
    return [];
  });
}

/** The services that each name stands for on each network. Case does not matter, as in DNS. */
class NameOwners {
  readonly #owners = new Map<string, Set<string>>();

  constructor(services: readonly StackService[]) {
    for (const { key, networks } of services) {
      for (const { network, aliases } of networks) {
        for (const name of [key, ...aliases]) this.#of(network, name).add(key);
      }
    }
  }

  /** Returns the aliases that stand for one service only, and reports the others. */
  grant(wanted: readonly WantedAlias[]): readonly WantedAlias[] {
    for (const { name, service, networks } of wanted) {
      for (const network of networks) this.#of(network, name).add(service);
    }
    return wanted.filter((alias) => {
      const reason = this.#findObstacle(alias);
      if (reason !== undefined) alias.field.findings.ignore(alias.field.path, reason);
      return reason === undefined;
    });
  }

  #findObstacle({ name, service, networks }: WantedAlias): string | undefined {
    const remedy = `use the name ${service}`;
    if (!isNetworkAlias(name)) return `${JSON.stringify(name)} is not a DNS name; ${remedy}`;
    const owners = networks.flatMap((network) => [...this.#of(network, name)]);
    const other = owners.find((owner) => owner !== service);
    return other === undefined ? undefined : `${name} is also a name of ${other}; ${remedy}`;
  }

  #of(network: string, name: string): Set<string> {
    const key = JSON.stringify([network, name.toLowerCase()]);
    const found = this.#owners.get(key) ?? new Set();
    this.#owners.set(key, found);
    return found;
  }
}
