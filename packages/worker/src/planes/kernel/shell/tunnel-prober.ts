/**
 * Sends datagrams through the VXLAN device, and answers those of other nodes. The chains `probe_*`
 * of rules.ts give them the routes of the tasks' packets.
 *
 * A request is "ID ADDRESS" and a reply is "ID", both padded with spaces to the size under test.
 */
import { randomUUID } from "node:crypto";
import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv4 } from "node:net";
import { pollUntil } from "@skein/common/system/poll";
import { PROBE_ADDRESS, PROBE_PORT } from "../names.ts";

const SMALL_BYTES = 64;
/** Those of IPv4 and UDP. */
const HEADER_BYTES = 28;
/** Ten attempts, so that a lossy path passes. */
const ATTEMPTS = { timeoutMs: 2000, intervalMs: 200 };

export interface TunnelProbe {
  readonly to: string;
  readonly replyTo: string;
  readonly mtu: number;
  /**
   * Called if a reply is missing, to reach the peer's process on another path. By then both ends
   * have read the datagrams that arrived, however busy they are.
   */
  readonly isResponding?: () => Promise<boolean>;
}

export type TunnelResult = "passed" | "only-small" | "dead" | "unknown";

export class TunnelProber {
  readonly #socket: Socket = createSocket({ type: "udp4", reuseAddr: true }).unref();
  readonly #awaited = new Set<string>();

  async listen(): Promise<void> {
    this.#socket.on("error", () => undefined);
    this.#socket.on("message", (datagram) => {
      const [id = "", replyTo = ""] = datagram.toString("latin1", 0, SMALL_BYTES).split(" ");
      if (replyTo === "") this.#awaited.delete(id);
      else send(replyTo, id.padEnd(datagram.length));
    });
    await once(this.#socket.bind(PROBE_PORT, PROBE_ADDRESS), "listening");
  }

  async probe({ to, replyTo, mtu, isResponding }: TunnelProbe): Promise<TunnelResult> {
    const [small, full] = [randomUUID(), randomUUID()];
    this.#awaited.add(small).add(full);
    const hasPassed = await pollUntil(() => {
      if (!this.#awaited.has(full)) return true;
      send(to, `${full} ${replyTo}`.padEnd(mtu - HEADER_BYTES));
      send(to, `${small} ${replyTo}`);
      return false;
    }, ATTEMPTS);
    const isConclusive = hasPassed || (await isResponding?.());

    const isSmallLost = this.#awaited.delete(small);
    const isFullLost = this.#awaited.delete(full);
    if (!isFullLost) return "passed";
    if (!isConclusive) return "unknown";
    return isSmallLost ? "dead" : "only-small";
  }

  close(): void {
    this.#socket.close();
  }
}

/** Each datagram has a new port, so that no conntrack entry from earlier rules applies to it. */
function send(to: string, text: string): void {
  if (!isIPv4(to)) return;
  const socket = createSocket("udp4");
  socket.once("error", () => socket.close());
  socket.bind(0, PROBE_ADDRESS, () => socket.send(text, PROBE_PORT, to, () => socket.close()));
}
