/**
 * A node takes the new address of its machine, at its start and while it runs. A manager then
 * announces the address to the leader (docs/internals/membership.md).
 */

import { createSocket } from "node:dgram";
import { isIP } from "node:net";
import os from "node:os";
import type { Log } from "@skein/common/io/log";
import type { NodeConfig } from "@skein/common/model/node-config";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { detectAdvertiseAddress, findLocalAddressFor, parseHostPort } from "./advertise.ts";
import { isForeignAddress } from "./can-listen.ts";
import { writeNodeConfig } from "./membership.ts";

export interface AddressChangeOptions {
  readonly stateDir: string;
  /** `--advertise-addr`, or "". */
  readonly advertise: string;
  readonly log: Log | undefined;
  /** The interface that had the address when the node started. */
  readonly device?: string | undefined;
}

/** Returns true if the node has a new address, which is then stored in `node.json`. */
export async function handleAddressChange(options: AddressChangeOptions): Promise<boolean> {
  const { stateDir, log } = options;
  const before = readNodeConfigFile(stateDir);
  if (before === undefined || before.local) return false;
  const to = await wantedAddress(before, options);
  if (to === undefined || to === before.address) return false;
  const listen = await keepListenAddress(before, to);
  // The role may have changed during the search, or the node may have left.
  const config = readNodeConfigFile(stateDir);
  if (config?.nodeId !== before.nodeId) return false;
  const { address: from, managerPort } = config;
  const managers = config.managers.map((address) =>
    address === `${from}:${managerPort}` ? `${to}:${managerPort}` : address,
  );
  writeNodeConfig(stateDir, { ...config, ...listen, address: to, managers });
  log?.write("warn", "node address changed", { from, to });
  return true;
}

/** A node that begins to advertise a translated address goes on listening where it did. */
async function keepListenAddress(
  { address, listenAddress }: NodeConfig,
  advertised: string,
): Promise<Pick<NodeConfig, "listenAddress">> {
  if (listenAddress !== undefined || !(await isForeignAddress(advertised))) return {};
  return (await isForeignAddress(address)) ? {} : { listenAddress: address };
}

export function findInterfaceByAddress(address: string): string | undefined {
  const devices = Object.entries(os.networkInterfaces());
  return devices.find(([, all]) => all?.some((info) => info.address === address))?.[0];
}

/**
 * Hostnames and NAT addresses cannot be checked and never count as gone. The test is a bind,
 * because the list of interfaces also omits one whose cable is unplugged.
 */
export function isAddressGone({ address, listenAddress }: NodeConfig): Promise<boolean> {
  if (listenAddress !== undefined || isIP(address) === 0) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = createSocket(isIP(address) === 4 ? "udp4" : "udp6");
    socket.on("error", (error: NodeJS.ErrnoException) => {
      socket.close(() => resolve(error.code === "EADDRNOTAVAIL"));
    });
    socket.bind({ address, port: 0 }, () => socket.close(() => resolve(false)));
  });
}

async function wantedAddress(
  config: NodeConfig,
  { advertise, device }: AddressChangeOptions,
): Promise<string | undefined> {
  const { address, managers } = config;
  if (advertise !== "") {
    const wanted = parseHostPort(advertise, "advertise address");
    if (!wanted.ok) return undefined;
    // At startup, use the requested address. A running node only follows a named interface.
    if (device === undefined) return wanted.value.host;
    return advertise.split(":")[0] === device ? findNewAddress(device, address) : undefined;
  }
  if (!(await isAddressGone(config))) return undefined;
  const successor = device === undefined ? undefined : findNewAddress(device, address);
  if (successor !== undefined) return successor;
  for (const manager of managers.filter((other) => !other.startsWith(`${address}:`))) {
    const found = await findLocalAddressFor(manager);
    if (found !== undefined) return found;
  }
  // Between two DHCP leases, the only address left may be that of a container bridge.
  if (device !== undefined) return undefined;
  const only = detectAdvertiseAddress();
  return only.ok ? only.value : undefined;
}

/** An address of the same family that is not link-local. */
function findNewAddress(device: string, previous: string): string | undefined {
  return os
    .networkInterfaces()
    [device]?.filter(({ internal }) => !internal)
    .map(({ address }) => address)
    .find((address) => isIP(address) === isIP(previous) && !/^(169\.254\.|fe80:)/.test(address));
}
