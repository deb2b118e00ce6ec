/**
 * Frames between the inner networks of two hosts. Each is a VXLAN datagram that the kernel hands
 * to the node to carry. Its Ethernet addresses name the receiving and the sending host.
 */
import { tunnelMac } from "../kernel/names.ts";

/** VXLAN's own head comes before the Ethernet frame. */
const TO = 8;
const FROM = 14;
const MAC_BYTES = 6;
/** A tunnel's MAC address is these two bytes, then its host's address. */
const MAC_PREFIX = tunnelMac("0.0.0.0")
  .split(":", 2)
  .map((octet) => Number.parseInt(octet, 16));

/**
 * A host's address inside the tasks' networks. Every namespace has its own 127.0.0.0/8, so a
 * loopback address is mapped to the reserved range 240.0.0.0/8.
 */
export function toInnerAddress(host: string): string {
  return host.startsWith("127.") ? `240.${host.slice("127.".length)}` : host;
}

/** The inner address of a frame's receiver. Undefined if the MAC address is not a tunnel's. */
export function readFrameDestination(frame: Uint8Array): string | undefined {
  return machineAt(frame, TO);
}

/** Like `readFrameDestination`, for the sender. */
export function readFrameSource(frame: Uint8Array): string | undefined {
  return machineAt(frame, FROM);
}

function machineAt(frame: Uint8Array, at: number): string | undefined {
  if (frame.length < FROM + MAC_BYTES) return undefined;
  if (frame[at] !== MAC_PREFIX[0] || frame[at + 1] !== MAC_PREFIX[1]) return undefined;
  return `${frame[at + 2]}.${frame[at + 3]}.${frame[at + 4]}.${frame[at + 5]}`;
}
