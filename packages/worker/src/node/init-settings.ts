/** The settings of `swarm init`. Each is either applied, or refused before anything is written. */

import { badRequest, type Checked, unsupported } from "@skein/common/api/api-error";
import {
  readSwarmSpec,
  type SwarmSettings,
  validateFixedSettings,
} from "@skein/common/api/swarm-spec";
import { must } from "@skein/common/assert";
import { chooseUnroutedSubnet } from "@skein/common/hidden-routes";
import { formatAddress, formatSubnet, parseSubnet, type Subnet } from "@skein/common/ipv4";
import type { PlaneName } from "@skein/common/model/cluster";
import { HEARTBEAT_MS_DEFAULT } from "@skein/common/model/limits";
import { fail, ok, type Result } from "@skein/common/result";
import type { Decoded } from "@skein/common/schema";
import { NODE_CERTIFICATE_VALIDITY_MS } from "@skein/common/system/tls/certificates";
import * as v from "valibot";
import { toHostAddress } from "../agent/address.ts";

export const initSettingsSchema = v.object({
  DefaultAddrPool: v.nullish(v.array(v.string()), []),
  SubnetSize: v.nullish(v.number(), 0),
  DataPathPort: v.nullish(v.number(), 0),
  AutoLockManagers: v.nullish(v.boolean(), false),
  Spec: v.nullish(v.unknown(), {}),
});

const DEFAULTS: SwarmSettings = {
  labels: {},
  taskHistoryLimit: 5,
  heartbeatMs: HEARTBEAT_MS_DEFAULT,
  certificateLifeMs: NODE_CERTIFICATE_VALIDITY_MS,
  forceRotate: 0,
  autolock: false,
};

/** Networks get a /23. The docker CLI sends 24 when the user has not chosen. */
const SUBNET_SIZES_DEFAULT = [0, 23, 24];
/** The sizes that `--subnet` may have. */
const SUBNET_SIZE = { least: 16, most: 29 };

export function parseInitSettings(
  request: Decoded<typeof initSettingsSchema>,
  dataPort: number,
): Checked<SwarmSettings> {
  if (request.DefaultAddrPool.length > 1) {
    return unsupported("Cannot use several address pools\nSpecify one --default-addr-pool.");
  }
  const { SubnetSize: subnetBits } = request;
  const { least, most } = SUBNET_SIZE;
  const isSized = !SUBNET_SIZES_DEFAULT.includes(subnetBits);
  if (isSized && !(Number.isInteger(subnetBits) && subnetBits >= least && subnetBits <= most)) {
    return badRequest(`Cannot set --default-addr-pool-mask-length: use ${least} to ${most}`);
  }
  if (![0, dataPort].includes(request.DataPathPort)) {
    const remedy = `Start skein-worker with --data-port ${request.DataPathPort}.`;
    return unsupported(`Cannot set --data-path-port: each node has its own\n${remedy}`);
  }
  const read = validateFixedSettings(request.Spec) ?? readSwarmSpec(request.Spec, DEFAULTS);
  if (!read.ok) return read;
  const autolock = read.value.autolock || request.AutoLockManagers;
  return ok({ ...read.value, autolock, ...(isSized && { subnetBits }) });
}

/** Every plane can use 10.64 to 10.127. Local clusters count up from 10.65, so this counts down. */
export function chooseDefaultPool(routes: readonly Subnet[]): string {
  const octets = [64, ...Array.from({ length: 63 }, (_, at) => 127 - at)];
  const pools = octets.flatMap((octet) => parseSubnet(`10.${octet}.0.0/16`) ?? []);
  return formatSubnet(must(chooseUnroutedSubnet(pools, routes), "a default pool"));
}

/** Returns the pool without host bits, if tasks can use all of it. */
export function checkAddressPool(text: string, plane: PlaneName): Result<string, string> {
  const what = `Cannot use the address pool ${text}`;
  const pool = parseSubnet(text);
  if (pool === undefined || pool.bits < 8 || pool.bits > 29) {
    return fail(`${what}: expected an IPv4 prefix from /8 to /29, such as 10.64.0.0/16`);
  }
  for (const end of [pool.base, pool.base + pool.size - 1]) {
    const realised = toHostAddress(formatAddress(end), plane);
    if (!realised.ok) return fail(`${what}: ${realised.error}`);
  }
  return ok(formatSubnet(pool));
}
