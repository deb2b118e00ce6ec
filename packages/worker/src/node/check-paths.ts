/** Checks the paths that tasks use to another node: its data port, and VXLAN where that is used. */
import type { DialTarget, Network } from "@skein/common/io/network";
import type { MachineFault } from "@skein/common/model/machine-fault";
import type { NodeConfig } from "@skein/common/model/node-config";
import { toDialledAddress } from "@skein/common/model/port-map";
import { createFault } from "@skein/common/preflight/host";
import { parseNodeAddress, parseNodeHost } from "@skein/common/relay/node-address";
import type { RelayedPeer } from "@skein/common/relay/relay-network";
import { type OwnInterface, probeTcpPath } from "@skein/common/system/preflight/path-probe";
import { ECHO_QUERY } from "../dataplane/echo-receiver.ts";
import type { PathPeer } from "../discovery/path-peers.ts";
import type { WorkerRelay } from "../discovery/worker-relay.ts";
import { TUNNEL_PORT } from "../planes/kernel/rules.ts";
import { isMachineAddress } from "../planes/machine-addresses.ts";
import { echo } from "./echo.ts";
import type { TunnelPaths } from "./tunnel-paths.ts";

/** A message that nearly fills one Ethernet frame. */
const FRAME_BYTES = 1418;
const JUMBO_BYTES = 9000;

export interface PathCheckDeps {
  readonly config: NodeConfig;
  /** Dials directly, never through a relay. */
  readonly network: Network;
  readonly reach: WorkerRelay;
  /** Only on the kernel plane. */
  readonly tunnel: TunnelPaths | undefined;
  readonly own?: OwnInterface | undefined;
  /** A check of `reach` that is in progress. */
  readonly reachable?: Promise<boolean>;
}

export async function checkPath(
  deps: PathCheckDeps,
  peer: PathPeer,
): Promise<readonly MachineFault[]> {
  const found = await Promise.all([checkLink(deps, peer), checkTunnel(deps, peer)]);
  return found.filter((fault) => fault !== undefined);
}

export function usesTunnel({ tunnel }: PathCheckDeps, peer: PathPeer): boolean {
  const mayAnswer = peer.isAlive && (peer.endpoints !== undefined || !peer.isKnown);
  return tunnel !== undefined && mayAnswer && !isMachineAddress(parseNodeHost(peer.address));
}

/** One note for each peer. */
export function describeRelayed(
  peers: readonly Pick<PathPeer, "id" | "name">[],
  relayed: readonly RelayedPeer[],
): readonly MachineFault[] {
  const names = new Map(peers.map(({ id, name }) => [id, name]));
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

async function checkLink(deps: PathCheckDeps, peer: PathPeer): Promise<MachineFault | undefined> {
  const { config, network, reach, own } = deps;
  const target = toEchoTarget(peer);
  const { address, via } = parseNodeAddress(target.address);
  const sizes = [1, FRAME_BYTES, Math.min(own?.mtu ?? JUMBO_BYTES, JUMBO_BYTES)];
  const first = await echo(via === undefined ? network : reach.network, target, sizes);
  if (first === "passed" || first === "refused") return undefined;

  const mapped = toDialledAddress(config, address);
  const isBlocked = first === "blocked" && via === undefined;
  // The peer logs single packets as failed handshakes, so they are sent only after a failure.
  if (!isBlocked) {
    const port = Number(mapped.split(":").at(-1));
    const path = await probeTcpPath({ host: parseNodeHost(mapped), port });
    if (path.kind === "black-hole") return describeBlackHole(peer, own, path.passes);
    if (path.kind === "clear") return undefined;
  }
  if (!peer.isAlive) return undefined;
  if (via !== undefined) return describeUnchecked(peer);

  const isDead =
    isBlocked &&
    peer.endpoints !== undefined &&
    (await echo(reach.network, { ...target, isSilent: true }, sizes)) !== "passed" &&
    (await isResponding(deps, peer));
  const remedy = "Check the network and the firewalls between them.";
  return isDead
    ? createFault(
        "path",
        `its tasks cannot reach ${peer.name}: TCP to ${mapped} is blocked`,
        remedy,
      )
    : createFault(
        "relay",
        `it cannot reach ${peer.name} directly at ${mapped}`,
        `${remedy} Managers relay their TCP traffic meanwhile.`,
      );
}

/** A node that is starting has not gossiped its data port yet. */
function toEchoTarget({ id: expect, address, endpoints }: PathPeer): DialTarget {
  if (endpoints === undefined) return { address, path: "/ping", expect };
  const data = address.replace(/:\d+/, `:${endpoints.dataPort}`);
  return { address: data, path: "/stream", query: ECHO_QUERY, expect };
}

async function isResponding({ reach }: PathCheckDeps, { id, address }: PathPeer): Promise<boolean> {
  return (await echo(reach.network, { address, path: "/ping", expect: id })) === "passed";
}

async function checkTunnel(deps: PathCheckDeps, peer: PathPeer): Promise<MachineFault | undefined> {
  if (!usesTunnel(deps, peer)) return undefined;
  const result = await deps.tunnel?.check(peer, () => isResponding(deps, peer));
  if (result === "passed") return undefined;
  if (result === "unknown") return describeUnchecked(peer);
  if (result === "only-small") return describeBlackHole(peer, deps.own);

  await deps.reachable;
  const problem = `its tasks cannot reach those on ${peer.name}: no VXLAN packet passes, probably`;
  const open = `Open UDP port ${TUNNEL_PORT} between the two machines, and for no others`;
  const isPeerRelayed = parseNodeAddress(peer.address).via !== undefined;
  if (!isPeerRelayed && !deps.reach.isUnreachable) {
    const remedy = `${open}. If they share several networks, advertise addresses of the same one.`;
    return createFault("path", `${problem} because a firewall drops UDP`, remedy);
  }
  return createFault(
    "path",
    `${problem} because ${isPeerRelayed ? peer.name : "this node"} is behind NAT or a firewall`,
    `VXLAN is never relayed. ${open}. Across NAT, connect them with a VPN and give its ` +
      "addresses as --advertise-addr, or create the cluster on the default plane.",
  );
}

function describeUnchecked({ name }: PathPeer): MachineFault {
  const problem = `its path to ${name} was not checked: one of them is starting or busy`;
  return createFault("unchecked", problem, "Run the check again: skein doctor");
}

/** Without `passes`, only datagrams are affected, and the size that passes is unknown. */
function describeBlackHole(peer: PathPeer, own: OwnInterface | undefined, passes?: number) {
  const lost =
    passes === undefined
      ? `small VXLAN packets reach ${peer.name}, but full-size ones vanish`
      : `packets of ${passes} bytes reach ${peer.name}, but larger ones vanish`;
  return createFault(
    "mtu",
    `MTU black hole: ${lost}`,
    'Raise the MTU of the path, or let ICMP "fragmentation needed" pass on it. ' +
      "Or lower the MTU on both machines for good, and reboot them. " +
      `To try it: sudo ip link set dev ${own?.name ?? "INTERFACE"} mtu ${passes ?? 1280}`,
  );
}
