/**
 * A node waits for its address, or takes a new one of the same interface. A manager then announces
 * the address to the leader (docs/internals/consensus.md).
 */

import { createSocket } from "node:dgram";
import { isIP } from "node:net";
import os from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { parseHost } from "@skein/common/host-port";
import type { Log } from "@skein/common/io/log";
import { getListenHost, type NodeConfig } from "@skein/common/model/node-config";
import { readNodeConfigFile } from "@skein/common/system/config/node-file";
import { detectAdvertiseAddress, findLocalAddressFor, resolveAddress } from "./advertise.ts";
import { checkCanListen, isForeignAddress } from "./can-listen.ts";
import { optionOrDefault } from "./command-line.ts";
import { WorkerStartError } from "./context.ts";
import { writeNodeConfig } from "./membership.ts";

/** How often a node that cannot start checks for its address. */
const ADDRESS_POLL_MS = 250;
/** Bounds the other addresses of the interface that `node.json` remembers. */
const OTHER_ADDRESSES_MAX = 32;

export interface AddressChangeOptions {
  readonly stateDir: string;
  readonly log: Log | undefined;
}

/** Resolves when the machine has the node's address, or the node has taken a new one. */
export async function waitForAddress(
  options: AddressChangeOptions,
  explain: (reason: string) => void,
): Promise<void> {
  for (let isFirst = true; ; isFirst = false) {
    await handleAddressChange(options);
    const config = readNodeConfigFile(options.stateDir);
    if (config === undefined || config.local) return;
    if (!(await isAddressGone(getListenHost(config)))) return;
    if (isFirst) explain(logAddressWait(config, options.log));
    await sleep(ADDRESS_POLL_MS);
  }
}

/** Returns true if it has stored a new address. Throws if the node cannot listen there. */
export async function handleAddressChange({ stateDir, log }: AddressChangeOptions) {
  const before = readNodeConfigFile(stateDir);
  if (before === undefined || before.local) return false;
  const to = await findWantedAddress(before);
  if (to === undefined || to === before.address) return false;
  const listen = await keepListenAddress(before, to);
  const ports = [before.managerPort, before.controlPort, before.dataPort];
  const isTranslated = (listen.listenAddress ?? before.listenAddress) !== undefined;
  const free = isTranslated ? undefined : await checkCanListen(to, ports);
  if (free?.ok === false) throw new WorkerStartError(free.error);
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

/**
 * Hostnames cannot be checked and never count as gone. The test is a bind, because the list of
 * interfaces also omits one whose cable is unplugged.
 */
export function isAddressGone(address: string): Promise<boolean> {
  if (isIP(address) === 0) return Promise.resolve(false);
  return new Promise((resolve) => {
    const socket = createSocket(isIP(address) === 4 ? "udp4" : "udp6");
    socket.on("error", (error: NodeJS.ErrnoException) => {
      socket.close(() => resolve(error.code === "EADDRNOTAVAIL"));
    });
    socket.bind({ address, port: 0 }, () => socket.close(() => resolve(false)));
  });
}

/** Returns the reason, with its remedy. */
export function logAddressWait(config: NodeConfig, log: Log | undefined): string {
  const reason =
    `it waits for its address ${getListenHost(config)}\n` +
    "To give it another, run: skein install -- --advertise-addr ADDRESS";
  log?.write("warn", "waiting for the node's address", { reason });
  return reason;
}

/** The address or interface of `--advertise-addr`, without a port. */
export function findPinnedAddress(): string | undefined {
  return parseHost(optionOrDefault("--advertise-addr", "").trim());
}

async function findWantedAddress(config: NodeConfig): Promise<string | undefined> {
  const { address, listenAddress, managers, device } = config;
  const pinned = findPinnedAddress();
  // An earlier release stored a name as the address. An upgrade must not move that node.
  if (pinned === address) return undefined;
  const stated = pinned ?? config.addressName;
  if (stated !== undefined && stated !== device?.name) {
    const wanted = await resolveAddress(stated, "advertise address");
    return wanted.ok ? wanted.value.host : undefined;
  }
  if (listenAddress !== undefined || !(await isAddressGone(address))) return undefined;
  const successor = listAddresses(device?.name, address).find(
    (other) => !device?.others.includes(other),
  );
  const roams = pinned === undefined && process.argv.includes("--follow-any-interface");
  if (successor !== undefined || !roams) return successor;
  for (const manager of managers.filter((other) => !other.startsWith(`${address}:`))) {
    const found = await findLocalAddressFor(manager);
    if (found !== undefined && isIP(found) === isIP(address)) return found;
  }
  const only = detectAdvertiseAddress();
  return only.ok && isIP(only.value) === isIP(address) ? only.value : undefined;
}

/**
 * The interface that has the node's address. Its other addresses are remembered because they are
 * not new: at a boot, a public address may come before the private one beside it.
 */
export function findDevice({ address, device }: NodeConfig): NodeConfig["device"] {
  const name = findInterfaceByAddress(address);
  if (name === undefined) return device;
  const known = name === device?.name ? device.others : [];
  const others = new Set([...listAddresses(name, address), ...known]);
  others.delete(address);
  return { name, others: [...others].slice(0, OTHER_ADDRESSES_MAX) };
}

function findInterfaceByAddress(address: string): string | undefined {
  const devices = Object.entries(os.networkInterfaces());
  return devices.find(([, all]) => all?.some((info) => info.address === address))?.[0];
}

/** The addresses of the same family as `own` that are not link-local. */
function listAddresses(name: string | undefined, own: string): readonly string[] {
  return (os.networkInterfaces()[name ?? ""] ?? [])
    .flatMap(({ internal, address }) => (internal ? [] : address))
    .filter((address) => isIP(address) === isIP(own) && !/^(169\.254\.|fe80:)/.test(address));
}
