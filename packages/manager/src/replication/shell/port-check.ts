/**
 * Checks whether a published port is free on this machine's addresses. The check runs before a
 * service is created, so a port that another program uses is rejected immediately instead of
 * failing later on every node.
 */
import { createServer, isIPv4 } from "node:net";
import { networkInterfaces } from "node:os";
import { dirname, resolve } from "node:path";
import type { NodeConfig } from "@skein/common/model/node-config";
import {
  type PublishAddresses,
  selectListenAddresses,
} from "@skein/common/model/publish-addresses";
import type { SocketOwner } from "@skein/common/system/process/socket-owner";
import { findPortListeners, formatSocketOwner } from "@skein/common/system/process/socket-owner";
import { wouldShadowListener } from "@skein/common/system/wildcard-port";

const DNS_PORT = 53;

export interface UnavailablePort {
  readonly code: "privileged" | "in-use" | "dns";
  /** Completes the sentence "The port is …". */
  readonly message: string;
}

/** Returns why the port is unavailable, or undefined if it is free or held by this cluster. */
export async function checkPortIsFree(
  config: NodeConfig,
  setting: PublishAddresses | undefined,
  { port, hostAddress }: { readonly port: number; readonly hostAddress: string | undefined },
): Promise<UnavailablePort | undefined> {
  const listening = hostAddress === undefined ? listAddresses(config, setting) : [hostAddress];
  // A conflict on a server's other addresses leaves the port usable.
  const addresses = config.local ? listening : listening.slice(0, 1);
  for (const address of addresses) {
    const code = await tryListen(address, port);
    // An address that this machine has lost says nothing about the port, or about other nodes.
    if (code === undefined || code === "EADDRNOTAVAIL") continue;
    if (code === "EACCES")
      return { code: "privileged", message: `reserved for root (${address}:${port}: ${code})` };
    if (code !== "EADDRINUSE")
      return { code: "in-use", message: `not available on ${address} (${code})` };
    const owners = await findPortListeners(address, port);
    if (owners.some(isOurs)) {
      if (config.local || !isBlockedByDns(port, listening)) continue;
      return { code: "dns", message: `in use on ${address} by the node's own DNS server` };
    }
    // The port may be free by now: the ingress closes it a moment after a service was removed.
    if (owners.length === 0 && (await tryListen(address, port)) === undefined) continue;
    const owner = owners.map(describeOwner)[0] ?? "another program";
    return { code: "in-use", message: `in use on ${address} by ${owner}` };
  }
  return undefined;
}

/**
 * A node serves DNS at its own address, which is the first. True if that leaves a published port
 * no IPv4 address that other machines can reach.
 */
export function isBlockedByDns(port: number, [first = "", ...others]: readonly string[]): boolean {
  const isReachable = (address: string): boolean => isIPv4(address) && !address.startsWith("127.");
  return port === DNS_PORT && isReachable(first) && !others.some(isReachable);
}

/** The addresses on which the port will listen. */
function listAddresses(
  config: NodeConfig,
  setting: PublishAddresses | undefined,
): readonly string[] {
  if (config.local) return [config.address, "127.0.0.1"];
  const interfaces = Object.values(networkInterfaces()).flatMap((all = []) =>
    all.map(({ address }) => address),
  );
  return selectListenAddresses(setting, config, { interfaces, nodes: [] });
}

function tryListen(host: string, port: number): Promise<string | undefined> {
  if (wouldShadowListener(port)) return Promise.resolve("EADDRINUSE");
  return new Promise((settle) => {
    const server = createServer();
    server.once("error", (error) => settle(String(Reflect.get(error, "code"))));
    server.listen({ host, port, exclusive: true }, () => server.close(() => settle(undefined)));
  });
}

/** True for this cluster's launcher and node processes, which hold ports only for its services. */
function isOurs(owner: SocketOwner): boolean {
  if (owner.process?.pid === process.ppid && process.ppid !== 1) return true;
  const theirs = clusterDirectory(owner.process?.command ?? []);
  return theirs !== undefined && theirs === clusterDirectory(process.argv);
}

/** The state directory of a local cluster, which is the parent of each node's directory. */
function clusterDirectory(command: readonly string[]): string | undefined {
  const at = command.indexOf("--state-dir");
  const isNode = command.some((arg) => /skein-(worker|manager)\.mjs$/.test(arg));
  const directory = command[at + 1];
  return isNode && at >= 0 && directory !== undefined ? dirname(resolve(directory)) : undefined;
}

function describeOwner(owner: SocketOwner, _at: number, all: readonly SocketOwner[]): string {
  const cluster = all
    .map((other) => clusterDirectory(other.process?.command ?? []))
    .find((other) => other);
  const text = formatSocketOwner(owner);
  return cluster === undefined ? text : `${text}, of the local cluster in ${cluster}`;
}
