/** Checks the paths from this node to others for `skein doctor`: MTU black holes, and relays. */
import type { MachineCheckReport } from "@skein/common/api/machine-info";
import { nodeId } from "@skein/common/ids";
import type { Link, Network } from "@skein/common/io/network";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { createFault } from "@skein/common/preflight/host";
import { isIpv4Address, parseNodeAddress } from "@skein/common/relay/node-address";
import type { RelayedPeer } from "@skein/common/relay/relay-network";
import {
  findInterface,
  isUdpBlackHole,
  type OwnInterface,
  probeTcpPath,
} from "@skein/common/system/preflight/path-probe";
import * as v from "valibot";

/** `skein doctor` has each node check its paths to this many others, gossip neighbours first. */
const PATH_PEERS_MAX = 16;
/** The time for a link to open and return all messages. After it, single packets are tried. */
const ECHO_MS = 3000;
/** The first nearly fills one Ethernet frame, and the second fills several frames of any size. */
const ECHO_BYTES = [1418, 32 * 1024];

const gossipSchema = v.object({
  members: v.array(
    v.object({
      id: v.string(),
      name: v.string(),
      address: v.string(),
      state: v.string(),
      linked: v.boolean(),
    }),
  ),
});
type Member = v.InferOutput<typeof gossipSchema>["members"][number];

export interface PathCheckDeps {
  readonly config: NodeConfig;
  /** Dials directly, never through a relay. */
  readonly network: Network;
  /** The body of `GET /skein/v1/gossip`. */
  readonly gossip: () => object;
}

export async function checkPaths(deps: PathCheckDeps): Promise<MachineCheckReport> {
  const { config } = deps;
  const peers = listMembers(deps)
    .filter(({ id, address }) => id !== config.nodeId && address !== "")
    .toSorted((a, b) => Number(b.linked) - Number(a.linked))
    .slice(0, PATH_PEERS_MAX);
  // The nodes of a local cluster share one machine.
  if (config.local || peers.length === 0) return { faults: [], notes: [] };
  const own = await findInterface(config.listenAddress ?? config.address);
  const found = (await Promise.all(peers.map((peer) => checkPath(deps, peer, own)))).flat();
  return {
    faults: found.filter(({ check }) => check === "mtu"),
    notes: found.filter(({ check }) => check !== "mtu"),
  };
}

/** One note for each peer. */
export function describeRelayed(
  deps: PathCheckDeps,
  relayed: readonly RelayedPeer[],
): readonly MachineFault[] {
  const names = new Map(listMembers(deps).map(({ id, name }) => [id, name]));
  const relays = new Map(relayed.map((peer) => [peer.nodeId, names.get(peer.relay) ?? peer.relay]));
  return [...relays].map(([peer, relay]) =>
    createFault(
      "relay",
      `its traffic with ${names.get(peer) ?? peer} is relayed by ${relay}, and depends on it`,
      "Unless both are behind NAT, check the network between them. " +
        "The traffic returns to the direct path by itself.",
    ),
  );
}

function listMembers({ gossip }: PathCheckDeps): readonly Member[] {
  return v.parse(gossipSchema, gossip()).members;
}

async function checkPath(
  { config, network }: PathCheckDeps,
  peer: Member,
  own: OwnInterface | undefined,
): Promise<readonly MachineFault[]> {
  const { address, via } = parseNodeAddress(peer.address);
  const mapped = toDialledAddress(config, address);
  const colon = mapped.lastIndexOf(":");
  const host = mapped.slice(0, colon).replace(/^\[|\]$/g, "");
  const target = { host, port: Number(mapped.slice(colon + 1)) };
  // The peer logs single packets as failed handshakes, so they are sent only after a failure.
  if (!(await echoes(network, address, peer.id))) {
    const path = await probeTcpPath(target);
    if (path.kind === "black-hole") return [describeBlackHole(peer, own, path.passes)];
    if (path.kind === "silent") {
      return via === undefined && peer.state === "alive" ? [describeSilent(peer, mapped)] : [];
    }
  }
  const usesVxlan = config.plane === "kernel" && own !== undefined && isIpv4Address(host);
  return usesVxlan && (await isUdpBlackHole(target, own.mtu)) ? [describeBlackHole(peer, own)] : [];
}

function echoes(network: Network, address: string, peer: string): Promise<boolean> {
  return new Promise((resolve) => {
    const sizes = [...ECHO_BYTES];
    let link: Link | undefined;
    const next = (): void => {
      const size = sizes.shift();
      if (size === undefined) finish(true);
      else link?.send(new Uint8Array(size));
    };
    const finish = (hasEchoed: boolean): void => {
      clearTimeout(timer);
      dial.cancel();
      resolve(hasEchoed);
    };
    const timer = setTimeout(() => finish(false), ECHO_MS);
    const opened = (open: Link): void => {
      link = open;
      next();
    };
    const dial = network.dial(
      { address, path: "/ping", expect: nodeId(peer) },
      { opened, message: next, closed: () => finish(false) },
    );
  });
}

/** Without `passes`, only datagrams are affected, and the size that passes is unknown. */
function describeBlackHole(peer: Member, own: OwnInterface | undefined, passes?: number) {
  const lost =
    passes === undefined
      ? `UDP packets of ${own?.mtu} bytes to ${peer.name} vanish, which tasks send in VXLAN`
      : `packets of ${passes} bytes reach ${peer.name}, but larger ones vanish`;
  return createFault(
    "mtu",
    `MTU black hole: ${lost}`,
    'Raise the MTU of the path, or let ICMP "fragmentation needed" pass on it. ' +
      "Or lower the MTU on both machines for good, and reboot them. " +
      `To try it: sudo ip link set dev ${own?.name ?? "INTERFACE"} mtu ${passes ?? 1280}`,
  );
}

function describeSilent(peer: Member, address: string): MachineFault {
  return createFault(
    "relay",
    `it cannot reach ${peer.name} directly at ${address}`,
    "Check the network and the firewalls between them. Managers relay their traffic meanwhile.",
  );
}
