/**
 * Finds the addresses from which this node's containers reach its published ports. Another host may
 * have an address in the same ranges, so only those in use count: the replies go to a container.
 */
import { existsSync } from "node:fs";
import { must } from "@skein/common/assert";
import { isInIpRanges, parseIpRange } from "@skein/common/ip-ranges";
import { parseAddress } from "@skein/common/ipv4";
import type { ContainerSources } from "../dataplane/cluster-clients.ts";
import { HOST_LINK_PREFIX, HOST_LINK_RANGE } from "./kernel/names.ts";

const HOST_LINKS = must(parseIpRange(HOST_LINK_RANGE), "the range of host links");

/** `isRoutedTask` is true for the address of a task that the kernel plane routes on this node. */
export function createContainerSources(
  pool: string,
  isRoutedTask: (address: string) => boolean,
  hasDevice = (name: string): boolean => existsSync(`/proc/sys/net/ipv4/conf/${name}`),
): ContainerSources {
  const tasks = parseIpRange(pool);
  return {
    findRange: (address) => {
      if (isRoutedTask(address)) return tasks;
      const link = findHostLinkName(address);
      return link !== undefined && hasDevice(link) ? HOST_LINKS : undefined;
    },
    // Only root can create a host link.
    sharesNodeAddress: process.platform === "linux" && process.getuid?.() !== 0,
  };
}

/** A link's device is named after its address (rootless/host-link.ts). */
function findHostLinkName(text: string): string | undefined {
  const address = text.startsWith("169.254.") ? parseAddress(text) : undefined;
  if (address === undefined || !isInIpRanges([HOST_LINKS], address)) return undefined;
  return `${HOST_LINK_PREFIX}${address - Number(HOST_LINKS.first)}`;
}
