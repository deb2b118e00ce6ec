/** Parses and validates the body of `POST /networks/create`. */

import { apiError, badRequest, type Checked, unsupported } from "@skein/common/api/api-error";
import { decodeGoStruct } from "@skein/common/api/go-decode";
import {
  type EngineNetworkCreate,
  networkCreateShape,
  readAddressRange,
  validateAddressRange,
  validateNetworkName,
} from "@skein/common/api/network-request";
import { validateFieldSizes } from "@skein/common/api/store-bounds";
import type { Cluster } from "@skein/common/model/cluster";
import type { NetworkSpec } from "@skein/common/model/network";
import {
  classifyNetworkOption,
  MTU_OPTION,
  validateNetworkMtu,
} from "@skein/common/model/network-options";
import { ok } from "@skein/common/result";
import { INGRESS_NETWORK_HINT, INGRESS_NETWORK_NAME } from "./network.ts";

export interface ParsedNetworkSpec {
  readonly spec: NetworkSpec;
  readonly warnings: readonly string[];
}

type ClusterPlane = Pick<Cluster, "plane">;

/** Rejects unsupported settings with a reason, instead of ignoring them. */
export function readNetworkSpec(body: unknown, cluster: ClusterPlane): Checked<ParsedNetworkSpec> {
  const decoded = decodeGoStruct(networkCreateShape, body);
  if (!decoded.ok) return badRequest(decoded.error);
  const sent = decoded.value.value;
  const { Name: name = "", Options: options = {}, Labels: labels = {} } = sent;
  const error =
    validateNetworkName(name) ??
    validateFieldSizes(networkCreateShape, sent, `Cannot create network ${name}`);
  if (error !== undefined) return error;
  if (name === INGRESS_NETWORK_NAME) {
    return apiError(409, "network-name-taken", `network with name ${name} already exists`);
  }
  const reason = findUnsupported(sent, cluster);
  if (reason !== undefined) return unsupported(`Cannot create network ${name}: ${reason}`);
  const invalid = validateNetworkMtu(options[MTU_OPTION], sent.EnableIPv6 === true);
  if (invalid !== undefined) return badRequest(`Cannot create network ${name}: ${invalid}`);
  const mtu = Number(options[MTU_OPTION] ?? 0);
  const { config, config6 } = splitPools(sent);
  const spec = {
    name,
    labels,
    options,
    internal: sent.Internal ?? false,
    attachable: sent.Attachable ?? false,
    encrypted: "encrypted" in options && options["encrypted"] !== "false",
    ...(mtu === 0 ? {} : { mtu }),
    ...(isAbsent(config?.Subnet) ? {} : { subnet: config?.Subnet ?? "" }),
    ...(isAbsent(config?.Gateway) ? {} : { gateway: config?.Gateway ?? "" }),
    ...readAddressRange(config),
    ...(sent.EnableIPv6 === true ? { ipv6: true as const } : {}),
    ...(config6 === undefined ? {} : { subnet6: config6.Subnet ?? "" }),
  };
  const warnings = decoded.value.unknown.map((key) => `unknown field ${key} ignored`);
  return ok({ spec, warnings: [...warnings, ...listIgnoredOptions(options)] });
}

function listIgnoredOptions(options: NetworkSpec["options"]): readonly string[] {
  return Object.entries(options).flatMap(([key, value]) => {
    const support = classifyNetworkOption(key, value);
    return support.kind === "ignored" ? `option ${key} ignored: ${support.reason}` : [];
  });
}

/** Returns the first address pool of each IP family, and the surplus pools in `more`. */
function splitPools(sent: EngineNetworkCreate) {
  const pools = sent.IPAM?.Config ?? [];
  const [config6, ...more6] = pools.filter(({ Subnet = "" }) => Subnet.includes(":"));
  const [config, ...more] = pools.filter(({ Subnet = "" }) => !Subnet.includes(":"));
  return { config, config6, more: [...more, ...more6] };
}

function findUnsupported(sent: EngineNetworkCreate, cluster: ClusterPlane): string | undefined {
  const { Driver: driver = "overlay", Options: options = {} } = sent;
  const { config, config6, more } = splitPools(sent);
  if (!["overlay", "default", ""].includes(driver)) {
    return `the driver ${driver} is not supported\nUse overlay or bridge.`;
  }
  if (sent.Ingress === true)
    return `the ingress network cannot be replaced\n${INGRESS_NETWORK_HINT}`;
  if (sent.ConfigOnly === true || !isAbsent(sent.ConfigFrom?.Network)) {
    return "configuration networks (--config-only, --config-from) are not supported for overlays";
  }
  if (sent.EnableIPv4 === false) return "a network without IPv4 (--ipv4=false) is not supported";
  if (!["default", ""].includes(sent.IPAM?.Driver ?? "")) {
    return `the IPAM driver ${sent.IPAM?.Driver} is not supported\nRemove --ipam-driver.`;
  }
  const rangeError = validateAddressRange(config) ?? validateAddressRange(config6);
  if (rangeError !== undefined) return rangeError;
  if (more.length > 0) return "more than one subnet per IP family is not supported yet";
  if (config6 !== undefined && sent.EnableIPv6 !== true) {
    return `the subnet ${config6.Subnet} is an IPv6 subnet, which requires --ipv6`;
  }
  if (!isAbsent(config6?.Gateway)) {
    return `the gateway of an IPv6 subnet cannot be set\nRemove the gateway ${config6?.Gateway}.`;
  }
  for (const [key, value] of Object.entries(options)) {
    const support = classifyNetworkOption(key, value);
    if (support.kind === "refused") return support.reason;
  }
  return findUnsupportedOnPlane(sent, cluster);
}

/** Rejects options that the cluster's network mode (`plane`) cannot provide. */
function findUnsupportedOnPlane(
  sent: EngineNetworkCreate,
  cluster: ClusterPlane,
): string | undefined {
  if (cluster.plane !== "loopback" || sent.EnableIPv6 !== true) return undefined;
  return (
    "the loopback plane has no IPv6 (--ipv6), since the loopback interface has only one IPv6 " +
    "address\nUse the kernel or rootless plane."
  );
}

function isAbsent(text: string | undefined): boolean {
  return text === undefined || text === "";
}
