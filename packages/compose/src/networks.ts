/** `networks`: those of a service (a list or a map by name), and those of the stack. */
import {
  classifyNetworkOption,
  MTU_OPTION,
  validateNetworkMtu,
} from "@skein/common/model/network-options";
import { checkAccessKey } from "./access-keys.ts";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readKeyValueMap } from "./pairs.ts";
import { isList } from "./tree.ts";

export interface ServiceNetworkReference {
  readonly network: string;
  readonly aliases: readonly string[];
}

/** The stack's own network, for services that name none. */
export const DEFAULT_STACK_NETWORK = "default";

export function readServiceNetworks(field: ComposeField): readonly ServiceNetworkReference[] {
  const uses = readNamedUses(field);
  return uses.length === 0 ? [{ network: DEFAULT_STACK_NETWORK, aliases: [] }] : uses;
}

/**
 * True if `network_mode: host` applies. Swarm ignores the key, so a file that also has networks or
 * ports may be meant for Swarm, and its tasks must not listen on the node's addresses.
 */
export function readNetworkMode(service: ComposeField): boolean {
  const field = service.at("network_mode");
  const mode = field.text();
  if (!mode || checkAccessKey("network_mode", field) !== undefined) return false;
  const other = ["networks", "ports"].find((key) => Object.keys(service.at(key).tree ?? {}).length);
  if (mode === "host" && other === undefined) return true;
  const remedy = mode === "host" ? `; for its node's, remove ${other}` : "";
  field.findings.ignore(field.path, `the task is on the stack's networks${remedy}`);
  return false;
}

function readNamedUses(field: ComposeField): readonly ServiceNetworkReference[] {
  if (isList(field.tree)) return field.texts().map((network) => ({ network, aliases: [] }));
  return field.entries().map(([network, item]) => {
    item.onlyKeys(["aliases", ...PINNED, ...ORDER, "driver_opts"], "a network of a service");
    for (const key of PINNED) {
      if (!item.at(key).isAbsent) item.at(key).reject(NO_FIXED_ADDRESS);
    }
    for (const key of ORDER) {
      if (item.at(key).isAbsent) continue;
      item.findings.ignore(item.at(key).path, "a task's networks have no priority");
    }
    if (Object.keys(item.at("driver_opts").map()).length > 0) {
      item.at("driver_opts").reject("not supported per service; set the options on the network");
    }
    return { network, aliases: item.at("aliases").texts() };
  });
}

const NO_FIXED_ADDRESS =
  "not supported: the cluster assigns task addresses; remove it, and refer to the service by name";
const ORDER = ["priority", "gw_priority"];
const PINNED = ["ipv4_address", "ipv6_address", "link_local_ips", "mac_address", "interface_name"];

export interface StackNetwork {
  readonly key: string;
  /** The network must already exist. The stack does not create it. */
  readonly external: boolean;
  /** The name given in the file. The default is `<stack>_<key>`. */
  readonly name: string | undefined;
  /** The Engine API's body of `POST /networks/create`, without the name. */
  readonly engine: SpecFields;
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

export function readStackNetwork(key: string, field: ComposeField): StackNetwork {
  field.onlyKeys(NETWORK_KEYS, "a network");
  const external = readExternalKey(field);
  const driver = field.at("driver").text() ?? "overlay";
  if (driver === "bridge") {
    field.findings.ignore(field.at("driver").path, "the network is an overlay, which spans nodes");
  } else if (driver !== "overlay") field.at("driver").reject(`only overlay networks span nodes`);
  const hasIpv6 = field.at("enable_ipv6").flag() === true;
  // The options of an external network are not used.
  const options = external.external ? {} : readOptions(field.at("driver_opts"), hasIpv6);
  if (field.at("enable_ipv4").flag() === false) {
    field.at("enable_ipv4").reject("IPv4 cannot be disabled");
  }
  const ipam = readIpam(field.at("ipam"));
  return {
    key,
    external: external.external,
    name: field.at("name").text() ?? external.name,
    engine: {
      Driver: "overlay",
      Labels: readKeyValueMap(field.at("labels")),
      ...(Object.keys(options).length === 0 ? {} : { Options: options }),
      ...(field.at("attachable").flag() === true ? { Attachable: true } : {}),
      ...(field.at("internal").flag() === true ? { Internal: true } : {}),
      ...(hasIpv6 ? { EnableIPv6: true } : {}),
      ...(ipam === undefined ? {} : { IPAM: ipam }),
    },
  };
}

function readOptions(field: ComposeField, hasIpv6: boolean): Readonly<Record<string, string>> {
  const options = readKeyValueMap(field);
  for (const [key, value] of Object.entries(options)) {
    const support = classifyNetworkOption(key, value);
    if (support.kind === "refused") field.at(key).reject(support.reason);
    if (support.kind === "ignored") field.findings.ignore(field.at(key).path, support.reason);
  }
  const invalid = validateNetworkMtu(options[MTU_OPTION], hasIpv6);
  if (invalid !== undefined) field.at(MTU_OPTION).reject(invalid);
  return options;
}

/** `external: true`, or version 3's `external: {name: …}`. */
export function readExternalKey(field: ComposeField): {
  readonly external: boolean;
  readonly name: string | undefined;
} {
  const external = field.at("external");
  if (typeof external.tree !== "object" || external.tree === null) {
    return { external: external.flag() ?? false, name: undefined };
  }
  external.onlyKeys(["name"], "external");
  return { external: true, name: external.at("name").text() };
}

function readIpam(field: ComposeField): SpecFields | undefined {
  if (field.isAbsent) return undefined;
  field.onlyKeys(["driver", "config", "options"], "ipam");
  const driver = field.at("driver").text() ?? "default";
  if (driver !== "default") field.at("driver").reject("only the default driver is supported");
  if (Object.keys(field.at("options").map()).length > 0) {
    field.findings.ignore(field.at("options").path, "the default driver has no options");
  }
  const pools = field
    .at("config")
    .list()
    .map((item) => {
      item.onlyKeys(["subnet", "gateway", "ip_range", "aux_addresses"], "an address pool");
      const range = item.at("ip_range").text();
      const reserved = readKeyValueMap(item.at("aux_addresses"));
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
