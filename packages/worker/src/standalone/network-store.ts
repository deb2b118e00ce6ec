/** This node's local networks: Docker's three built-in ones, and those that users created. */

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { validateIpamRules } from "@skein/common/address-range";
import type { Checked } from "@skein/common/api/api-error";
import { apiError, badRequest, notFound, unsupported } from "@skein/common/api/api-error";
import { deriveHexId } from "@skein/common/api/container";
import type { EngineNetworkCreate } from "@skein/common/api/network-request";
import { readAddressRange, validateNetworkName } from "@skein/common/api/network-request";
import type { Subnet } from "@skein/common/ipv4";
import { formatMachineFault, type MachineFault } from "@skein/common/model/machine-fault";
import { MTU_OPTION, validateNetworkMtu } from "@skein/common/model/network-options";
import { ok } from "@skein/common/result";
import { replaceFile } from "@skein/common/system/fs/replace-file";
import * as v from "valibot";
import { chooseBridgeIpv6 } from "./bridge-ipv6.ts";
import {
  type BridgeNetwork,
  bridgeAddressRules,
  bridgeNetworkSchema,
  checkBridgeOptions,
  chooseBridgeSubnet,
  findByReference,
  splitBridgePools,
} from "./bridge-network.ts";
import { readRecordFile, UNREADABLE_NETWORKS } from "./record-file.ts";

/** Bridge networks on one node. The default address pool has a subnet for each of them. */
export const BRIDGE_NETWORKS_MAX = 200;

const fileSchema = v.object({ schema: v.literal(1), networks: v.array(bridgeNetworkSchema) });

const BUILT_IN = [
  { name: "bridge", driver: "bridge", subnet: "172.17.0.0/16" },
  { name: "host", driver: "host", subnet: "" },
  { name: "none", driver: "null", subnet: "" },
] as const;

export class BridgeNetworkStore {
  /** Set if the file is unreadable. It is then never written. */
  readonly fault: MachineFault | undefined;
  readonly #path: string;
  readonly #builtIn: readonly BridgeNetwork[];
  #custom: readonly BridgeNetwork[];

  /** The ids of built-in networks are derived from `clusterId`, the same way as on managers. */
  constructor(path: string, clusterId: string) {
    this.#path = path;
    const defaults = { internal: false, attachable: false, labels: {}, createdAt: Date.now() };
    this.#builtIn = BUILT_IN.map((network) => ({
      ...network,
      ...defaults,
      id: deriveHexId(`${clusterId}/${network.name}`),
    }));
    const file = readRecordFile(fileSchema, path);
    this.fault = file === undefined && existsSync(path) ? UNREADABLE_NETWORKS : undefined;
    this.#custom = file?.networks ?? [];
  }

  list(): readonly BridgeNetwork[] {
    return [...this.#builtIn, ...this.#custom];
  }

  isBuiltIn({ id }: Pick<BridgeNetwork, "id">): boolean {
    return this.#builtIn.some((network) => network.id === id);
  }

  find(reference: string): Checked<BridgeNetwork> {
    const found = findByReference(this.list(), reference === "default" ? "bridge" : reference);
    return found === undefined ? notFound("network", reference) : ok(found);
  }

  create(request: EngineNetworkCreate, hostRoutes: readonly Subnet[] = []): Checked<BridgeNetwork> {
    const { Name: name = "" } = request;
    const invalid = validateNetworkName(name, true);
    if (invalid !== undefined) return invalid;
    if (this.fault !== undefined) {
      const message = `Cannot create network ${name}: ${formatMachineFault(this.fault)}`;
      return apiError(500, "record-unreadable", message);
    }
    const reason = checkBridgeOptions(request);
    if (reason !== undefined) return unsupported(`Cannot create network ${name}: ${reason}`);
    if (this.#custom.some((network) => network.name === name)) {
      return apiError(409, "network-name-taken", `network with name ${name} already exists`);
    }
    if (this.#custom.length >= BRIDGE_NETWORKS_MAX) {
      const full = `this node already has ${BRIDGE_NETWORKS_MAX}\nRun: docker network prune`;
      return apiError(503, "limit-reached", `Cannot create network ${name}: ${full}`);
    }
    const taken = this.list().map((network) => network.subnet);
    const { pool, pool6 = {} } = splitBridgePools(request);
    const subnet = chooseBridgeSubnet(pool.Subnet, taken, hostRoutes);
    if (!subnet.ok) return subnet;
    const id = randomBytes(32).toString("hex");
    const taken6 = this.#custom.flatMap((network) => network.ipv6?.subnet ?? []);
    const ipv6 = request.EnableIPv6 === true ? chooseBridgeIpv6(pool6, id, taken6) : undefined;
    if (ipv6?.ok === false) return ipv6;
    const network: BridgeNetwork = {
      id,
      name,
      driver: "bridge",
      subnet: subnet.value,
      ...(pool.Gateway === undefined ? {} : { gateway: pool.Gateway }),
      ...readAddressRange(pool),
      ...(ipv6 && { ipv6: ipv6.value }),
      ...(request.Options && { options: request.Options }),
      internal: request.Internal === true,
      attachable: request.Attachable === true,
      labels: request.Labels ?? {},
      createdAt: Date.now(),
    };
    const bad =
      validateIpamRules(bridgeAddressRules(network)) ??
      validateNetworkMtu(request.Options?.[MTU_OPTION], ipv6 !== undefined);
    if (bad !== undefined) return badRequest(`Cannot create network ${name}: ${bad}`);
    this.#write([...this.#custom, network]);
    return ok(network);
  }

  remove(network: BridgeNetwork): void {
    this.#write(this.#custom.filter((other) => other !== network));
  }

  #write(networks: readonly BridgeNetwork[]): void {
    replaceFile(this.#path, JSON.stringify({ schema: 1, networks }));
    this.#custom = networks;
  }
}
