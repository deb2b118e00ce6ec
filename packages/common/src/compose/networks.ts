/** `networks`: those of a service (a list or a map by name), and those of the stack. */
import type { Place } from "./findings.ts";
import { readLabels } from "./pairs.ts";
import { isList } from "./tree.ts";

type Json = Readonly<Record<string, unknown>>;

export interface NetworkUse {
  readonly network: string;
  readonly aliases: readonly string[];
}

/** The stack's own network, for services that name none. */
export const DEFAULT_NETWORK = "default";

export function readNetworkUses(place: Place): readonly NetworkUse[] {
  const uses = readNamedUses(place);
  return uses.length === 0 ? [{ network: DEFAULT_NETWORK, aliases: [] }] : uses;
}

function readNamedUses(place: Place): readonly NetworkUse[] {
  if (isList(place.tree)) return place.texts().map((network) => ({ network, aliases: [] }));
  return place.entries().map(([network, item]) => {
    item.onlyKeys(["aliases", ...PINNED, ...ORDER, "driver_opts"], "a network of a service");
    for (const key of PINNED) {
      if (!item.at(key).isAbsent) item.at(key).refuse("the cluster gives tasks their addresses");
    }
    for (const key of ORDER) {
      if (item.at(key).isAbsent) continue;
      item.findings.ignore(item.at(key).path, "a task reaches all its networks alike");
    }
    if (Object.keys(item.at("driver_opts").map()).length > 0) {
      item.at("driver_opts").refuse("options are those of the network, for all its tasks");
    }
    return { network, aliases: item.at("aliases").texts() };
  });
}

const ORDER = ["priority", "gw_priority"];
const PINNED = ["ipv4_address", "ipv6_address", "link_local_ips", "mac_address", "interface_name"];

export interface StackNetwork {
  readonly key: string;
  /** The network must already exist. The stack does not create it. */
  readonly external: boolean;
  /** The name given in the file. The default is `<stack>_<key>`. */
  readonly name: string | undefined;
  /** The Engine API's body of `POST /networks/create`, without the name. */
  readonly engine: Json;
}

const NETWORK_KEYS = [
  "name",
  "driver",
  "driver_opts",
  "attachable",
  "internal",
  "enable_ipv4",
  "enable_ipv6",
  "ipam",
  "labels",
  "external",
];

export function readNetwork(key: string, place: Place): StackNetwork {
  place.onlyKeys(NETWORK_KEYS, "a network");
  const external = readExternal(place);
  const driver = place.at("driver").text() ?? "overlay";
  if (driver !== "overlay") place.at("driver").refuse(`only overlay networks span nodes`);
  const options = readLabels(place.at("driver_opts"));
  if (place.at("enable_ipv4").flag() === false) {
    place.at("enable_ipv4").refuse("every network has IPv4 addresses");
  }
  const ipam = readIpam(place.at("ipam"));
  return {
    key,
    external: external.external,
    name: place.at("name").text() ?? external.name,
    engine: {
      Driver: driver,
      Labels: readLabels(place.at("labels")),
      ...(Object.keys(options).length === 0 ? {} : { Options: options }),
      ...(place.at("attachable").flag() === true ? { Attachable: true } : {}),
      ...(place.at("internal").flag() === true ? { Internal: true } : {}),
      ...(place.at("enable_ipv6").flag() === true ? { EnableIPv6: true } : {}),
      ...(ipam === undefined ? {} : { IPAM: ipam }),
    },
  };
}

/** `external: true`, or version 3's `external: {name: …}`. */
export function readExternal(place: Place): {
  readonly external: boolean;
  readonly name: string | undefined;
} {
  const external = place.at("external");
  if (typeof external.tree !== "object" || external.tree === null) {
    return { external: external.flag() ?? false, name: undefined };
  }
  external.onlyKeys(["name"], "external");
  return { external: true, name: external.at("name").text() };
}

function readIpam(place: Place): Json | undefined {
  if (place.isAbsent) return undefined;
  place.onlyKeys(["driver", "config", "options"], "ipam");
  const driver = place.at("driver").text() ?? "default";
  if (driver !== "default") place.at("driver").refuse("there is only the default driver");
  if (Object.keys(place.at("options").map()).length > 0) {
    place.findings.ignore(place.at("options").path, "the default driver has no options");
  }
  const pools = place
    .at("config")
    .list()
    .map((item) => {
      item.onlyKeys(["subnet", "gateway", "ip_range", "aux_addresses"], "an address pool");
      const range = item.at("ip_range").text();
      const reserved = readLabels(item.at("aux_addresses"));
      const subnet = item.at("subnet").text();
      const gateway = item.at("gateway").text();
      return {
        ...(subnet === undefined ? {} : { Subnet: subnet }),
        ...(gateway === undefined ? {} : { Gateway: gateway }),
        ...(range === undefined ? {} : { IPRange: range }),
        ...(Object.keys(reserved).length === 0 ? {} : { AuxiliaryAddresses: reserved }),
      };
    });
  return { Driver: "default", ...(pools.length === 0 ? {} : { Config: pools }) };
}
