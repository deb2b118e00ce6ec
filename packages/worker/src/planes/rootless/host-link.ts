/**
 * Joins an inner network of root to the machine with a veth pair. The egress proxy dials the
 * machine's own addresses through it. From the machine's network it would arrive on `lo`, which
 * firewalls trust. The kernel deletes the pair with the inner network.
 */
import { randomInt } from "node:crypto";
import { errorMessage } from "@skein/common/error-message";
import { formatAddress, parseAddress } from "@skein/common/ipv4";
import { SKEIN_FORWARDING } from "../kernel/forwarding.ts";
import { HOST_LINK_DEVICE, HOST_LINK_PREFIX, HOST_LINK_RANGE } from "../kernel/names.ts";
import { planLinkUp } from "../kernel/plan.ts";
import { NetTools } from "../kernel/shell/net-tools.ts";
import type { InnerNamespaces } from "./inner-namespaces.ts";

/** The addresses in `HOST_LINK_RANGE`. */
const HOST_LINK_SLOTS = 4096;
/** Random slots to try. Other inner networks of the machine may have taken some. */
const HOST_LINK_TRIES_MAX = 8;
/** The largest packet. Nothing on this path limits it. */
const HOST_LINK_MTU = 65_535;
/** Without ARP a device sends frames to its own MAC address, so both ends have this one. */
const HOST_LINK_MAC = "02:53:6b:65:69:03";
/** The routing table for sockets with the link's address, and its rule's preference. */
const HOST_LINK_TABLE = 243;

/** Does nothing if the link exists. Throws with the system's error message. */
export async function createHostLink(namespaces: InnerNamespaces): Promise<void> {
  const inner = new NetTools(namespaces.access);
  const shown = await inner.ip("-4", "addr", "show", "dev", HOST_LINK_DEVICE).catch(() => "");
  if (shown !== "") return;
  // An agent may have died halfway.
  await removeHostLink(namespaces);
  const host = new NetTools();
  const { device, address } = await addPair(host, namespaces.pid);
  await inner.run({ program: "nft", args: ["-f", "-"], input: buildGuard(address) });
  await host.ipBatch([planLinkUp(device, HOST_LINK_MTU), `route add ${address} dev ${device}`]);
  // The kernel plane forwards published ports.
  await host.setSysctl(`conf/${device}/forwarding`, SKEIN_FORWARDING);
  await inner.ipBatch([
    planLinkUp(HOST_LINK_DEVICE, HOST_LINK_MTU),
    `route add default dev ${HOST_LINK_DEVICE} table ${HOST_LINK_TABLE}`,
    `rule add pref ${HOST_LINK_TABLE} from ${address} table ${HOST_LINK_TABLE}`,
    // Last, because the egress proxy uses the link as soon as it has an address.
    `addr add ${address}/32 dev ${HOST_LINK_DEVICE} scope link`,
  ]);
}

async function removeHostLink({ access }: InnerNamespaces): Promise<void> {
  const lines = [`link del ${HOST_LINK_DEVICE}`, `rule del pref ${HOST_LINK_TABLE}`];
  // Both fail if there is nothing to remove.
  await new NetTools(access).ipBatch(lines).catch(() => undefined);
}

/** The device's name holds its slot, so the kernel gives each address to one network only. */
async function addPair(host: NetTools, holder: number) {
  const first = parseAddress(HOST_LINK_RANGE.replace(/\/\d+$/, "")) ?? 0;
  const settings = `address ${HOST_LINK_MAC} mtu ${HOST_LINK_MTU} arp off`;
  for (let tries = 1; ; tries += 1) {
    const slot = randomInt(HOST_LINK_SLOTS);
    const device = `${HOST_LINK_PREFIX}${slot}`;
    const peer = `peer name ${HOST_LINK_DEVICE} ${settings} netns ${holder}`;
    try {
      await host.ipBatch([`link add ${device} ${settings} type veth ${peer}`]);
      return { device, address: formatAddress(first + slot) };
    } catch (error) {
      if (tries === HOST_LINK_TRIES_MAX || !errorMessage(error).includes("exists")) throw error;
    }
  }
}

/**
 * The machine may only reply. A datagram may come from another of its addresses than the one that
 * was dialled, so the proxy checks those itself.
 */
function buildGuard(address: string): string {
  return `table ip host_link
delete table ip host_link
table ip host_link {
chain enter {
  type filter hook prerouting priority mangle
  iifname != "${HOST_LINK_DEVICE}" accept
  ip daddr != ${address} drop
  meta l4proto udp accept
  ct state != { established, related } drop
}
}
`;
}
