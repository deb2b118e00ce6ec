/**
 * Finds an MTU black hole on the path to another node: small packets pass, and larger ones vanish
 * without an ICMP error. A size counts as lost only if a small packet that was sent later arrived.
 */
import { connect, isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { runProbe } from "./run-probe.ts";

/** Packet sizes that paths commonly allow, from the IPv4 minimum to a jumbo frame. */
const PACKET_SIZES = [576, 1200, 1280, 1350, 1380, 1400, 1420, 1450, 1460, 1480, 1492, 1500, 9000];
const SMALL_PACKET_BYTES = 128;
/** A small packet that takes longer shows nothing about the path. */
const SMALL_PACKET_MS = 2000;
/** Large packets get this long after the small one has passed: enough for three retransmissions. */
const LARGE_PACKET_MS = 2000;
/** The IPv4 header, and TCP's with timestamps. */
const TCP_HEADER_BYTES = 52;
const IPV6_EXTRA_BYTES = 20;

export interface PathTarget {
  readonly host: string;
  /** A TLS port. Its alert shows that an invalid record has arrived. */
  readonly port: number;
}

export type PathResult =
  | { readonly kind: "clear" | "silent" }
  /** `passes` is the largest size tried that arrived. */
  | { readonly kind: "black-hole"; readonly passes: number };

/** Sends one packet of each size, each on a connection of its own. */
export async function probeTcpPath(target: PathTarget): Promise<PathResult> {
  const large = PACKET_SIZES.map((size) => sendSegment(target, size));
  await within(SMALL_PACKET_MS, Promise.all(large.map(({ sent }) => sent)));
  const small = sendSegment(target, SMALL_PACKET_BYTES);
  await within(SMALL_PACKET_MS, small.ended);
  const isAnswered = small.hasArrived();
  if (isAnswered) await within(LARGE_PACKET_MS, Promise.all(large.map(({ ended }) => ended)));
  const firstLost = large.findIndex((one) => one.isLost());
  for (const one of [small, ...large]) one.close();
  if (isAnswered && firstLost === -1) return { kind: "clear" };
  const passes = PACKET_SIZES[firstLost - 1];
  // Losses that do not depend on the size come from load. The last size proves nothing: it may be
  // several segments, which virtual interfaces pass on together without checking their size.
  const isBySize =
    passes !== undefined && !large.slice(firstLost, -1).some((one) => one.hasArrived());
  return isAnswered && isBySize ? { kind: "black-hole", passes } : { kind: "silent" };
}

function sendSegment({ host, port }: PathTarget, packetBytes: number) {
  const socket = connect({ host, port, noDelay: true });
  const bytes = packetBytes - TCP_HEADER_BYTES - (isIPv6(host) ? IPV6_EXTRA_BYTES : 0);
  let isSent = false;
  let hasArrived = false;
  socket.on("error", () => undefined);
  // The end of the connection shows nothing, because the peer also closes one that stays silent.
  socket.on("data", () => {
    hasArrived = true;
  });
  socket.once("connect", () => {
    isSent = true;
    socket.write(buildInvalidRecord(bytes));
  });
  const ended = new Promise((resolve) => socket.once("close", resolve));
  return {
    sent: Promise.race([ended, new Promise((resolve) => socket.once("connect", resolve))]),
    ended,
    hasArrived: () => hasArrived,
    isLost: () => isSent && !hasArrived,
    // A reset, so that the kernel does not go on retransmitting.
    close: () => void (isSent && !socket.destroyed ? socket.resetAndDestroy() : socket.destroy()),
  };
}

/** A TLS handshake record with a message of an unknown type. */
function buildInvalidRecord(bytes: number): Buffer {
  const record = Buffer.alloc(bytes);
  record.set([0x16, 3, 1, 0, 0, 0xff]);
  record.writeUInt16BE(bytes - 5, 3);
  return record;
}

export interface OwnInterface {
  readonly name: string;
  readonly mtu: number;
}

/** The interface that has this address. Undefined without `ip`. */
export async function findInterface(address: string): Promise<OwnInterface | undefined> {
  const run = async (...args: readonly string[]) => (await runProbe("ip", ["-o", ...args])).output;
  const name = /^\d+: (\S+)/.exec(await run("address", "show", "to", address))?.[1];
  if (name === undefined) return undefined;
  const mtu = Number(/ mtu (\d+)/.exec(await run("link", "show", "dev", name))?.[1]);
  return mtu > 0 ? { name, mtu } : undefined;
}

async function within(ms: number, event: Promise<unknown>): Promise<void> {
  await Promise.race([event, sleep(ms, undefined, { ref: false })]);
}
