/** A round trip of 80 ms between two hosts. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { BridgedHosts } from "../../test/hosts/network.ts";
import { until } from "../../test/support/wait.ts";
import { runProgram, startProgram } from "./programs.ts";

const ONE_WAY_MS = 40;
const TUNNEL_PORT_BASE = 7000;

/** Routes the packets between both hosts through this process, because some kernels lack netem. */
export async function degradePath(
  hosts: BridgedHosts,
  [first, second]: readonly [number, number],
  loss: number,
  signal: AbortSignal,
): Promise<void> {
  const port = TUNNEL_PORT_BASE + first;
  const findPeer = (address: string): string =>
    hosts.address(address === hosts.address(first) ? second : first);
  const router = createSocket({ type: "udp4", recvBufferSize: 4 << 20, signal });
  router.on("message", (packet, { address }) => {
    const forward = () => signal.aborted || router.send(packet, port, findPeer(address));
    if (Math.random() >= loss) setTimeout(forward, ONE_WAY_MS);
  });
  await once(router.bind(port, hosts.address(254)), "listening");

  for (const at of [first, second]) {
    const own = hosts.address(at);
    const device = `TUN:${own}/32,tun-name=far,iff-no-pi,iff-up`;
    const socket = `UDP4:${hosts.address(254)}:${port},sp=${port},rcvbuf=${4 << 20}`;
    startProgram([...hosts.inside(at), "socat", device, socket], signal);
    const route = `ip route add ${findPeer(own)} dev far mtu 1472 congctl cubic`.split(" ");
    await until(10_000, "a route", () =>
      runProgram([...hosts.inside(at), ...route]).then(() => true),
    );
  }
}
